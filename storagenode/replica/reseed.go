package replica

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// ErrReopen is passed to Config.OnFatal when a repair needs a new start. The process may end, or close the replica and
// open it again.
var ErrReopen = errors.New("the member starts again to repair itself")

// Where a member sets its files aside. Files go to asideDamaged only if the leader was seen to have all that they hold, and
// stay until the member has a checked copy. All others may hold records that nobody else has, so only a person deletes them.
const (
	asideDamaged = "aside-damaged"
	asideDiffers = "aside-differs-%d"
	asidesMax    = 3
)

const setAsideMessage = "the member's files were set aside: they may hold acknowledged records that the shard has lost"

// manualRemedy matches the advice that errors of damage give to callers that do not repair.
var manualRemedy = regexp.MustCompile(`[:;] [^:;]*replace (the|this) member[^:;]*`)

func withoutAdvice(err error) string { return manualRemedy.ReplaceAllString(err.Error(), "") }

// checkServes returns an error once the member takes no part in its shard.
func (r *Replica) checkServes() error {
	if d := r.withdrawn.Load(); d != nil {
		return unavailable("member %s is being repaired: %s", r.cfg.ID, d.Reason)
	}
	return nil
}

// withdraw stops serving, records why, and asks for a new start.
func (r *Replica) withdraw(d datadir.Doubt) {
	r.abstention.ending.Lock()
	defer r.abstention.ending.Unlock()
	if !r.withdrawn.CompareAndSwap(nil, &d) {
		return
	}
	r.abstention.doubt.Store(&d)
	if err := d.Write(r.fs, r.cfg.DataDir); err != nil {
		r.fatal(fmt.Errorf("%s: %w", d.Reason, err))
		return
	}
	r.fatal(fmt.Errorf("%w: %s", ErrReopen, d.Reason))
}

// reseed is the last resort of a running member: it gives up its files, and gets the leader's. It returns false while
// the other voters cannot do without them. The files are kept, because the other members' records did not fit them.
func (r *Replica) reseed(why error) bool {
	shard, _ := r.askShard(r.otherVoters())
	_, waits := shard.obstacle()
	if !waits {
		r.differs(withoutAdvice(why))
	}
	return !waits
}

// askShard finds the leader through the given members, and asks its voters. leader is nil if there is none.
func (r *Replica) askShard(known []raft.Server) (f shardFacts, leader *storagepb.StatusResponse) {
	answers := r.askAll(r.ctx, known)
	i := slices.IndexFunc(answers, func(st *storagepb.StatusResponse) bool { return st.GetState() == "leader" })
	if i < 0 {
		return f, nil
	}
	leader, sound := answers[i], 0
	f.hasLeader = fact.Yes
	f.listsMember = fact.Of(slices.ContainsFunc(leader.Members, func(m *storagepb.Member) bool { return m.Id == r.cfg.ID }))
	var voters []raft.Server
	for _, m := range leader.Members {
		if m.Voter {
			voters = append(voters, raft.Server{ID: raft.ServerID(m.Id), Address: raft.ServerAddress(m.Address)})
		}
	}
	for _, st := range r.askAll(r.ctx, voters) {
		if st.GetTerm() == leader.Term && st.Id != r.cfg.ID && st.Damage+st.Doubt+st.Repair == "" && st.AppliedIndex+r.cfg.CaughtUpEntries >= leader.AppliedIndex {
			sound++
		}
	}
	f.soundQuorum = fact.Of(sound > len(voters)/2)
	return f, leader
}

// nextAside names a directory that only a person deletes.
func nextAside(fs vfs.FS, dir string) (string, error) {
	for n := 1; n <= asidesMax; n++ {
		name := fmt.Sprintf(asideDiffers, n)
		if _, err := fs.Stat(fs.PathJoin(dir, name)); errors.Is(err, os.ErrNotExist) {
			return name, nil
		}
	}
	return "", fmt.Errorf("%s has set its files aside %d times: check the machine, and move the directories aside-differs-* away (on Kubernetes, see \"Files in a pod\" in docs/repair/README.md)", dir, asidesMax)
}

// keepLost implements statemachine.Options.KeepLost.
func (r *Replica) keepLost(s *store.Shard) error {
	name, err := nextAside(r.fs, r.cfg.DataDir)
	if err != nil {
		return err
	}
	kept := s.Snapshot()
	defer kept.Release()
	if _, err := kept.Persist(r.path(name)); err != nil {
		return err
	}
	r.cfg.Logger.Error(setAsideMessage, "directory", r.path(name), "reason", "the leader's snapshot may lack some of its records")
	r.noteRepaired("member", "the leader's snapshot may lack some of its records, which it has kept in "+name)
	return nil
}

