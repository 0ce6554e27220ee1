package roster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// namespace has the engine a, the cluster b with some parts, and the view v. The words say what exists, and how v lists b.
func namespace(words string) Namespace {
	has := func(word string) bool { return slices.Contains(strings.Fields(words), word) }
	all := Parts{HasShards: true, IsFormed: true, HoldsRecords: true, IsFromChart: true, HasWriter: true, HasExporter: true}
	b := Parts{
		HasShards: has("unformed") || has("formed") || has("records"), IsFormed: has("formed") || has("records"), HoldsRecords: has("records"),
		IsFromChart: !has("own"), HasWriter: has("writer"), HasExporter: has("exporter"),
	}
	if has("exported") {
		b.Backup = BackupComplete
	}
	if has("behind") {
		b.Backup = BackupIncomplete
	}
	if b.Backup != BackupUnknown {
		b.End = 7
	}
	if has("grown") {
		b.End++
	}
	v := View{Runs: true, Listed: []clusters.Cluster{{Name: "a", Shards: "a.yaml", Lake: "/a"}}}
	for word, entry := range map[string]clusters.Cluster{
		"live": {Name: "b", Shards: "b.yaml", Lake: "/b"}, "ended": {Name: "b", Lake: "/b"}, "renamed": {Name: "c", Lake: "/b"},
		"lakeless": {Name: "b", Shards: "b.yaml"}, "ended@7": {Name: "b", Lake: "/b", End: clusters.End{GlobalSeq: 7}},
	} {
		if has(word) {
			v.Listed = append(v.Listed, entry)
		}
	}
	if has("view.forget") {
		v.Forget = []string{"b"}
	}
	if has("noview") {
		v = View{Forget: v.Forget}
	}
	if has("noshards") {
		all = Parts{}
	}
	return Namespace{Clusters: map[string]Parts{"a": all, "b": b}, Views: map[string]View{"v": v}, IsWatched: !has("unwatched")}
}

