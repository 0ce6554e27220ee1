package updir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/engine"
)

var (
	// ErrImporting is no fault: the import has not said yet that anything is stored.
	ErrImporting = errors.New("an import is running, and SQL has all its trades once that has ended")
	// ErrIncomplete means that a cluster without running shards may have records that its lake lacks.
	ErrIncomplete = errors.New("its lake may lack records, and so may SQL")
)

// Survey is a list of clusters, with what its directory has beyond it.
type Survey struct {
	// Clusters has the entries, and then an implied root engine.
	Clusters []clusters.Cluster
	Unserved []Unlisted

	root string // "" unless up or import has worked in the list's directory
}

// Unlisted is a cluster that has records in a directory of up, and that no reader sees.
type Unlisted struct {
	Name string
	Err  error // has the remedies
}

// Load reads a list of clusters. In a directory of up, the file may be missing.
func Load(list string) (s Survey, err error) {
	s.root = rootOf(list)
	if s.root == "" {
		s.Clusters, err = clusters.Load(list)
		return s, err
	}
	s.Clusters, err = clusters.Load(filepath.Join(s.root, ListName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	if IsUnlisted(s.root, s.Clusters) {
		s.Clusters = append(s.Clusters, EntryIn(s.root, clusters.Main))
	}
	s.Unserved = Unserved(s.root, s.Clusters)
	if len(s.Clusters)+len(s.Unserved) == 0 {
		return s, err
	}
	return s, nil
}

// rootOf returns the real path of the list's directory, if up or import has left its lock file there.
func rootOf(list string) string {
	root, err := filepath.Abs(filepath.Dir(list))
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil || filepath.Base(list) != ListName { // clusters.Load reports the error
		return ""
	}
	if MayExist(filepath.Join(root, "up.lock")) || slices.ContainsFunc(ImportDirs(root), WasImportedInto) {
		return root
	}
	return ""
}

// Unserved returns the subdirectories whose records the list lacks. They may be a copy, a cluster that has lost its entry,
// or that of a first import.
func Unserved(root string, listed []clusters.Cluster) (all []Unlisted) {
	for _, name := range UnlistedEngines(root, listed) {
		dir := filepath.Join(root, name)
		var err error
		if WasImportedInto(dir) {
			err = CheckImports(dir, nil)
		}
		if err == nil {
			err = errUnserved(root, name, listed)
		}
		all = append(all, Unlisted{name, err})
	}
	return all
}

func errUnserved(root, name string, listed []clusters.Cluster) error {
	dir, first := filepath.Join(root, name), ""
	if slices.ContainsFunc(listed, func(c clusters.Cluster) bool { return c.Name == name }) { // both commands would mean that cluster
		first = fmt.Sprintf(" First rename the other cluster %s there.", name)
	}
	return fmt.Errorf("%s has records that are not served, because %s lacks its entry.%s Add it with: %s; or give its records up with: %s",
		dir, ListName, first, ServeCommand(root, name), clusters.ForgetCommand(root, name))
}

// CheckEnded fails if a listed cluster has ended, and a scrub has found its lake damaged, or its directory has a store that may go
// further than its lake. For a cluster of imports that is CheckImports.
func (s Survey) CheckEnded(c clusters.Cluster, checkLedger func(dir string) error) error {
	if c.HasEnded() && c.LakeDir() != "" {
		if problem := lakehead.ReadScrub(c.LakeDir()).Problem; problem != "" {
			return fmt.Errorf("%s. A running up looks again by itself; otherwise run: exporter --scrub --lake %s", problem, shell.Quote(c.LakeDir()))
		}
	}
	dir := filepath.Dir(c.Lake)
	isInSubdirectory := filepath.Dir(dir) == s.root
	isInPlace := isInSubdirectory || dir == s.root
	switch {
	case !c.HasEnded(), !isInPlace, c.Lake != engine.LakeIn(dir), HasOtherCluster(dir):
		return nil
	case lakehead.HasOtherCatalog(c.Lake): // only that catalog knows where the lake ends
		return nil
	case isInSubdirectory && engine.IsForImports(filepath.Base(dir)):
		return CheckImports(dir, checkLedger)
	case !HasWholeLake(dir):
		return fmt.Errorf("its engine has ended, but %w. The next start completes it: countinghouse up --dir %s", ErrIncomplete, shell.Quote(s.root))
	}
	return nil
}

// CheckImports fails unless the lake of a cluster of imports has all records, and then passes checkLedger, which may be nil.
func CheckImports(dir string, checkLedger func(dir string) error) (err error) {
	if IsImporting(dir) {
		return ErrImporting
	}
	if !HasWholeLake(dir) {
		err = fmt.Errorf("%w, as after an interrupted import. Unless up is completing it, do that with: %s --list", ErrIncomplete, ImportCommand(dir))
	} else if checkLedger != nil {
		err = checkLedger(dir)
	}
	if err != nil && IsImporting(dir) { // it has begun meanwhile
		return ErrImporting
	}
	return err
}

// HasWholeLake reports whether the lake in dir is known to have every record that a writer has published there.
func HasWholeLake(dir string) bool {
	if engine.LacksStore(dir) && !MayExist(filepath.Join(dir, engine.OutboxName)) {
		return true
	}
	missing, isExact := MissingRecords(dir)
	return isExact && missing == 0
}

// MissingRecords returns how many published records the lake in dir lacks. It needs no node, because each has passed the outbox.
func MissingRecords(dir string) (missing uint64, isExact bool) {
	published, isExact := outbox.End(filepath.Join(dir, engine.OutboxName))
	head, _ := lakehead.Read(engine.LakeIn(dir)) // a lake that cannot be read lacks all
	return published - min(published, head.End), isExact && head.End > 0
}

// ImportDirs returns the subdirectories whose names are for imports.
func ImportDirs(root string) (dirs []string) {
	entries, _ := os.ReadDir(root) // it may be missing, and the writer reports other errors
	for _, entry := range entries {
		if engine.IsForImports(entry.Name()) && clusters.CheckName(entry.Name()) == nil {
			dirs = append(dirs, filepath.Join(root, entry.Name()))
		}
	}
	return dirs
}

// WasImportedInto tells a cluster that an import has made from a copy, which has no lock file under its name.
func WasImportedInto(dir string) bool { return MayExist(ImportLock(dir)) }

// IsImporting reports whether an import is known to hold its lock. One that begins meanwhile tries the lock again.
func IsImporting(dir string) bool { return isLocked(ImportLock(dir)) }

// IsUp reports whether up runs in a directory.
func IsUp(root string) bool { return isLocked(filepath.Join(root, "up.lock")) }

// HasList reports whether Load finds clusters in a directory, with or without the list's file.
func HasList(root string) bool {
	list := filepath.Join(root, ListName)
	return rootOf(list) != "" || MayExist(list)
}

func isLocked(path string) bool {
	lock, err := os.Open(path)
	if err != nil {
		return false
	}
	defer lock.Close()
	return errors.Is(unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// ImportCommand returns the beginning of a command for the cluster of imports in dir.
func ImportCommand(dir string) string {
	return fmt.Sprintf("countinghouse import --dir %s --engine %s", shell.Quote(filepath.Dir(dir)), filepath.Base(dir))
}

// ServeCommand returns the command that gives a subdirectory its entry.
func ServeCommand(root, name string) string {
	if engine.IsForImports(name) {
		return ImportCommand(filepath.Join(root, name)) + " --list"
	}
	return UpCommand(root, name)
}
