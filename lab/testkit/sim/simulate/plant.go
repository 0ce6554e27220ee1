package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lab/testkit/sim"
)

// bug replaces one piece of a file.
type bug struct{ name, file, right, wrong string }

var bugs = []bug{
	{"the writer ignores a failed send", "recorder/journal/writer.go", "if failed != nil {", "if failed != nil && false {"},
	{"an answer counts for all frames in flight", "recorder/journal/writer.go", "if err = w.commit(f, 1); err", "if err = w.commit(f, 1); err == nil { w.Outbox.SetDurable(frames.End) }\nif err"},
	{"half a transaction is durable", "record/frame/encode.go", "if isLast(last) {", "if true {"},
	{"the decoder keeps an unfinished tail", "record/frame/decode.go", "d.pending = rs\n", "d.pending = append(d.pending, rs...)\n"},
	{"a fenced writer opens the journal again", "recorder/journal/epoch.go", "other > c.Incarnation", "false"},
	{"a sender overlooks what a restored shard lacks", "recorder/journal/sender.go", "if s.lacks != nil {", "if false {"},
	{"a sender trusts an old checkpoint", "recorder/journal/sender.go", "d.silent = !s.canCheck(d, state)", "d.silent = false"},
	{"a sealed journal is not salvaged", "recorder/journal/establish.go", "if d.read >= state.End {", "if true {"},
	{"a trim forgets the shards", "recorder/journal/retention.go", "min(h.Shards, h.Checkpoint,", "min(h.Checkpoint,"},
	{"a takeover ignores the lease from storage", "recorder/pairrules/machine.go", "fenced.Add(withDrift(t.StorageLease()))", "fenced"},
	{"a takeover ignores what is owed", "recorder/pairrules/standby.go", "case stored < owed:", "case false:"},
	{"a sender names a shard without evidence", "recorder/journal/foreign.go", "proven, err := d.sharesLast(ctx, w)", "proven, err := true, error(nil)"},
	{"a repair does not fill the shards", "recorder/journal/establish.go", "d.fill(x.Outbox, x.base)", "error(nil)"},
	{"a start does not compare its outbox", "recorder/succession/start.go", "err = s.compare(ctx)", "err = nil"},
	{"a start trusts a foreign checkpoint", "recorder/succession/load.go", "err != nil || foreign == nil", "true"},
	{"a start insists on a state that was never durable", "recorder/succession/start.go", "!isCutOff || s.known.Durable", "!isCutOff || true"},
	{"a start never branches", "recorder/succession/start.go", "!s.plan.branches", "true"},
	{"an outbox is deleted with its lost records", "recorder/succession/retire.go", "Verdict{Lost: covered + 1}", "Verdict{}"},
	{"the reader does not advance in the journal", "recorder/history/journal.go", "f.advance(whole)", ""},
	{"the reader overlooks a branch", "recorder/history/rewritten.go", "case position > own.Shared(found):", "case false:"},
	{"the driver renews its lease unasked", "recorder/succession/pairing/roles.go", "err = x.Writes(asking)", "err = nil"},
	{"the driver waits for a foreign backlog", "recorder/succession/pairing/standby.go", "d.forgetForeign(s.History())", ""},
	{"a remounted outbox is taken for whole", "recorder/succession/decide.go", "return fact.Unknown", "return fact.Yes"},
	{"a failed question is taken for a stored record", "recorder/succession/retire.go", "cancel()\n\t\t\tif err != nil {", "if cancel(); false {"},
	{"a slow answer is taken for a lost site", "recorder/sites/promote.go", "ctx.Err() == nil && !isReceiving", "isReceiving || true"},
	{"a refusal is taken for a lost site", "recorder/sites/promote.go", "reacts != fact.No", "reacts == fact.Unknown"},
	{"a half-copied site is taken for a whole one", "recorder/sites/promote.go", "fact.Of(p.end >= p.held)", "fact.Yes"},
	{"a higher term is taken for the later promotion", "recorder/sites/rank.go", "return ownIsNew && otherIsNew", "return ownIsNew && otherIsNew && false"},
	{"a call keeps the answers of a dead exchange", "exchange/outcome/order.go", "if q.IsAccepted() && isVoid {", "if isVoid && false {"},
	{"a call overlooks a takeover between its messages", "exchange/outcome/order.go", "q.Answer.Epoch != last.Answer.Epoch", "false"},
	{"a listing passes a lost transaction", "writer/engine/place.go", "case p.After > last:", "case p.After > last:\nreturn true\ncase false:"},
	{"a late listing puts back an old tick", "writer/engine/place.go", "p.After == last || !changesSomething", "true"},
	{"an exchange that is cut off stays active", "recorder/succession/pairing/cutoff.go", "if d.isCutOff(ctx) {", "if false {"},
	{"an exchange that is cut off leaves its backlog", "recorder/succession/pairing/cutoff.go", "d.Detour.Set(d.Address)", "d.Resign()"},
	{"a standby waits for unanswered records", "recorder/pairrules/active.go", "p.Published-p.Unanswered", "p.Published"},
	{"a move ends without comparing chains", "storagenode/move/pull/pull.go", "t.prove(ctx); err != nil", "t.prove(ctx); false"},
	{"a late call-off drops the only copy", "storagenode/move/pull/answers.go", "leaving == nil && !req.Moved && s.dropped(req.Id) != nil", "false"},
}

// source returns the file with the bug.
func (b bug) source() ([]byte, error) {
	text, err := os.ReadFile(b.file)
	if n := strings.Count(string(text), b.right); err == nil && n != 1 {
		err = fmt.Errorf("%s has %q %d times, not once: adapt lab/testkit/sim/simulate/plant.go", b.file, b.right, n)
	}
	return []byte(strings.Replace(string(text), b.right, b.wrong, 1)), err
}

var failedSeed = regexp.MustCompile(`seed (\d+): .*`)

// hunt runs the simulator's test with the bug laid over the source, and returns the first failure of a seed that
// passes without the bug.
func (b bug) hunt(dir string) ([]byte, error) {
	source, err := b.source()
	if err != nil {
		return nil, err
	}
	planted, overlay := filepath.Join(dir, "planted.go"), filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {b.file: planted}})
	if err := errors.Join(err, os.WriteFile(planted, source, 0o600), os.WriteFile(overlay, replace, 0o600)); err != nil {
		return nil, err
	}
	for seed := uint64(1); ; seed++ {
		test := exec.Command("go", "test", "-overlay", overlay, "-vet=off", "-count=1", "-run=TestInvariantsHold", "./lab/testkit/sim", fmt.Sprint("-first=", seed), "-last=3000")
		out, _ := test.CombinedOutput() // it should fail
		found := failedSeed.FindSubmatch(out)
		if found == nil {
			return nil, fmt.Errorf("no seed has found that %s: %s", b.name, out)
		}
		if seed, err = strconv.ParseUint(string(found[1]), 10, 64); err != nil || sim.Run(seed, nil).Err == nil {
			return found[0], err
		}
	}
}

// plant fails unless the simulator finds each bug. It must run in the module's root.
func plant(out io.Writer) (missed error) {
	dir, err := os.MkdirTemp("", "planted")
	if err != nil {
		return err
	}
	for _, b := range bugs {
		found, err := b.hunt(dir)
		if err != nil {
			found = []byte("MISSED")
		}
		fmt.Fprintf(out, "%-48s %s\n", b.name, found)
		missed = errors.Join(missed, err)
	}
	return errors.Join(missed, os.RemoveAll(dir))
}
