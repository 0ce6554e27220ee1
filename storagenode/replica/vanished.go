package replica

import (
	"path/filepath"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/disk"
)

// neededFiles has the patterns of what a member must not lose, with a slash after directories. It leaves out
// unfinished files, staged snapshots, the ballast and other people's files.
var neededFiles = func() map[string]disk.Need {
	const snapshot = datadir.SnapshotsDir + "/[0-9]*[0-9]/"
	all := map[string]disk.Need{
		datadir.LockFile: disk.Open, datadir.StableFile: disk.Open, datadir.WalDir + "/": disk.Open, datadir.WalDir + "/[0-9]*.wal": disk.Open,
		datadir.IdentityFile: disk.ByName, datadir.CurrentFile: disk.ByName, datadir.RecoveryFile: disk.ByName,
		datadir.SnapshotsDir + "/": disk.ByName, snapshot: disk.ByName, snapshot + "META": disk.ByName,
	}
	for _, store := range []string{"store-*[0-9]/", snapshot + "data/"} {
		for _, name := range []string{"", "SHARD", "QUIET", "SNAPSHOT", "instruments/", "instruments/*/", "instruments/*/MANIFEST", "instruments/*/[0-9]*.sst"} {
			all[store+name] = disk.ByName
		}
	}
	return all
}()

// needOf implements disk.Options.Need.
func needOf(path string, isDir bool) disk.Need {
	if isDir {
		path += "/"
	}
	for pattern, need := range neededFiles {
		if matches, _ := filepath.Match(pattern, path); matches { // the patterns are well-formed
			return need
		}
	}
	return disk.Unneeded
}

// noteVanished makes a member that has lost part of its log abstain after its restart, because a start cannot always
// see that the log is shorter. An emptied directory must stay empty, or no member could start in it.
func (r *Replica) noteVanished(path string) {
	if _, err := r.cfg.FS.Stat(r.path(datadir.IdentityFile)); err != nil || !strings.HasPrefix(path, datadir.WalDir) {
		return
	}
	if err := datadir.BeginAbstention(r.cfg.FS, r.cfg.DataDir); err != nil { // r.fs writes nothing any more
		r.cfg.Logger.Error("the loss of the log cannot be recorded: do not start this member again, replace it", "error", err)
	}
}
