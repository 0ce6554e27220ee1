package fire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func refusalOf(err error) *rpcerr.Error {
	if err == nil {
		return nil
	}
	return rpcerr.FromError(err)
}

// settleTimeout bounds how long the shard may take, without faults, to elect a leader and
// bring all members to the same state.
const settleTimeout = 30 * time.Second

// settle starts all stopped members and waits until all members have the same state. It
// returns the state of each instrument.
func (c *cluster) settle() (map[string]state, error) {
	rng := c.random()
	k := c.client("settle")
	defer k.close()
	var why string
	for deadline := time.Now().Add(settleTimeout); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		for _, m := range c.present() {
			c.restart(m, rng) // a crash may still be ending a life
		}
		if err := c.found(); err != nil {
			return nil, err
		}
		var states map[string]state
		if states, why = k.agreed(); why == "" {
			return states, nil
		}
	}
	return nil, fmt.Errorf("without any fault the members do not agree within %s: %s%s", settleTimeout, why, k.statuses())
}

// finalStreams settles the shard and returns each instrument's records. A request whose client has given up may still
// take effect after the members have agreed, and a connection may still break. Only then does it read again.
func (c *cluster) finalStreams() (map[string][]byte, error) {
	const tries = 3
	var before map[string]state
	var failed error
	for range tries {
		states, err := c.settle()
		if err != nil {
			return nil, errors.Join(failed, err)
		}
		if failed != nil && maps.Equal(states, before) && status.Code(failed) != codes.Unavailable {
			break
		}
		finals, err := c.streams(states)
		if err == nil {
			return finals, nil
		}
		c.note(fmt.Sprintf("read in vain (%v)", err))
		before, failed = states, err
	}
	return nil, failed
}

// retire stops members that are not in the leader's membership. One kind are new members
// that were never added. The others were removed, but the answer was lost.
func (k *client) retire(leader *member) error {
	ctx, cancel := call(context.Background())
	defer cancel()
	st, err := k.admin(leader).Status(ctx, &storagepb.StatusRequest{})
	if err != nil {
		return err
	}
	listed := map[string]bool{}
	for _, m := range st.Members {
		listed[m.Id] = true
	}
	if st.State != "leader" || !listed[leader.id] {
		return fmt.Errorf("%s does not lead", leader.id)
	}
	for _, m := range k.c.present() {
		if !listed[m.id] {
			if err := m.leave(); err != nil {
				return err
			}
		}
	}
	return nil
}

// agreed returns the leader's state of each instrument, or the reason why the members do
// not agree yet.
func (k *client) agreed() (map[string]state, string) {
	var leader map[string]state
	for _, m := range k.c.present() {
		if states, err := k.states(m, false); err == nil && k.retire(m) == nil {
			leader = states
			break
		}
	}
	if len(leader) != len(instruments) {
		return nil, "no leader answers"
	}
	for _, m := range k.c.present() {
		states, err := k.states(m, true)
		if err != nil {
			k.drop(m)
			return nil, fmt.Sprintf("%s: %v", m.id, err)
		}
		for name, want := range leader {
			if got, held := states[name]; !held || got != want {
				return nil, fmt.Sprintf("%s holds %+v of %s (%t), the leader %+v", m.id, got, name, held, want)
			}
		}
	}
	return leader, ""
}

func (k *client) states(m *member, stale bool) (map[string]state, error) {
	ctx, cancel := call(context.Background())
	defer cancel()
	answer, err := k.query(m).Instruments(ctx, &storagepb.InstrumentsRequest{Stale: stale})
	if err != nil {
		return nil, err
	}
	out := map[string]state{}
	for _, st := range answer.Instruments {
		if err := oracle.CheckCounts(st); err != nil {
			k.c.find(fmt.Errorf("%s: %w", m.id, err))
		}
		out[st.Instrument] = state{epoch: st.Epoch, last: st.LastSeq, chain: st.Chain, trimmed: st.TrimmedSeq}
	}
	return out, nil
}

func (k *client) statuses() string {
	var b strings.Builder
	for _, m := range k.c.present() {
		ctx, cancel := call(context.Background())
		st, err := k.admin(m).Status(ctx, &storagepb.StatusRequest{})
		cancel()
		fmt.Fprintf(&b, "\n\t%s: %v %v", m.id, st, err)
	}
	return b.String()
}

// streams reads each instrument's records from every member, compares them, and returns
// them.
func (c *cluster) streams(states map[string]state) (map[string][]byte, error) {
	k := c.client("streams")
	defer k.close()
	out := map[string][]byte{}
	for _, name := range instruments {
		for _, m := range c.present() {
			content, err := k.scan(m, &storagepb.ScanRequest{Instrument: name, Stale: true})
			if err != nil {
				return nil, fmt.Errorf("scan of %s at %s: %w", name, m.id, err)
			}
			if err := states[name].describes(m.id, content); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			if first, ok := out[name]; ok && !bytes.Equal(first, content) {
				return nil, fmt.Errorf("%s at %s: other records than at the members before", name, m.id)
			}
			out[name] = content
		}
	}
	return out, nil
}

// describes checks that content, read from a member, is a complete stream with the state s. It returns the first
// violation.
func (s state) describes(member string, content []byte) error {
	rs, err := record.View(content)
	check := oracle.Stream{Replica: member, End: s.last, Report: func(_ oracle.Kind, _ uint64, format string, args ...any) {
		if err == nil {
			err = fmt.Errorf(format, args...)
		}
	}}
	check.Take(rs)
	check.Finish(s.chain)
	return err
}

// checkStale checks that everything that replicas returned during the run is in the final
// streams.
func checkStale(reads []*stale, finals map[string][]byte) error {
	for _, s := range reads {
		final := finals[s.instrument]
		end := s.last * record.Size
		switch {
		case end > uint64(len(final)):
			return fmt.Errorf("%w: %s, the stream ends at %d", errDirty, s, len(final)/record.Size)
		case s.first == 0 && s.chain != crc32.Checksum(final[:end], record.Castagnoli):
			return fmt.Errorf("%w: %s: another chain", errDirty, s)
		case s.first != 0 && !bytes.Equal(s.content, final[:end]):
			return fmt.Errorf("%w: %s: other records", errDirty, s)
		}
	}
	return nil
}

// check checks that the records of a tail are the beginning of the final stream.
func (f *follower) check(finals map[string][]byte) error {
	if !bytes.HasPrefix(finals[f.instrument], f.content) {
		return fmt.Errorf("%w: tail of %s, %d records", errDirty, f.instrument, len(f.content)/record.Size)
	}
	return nil
}

// powerOff cuts the power of all members at once. All unsynced data is lost.
func (c *cluster) powerOff() {
	rng := c.random()
	for _, m := range c.present() {
		m.crash(m.running(), 0, true, rng)
	}
}

// checkDisks stops all members and verifies their disks.
func (c *cluster) checkDisks() error {
	var errs []error
	for _, m := range c.present() {
		if err := m.stop(); err != nil {
			errs = append(errs, fmt.Errorf("stop of %s: %w", m.id, err))
		}
		if err := oracle.CheckDataDir(m.present(), dataDir); err != nil {
			errs = append(errs, fmt.Errorf("disk of %s: %w", m.id, err))
		}
	}
	return errors.Join(errs...)
}
