package pair

import (
	"net"
	"reflect"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/record"
)

// An exchange gets the other one's newest checkpoint, if its own is older.
func TestFetch(t *testing.T) {
	dir := checkpoint.Dir{Path: t.TempDir(), Cluster: "test"}
	saved := core.Snapshot{GlobalSeq: 100_001, AccountSeq: 100_000}
	for id := range uint64(100_000) { // several parts
		saved.Accounts = append(saved.Accounts, account.Account{ID: id + 1, Balance: 1 << 50})
		saved.Participants = append(saved.Participants, record.Symbol{})
	}
	if err := dir.Save(&saved); err != nil {
		t.Fatal(err)
	}
	has := newNode(t, "127.0.0.1:1")
	s, err := server.New(server.Options{Pair: has})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { s.Stop(0) })
	needs := newNode(t, l.Addr().String())
	if r, err := needs.fetch(t.Context(), 0); r != nil || err != nil {
		t.Errorf("before the other one runs: %v, %v", r, err)
	}
	has.checkpoints.Store(&dir)
	if r, err := needs.fetch(t.Context(), saved.GlobalSeq); r != nil || err != nil {
		t.Errorf("with one as new: %v, %v", r, err)
	}
	r, err := needs.fetch(t.Context(), saved.GlobalSeq-1)
	if err != nil || r == nil {
		t.Fatal(r, err)
	}
	defer r.Close()
	cluster, got, err := checkpoint.Read(r)
	if err != nil || cluster != "test" || got.GlobalSeq != saved.GlobalSeq || !reflect.DeepEqual(got.Accounts, saved.Accounts) {
		t.Errorf("cluster %q, record %d, %d accounts, %v", cluster, got.GlobalSeq, len(got.Accounts), err)
	}
}

func newNode(t *testing.T, partner string) *Node {
	t.Helper()
	n, err := New(Config{Cluster: "test", Partner: partner})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}
