// Package lakehead tells a writer that starts how far its lake goes. A lake holds only durable records, so one that is
// ahead of storage proves a loss.
//
// Look at the lake before storage. In the other order, a live writer could move both in between.
package lakehead

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Head is the end of a lake. The zero value is that of an empty one.
type Head struct {
	History lineage.Name
	End     uint64
	Last    string    // the stream, seq and CRC32C of the record at End; only Read sets it
	Marks   uint64    // how many of the last records are known to be sequence marks; only Read sets it
	Written time.Time // when the lake last changed, rounded up; only Read sets it
}

// IsAhead reports whether the lake has records of a history after end. Records of another venue do not count, nor do those
// that the history has abandoned with a branch.
func (h Head) IsAhead(own lineage.Name, end uint64) bool {
	isUnnamed := own == "" || h.History == ""
	if isUnnamed || h.History.Continues(own) {
		return h.End > end
	}
	return min(h.End, own.Shared(h.History)) > end
}

// MayContinue is succession.Config.MayContinue.
func (h Head) MayContinue(history string, end uint64) error {
	if !h.IsAhead(lineage.Name(history), end) {
		return nil
	}
	return fmt.Errorf("the lake has records up to number %d, and shards and outbox only up to %d, as if they were old copies: "+
		"put back the newest volumes, or restore empty shards from the lake, with spec.restore or \"countinghouse restore\"", h.End, end)
}

// answerWait is how long a silent exporter delays a start that can do without it.
const answerWait = 3 * time.Second

// Exporter is an exporter, and its first answer. It is safe for concurrent use.
type Exporter struct {
	Address string // its --checkpoint-listen
	Options client.Options

	head atomic.Pointer[Head]
}

// Ask is succession.Config.AskLake. After the first answer it returns at once.
func (e *Exporter) Ask(ctx context.Context) error {
	if e.head.Load() != nil {
		return nil
	}
	head, err := ask(ctx, e.Address, e.Options)
	if err == nil {
		e.head.Store(&head)
	}
	return err
}

// MayContinue is succession.Config.MayContinue. It objects to nothing before the first answer.
func (e *Exporter) MayContinue(history string, end uint64) error {
	head := e.head.Load()
	if head == nil {
		return nil
	}
	return head.MayContinue(history, end)
}

func ask(ctx context.Context, address string, o client.Options) (Head, error) {
	transport := insecure.NewCredentials()
	if o.TLS != nil {
		transport = o.TLS.Client(identity.Identity{Cluster: o.TLS.Self().Cluster, Role: identity.Exporter})
	}
	conn, err := grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{grpc.WithTransportCredentials(transport)}, o.Dial...)...)
	if err != nil {
		return Head{}, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	answer, err := pb.NewSitesClient(conn).Status(ctx, new(pb.SiteStatusRequest))
	if err != nil {
		return Head{}, fmt.Errorf("the exporter at %s: %w", address, err)
	}
	return parse(answer.History, answer.End)
}

func parse(history string, end uint64) (Head, error) {
	name, err := lineage.FromText(history)
	if err != nil {
		return Head{}, err
	}
	return Head{History: name, End: end}, nil
}