func TestAClusterStaysOrIsNamed(t *testing.T) {
	const (
		runs     = "live records writer exporter; "
		stops    = runs + "live records exporter exported; "
		unproven = faultUnexported
		kept     = "has left the values of v, whose SQL and feed still read it"
		missing  = "is missing from the SQL and the feed of v"
		lakeOnly = "has left the values of v and has lost its shards, so SQL has only its lake"
		lost     = ", and has lost its writer or exchange, and has lost its exporter"
	)
	for _, c := range []struct{ what, steps, read, faults string }{
		{"an engine runs", runs + runs, "a b", ""},
		{"a rollback", runs + "records", "a b", kept + lost},
		{"a rollback before the operator has seen a record", "live formed writer exporter; formed; records", "a b", kept + lost},
		{"a reinstall", runs + "noview records writer; noview records; records", "a b", kept + lost},
		{"it returns", runs + "records; " + runs, "a b", ""},
		{"a rollback to no view", runs + "noview records", "", missing + lost},
		{"a lone engine loses the view", runs + "noview records writer exporter", "", ""},
		{"it never started", "live unformed writer exporter; unformed", "a", ""},
		{"its shards were never made", "live writer exporter", "a b", "has no shards that v could read"},
		{"it is undone before it has shards", "nothing; live writer exporter; nothing", "a", ""},
		{"it is undone with its unformed shards", "live writer; live unformed writer; nothing", "a", ""},
		{"its shards are deleted", runs + "records; nothing", "a b(ended)", lakeOnly + ", and " + unproven},
		{"its shards are deleted after the export", stops + "nothing", "a b(ended)", lakeOnly},
		{"its shards are deleted, and it is forgotten", runs + "nothing; forget; nothing", "a", ""},
		{"its shards are deleted before the operator has seen a record", "nothing; live formed writer exporter; nothing", "a", missing + ", and " + unproven},
		{"it ends before the operator has seen a record", "live formed writer exporter; ended", "a b(ended)", unproven},
		{"its shards are made anew", "live formed writer exporter; live unformed writer exporter; unformed", "a", missing},
		{"its shards were deleted before there was a roster", "live; nothing", "a", missing},
		{"its shards are deleted, and it has no lake", "lakeless records writer; nothing", "a", missing + ", and " + unproven},
		{"an unknown lake is called live, and dropped", "nothing; ended; live; nothing", "a", missing},
		{"all is uninstalled", runs + "noview noshards", "", ""},
		{"the values forget it", runs + "view.forget records writer exporter; view.forget records; records", "a", ""},
		{"the values forget it, and stay so", runs + "view.forget records; view.forget records; view.forget", "a", ""},
		{"a rollback to values that forgot it", runs + "view.forget records; " + runs + "view.forget records", "a b", kept + lost},
		{"such a rollback after it had no shards", runs + "view.forget; nothing; " + runs + "view.forget records", "a b", kept + lost},
		{"the plugin confirms such a rollback", runs + "view.forget records; " + runs + "view.forget records; forget; view.forget records", "a", ""},
		{"such a rollback after the plugin", runs + "view.forget records; forget; " + runs + "view.forget records", "a b", kept + lost},
		{"the last values forget it", runs + "noview view.forget records", "", ""},
		{"the plugin forgets it", runs + "records; forget; records", "a", ""},
		{"it is lost again", runs + "records; forget; " + runs + "records", "a b", kept + lost},
		{"its writers are stopped", runs + "live records exporter", "a b", ""},
		{"its backup is turned off", runs + "live records writer", "a b", "has lost its exporter"},
		{"it ends", runs + "ended records exporter exported; ended", "a b(ended)", ""},
		{"it is stopped, and ends", stops + "live records exporter; ended", "a b(ended)", ""},
		{"it ends at once", runs + "ended", "a b(ended)", unproven},
		{"it ends while its exporter is behind", runs + "ended records exporter behind; ended", "a b(ended)", unproven},
		{"it ends with a backup from its writer's time", "live records writer exporter exported; ended", "a b(ended)", unproven},
		{"it runs again after the export, and ends", stops + runs + "ended", "a b(ended)", unproven},
		{"it gets records after the export, and ends", stops + "live records exporter behind; ended", "a b(ended)", unproven},
		{"another's cluster ends at once", "own live records; ended", "a b(ended)", faultUnseenWriter},
		{"a writer without a Service pauses", "own live records; own live records exported; ended", "a b(ended)", faultUnseenWriter},
		{"such a writer follows the chart's", stops + "live records exporter exported grown; live records exporter exported grown; ended", "a b(ended)", faultUnseenWriter},
		{"the chart's follows such a writer", stops + "live records exporter exported grown; " + stops + "ended", "a b(ended)", ""},
		{"it ends while no operator runs", stops + "ended unwatched", "a b(ended)", unproven},
		{"it may have begun while no operator ran", "live formed exporter; ended unwatched", "a b(ended)", faultUnseenWriter},
		{"a new operator gets no answer", stops + "live records exporter unwatched; ended", "a b(ended)", unproven},
		{"a new operator finds more, all exported", stops + "live records exporter exported grown unwatched; ended", "a b(ended)", ""},
		{"the operator restarts after the end", stops + "ended; ended unwatched", "a b(ended)", ""},
		{"it ends at once, and gets empty shards", runs + "ended; ended formed", "a b(ended)", unproven},
		{"it ends at once, and is renamed", runs + "ended; renamed", "a c(ended)", missing + ", and " + unproven},
		{"it ends at once, and is forgotten", runs + "ended; forget; ended; ended", "a b(ended)", ""},
		{"it ends at once, and is exported later", runs + "ended; live records exporter exported; ended", "a b(ended)", ""},
		{"it ended before there was a roster", "ended records exporter; ended", "a b(ended)", ""},
		{"it ends too early", runs + "ended records writer exporter", "a b", "has a writer, although the values of v say that it has ended"},
		{"an ended engine is dropped", stops + "ended; nothing", "a b(ended)", "has left the values of v, whose SQL still reads its lake"},
		{"it ends at its last record", stops + "ended@7", "a b(ended)", ""},
		{"a rollback to an earlier end", stops + "ended@7; " + runs + "ended@7 records exporter exported grown; ended@7", "a b(ended)",
			"has records up to 8, but the values of v give 7 as its end, so the feed may skip the rest"},
		{"an unknown lake is dropped", "ended; nothing", "a", missing},
		{"a lake is renamed", "ended; renamed", "a c(ended)", ""},
		{"another entry takes its lake", runs + "renamed records writer exporter", "a c(ended)", missing},
		{"it was dropped before there was a roster", "records", "a", "has records that no view reads"},
		{"its shards and writer are the user's", "own records", "a", ""},
	} {
		r, now := Roster{}, Namespace{}
		for step := range strings.SplitSeq(strings.TrimSuffix(c.steps, "; "), "; ") {
			if step == "forget" {
				r.Forget("b")
				continue
			}
			stored, err := Parse(r.String())
			if err != nil {
				t.Fatal(err)
			}
			now = namespace(step)
			r = stored.Updated(now)
			if again := r.Updated(now); again.String() != r.String() {
				t.Errorf("%s: a second update makes %s of %s", c.what, again, r)
			}
		}
		var read []string
		for _, entry := range r.List("v", now) {
			if entry.HasEnded() {
				entry.Name += "(ended)"
			}
			if now.Views["v"].Runs {
				read = append(read, entry.Name)
			}
		}
		got, faults := strings.Join(read, " "), strings.Join(r["b"].Faults, ", and ")
		if got != c.read || faults != c.faults || slices.Contains(r.Faulty(), "a") {
			t.Errorf("%s: the view reads %q, and the roster is %s", c.what, got, r)
		}
	}
}

func TestOnlyANewClusterAwaitsItsShards(t *testing.T) {
	listed := namespace("live writer exporter")
	for before, awaits := range map[string]bool{"nothing": true, "live formed writer exporter": false, "live records writer exporter": false} {
		r := Roster{}.Updated(namespace(before)).Updated(listed)
		if r["b"].AwaitsShards() != awaits || strings.Contains(r.Warning("b"), "forget") == awaits {
			t.Errorf("after %s: it awaits shards: %t; %s", before, r["b"].AwaitsShards(), r.Warning("b"))
		}
	}
}

func TestAFullViewKeepsNoMore(t *testing.T) {
	r, now := Roster{}.Updated(namespace("live records")), namespace("records")
	v := now.Views["v"]
	for len(v.Listed) < clusters.Max {
		v.Listed = append(v.Listed, clusters.Cluster{Name: fmt.Sprint("n", len(v.Listed)), Shards: "map"})
	}
	now.Views["v"] = v
	r = r.Updated(now)
	if n := len(r.List("v", now)); n != clusters.Max || !strings.Contains(r.Warning("b"), "is missing") {
		t.Errorf("%d clusters, and %s", n, r.Warning("b"))
	}
}
