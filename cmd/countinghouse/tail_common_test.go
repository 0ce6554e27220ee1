package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestTailBeginsWithTheLastEventsOfEachCluster(t *testing.T) {
	long.Scenario(t)
	file, one := filepath.Join(t.TempDir(), "clusters.yaml"), countinghouse.MustDecimal("1")
	for _, name := range []string{"spot", "futures"} {
		w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: "ABC", Tick: one}}})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		for n := uint64(1); n <= 5; n++ {
			err = errors.Join(err, w.Publish(n, countinghouse.Trade{Instrument: "ABC", ID: n, Price: one, Volume: 1, TakerSide: countinghouse.Buy}))
		}
		err = errors.Join(err, w.WaitDurable(t.Context()), clusters.Put(file, clusters.Cluster{Name: name, Shards: w.Shards()}))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := clusters.Put(file, clusters.Cluster{Name: "old", Lake: "s3://lake", End: clusters.End{GlobalSeq: 12345678}}); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"-n 2":                           `^((spot|futures) .* trade_id=[45] .*\n){4}$`,
		"--cluster spot -o json":         `^({.*"cluster":"spot"}\n){5}$`,
		"--after spot:now,old:ended":     `^(futures .*\n){5}$`,
		"--after oldest --cluster optns": `"optns" is unknown`,
	} {
		out, _, err := execute(t, append(strings.Fields("tail --type trade --timeout 1m "+args), "--clusters", file)...)
		if err != nil {
			out = fmt.Sprint(err)
		}
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: %s", args, out)
		}
	}
}
