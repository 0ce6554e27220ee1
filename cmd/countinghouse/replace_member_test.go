package main

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestReplaceMember(t *testing.T) {
	long.Scenario(t)
	cluster, shards := startCluster(t)
	// hasVoters checks the map and the shard, and returns the leader.
	hasVoters := func(want []string) string {
		t.Helper()
		c, err := (&target{shards: shards}).connect()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		st, err := c.Leader(t.Context(), "s1")
		if err != nil {
			t.Fatal(err)
		}
		mapped := c.Map().Shard("s1")
		for _, id := range want {
			if !memberOf(st, id).GetVoter() || mapped.Member(id) == nil || len(st.Members) != len(want) || len(mapped.Members) != len(want) {
				t.Fatalf("the shard has %v, and the map %v; want %v", st.Members, mapped.Members, want)
			}
		}
		if held, err := c.Instruments(t.Context(), "s1", client.Replica{}); err != nil || held.Instruments[0].LastSeq == 0 {
			t.Fatalf("the shard holds %v, %v", held, err)
		}
		return st.Id
	}
	start := func(id, address string, more ...string) string {
		t.Helper()
		command, _ := localcluster.OwnCommand("node")
		command = append(command, "--cluster", "test", "--shard", "s1", "--id", id, "--data-dir", t.TempDir(), "--segment-bytes", "4194304", "--heartbeat-timeout", "500ms")
		node, err := cluster.StartProgram(t.Context(), id, address, append(command, more...)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Stop)
		return id + "=" + node.Address()
	}
	addresses := make(map[string]string)
	for _, m := range cluster.Members() {
		addresses[m.ID] = m.Address
	}
	voters, first, alone := []string{"s1-0", "s1-1", "s1-2"}, start("a", "", "--join"), ports.For(t)
	for want, args := range map[string][2]string{
		"has no member s9":   {"s9", first},
		"id and address":     {"s1-0", "a"},
		"start the new node": {"s1-0", "a=" + ports.For(t)},
		"is a, not xa":       {"s1-0", "x" + first},
		"would shrink":       {"s1-0", "s1-1=" + addresses["s1-1"]},
		"holds other data":   {"s1-0", start("own", alone, "--peers", "own="+alone)},
	} {
		if _, _, err := execute(t, "replace-member", "--shards", shards, args[0], args[1]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", args, err, want)
		}
	}
	// The command dials before the node listens.
	early, err := net.Listen("tcp", ports.For(t))
	if err != nil {
		t.Fatal(err)
	}
	refused := make(chan error, 1)
	go func() {
		_, _, err := execute(t, "replace-member", "--shards", shards, "--timeout", "1m", "s1-0", "xlate="+early.Addr().String())
		refused <- err
	}()
	if conn, err := early.Accept(); err != nil || errors.Join(early.Close(), conn.Close()) != nil {
		t.Fatal(err)
	}
	start("late", early.Addr().String(), "--join")
	if err := <-refused; err == nil || !strings.Contains(err.Error(), "is late, not xlate") {
		t.Errorf("it has not waited for the node: %v", err)
	}
	replace := func(old, node string) {
		t.Helper()
		voters = append(slices.DeleteFunc(voters, func(id string) bool { return id == old }), node[:1])
		for range 2 { // it can be repeated
			if _, _, err := execute(t, "replace-member", "--shards", shards, "--timeout", "1m", old, node); err != nil {
				t.Fatal(err)
			}
			hasVoters(voters)
		}
	}
	replace(hasVoters(voters), first) // the leader
	cluster.KillNode(voters[0])
	replace(voters[0], start("b", "", "--join"))
	cluster.KillNode(voters[0])
	replace(voters[0], start("c", addresses[voters[0]], "--join")) // a new disk in the same machine

	// Of two new nodes, neither takes a place while the other cannot.
	d, e := start("d", "", "--join"), start("e", "", "--join")
	both := []string{"replace-member", "--shards", shards, "--timeout", "1m", "a", d, "b"}
	out, _, err := execute(t, append(both, "x"+e)...)
	if err == nil || !strings.Contains(err.Error(), "is e, not xe") || strings.Contains(out, "has replaced") {
		t.Fatalf("%v: %s", err, out)
	}
	if _, _, err := execute(t, append(both, e)...); err != nil {
		t.Fatal(err)
	}
	hasVoters([]string{"c", "d", "e"})
}
