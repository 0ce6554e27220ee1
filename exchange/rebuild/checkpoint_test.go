package rebuild

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// encoded returns the file of a checkpoint, without its time.
func encoded(t *testing.T, s *core.Snapshot) []byte {
	t.Helper()
	s.Time = 0
	var b bytes.Buffer
	if err := checkpoint.Write(&b, "test", s); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// after returns a rebuilder that resumes from a checkpoint file.
func after(t *testing.T, file []byte) *Rebuilder {
	t.Helper()
	_, s, err := checkpoint.Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b, err := After(s)
	if err != nil {
		t.Fatal(err)
	}
	if again := encoded(t, b.Snapshot()); !bytes.Equal(again, file) {
		t.Fatal("the checkpoint of what was read differs from what was read")
	}
	return b
}

// An exchange restored from a checkpoint taken at any point equals a full replay, and then behaves like the original.
func TestCheckpoints(t *testing.T) {
	long.Scenario(t)
	for _, seed := range seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFlow(t, seed)
			file, at := encoded(t, f.ex.Snapshot()), len(f.sink.Records())
			for i := range *stepsFlag {
				f.step()
				if i%97 != 0 {
					continue
				}
				b := after(t, file)
				for _, r := range f.sink.Records()[at:] {
					if err := b.Add(&r); err != nil {
						t.Fatalf("seed %d, command %d: %v", seed, i, err)
					}
				}
				file, at = encoded(t, f.ex.Snapshot()), len(f.sink.Records())
				if !bytes.Equal(encoded(t, b.Snapshot()), file) {
					t.Fatalf("seed %d, command %d: the replay from one checkpoint to the next ends elsewhere: %q", seed, i, f.ex.State().Diff(b.State()))
				}
			}
			goesOn(t, f)
		})
	}
}

// goesOn sends the same commands to the flow's exchange and to one restored from its checkpoint.
func goesOn(t *testing.T, f *flow) {
	t.Helper()
	twin := *f
	twin.sink = newSink(f.sink.Published())
	var err error
	if twin.ex, err = after(t, encoded(t, f.ex.Snapshot())).Exchange(gateway.New(twin.sink, gateway.Options{HeadroomRecords: 8})); err != nil {
		t.Fatal(err)
	}
	twin.ex.SetLiveOrdersMax(liveOrdersMax)
	twin.owed, twin.accounts = mapsClone(f.owed), append([]uint64(nil), f.accounts...)
	f.rng, twin.rng = cloneRand(t, f), cloneRand(t, f)
	at := len(f.sink.Records())
	for i := range 700 {
		f.step()
		twin.step()
		if f.said != twin.said {
			t.Fatalf("command %d:\nlive: %s\nfrom the checkpoint: %s", i, f.said, twin.said)
		}
	}
	want, got := f.sink.Records()[at:], twin.sink.Records()
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Fatalf("record %d:\nlive: %v\nfrom the checkpoint: %v", i, &want[i], &got[i])
		}
	}
	if len(want) != len(got) {
		t.Fatalf("%d records, from the checkpoint %d", len(want), len(got))
	}
}
