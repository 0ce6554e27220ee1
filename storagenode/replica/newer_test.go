package replica

import (
	"bytes"
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
)

func TestALaterSnapshotStopsTheMember(t *testing.T) {
	var fatal error
	r, cfg, _ := single(t, func(cfg *Config) { cfg.OnFatal = func(err error) { fatal = err } })
	awaitOwner(t, r)
	stream, err := (&snapshots.Header{Version: 2, Cluster: cfg.Cluster, Shard: cfg.Shard}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = peers{r}.ReceiveSnapshot(bytes.NewReader(stream), int64(len(stream)), nil)
	if !errors.Is(err, record.ErrVersion) || !errors.Is(fatal, record.ErrVersion) {
		t.Errorf("the leader is told %v, and the member stops with %v", err, fatal)
	}
}
