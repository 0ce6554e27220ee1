// Package nearby lets a client call a node of its own process without a connection, which would be a third of a lookup's cost.
package nearby

import (
	"context"
	"sync"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Node has calls that take the context of an outgoing gRPC call, and fail as that call would. It lacks those that are nil.
type Node struct {
	Find   func(context.Context, *storagepb.FindRequest) (*storagepb.FindResponse, error)
	Append func(context.Context) Appends
}

// Appends is the client's end of a stream of batches.
type Appends interface {
	// Send takes a plain batch.
	Send(batch []byte) error
	Recv() (*storagepb.AppendResponse, error)
}

var byAddress sync.Map

// Offer announces the node that listens on an address, until withdraw is called.
func Offer(address string, node Node) (withdraw func()) {
	byAddress.Store(address, &node)
	return func() { byAddress.CompareAndDelete(address, &node) }
}

// At has no calls unless a node of this process has offered the address.
func At(address string) Node {
	if node, isOffered := byAddress.Load(address); isOffered {
		return *node.(*Node)
	}
	return Node{}
}
