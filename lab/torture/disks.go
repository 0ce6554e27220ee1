package torture

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	copyAgeMax = 6 * time.Second
	edgeBytes  = 256 // headers, footers and last writes lie this near to a file's ends
)

// worked reports an error as a finding.
func (in *incident) worked(err error) bool {
	if err != nil {
		in.t.found.Add(oracle.Broken, 1, "%s: %v", in.kind, err)
	}
	return err == nil
}

// oftenLeader returns the leader in half of the cases, and otherwise any member.
func (in *incident) oftenLeader(ctx context.Context) localcluster.Member {
	m, leads := in.anyMember(), in.random.IntN(2) == 0
	if leader, ok := in.t.leader(ctx, in.s); ok && leads {
		return leader
	}
	return m
}

// spoil harms the files of one member, and waits until it has healed. The shard gets no other bad disk meanwhile, but
// kills and network faults go on.
func (in *incident) spoil(ctx context.Context, harm func(localcluster.Member) bool) bool {
	if in.t.Replicas < 3 || !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	m := in.oftenLeader(ctx)
	return harm(m) && in.awaitSound(ctx, m)
}

// awaitSound waits until a member follows a leader, has caught up, and finds no damage in its files. Then it deletes the
// files that the member has kept for a person: the run's ledger shows if they had a record that is missing now.
func (in *incident) awaitSound(ctx context.Context, m localcluster.Member) bool {
	if !in.awaitHealed(ctx, m) {
		return false
	}
	kept, _ := fs.Glob(os.DirFS(m.DataDir), "aside-differs-*") // the pattern is well-formed
	return !slices.ContainsFunc(kept, func(name string) bool { return !in.worked(os.RemoveAll(filepath.Join(m.DataDir, name))) })
}

func (in *incident) awaitHealed(ctx context.Context, m localcluster.Member) bool {
	return in.retry(ctx, "healing of "+m.ID, func(ctx context.Context, c *client.Client) error {
		leader, err := c.Leader(ctx, m.Shard)
		if err != nil {
			return err
		}
		sleep.For(ctx, leaderWait) // time to apply, and a pause between verifications
		st, err := c.BriefStatus(ctx, m.Shard, m.ID)
		if err != nil {
			return err
		}
		if st.Unsound() != "" || st.AppliedIndex < leader.AppliedIndex {
			return fmt.Errorf("it has applied %d of %d entries; damage %q, doubt %q, repair %q", st.AppliedIndex, leader.AppliedIndex, st.Damage, st.Doubt, st.Repair)
		}
		var found *storagepb.VerifyResponse
		verdict, err := c.Verify(ctx, m.Shard, m.ID, func(r *storagepb.VerifyResponse) {
			if r.Finding != "" {
				found = r
			}
		})
		if err == nil && !verdict.Ok {
			err = fmt.Errorf("%s: %s", found.GetFile(), found.GetFinding())
		}
		return err
	})
}

// whileKilled calls do between a kill and a start of the member.
func (in *incident) whileKilled(ctx context.Context, m localcluster.Member, do func() bool) bool {
	defer in.claimWhenFree(m.ID)()
	in.event("SIGKILL %s", m.ID)
	_ = in.t.cluster.KillNode(m.ID) // can not fail for a claimed node
	defer in.t.startNode(ctx, m.ID)
	return do()
}

// whilePaused calls do while the member writes nothing.
func (in *incident) whilePaused(m localcluster.Member, do func() bool) bool {
	defer in.claimWhenFree(m.ID)()
	defer in.t.cluster.ResumeNode(m.ID)
	return in.t.cluster.PauseNode(m.ID) && do()
}

func (in *incident) flipStopped(ctx context.Context) bool {
	return in.spoil(ctx, func(m localcluster.Member) bool {
		return in.whileKilled(ctx, m, func() bool { return in.worked(in.flip(m.DataDir)) })
	})
}

