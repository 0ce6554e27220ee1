package statefile

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// A mark is an empty file in the machine's memory, where no backup reaches it. Each start replaces it, and notes the new
// name in the state file. So a state file that was put back from before the last start names no mark.
const markDir = "/dev/shm"

func markPrefix(statePath string) string {
	whole, _ := filepath.Abs(statePath) // the random part alone tells marks apart
	sum := sha256.Sum256([]byte(whole))
	return fmt.Sprintf("%s/countinghouse-start-%x-", markDir, sum[:8])
}

// IsOfLastStart reports whether the last start in this directory is known to have written this state file. After a reboot,
// and in a new pod, that is unknown.
func (s *State) IsOfLastStart() bool {
	_, err := os.Lstat(markPrefix(s.path) + s.Mark)
	return s.Mark != "" && err == nil
}

// SetMark replaces the mark. The caller stores the state.
func (s *State) SetMark() {
	removeMarks(s.path)
	s.Mark = rand.Text()
	_ = os.WriteFile(markPrefix(s.path)+s.Mark, nil, 0o600) // without the file, the next start has one proof less
}

// DropMark removes the mark, if the state has one.
func (s *State) DropMark() {
	if s.Mark != "" {
		removeMarks(s.path)
		s.Mark = ""
	}
}

// Remove deletes the state file of an outbox, and its mark.
func Remove(outboxDir string) error {
	removeMarks(Path(outboxDir))
	return os.Remove(Path(outboxDir))
}

func removeMarks(statePath string) {
	marks, _ := filepath.Glob(markPrefix(statePath) + "*") // the pattern is valid
	for _, mark := range marks {
		_ = os.Remove(mark) // only another user's file resists
	}
}
