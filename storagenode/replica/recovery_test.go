package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// survivor puts one of three voters on the machine. It has a snapshot with 100 records,
// and later entries that may or may not be committed.
func survivor(t *testing.T, m *machine, donor *Replica) Config {
	t.Helper()
	follower, cfg, _ := single(t, func(c *Config) {
		m.configure(c, m)
		c.Peers = []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: "127.0.0.1:1"}, {ID: "m2", Address: "127.0.0.1:2"}}
		c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute // it stays a follower
		c.TrailingEntries = 1000
	})
	leader := newFakeLeader(t, follower, 9)
	meta, err := leader.install(donor, -1, nil)
	if err != nil {
		t.Fatal(err)
	}
	k := meta.Raft.Index
	if resp := leader.appendNoops(k, meta.Raft.Term, k+1, k+5, leader.term, k); !resp.Success {
		t.Fatalf("entries after the snapshot: %+v", resp)
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// recovering returns the configuration to start the survivor on the machine with a token.
func recovering(cfg Config, m *machine, fs vfs.FS, token string) Config {
	m.configure(&cfg, fs)
	cfg.Recover = token
	return cfg
}

func donorOf100(t *testing.T) *Replica {
	t.Helper()
	donor, _, _ := single(t, nil)
	awaitOwner(t, donor)
	fill(t, donor, 1, 10)
	if _, err := donor.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	return donor
}

// One of three voters becomes the only one. At whatever instant the power fails, the next
// start with the same token makes it lead alone. A start without a token does so only if
// the decision was written down.
func TestPowerFailureWhileRecovering(t *testing.T) {
	long.Scenario(t)
	p := newPowerFailures(3)
	cfg := survivor(t, p.m, donorOf100(t))
	r, err := Open(recovering(cfg, p.m, diskfault.Wrap(p.m, diskfault.Failing(p.before)), "t1"))
	if err != nil {
		t.Fatal(err)
	}
	awaitOwner(t, r)
	p.ack(lastSeq(t, r))
	for epoch := range uint64(3) {
		p.ack(fill(t, r, 2+epoch, 4))
		if _, err := r.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	states := counts{}
	p.check(t, func(t *testing.T, f powerFailure) {
		token, state := "t1", "not decided"
		if all, err := datadir.ReadRecoveries(f.m, "data"); err != nil {
			t.Fatal(err)
		} else if len(all) > 0 {
			token, state = "", fmt.Sprintf("decided, done=%t", all[0].Done)
		}
		states.add(state)
		again, err := Open(recovering(cfg, f.m, f.m, token))
		if err != nil {
			t.Fatal(err)
		}
		defer again.Close()
		awaitOwner(t, again)
		if got := lastSeq(t, again); got < max(f.acked, 100) {
			t.Fatalf("last seq %d, %d was acknowledged", got, f.acked)
		}
		before := lastSeq(t, again)
		if got := fill(t, again, 1<<20, 1); got != before+10 {
			t.Fatalf("after seq %d comes %d", before, got)
		}
		if all, err := datadir.ReadRecoveries(f.m, "data"); err != nil || len(all) != 1 || !all[0].Done || all[0].Timeline != 1 || again.Timeline() != 1 {
			t.Fatalf("timeline %d, recoveries %+v, %v", again.Timeline(), all, err)
		}
		f.verify(t, again)
	})
	t.Logf("power failed when it was: %v", states.of)
	if len(states.of) != 3 {
		t.Errorf("not every step was met: %v", states.of)
	}
}

// A token takes effect once, even if the member was given other tokens since. A new token
// takes effect again.
func TestARecoveryIsCarriedOutOnce(t *testing.T) {
	m := newMachine()
	cfg := survivor(t, m, donorOf100(t))
	var first datadir.Recovery
	for i, token := range []string{"t1", "t1", "", "t1"} {
		r, err := Open(recovering(cfg, m, m, token))
		if err != nil {
			t.Fatal(err)
		}
		awaitOwner(t, r)
		st := r.Status()
		if i == 0 {
			first = *r.recovered()
		}
		if got := *r.recovered(); st.Timeline != 1 || st.Recovery.Token != "t1" || got.Index != first.Index || len(got.Abandoned) != 2 || len(st.Members) != 1 {
			t.Fatalf("start %d: %+v, status %v", i, got, st)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	// It is the only voter already, so the member only records the decision.
	r, err := Open(recovering(cfg, m, m, "t2"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	awaitOwner(t, r)
	if got := r.recovered(); got.Token != "t2" || got.Index != 0 || r.Timeline() != 1 {
		t.Errorf("%+v, timeline %d", got, r.Timeline())
	}
}

func TestWhoIsNotRecovered(t *testing.T) {
	m := newMachine()
	cfg := survivor(t, m, donorOf100(t))
	open := func(change func(*Config)) error {
		t.Helper()
		c := recovering(cfg, m.crash(0, nil), nil, "t1")
		m := m.crash(0, nil)
		m.configure(&c, m)
		change(&c)
		r, err := Open(c)
		if err == nil {
			r.Close()
		}
		return err
	}
	if err := open(func(c *Config) { c.Recover = "no such token!" }); err == nil || !strings.Contains(err.Error(), "token") {
		t.Errorf("a bad token: %v", err)
	}
	if err := open(func(c *Config) { c.DataDir = "empty" }); !errors.Is(err, ErrNoRecovery) || !strings.Contains(err.Error(), "nothing to go on from") {
		t.Errorf("an empty member: %v", err)
	}
	if err := open(func(c *Config) { c.ID = "m1" }); !errors.Is(err, datadir.ErrIdentity) {
		t.Errorf("another one's directory: %v", err)
	}
}

// A start and verify both find a damaged file of recoveries.
func TestDamagedRecoveriesAreRefused(t *testing.T) {
	m := newMachine()
	cfg := survivor(t, m, donorOf100(t))
	if err := datadir.WriteRecoveries(m, "data", []datadir.Recovery{{Token: "t1", Timeline: 1, Index: 2}}); err != nil {
		t.Fatal(err)
	}
	b, err := durable.ReadFile(m, "data/"+datadir.RecoveryFile, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	b[20] ^= 1
	if err := durable.WriteFile(m, "data/"+datadir.RecoveryFile, b); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(recovering(cfg, m, m, "")); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("%v", err)
	}
	var found []verify.Finding
	if _, err := verify.DataDir(m, "data", func(f verify.Finding) { found = append(found, f) }); err != nil || len(found) == 0 || !strings.HasSuffix(found[0].File, datadir.RecoveryFile) {
		t.Errorf("%v, %v", found, err)
	}
}

// A recovery is not carried out if another entry already has its log index.
func TestARecoveryFitsTheLog(t *testing.T) {
	m := newMachine()
	cfg := survivor(t, m, donorOf100(t))
	if err := datadir.WriteRecoveries(m, "data", []datadir.Recovery{{Token: "t1", Timeline: 1, Index: 2, Address: cfg.Address}}); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(recovering(cfg, m, m, "")); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "was to follow") {
		t.Errorf("%v", err)
	}
}

// Members of different timelines refuse each other, and the one of the earlier
// timeline ends, whichever sends first. An empty member may enter a later timeline.
func TestTimelinesAreKeptApart(t *testing.T) {
	old := datadir.FirstTerm(1) + 3
	follower := func(t *testing.T) (*Replica, chan error) {
		r, _, fatal := single(t, func(c *Config) {
			c.Peers = append(c.Peers, datadir.Peer{ID: "m1", Address: "127.0.0.1:1"}, datadir.Peer{ID: "m2", Address: "127.0.0.1:2"})
			c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute
		})
		return r, fatal
	}
	messages := map[string]func(f *fakeLeader, target *Replica, term uint64) error{
		"entries": func(f *fakeLeader, target *Replica, term uint64) error {
			args := &raft.AppendEntriesRequest{RPCHeader: f.header(), Term: term, PrevLogEntry: 1, PrevLogTerm: 1}
			return f.tr.AppendEntries("m0", raft.ServerAddress(target.cfg.Address), args, new(raft.AppendEntriesResponse))
		},
		"vote": func(f *fakeLeader, target *Replica, term uint64) error {
			args := &raft.RequestVoteRequest{RPCHeader: f.header(), Term: term, LastLogIndex: 9, LastLogTerm: term}
			return f.tr.RequestVote("m0", raft.ServerAddress(target.cfg.Address), args, new(raft.RequestVoteResponse))
		},
		"pre-vote": func(f *fakeLeader, target *Replica, term uint64) error {
			args := &raft.RequestPreVoteRequest{RPCHeader: f.header(), Term: term, LastLogIndex: 9, LastLogTerm: term}
			return f.tr.RequestPreVote("m0", raft.ServerAddress(target.cfg.Address), args, new(raft.RequestPreVoteResponse))
		},
	}
	for name, send := range messages {
		t.Run(name, func(t *testing.T) {
			target, fatal := follower(t)
			term := target.raft().CurrentTerm()
			err := send(newFakeLeader(t, target, old), target, old)
			if e := rpcerr.FromError(err); e == nil || !errors.Is(e, rpcerr.ErrAbandoned) || datadir.Timeline(e.Term) != 0 {
				t.Errorf("of a later timeline: %v", err)
			}
			select {
			case err := <-fatal:
				if !strings.Contains(err.Error(), "recovered from a lost quorum without member m0") {
					t.Error(err)
				}
			case <-time.After(5 * time.Second):
				t.Error("it goes on")
			}
			if got := target.raft().CurrentTerm(); got != term {
				t.Errorf("it went from term %d to %d", term, got)
			}
			// A sender of the earlier timeline learns it from the refusal.
			sender, fatal := follower(t)
			peers{sender}.Refused(fmt.Errorf("to m1: %w", err)) // from an earlier timeline or its own
			select {
			case err := <-fatal:
				t.Errorf("a member ends for one of its own timeline: %v", err)
			default:
			}
			later := rpcerr.ErrAbandoned
			peers{sender}.Refused(fmt.Errorf("to m1: %w", &rpcerr.Error{Code: later.Code, Term: old}))
			if err := <-fatal; !strings.Contains(err.Error(), "timeline 1") {
				t.Error(err)
			}
		})
	}
	t.Run("empty", func(t *testing.T) {
		target, _, _ := single(t, func(c *Config) { c.Peers, c.Join = nil, true })
		leader := newFakeLeader(t, target, old)
		if resp := leader.appendNoops(0, 0, 1, 3, old, 0); !resp.Success || target.Timeline() != 1 {
			t.Errorf("%+v, timeline %d", resp, target.Timeline())
		}
		err := messages["vote"](leader, target, 8)
		if e := rpcerr.FromError(err); e == nil || !errors.Is(e, rpcerr.ErrAbandoned) || datadir.Timeline(e.Term) != 1 {
			t.Errorf("of an earlier timeline: %v", err)
		}
	})
}

// The directory of a stopped member can be recovered without a node. A later start
// continues from there.
func TestRecoverOffline(t *testing.T) {
	m := newMachine()
	cfg := survivor(t, m, donorOf100(t))
	before, err := SurveyDataDir(Config{DataDir: "data", FS: m, OpenStable: m.openStable})
	if err != nil || len(before.Members) != 3 || before.LastIndex == 0 || before.Identity.ID != "m0" {
		t.Fatalf("%+v, %v", before, err)
	}
	for range 2 {
		done, err := RecoverOffline(Config{DataDir: "data", FS: m, OpenStable: m.openStable, Recover: "by-hand"})
		if err != nil || done.Index != before.LastIndex+1 || len(done.Abandoned) != 2 || !done.Done {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	r, err := Open(recovering(cfg, m, m, ""))
	if err != nil {
		t.Fatal(err)
	}
	awaitOwner(t, r)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if _, err := r.Snapshot(ctx); err != nil {
		t.Error(err)
	}
	if _, err := RecoverOffline(Config{DataDir: "data", FS: m, OpenStable: m.openStable, Recover: "by-hand"}); err == nil {
		t.Error("recovered under a node that runs")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	after, err := SurveyDataDir(Config{DataDir: "data", FS: m, OpenStable: m.openStable})
	if err != nil || len(after.Members) != 1 || len(after.Recoveries) != 1 || !slices.Equal(after.Members, []datadir.Peer{{ID: "m0", Address: cfg.Address}}) {
		t.Errorf("%+v, %v", after, err)
	}
}

// Whoever chooses a survivor needs the term of each log's last entry.
func TestAMemberWithoutALeaderReportsItsLastTerm(t *testing.T) {
	m := newPowerFailures(3).m
	r, err := Open(recovering(survivor(t, m, donorOf100(t)), m, m, ""))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if st := r.Status(); st.LeaderId != "" || st.LastTerm == 0 || st.LastTerm > st.Term {
		t.Errorf("entry %d has term %d, in term %d under leader %q", st.LastIndex, st.LastTerm, st.Term, st.LeaderId)
	}
}
