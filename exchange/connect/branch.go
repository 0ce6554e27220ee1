package connect

import (
	"fmt"
	"sync"

	"github.com/countinghouse/countinghouse/record/lineage"
)

// newestBranch keeps a client from an exchange whose history has been given up. It is safe for concurrent use.
type newestBranch struct {
	mu   sync.Mutex
	name lineage.Name
}

// admit notes the history that an exchange states, and fails if the client has seen a branch of it.
func (b *newestBranch) admit(address, stated string) error {
	name, err := lineage.FromText(stated)
	if err != nil || name == "" {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.name != name && b.name.Continues(name) {
		return fmt.Errorf("%s has history %s, which has gone on as branch %s: restart this client if that exchange is to count again", address, name.ID(), b.name.ID())
	}
	b.name = name
	return nil
}