// setAside moves the member's files away if that was decided. Every step may be repeated.
func (r *Replica) setAside() error {
	d, err := datadir.ReadDoubt(r.fs, r.cfg.DataDir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil || d.Aside == "" {
		return err
	}
	if _, err := datadir.Mend(r.fs, r.cfg.DataDir, r.identity(), r.recoveriesToKeep()); err != nil {
		return err
	}
	aside := r.path(d.Aside)
	if err := r.moveFiles(aside); err != nil {
		return err
	}
	if d.Aside != asideDamaged {
		id, err := durable.ReadSealed(r.fs, r.path(datadir.IdentityFile)) // with it, the directory can be opened
		if err != nil {
			return err
		}
		if err := durable.ReplaceFile(r.fs, r.fs.PathJoin(aside, datadir.IdentityFile), durable.Seal(id)); err != nil {
			return err
		}
		r.cfg.Logger.Error(setAsideMessage, "directory", aside, "reason", d.Reason)
	} else {
		r.cfg.Logger.Warn("the member's files were set aside", "directory", aside, "reason", d.Reason)
		if hasRoomBeside(r.fs, aside, r.cfg.DiskReserveBytes) == fact.No {
			r.dropDamaged()
		}
	}
	return datadir.Doubt{Reason: d.Reason, Reseed: d.Reseed}.Write(r.fs, r.cfg.DataDir)
}

// recoveriesToKeep replaces a damaged list of recoveries, so that the token in the configuration has no effect again.
func (r *Replica) recoveriesToKeep() []datadir.Recovery {
	if r.cfg.Recover == "" {
		return nil
	}
	return []datadir.Recovery{{Token: r.cfg.Recover, Done: true}}
}

func (r *Replica) moveFiles(to string) error {
	names, err := r.fs.List(r.cfg.DataDir)
	if err = errors.Join(err, durable.MakeDir(r.fs, to)); err != nil {
		return err
	}
	own := []string{datadir.WalDir, datadir.SnapshotsDir, datadir.StableFile, datadir.CurrentFile}
	for _, name := range names {
		if !slices.Contains(own, name) && !strings.HasPrefix(name, "store-") {
			continue
		}
		target := r.fs.PathJoin(to, name)
		if err := r.fs.RemoveAll(target); err != nil { // left by a reseed that met damage again
			return err
		}
		if err := r.fs.Rename(r.path(name), target); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(r.fs, to), durable.SyncDir(r.fs, r.cfg.DataDir))
}

// hasRoomBeside says whether the disk can hold a second copy of a directory.
func hasRoomBeside(fs vfs.FS, dir string, reserveBytes int64) fact.Truth {
	usage, err := fs.GetDiskUsage(dir)
	if err != nil {
		return fact.Unknown
	}
	return fact.Of(usage.AvailBytes > uint64(bytesIn(fs, dir)+max(reserveBytes, 0)))
}

// bytesIn leaves out snapshots, which share their tables with the store, and what was set aside earlier.
func bytesIn(fs vfs.FS, path string) (n int64) {
	info, err := fs.Stat(path)
	if err != nil || info.Name() == datadir.SnapshotsDir {
		return 0
	}
	if !info.IsDir() {
		return info.Size()
	}
	names, _ := fs.List(path) // an estimate will do
	for _, name := range names {
		if !strings.HasPrefix(name, "aside-") && name != "BALLAST" {
			n += bytesIn(fs, fs.PathJoin(path, name))
		}
	}
	return n
}

func (r *Replica) dropDamaged() {
	err := r.fs.RemoveAll(r.path(asideDamaged))
	r.cfg.Logger.Info("deleting the damaged files that were set aside, if any: the other members have sound copies", "error", err)
}

// resumeReseed gives a member that has set its files aside the term that it may have voted in. With a term, it also
// forms no new shard. A member that still differs does not start.
func (r *Replica) resumeReseed(d *datadir.Doubt) error {
	if d.Differs {
		return fmt.Errorf("%s: %w: %s", r.cfg.DataDir, record.ErrCorrupt, d.Reason)
	}
	term, err := r.stable.Uint64(currentTermKey)
	if err != nil || term >= d.Reseed {
		return err
	}
	return r.stable.SetUint64([]byte(currentTermKey), d.Reseed)
}

// describeHealing adds doubt and reseeding to a status.
func (r *Replica) describeHealing(st *storagepb.StatusResponse) {
	d := r.abstention.doubt.Load()
	st.Doubt, st.StartedEmpty = r.doubt(), d != nil && !d.Tail
	if d != nil && d.Reseed != 0 {
		st.Doubt, st.Repair = "it has set its files aside: "+d.Reason, "it is reseeded from the leader"
	}
	if s := r.standIn; s != nil {
		st.State = stateName(raft.Shutdown)
		if why := s.waiting.Load(); why != nil {
			st.Repair = "it waits, because " + (*why).Error()
		}
	}
}
