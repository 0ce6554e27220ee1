package fire

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// state is what all members must agree on for an instrument.
type state struct {
	epoch, last, trimmed uint64
	chain                uint32
}

// settleTimeout bounds how long the shard may take, without faults, to elect a leader and
// bring all members to the same state.
const settleTimeout = 30 * time.Second

// settle starts all stopped members and waits until all members have the same state.
func (c *cluster) settle() error {
	rng := c.random()
	k := c.client("settle")
	defer k.close()
	var why string
	for deadline := time.Now().Add(settleTimeout); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		for _, m := range c.present() {
			c.restart(m, rng) // a crash may still be ending a life
		}
		if err := c.found(); err != nil {
			return err
		}
		if why = k.disagreement(); why == "" {
			return nil
		}
	}
	return fmt.Errorf("without any fault the members do not agree within %s: %s%s", settleTimeout, why, k.statuses())
}

// readBack settles the shard and compares every member's records with the ledgers.
func (c *cluster) readBack() error {
	if err := c.settle(); err != nil {
		return err
	}
	for _, m := range c.shardMap().Shards[0].Members {
		if _, err := c.work.ReadBack(context.Background(), shardName, m); err != nil {
			return err
		}
	}
	return c.found()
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

// disagreement says why the members do not agree yet, or returns "".
func (k *client) disagreement() string {
	var leader map[string]state
	for _, m := range k.c.present() {
		if states, err := k.states(m, false); err == nil && k.retire(m) == nil {
			leader = states
			break
		}
	}
	if len(leader) != len(instruments) {
		return "no leader answers"
	}
	for _, m := range k.c.present() {
		states, err := k.states(m, true)
		if err != nil {
			k.drop(m)
			return fmt.Sprintf("%s: %v", m.id, err)
		}
		for name, want := range leader {
			if got, held := states[name]; !held || got != want {
				return fmt.Sprintf("%s holds %+v of %s (%t), the leader %+v", m.id, got, name, held, want)
			}
		}
	}
	return ""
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
