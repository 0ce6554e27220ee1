package exchange

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// startPatterns starts shards whose map names no instrument. Nobody assigns anything to s2.
func startPatterns(t *testing.T) *localcluster.Cluster {
	return startShards(t, []localcluster.Shard{
		{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"IF*"}, Replicas: 1},
		{Name: "s2", Patterns: []string{"*"}, Replicas: 1},
	})
}

func mustHold(t *testing.T, c *client.Client, shard, want string) {
	t.Helper()
	if h, err := c.Holdings(bounded(t), shard); err != nil || fmt.Sprint(h.Held) != want {
		t.Errorf("shard %s holds %v, %v; want %s", shard, h.GetHeld(), err, want)
	}
}

func TestANewContractIsOneEdit(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	storage := startPatterns(t)
	config, c := testConfig(t, storage.Map()), connectTo(t, storage.Map())
	file := contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	file.write(contracts("IF2501"))
	config.InstrumentFile = file.path
	x := open(t, config)
	file.write(contracts("IF2501", "IC2501", "IF2502"))
	awaitListed(t, x, "IF2501", "IC2501", "IF2502")
	closeDrained(t, x)

	// A start lists a contract although its shard is down.
	up := down(t, storage, "s2")
	file.write(contracts("IF2501", "IC2501", "IF2502", "IH2501"))
	x = open(t, config)
	awaitListed(t, x, "IF2501", "IC2501", "IF2502", "IH2501")
	up()
	drained(t, x)
	mustRebuild(t, storage.Map(), closeDrained(t, x))
	mustHold(t, c, "s1", "[IF2501 IF2502 __ACCOUNT__]")
	mustHold(t, c, "s2", "[IC2501 IH2501]")
}

// The new shard's sender meets the stream's first record in the journal, and must not begin the stream again.
func TestANewPatternTakesAStreamOnlyByAMove(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	config := testConfig(t, startPatterns(t).Map())
	x := open(t, config)
	fund(t, x)
	closeDrained(t, x)
	more := startShards(t, []localcluster.Shard{{Name: "s3", Patterns: []string{"IC*"}, Replicas: 1}})
	config.Shards = &client.Map{Cluster: "test", Shards: append(more.Map().Shards, config.Shards.Shards...)}
	x, c := open(t, config), connectTo(t, config.Shards)
	tradeDurably(t, x, 50)
	drained(t, x)
	mustHold(t, c, "s3", "[]")
	moveUntil(t, c, move.Request{From: "s2", To: "s3", Streams: []string{"IC2501"}}, isDone)
	tradeDurably(t, x, 50)
	drained(t, x)
	mustHold(t, c, "s3", "[IC2501]")
	mustRebuild(t, config.Shards, closeDrained(t, x))
}

func TestAWipedShardGetsWhatItsPatternsMatch(t *testing.T) {
	long.Scenario(t)
	for _, shard := range []string{"s1", "s2"} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprint(shard, ", restart ", restarts), func(t *testing.T) {
				t.Parallel()
				storage := startPatterns(t)
				config := testConfig(t, storage.Map())
				x := open(t, config)
				fund(t, x)
				tradeDurably(t, x, 50)
				if drained(t, x); restarts {
					closeDrained(t, x)
				}
				if wipe(t, storage, shard); restarts {
					x = open(t, config)
				}
				tradeDurably(t, x, 50)
				drained(t, x)
				mustRebuild(t, storage.Map(), closeDrained(t, x))
			})
		}
	}
}

func TestOnlyTheRestoreClaimsInAShardThatWaitsForIt(t *testing.T) {
	t.Parallel()
	m := startShards(t, []localcluster.Shard{{Name: "s1", Instruments: []string{record.RestoreStream}, Replicas: 1}}).Map()
	conn, err := grpc.NewClient(m.Shards[0].Members[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(bounded(t), client.ClusterKey, m.Cluster, client.ShardKey, "s1", client.UnnamedKey, "1")
	claims, req := storagepb.NewClaimsClient(conn), &storagepb.ClaimRequest{Instruments: []string{"IF2501"}}
	if _, err := claims.Claim(ctx, req); err == nil || !strings.Contains(err.Error(), "being restored") {
		t.Errorf("a writer: %v", err)
	}
	if _, err := claims.Claim(client.Restoring(ctx), req); err != nil {
		t.Errorf("the restore: %v", err)
	}
}
