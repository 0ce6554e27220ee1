package restore_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A restore opens the streams of a shard in one call. It goes on if another run has opened one of them meanwhile.
func TestStreamsAreOpenedTogether(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 1, 200)
	l := lakeOf(t, t.TempDir(), records, 1)
	for _, rival := range []bool{false, true} {
		shards, calls := laketest.StartShards(t, 1), 0
		count := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if r, opens := in.(*storagepb.OpenStreamRequest); opens {
				if calls++; rival && calls == 1 {
					if _, err := shards.Client.OpenStream(t.Context(), symbol, r.Epoch+5); err != nil {
						t.Error(err)
					}
				}
			}
			return invoke(ctx, method, in, out, conn, o...)
		})
		c, err := client.New(shards.Map(), client.Options{Dial: []grpc.DialOption{count}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if _, err := run(t, l, c, readback.Point{}); err != nil {
			t.Fatal(err)
		}
		if want := len(shards.Map().Shards); !rival && calls != want {
			t.Errorf("%d calls opened the streams of %d shards", calls, want)
		}
		checkStored(t, shards.Client, records)
	}
}

// A restore that finds records in the shards compares the first record of each stream. One pass over the terms is enough.
func TestAResumedRestoreReadsTheTermsOnceMore(t *testing.T) {
	long.Scenario(t)
	s3 := s3test.Memory(t)
	to, err := url.Parse(s3.URL)
	if err != nil {
		t.Fatal(err)
	}
	var reads atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(to)
	counting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/"+tables.TermsTable.Name+"/data/") {
			reads.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(counting.Close)
	s3test.Use(t, counting.URL)
	if err := s3.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	l := lakeOf(t, "s3://lake/history", laketest.Day(t, 1, 200), 1)
	shards := laketest.StartShards(t, 1)
	restore := func() int64 {
		reads.Store(0)
		if _, err := run(t, l, shards.Client, readback.Point{}); err != nil {
			t.Fatal(err)
		}
		return reads.Load()
	}
	if fresh, resumed := restore(), restore(); fresh == 0 || resumed > fresh+1 {
		t.Errorf("the file of terms was read %d times by the first restore and %d times by the second, want at most one more", fresh, resumed)
	}
}
