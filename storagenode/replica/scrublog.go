package replica

import (
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
)

// scrubLog reads the log, term and vote, and the small files of the data directory. It rewrites the small files from
// memory, and leaves a damaged log to repairLog.
func (r *Replica) scrubLog(pace func(bytes int) error) error {
	if err := r.mendSmallFiles(); err != nil {
		return err
	}
	if err := r.wal.Scrub(pace); !errors.Is(err, record.ErrCorrupt) {
		return err
	}
	return nil
}

func (r *Replica) mendSmallFiles() error {
	mended, err := datadir.Mend(r.fs, r.cfg.DataDir, r.identity(), r.recoveries)
	if err != nil {
		return err
	}
	did, err := r.machine.MendCurrent()
	if did && err == nil {
		mended = append(mended, datadir.CurrentFile)
	}
	for _, name := range mended {
		r.noteRepaired("file", name+" was written anew")
	}
	if stable, ok := r.stable.StableStore.(mendedStable); ok {
		err = errors.Join(err, stable.mend())
	}
	return err
}

// mendedStable checks its file before each write, because bbolt crashes on damage.
type mendedStable struct {
	*stablestore.Store
	r *Replica
}

func (s mendedStable) mend() error {
	did, err := s.Mend(s.r.fs.Rename)
	if did && err == nil {
		s.r.noteRepaired("file", datadir.StableFile+" was written anew")
	}
	return err
}

// Set implements raft.StableStore.
func (s mendedStable) Set(key, value []byte) error {
	_ = s.mend() // the write shows whether the file is usable
	return s.Store.Set(key, value)
}

// SetUint64 implements raft.StableStore.
func (s mendedStable) SetUint64(key []byte, value uint64) error {
	_ = s.mend() // as in Set
	return s.Store.SetUint64(key, value)
}

// repairLog gets rid of damaged segments without another member: once their entries are applied, a snapshot makes them
// needless.
func (r *Replica) repairLog() error {
	damage := r.wal.Damage()
	if damage == nil {
		return nil
	}
	through, err := r.wal.LeaveDamage()
	if err != nil {
		return err
	}
	if r.logs.SnapshotEntry().Index < through && r.raft().CommitIndex() >= through {
		if _, err := r.Snapshot(r.ctx); err != nil {
			return err
		}
	}
	if r.logs.SnapshotEntry().Index < through {
		return errors.New("the damaged part of the log is not applied yet")
	}
	if err := r.logs.DeleteRange(1, through); err != nil {
		return err
	}
	r.noteRepaired("log", "a snapshot has replaced the damaged part of the log: "+withoutAdvice(damage))
	return nil
}

// logDamage returns the damage in the log, or why the member's files cannot be opened, or nil.
func (r *Replica) logDamage() error {
	if r.standIn != nil {
		return r.standIn.cause
	}
	if r.wal == nil {
		return nil
	}
	if err := r.wal.Damage(); err != nil {
		return errors.New(withoutAdvice(err))
	}
	return nil
}
