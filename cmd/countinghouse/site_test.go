package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/twosites"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestDemoOfASecondSite(t *testing.T) {
	long.Scenario(t)
	out, progress, err := execute(t, "demo", "--second-site", "--seconds", "1", "--replicas", "1", "-o", "json")
	var got struct {
		OK   bool
		Site map[string]any `json:"second_site"`
	}
	if err != nil || json.Unmarshal([]byte(out), &got) != nil {
		t.Fatalf("%v\n%s\n%s", err, out, progress)
	}
	if !got.OK || got.Site["lost_in_switch"] != 0.0 || got.Site["lost_with_site"] == nil || got.Site["orders_answered"] == 0.0 {
		t.Error(out)
	}
}

func given[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func siteOptions(t *testing.T) localcluster.Options {
	return localcluster.Options{
		Cluster: "test", Dir: t.TempDir(), Command: given(localcluster.OwnCommand("node")), Args: trialNodeArgs,
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Replicas: 1}},
	}
}

func TestAnOperatorSwitchesPromotesAndReadsWhatWasLost(t *testing.T) {
	long.Scenario(t)
	ctx := t.Context()
	r := given(twosites.Start(ctx, twosites.Options{Options: siteOptions(t), Exchange: append(given(localcluster.OwnCommand("exchange")), "--quota=64MiB"), Alone: true}))
	defer r.Close()
	says := func(at *twosites.Site, line string, exit int, want string) string {
		t.Helper()
		out, _, err := execute(t, append(strings.Fields(line), "--exchange", at.Exchanges.Addresses[0], "--timeout", "1m")...)
		if out = fmt.Sprint(out, err); (err != nil || exit != 0) && program.ExitCode(err) != exit || !strings.Contains(out, want) {
			t.Fatalf("%s at the %s site: want exit code %d and %q: %s", line, at.Name, exit, want, out)
		}
		return out
	}
	says(r.First, "account open 1 --deposit 1000000", 0, "")
	says(r.Second, "account open 2", program.ExitUnavailable, "this site is a replica")
	if err := r.Second.AwaitRecords(ctx, r.First); err != nil {
		t.Fatal(err)
	}
	says(r.Second, "account show 1", 0, "balance 1000000")
	says(r.Second, "site switch", program.ExitFailed, "this site is the replica")
	says(r.Second, "site promote --accept-loss", program.ExitFailed, "still answers")
	says(r.First, "site promote --accept-loss", program.ExitFailed, "no replica")
	if err := r.Switch(ctx, r.First, r.Second); err != nil {
		t.Fatal(err)
	}
	says(r.Second, "order sell 1 IF2501 --price 3921.4 --account 1", 0, "resting")
	if err := r.First.AwaitRecords(ctx, r.Second); err != nil {
		t.Fatal(err)
	}

	lift := r.Cut()
	says(r.Second, "account open 77 --deposit 5", 0, "")
	says(r.Second, "site switch", program.ExitFailed, "this site goes on")
	says(r.First, "site promote", program.ExitUsage, "confirm with --accept-loss")
	says(r.First, "site promote --accept-loss --reason fire", 0, "promoted")
	lift() // the second site is alive, and learns of it
	if err := r.Second.AwaitRecords(ctx, r.First); err != nil {
		t.Fatal(err)
	}
	var trailer metadata.MD
	given(grpc_health_v1.NewHealthClient(r.First.Conns[0]).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: "active"}, grpc.Trailer(&trailer), grpc.WaitForReady(true)))
	if stated, want := strings.Join(trailer.Get(pb.HistoryTrailer), ","), given(r.First.Sites.Status(ctx, &recorderpb.SiteStatusRequest{})).History; stated != want {
		t.Errorf("clients are told of history %q, not of the branch %q", stated, want)
	}
	says(r.Second, "account open 3", program.ExitUnavailable, "this site is a replica")
	gave := given(r.Second.Await(ctx, "list", func(at *recorderpb.SiteStatus) bool { return at.Abandoned != nil })).Abandoned
	_, dir, _ := strings.Cut(gave.Kept, ":")
	if out, _, err := execute(t, "site", "abandoned", dir); err != nil || gave.Transfers != 1 || !strings.Contains(out, `"77"`) {
		t.Errorf("%v: %v\n%s", gave, err, out)
	}
	if stored := given(os.Stat(filepath.Join(dir, "records"))).Size(); uint64(stored) != (gave.Last+1-gave.First)*record.Size {
		t.Errorf("%d bytes for %v", stored, gave)
	}
	if same, err := r.Identical(ctx); !same {
		t.Errorf("the sites differ: %v", err)
	}
	if out, _, err := execute(t, "tail", "--shards", r.First.MapPath, "--after", "oldest", "-o", "json"); !strings.Contains(out, "promoted this site: fire") {
		t.Errorf("the promotion is not on the record: %v\n%s", err, out)
	}
}

