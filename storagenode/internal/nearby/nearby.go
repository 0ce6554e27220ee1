// Package nearby lets a client search a node of its own process without a connection, which would be a third of a lookup's cost.
package nearby

import (
	"context"
	"sync"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Find takes the context of an outgoing gRPC call, and fails as that call would.
type Find func(context.Context, *storagepb.FindRequest) (*storagepb.FindResponse, error)

var byAddress sync.Map

// Offer announces the node that listens on an address, until withdraw is called.
func Offer(address string, find Find) (withdraw func()) {
	byAddress.Store(address, &find)
	return func() { byAddress.CompareAndDelete(address, &find) }
}

// At returns nil unless a node of this process has offered the address.
func At(address string) Find {
	if find, isOffered := byAddress.Load(address); isOffered {
		return *find.(*Find)
	}
	return nil
}
