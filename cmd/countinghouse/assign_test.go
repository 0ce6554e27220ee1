package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// A shard takes new names and gives up empty ones, even while it must keep one that holds records.
func TestAssign(t *testing.T) {
	long.Scenario(t)
	cluster, shards := startCluster(t)
	c, err := client.New(cluster.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	assign := func(mapped, want []string, more ...client.Shard) error {
		m, err := client.LoadMap(shards)
		if err != nil {
			t.Fatal(err)
		}
		m.Shards[0].Instruments = mapped
		m.Shards = append(m.Shards, more...)
		text, err := m.YAML()
		if err == nil {
			err = os.WriteFile(shards, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, _, refusal := execute(t, "assign", "--shards", shards)
		held, err := c.Instruments(t.Context(), "s1", client.Replica{})
		var owned []string
		for _, st := range held.GetInstruments() {
			owned = append(owned, st.Instrument)
		}
		if err != nil || !slices.Equal(owned, want) {
			t.Errorf("after assigning %v the shard owns %v, %v; want %v", mapped, owned, err, want)
		}
		return refusal
	}
	if err := assign([]string{"A", "IF2501"}, []string{"A", "IF2501"}); err != nil {
		t.Error(err)
	}
	if err := assign([]string{"B"}, []string{"B", "IF2501"}); err == nil || !strings.Contains(err.Error(), "IF2501 holds") {
		t.Errorf("without a name that has records: %v", err)
	}
	other := client.Shard{Name: "s2", Instruments: []string{"IF2501"}, Members: []client.Member{{ID: "s2-0", Address: ports.For(t)}}}
	if err := assign([]string{"C"}, []string{"B", "IF2501"}, other); err == nil || !strings.Contains(err.Error(), "cannot move to s2") {
		t.Errorf("with that name in another shard: %v", err)
	}
}
