package feed

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// OfClusters returns a client of the common feed that reads the shards of the clusters in a file.
// Only lookups need lakeServer; see DialLake.
func OfClusters(path, lakeServer string, dial catalog.DialExchange, log *slog.Logger) (*Client, error) {
	lake, err := DialLake(lakeServer, path, nil)
	if err != nil {
		return nil, err
	}
	common, err := OpenCommon(clusters.List{Path: path}, dial, lake, log)
	if err != nil {
		lake.Close()
		return nil, err
	}
	server := NewCommonServer(common, seesAll, Everybody)
	end := func() {
		server.Stop()
		common.Close()
		lake.Close()
	}
	return &Client{log: log, close: end, invoke: server.invoke, present: server.present, read: func(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
		return common.read(ctx, Everybody, req, yield)
	}}, nil
}

var errOneCluster = status.Error(codes.InvalidArgument, `clusters: this is the feed of one cluster: ask the common feed, which "countinghouse feed" serves`)

// joiner puts the positions of the common feed together, and logs which clusters are absent. It leaves the feed of one
// cluster as it is.
type joiner struct {
	log    *slog.Logger
	at     *commonPosition
	absent []string
}

func (j *joiner) join(t *feedpb.Transaction) (err error) {
	switch {
	case t.Cluster != nil && j.at == nil:
		return status.Error(codes.FailedPrecondition, "the server has sent a transaction before its position")
	case t.Cluster != nil:
		t.Position = j.at.advance(*t.Cluster, t.Position)
	case len(t.Events) == 0 && isCommon(t.Position):
		j.logAbsent(t.Absent)
		j.at, err = parseCommon(t.Position)
	}
	return err
}

func (j *joiner) logAbsent(absent *feedpb.Absent) {
	for _, a := range absent.GetClusters() {
		if !slices.Contains(j.absent, a.Cluster) {
			j.log.Warn("the feed goes on without an absent cluster", "cluster", a.Cluster, "error", a.Reason)
		}
	}
	names := namesOf(absent)
	for _, name := range j.absent {
		if !slices.Contains(names, name) {
			j.log.Info("the feed has the cluster again", "cluster", name)
		}
	}
	j.absent = names
}

// IsIncomplete reports whether the common feed has waited in vain for a cluster. Another attempt would move "now".
func IsIncomplete(err error) bool {
	return strings.HasPrefix(status.Convert(err).Message(), incomplete)
}

// Rewind returns a position before the feed's end. For each cluster that answers, back gets a client of that cluster alone
// and the number of its last final record, and returns a position in it. The name is empty unless the feed is common.
func (c *Client) Rewind(ctx context.Context, selected []string, back func(name string, own *Client, end uint64) (string, error)) (string, error) {
	now, err := firstMessage(func(yield Yield) error {
		return c.Follow(ctx, &feedpb.FollowRequest{After: Now, Clusters: selected}, yield)
	})
	if err != nil {
		return "", err
	}
	if !isCommon(now.Position) {
		end, err := parsePosition(now.Position)
		if err != nil {
			return "", err
		}
		return back("", c, end.globalSeq)
	}
	at, err := parseCommon(now.Position)
	if err != nil {
		return "", err
	}
	for _, name := range at.names() {
		if at.of[name] == pastEnd || slices.Contains(namesOf(now.Absent), name) {
			continue
		}
		end, _ := parsePosition(at.of[name]) // parseCommon has checked it
		own, err := back(name, c.only(name), end.globalSeq)
		if IsIncomplete(err) { // the read that follows reports it
			continue
		}
		if err != nil {
			return "", err
		}
		at.set(name, own)
	}
	return at.String(), nil
}

// only returns a client that reads one cluster of the common feed, with that cluster's own positions.
func (c *Client) only(name string) *Client {
	own, prefix := *c, name+":"
	own.read = func(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
		req = proto.CloneOf(req)
		req.After, req.Clusters = prefix+req.After, []string{name}
		err := c.read(ctx, req, func(t *feedpb.Transaction) error {
			t.Position, t.Cluster = strings.TrimPrefix(t.Position, prefix), nil
			return yield(t)
		})
		if e, is := errors.AsType[*PositionError](err); is {
			e.Resume = strings.TrimPrefix(e.Resume, prefix)
		}
		return err
	}
	return &own
}

// firstMessage ends a read at its first message, which has the position.
func firstMessage(read func(Yield) error) (first *feedpb.Transaction, err error) {
	err = read(func(t *feedpb.Transaction) error {
		first = t
		return context.Canceled
	})
	if first != nil {
		return first, nil
	}
	return nil, err
}
