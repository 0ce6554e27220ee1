package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

const recoverAdvice = "if a voter is lost for good, stop the others and run 'countinghouse recover' on the one with the best log that opens"

func compareEntries(a, b raftlog.EntryID) int {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
}

// doubtTail records that the log of a member that is not running may lack its end, up to last if that is known. It never
// narrows an earlier doubt.
func doubtTail(fs vfs.FS, dir, reason string, last raftlog.EntryID) error {
	was, err := datadir.ReadDoubt(fs, dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return err
	case !was.Tail, was.Index == 0, last.Index != 0 && compareEntries(last, raftlog.EntryID{Index: was.Index, Term: was.Term}) <= 0:
		return nil
	}
	return datadir.Doubt{Reason: reason, Tail: true, Index: last.Index, Term: last.Term}.Write(fs, dir)
}

// beforeCut implements wal.Options.BeforeCut.
func (r *Replica) beforeCut(c wal.Cut) error {
	r.cfg.Logger.Warn("cutting off the end of the log, which is unfinished or damaged", "file", c.File, "offset", c.Offset, "bytes", c.Bytes,
		"last_kept", c.Kept, "may_be_acknowledged", c.Doubt)
	if !c.Doubt {
		return nil
	}
	return doubtTail(r.fs, r.cfg.DataDir, "the last write of its log was torn or damaged", raftlog.EntryID{Index: c.Index, Term: c.Term})
}

// birthFile holds the time at which the file system created the directory's lock file.
const birthFile = "BIRTH"

// noticeCopy raises a doubt if the directory was copied file by file, because the copy may be old. It cannot see a copy of
// the whole disk.
func (r *Replica) noticeCopy() error {
	var st unix.Statx_t
	if vfs.Root(r.cfg.FS) != vfs.Default || unix.Statx(unix.AT_FDCWD, r.path(datadir.LockFile), 0, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return nil //nolint:nilerr // not every file system has the time
	}
	born := fmt.Sprintf("%d.%09d", st.Btime.Sec, st.Btime.Nsec)
	noted, err := durable.ReadSealed(r.fs, r.path(birthFile))
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, record.ErrCorrupt):
	case err != nil, string(noted) == born:
		return err
	default:
		if err := doubtTail(r.fs, r.cfg.DataDir, "its directory is a copy, which may be old", raftlog.EntryID{}); err != nil {
			return err
		}
	}
	return durable.ReplaceFile(r.fs, r.path(birthFile), durable.Seal([]byte(born)))
}

// doubt says why the member may lack entries that it has acknowledged, or returns "".
func (r *Replica) doubt() string {
	switch d := r.abstention.doubt.Load(); {
	case d == nil:
		return ""
	case d.Reason == "" && r.abstention.formed.Load():
		return "it started empty, or lost part of its log"
	default:
		return d.Reason
	}
}

// Supports implements transport.Witness. A member whose log may lack its end supports only a candidate that is known to
// have what is missing.
func (p peers) Supports(candidate raftlog.EntryID) error {
	r, d := p.r, p.r.abstention.doubt.Load()
	if d == nil || !d.Tail {
		return nil
	}
	if r.raft() == nil {
		return status.Error(codes.Unavailable, "the node is starting")
	}
	var f voteFacts
	if d.Index != 0 {
		f.hasLostEntry = fact.Of(compareEntries(candidate, raftlog.EntryID{Index: d.Index, Term: d.Term}) >= 0)
	}
	others := r.otherVoters()
	if f.hasLostEntry != fact.Yes { // otherwise the vote need not wait for the answers
		ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Transport.VoteTimeout/2)
		defer cancel()
		for i, st := range r.askAll(ctx, others) {
			f.others = append(f.others, r.voterFacts(others[i].ID, st, candidate))
		}
	}
	if o, i := f.decide(); o != noObjection {
		return status.Errorf(codes.FailedPrecondition, objections[o], r.cfg.ID, others[i].ID, d.Reason)
	}
	return nil
}

// objections are formats for this member, the other voter, and the reason of the doubt.
var objections = map[objection]string{
	voterSilent:  "member %s does not vote until %s answers, because %s: " + recoverAdvice,
	voterForeign: "member %s does not vote while %s is foreign, because %s: " + recoverAdvice,
	voterCannotOpen: "member %s does not vote while %[2]s cannot open its files, because %[3]s. %[2]s may have the only copy of acknowledged records: " +
		"put its damaged file right, or give those records up with 'countinghouse recover' on another member",
	voterEmptied:    "member %s does not vote while %s has lost its log, because %s. Both may have lost the same records: " + recoverAdvice,
	voterMayBeAhead: "member %s does not vote for a log that may be worse than that of %s, because %s",
}

func (r *Replica) voterFacts(id raft.ServerID, st *storagepb.StatusResponse, candidate raftlog.EntryID) (v voterFacts) {
	if st.GetId() != string(id) {
		return v
	}
	v.answers, v.sameGroup = fact.Yes, fact.Of(r.foreign(st) == "")
	v.opensLog = fact.Of(st.State != stateName(raft.Shutdown))
	firstElection := candidate.Index <= bootstrapIndex && st.LastIndex == bootstrapIndex
	emptied := st.StartedEmpty || st.LastIndex == 0
	v.keptLog = fact.Of(firstElection || !emptied)
	if st.LastTerm != 0 {
		v.noBetter = fact.Of(compareEntries(candidate, raftlog.EntryID{Index: st.LastIndex, Term: st.LastTerm}) >= 0)
	}
	return v
}