var eventually = wait.Limit(2 * time.Minute).NoError

func TestAnotherEnginesRecordsSwitchSites(t *testing.T) {
	long.Scenario(t)
	ctx := t.Context()
	var free ports.Set
	defer free.Release()
	addresses := given(free.Free(2))
	var engines []sidecarpb.SidecarClient
	for i, role := range [][]string{{"--engine", "spot"}, {"--replica"}} {
		o := siteOptions(t)
		v := testcluster.StartWith(t, o)
		command := append(given(localcluster.OwnCommand("sidecar")), "--dir", filepath.Join(o.Dir, "engine"), "--shards", v.MapPath, "--backlog-bytes", "35MiB",
			"--instrument", "ABC=0.01", "--other-site", addresses[1-i])
		if i == 1 {
			misnamed := given(v.StartProgram(ctx, "misnamed", addresses[i], append(command, "--replica", "--engine", "futures")...))
			wantNoSwitchToAnotherEngine(t, addresses[0], addresses[1])
			misnamed.Stop()
		}
		defer given(v.StartProgram(ctx, "sidecar", addresses[i], append(command, role...)...)).Stop()
		conn := given(grpc.NewClient(addresses[i], grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		engines = append(engines, sidecarpb.NewSidecarClient(conn))
	}
	for sequence := uint64(1); sequence <= 3; sequence++ {
		here, there := (sequence+1)%2, sequence%2
		request := new(sidecarpb.PublishRequest)
		if err := protojson.Unmarshal(fmt.Appendf(nil, `{"engine": "spot", "transactions": [{"sequence": %d, "events": [{"instrument": "ABC", "trade":
			{"trade_id": %[1]d, "price": "1.25", "volume": 1, "taker_side": "SIDE_BUY"}},
			{"instrument": "ABC", "order": {"order_id": %[1]d, "side": "SIDE_BUY", "quantity": "0.5"}, "fields": {"source": "web"}},
			{"other": {"kind": "recall-request"}}]}]}`, sequence), request); err != nil {
			t.Fatal(err)
		}
		eventually(t, "publish", func() error {
			at, err := engines[here].GetStatus(ctx, &sidecarpb.StatusRequest{})
			if err == nil && at.Sequence != sequence-1 {
				t.Fatalf("site %d continues after sequence %d, not %d", here, at.Sequence, sequence-1)
			}
			if err == nil && at.Engine != "spot" {
				t.Fatalf("site %d has the engine %q", here, at.Engine)
			}
			return err
		})
		given(engines[here].Publish(ctx, request))
		if _, err := engines[there].Publish(ctx, request); status.Code(err) != codes.Unavailable {
			t.Fatalf("at the replica: %v", err)
		}
		eventually(t, "switch", func() error {
			_, _, err := execute(t, "site", "switch", "--exchange", addresses[here], "--timeout", "1m")
			return err
		})
		eventually(t, "the other site has the same transaction", func() error {
			_, err := engines[there].Publish(ctx, request)
			return err
		})
	}
}

func wantNoSwitchToAnotherEngine(t *testing.T, primary, replica string) {
	t.Helper()
	for _, command := range [][]string{{"site", "status", "--exchange", replica}, {"site", "switch", "--exchange", primary}} {
		eventually(t, command[1], func() error {
			out, warnings, err := execute(t, command...)
			if said := fmt.Sprint(out, warnings, err); !strings.Contains(said, `records of "spot"`) {
				return fmt.Errorf("it says %s", said)
			}
			return nil
		})
	}
}
