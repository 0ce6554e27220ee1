package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// answers collects the last errors from several members, so that the final error shows the
// cause and not just the last attempt.
type answers struct {
	addresses []string // in the order in which they last answered
	byAddress map[string]error
	// foreign is the refusal of a leader of another history. It counts once no other member has taken the call.
	foreign error
}

func (a *answers) note(address string, err error) {
	if a.byAddress == nil {
		a.byAddress = make(map[string]error)
	}
	a.addresses = append(slices.DeleteFunc(a.addresses, func(s string) bool { return s == address }), address)
	a.byAddress[address] = err
	if r := rpcerr.FromError(err); r != nil && errors.Is(r, rpcerr.ErrForeign) && r.LeaderID != "" {
		a.foreign = r
	}
}

// failed returns the error of a call to the shard that ended with cause.
func (a *answers) failed(shard string, cause error) error {
	if len(a.addresses) == 0 {
		return fmt.Errorf("shard %s: %w", shard, cause)
	}
	main := a.main()
	var others strings.Builder
	for _, address := range a.addresses {
		if address != main {
			fmt.Fprintf(&others, "; from %s: %v", address, typed(a.byAddress[address]))
		}
	}
	return fmt.Errorf("shard %s: %w: last answer, from %s: %w%s", shard, cause, main, typed(a.byAddress[main]), others.String())
}

// main returns the address with the most informative error: the last that is not a redirect to
// the leader, or else the last.
func (a *answers) main() string {
	for _, address := range slices.Backward(a.addresses) {
		if !errors.Is(typed(a.byAddress[address]), rpcerr.ErrNotLeader) {
			return address
		}
	}
	return a.addresses[len(a.addresses)-1]
}