// flipRunning ends with a restart, because a running member reads some files only when its scrubber comes by.
func (in *incident) flipRunning(ctx context.Context) bool {
	return in.spoil(ctx, func(m localcluster.Member) bool {
		if !in.whilePaused(m, func() bool { return in.worked(in.flip(m.DataDir)) }) {
			return false
		}
		sleep.For(ctx, in.between(0, downMax)) // readers may meet it first
		return in.awaitSound(ctx, m) && in.whileKilled(ctx, m, func() bool { return true })
	})
}

// flip flips a bit in a data directory. It hits any kind of file, but most often the log and the tables. A file's start,
// its written end, and any place are equally likely.
func (in *incident) flip(dir string) error {
	files, err := filesByKind(dir)
	if err != nil || len(files) == 0 {
		return cmp.Or(err, fmt.Errorf("%s has no files", dir))
	}
	kinds := slices.Sorted(maps.Keys(files))
	for _, kind := range []string{".wal", ".sst"} {
		if files[kind] != nil {
			kinds = append(kinds, kind, kind, kind)
		}
	}
	names := files[kinds[in.random.IntN(len(kinds))]]
	path := filepath.Join(dir, names[in.random.IntN(len(names))])
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	bits := 8 * int64(max(len(bytes.TrimRight(content, "\x00")), 1))
	edge := in.random.Int64N(min(bits, 8*edgeBytes))
	bit := []int64{edge, bits - 1 - edge, in.random.Int64N(bits)}[in.random.IntN(3)]
	in.event("bit %d of byte %d of %d in %s", bit%8, bit/8, bits/8, path)
	return diskfault.FlipBit(path, bit)
}

// filesByKind lists the files that a member uses, by extension or else by name.
func filesByKind(dir string) (map[string][]string, error) {
	store, _ := datadir.LiveStore(vfs.Default, dir) // without one, the other files will do
	files := make(map[string][]string)
	return files, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		top, _, nested := strings.Cut(name, "/")
		if err != nil || e.IsDir() || nested && top != store && top != datadir.WalDir && top != datadir.SnapshotsDir {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Size() > 0 && name != "BALLAST" {
			kind := cmp.Or(filepath.Ext(name), e.Name())
			files[kind] = append(files[kind], name)
		}
		return err
	})
}

// oldCopy copies a running member's directory, and later starts the member from the copy. Half of the copies are like
// images of the whole disk, which the member cannot tell from the original.
func (in *incident) oldCopy(ctx context.Context) bool {
	return in.spoil(ctx, func(m localcluster.Member) bool {
		old := m.DataDir + ".old"
		if !in.whilePaused(m, func() bool { return in.worked(os.CopyFS(old, os.DirFS(m.DataDir))) }) {
			return false
		}
		birth := filepath.Join(old, "BIRTH") // a member notices a copy by this file, if the file system allows
		_, err := os.Stat(birth)
		image := err != nil || in.random.IntN(2) == 0 && in.worked(os.Remove(birth))
		in.event("%s is copied; as an image: %t", m.ID, image)
		sleep.For(ctx, in.between(0, copyAgeMax))
		return in.whileKilled(ctx, m, func() bool {
			witnessed := m.Shard == exchangeShard || m.Shard == instrumentShard
			if image && !witnessed && !in.awaitOthers(ctx, m) {
				return false
			}
			in.event("%s starts from the copy", m.ID)
			return in.worked(os.RemoveAll(m.DataDir)) && in.worked(os.Rename(old, m.DataDir))
		})
	})
}

// awaitOthers waits until the other members have all that a stopped one may have acknowledged. An old image and a lagging
// member would be a majority that has forgotten records. An exchange has them in its outbox, but the workload's writers do not.
func (in *incident) awaitOthers(ctx context.Context, m localcluster.Member) bool {
	var last uint64
	return in.retry(ctx, "catching up without "+m.ID, func(ctx context.Context, c *client.Client) error {
		leader, err := c.Leader(ctx, m.Shard)
		if err != nil {
			return err
		}
		last = cmp.Or(last, leader.LastIndex)
		for _, id := range in.peers(m) {
			if st, err := c.BriefStatus(ctx, m.Shard, id); err != nil || st.AppliedIndex <= last {
				return cmp.Or(err, fmt.Errorf("%s has not passed entry %d", id, last))
			}
		}
		return nil
	})
}
