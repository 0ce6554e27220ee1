//go:build linux

package writer_test

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/engine"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t testing.TB, err, target error, text string) {
	t.Helper()
	if !errors.Is(err, target) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q with %q", err, target, text)
	}
}

// startNode starts a cluster that outlives its writers.
func startNode(t testing.TB, dir string) *engine.Embedded {
	t.Helper()
	node, err := engine.StartEmbedded(dir)
	noError(t, err)
	t.Cleanup(func() { node.Close() })
	return node
}

func writerOptions(t testing.TB, shards string) WriterOptions {
	return WriterOptions{Dir: t.TempDir(), Shards: shards, BacklogBytes: 35 << 20, Instruments: []Listing{{Instrument: "ABC", Tick: MustDecimal("0.05")}}}
}

func openWriter(t testing.TB, o WriterOptions) *Writer {
	t.Helper()
	w, err := OpenWriter(t.Context(), o)
	noError(t, err)
	t.Cleanup(func() { w.Close() })
	return w
}

func tradeOf(id uint64) Trade {
	return Trade{Instrument: "ABC", ID: id, Price: Decimal{Units: 10005, Scale: 2}, Volume: 3, TakerSide: Buy, MakerAccount: 1, TakerAccount: 2, TakerFee: Decimal{Units: 125, Scale: 2}}
}

// publishTrades publishes a trade under each number, with the number as its id.
func publishTrades(t testing.TB, w *Writer, numbers ...uint64) {
	t.Helper()
	for _, n := range numbers {
		noError(t, w.Publish(n, tradeOf(n)))
	}
}

func wantTrades(t *testing.T, w *Writer, want ...uint64) {
	t.Helper()
	noError(t, w.WaitDurable(t.Context()))
	var got []uint64
	_, err := history.Of(writer.Inside(w).Recorder().Client()).Follow(0).Read(t.Context(), func(tx history.Transactions) error {
		for _, r := range tx.Records {
			if r.Type.PresentType() == record.TypeEngineTrade {
				got = append(got, r.TradeExecuted().TradeID)
			}
		}
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("stored trades %v, %v; want %v", got, err, want)
	}
}

// A copy of the directory, taken while storage is down, is what a killed process leaves.
func TestWriterRecoversItsBacklogAndItsSequence(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	nodeDir, nodeCopy := t.TempDir(), t.TempDir()
	node := startNode(t, nodeDir)
	o := writerOptions(t, node.MapPath)
	w := openWriter(t, o)
	publishTrades(t, w, 1, 2)
	noError(t, w.WaitDurable(t.Context()))
	noError(t, node.Close())
	publishTrades(t, w, 7, 8, 9)
	writer.Inside(w).Halt() // it writes no further mark
	crashed := writerOptions(t, "")
	copyFiles(t, o.Dir, crashed.Dir)
	copyFiles(t, nodeDir, nodeCopy)
	startNode(t, nodeDir)
	noError(t, errors.Join(w.WaitDurable(t.Context()), w.Close()))

	crashed.Shards = startNode(t, nodeCopy).MapPath
	for _, c := range []struct {
		WriterOptions
		want uint64
	}{{crashed, 9}, {writerOptions(t, crashed.Shards), 10}} { // the second has lost its directory
		w = openWriter(t, c.WriterOptions)
		if got := w.Sequence(); got != c.want {
			t.Fatalf("the sequence is %d, want %d", got, c.want)
		}
		wantError(t, w.Publish(8, tradeOf(80)), ErrConflict, "trade_id 8 not 80")
		publishTrades(t, w, 1, 2, 7, 8, 9, 10)
		wantTrades(t, w, 1, 2, 7, 8, 9, 10)
		noError(t, w.Close())
	}
}

func copyFiles(t *testing.T, from, to string) {
	t.Helper()
	entries, err := os.ReadDir(from)
	noError(t, errors.Join(err, os.MkdirAll(to, 0o750)))
	for _, e := range entries {
		from, to := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if e.IsDir() {
			copyFiles(t, from, to)
		} else if e.Type().IsRegular() && !strings.HasPrefix(e.Name(), "spare-") && !strings.Contains(e.Name(), "grant") {
			content, err := os.ReadFile(from)
			noError(t, errors.Join(err, os.WriteFile(to, content, 0o600)))
		}
	}
}

func TestWriterComparesRepeatedTransactions(t *testing.T) {
	t.Parallel()
	w, at := openWriter(t, writerOptions(t, "")), time.Unix(1_700_000_000, 5)
	for range 2 {
		publishTrades(t, w, 100, 101)
		noError(t, w.List(t.Context(), Listing{Instrument: "XYZ", Tick: MustDecimal("1")}))
		noError(t, w.Publish(102, Account{ID: 1, Participant: "alice"}, Account{ID: 2, Participant: "bob"}, tradeOf(102)))
		noError(t, w.Publish(103, Account{ID: 3, Participant: "bob"}, Account{ID: 4, Participant: "bob"}))
		noError(t, w.PublishAt(104, at, new(tradeOf(104))))
	}
	wantError(t, w.Publish(99, tradeOf(99)), ErrConflict, "skipped")
	wantError(t, w.Publish(103, tradeOf(103)), ErrConflict, "2 entries")
	wantError(t, w.PublishAt(104, at.Add(1), tradeOf(104)), ErrConflict, "time")
	wantError(t, w.List(t.Context(), Listing{Instrument: "ABC", Tick: MustDecimal("0.05")}, Listing{Instrument: "ABC", Tick: MustDecimal("0.01")}), ErrConflict, "0.05")
	wantTrades(t, w, 100, 101, 102, 104)
	for range 2 { // across marks and windows
		for n := uint64(105); n < writer.MarkRecords+200; n++ {
			publishTrades(t, w, n)
		}
	}
}

func TestWriterRefusesWhatCannotBeExported(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	for want, change := range map[string]func(*Trade){
		"not listed":      func(tr *Trade) { tr.Instrument = record.AccountStream },
		"Price 100.01":    func(tr *Trade) { tr.Price = MustDecimal("100.01") },
		"Price 100.051":   func(tr *Trade) { tr.Price = MustDecimal("100.051") },
		"Price 9223":      func(tr *Trade) { tr.Price = Decimal{Units: math.MaxInt64} },
		"MakerFee 0.001":  func(tr *Trade) { tr.MakerFee = MustDecimal("0.001") },
		"TakerFee -10000": func(tr *Trade) { tr.TakerFee = Decimal{Units: -1e18, Scale: 2} },
		"Volume 0":        func(tr *Trade) { tr.Volume = 0 },
		"Volume 1000":     func(tr *Trade) { tr.Volume = 1e18 },
		"side":            func(tr *Trade) { tr.TakerSide = 3 },
		"offset":          func(tr *Trade) { tr.MakerOffset = 9 },
		"missing":         func(tr *Trade) { tr.ID = 0 },
		"above":           func(tr *Trade) { tr.MakerAccount = 1 << 63 },
	} {
		bad := tradeOf(2)
		change(&bad)
		wantError(t, w.Publish(1, tradeOf(1), bad), ErrInvalid, want)
	}
	wantError(t, w.Publish(1), ErrInvalid, "no entries")
	wantError(t, w.Publish(1, nil), ErrInvalid, "nil")
	wantError(t, w.Publish(1, (*Order)(nil)), ErrInvalid, "nil")
	wantError(t, w.Publish(0, tradeOf(1)), ErrInvalid, "from 1")
	wantError(t, w.PublishAt(1, time.Unix(0, 1_700_000_000_000), tradeOf(1)), ErrInvalid, "1971 and now: 1700000000000 looks like milliseconds")
	wantError(t, w.PublishAt(1, time.Now().Add(time.Hour), tradeOf(1)), ErrInvalid, "ahead")
	wantError(t, w.List(t.Context(), Listing{Instrument: "__JOURNAL__", Tick: Decimal{Units: 1}}), ErrInvalid, "reserved")
	wantError(t, w.List(t.Context(), Listing{Instrument: "XYZ", Tick: dec("0")}), ErrInvalid, "Tick 0")
	publishTrades(t, w, 1)
	wantTrades(t, w, 1)
	noError(t, w.Close())
	wantError(t, w.Publish(2, tradeOf(2)), ErrClosed, "")
}

// A refused transaction is staged where the next one goes. The largest one does not fit into one of the outbox's files.
func TestWriterLeavesNoTraceOfARefusal(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	dir := t.TempDir()
	node := startNode(t, dir)
	w := openWriter(t, writerOptions(t, node.MapPath))
	clean := func() {
		t.Helper()
		writer.Inside(w).Mu().Lock()
		defer writer.Inside(w).Mu().Unlock()
		if next := writer.Inside(w).Outbox().Upcoming(); len(next) > 0 && next[0] != (record.Record{}) {
			t.Errorf("left behind: %s", &next[0])
		}
	}
	publishTrades(t, w, 1, 1)
	clean()
	wantError(t, w.Publish(2, tradeOf(2), nil), ErrInvalid, "entry 1")
	clean()
	noError(t, node.Close())
	largest := slices.Repeat([]Entry{tradeOf(2)}, EntriesMax)
	noError(t, w.Publish(2, largest...))
	var err error
	for err == nil {
		err = w.Publish(w.Sequence()+1, largest...)
	}
	wantError(t, err, ErrFull, "")
	clean()
	startNode(t, dir)
	wantTrades(t, w, append([]uint64{1}, slices.Repeat([]uint64{2}, int(w.Sequence()-1)*EntriesMax)...)...)
}

func TestTheJournalTakesNoUsedSeq(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	publishTrades(t, w, 1)
	writer.Inside(w).Mu().Lock()
	writer.Inside(w).ForgetLastSeq("ABC")
	writer.Inside(w).Mu().Unlock()
	publishTrades(t, w, 2)
	wantError(t, w.WaitDurable(t.Context()), recorder.ErrDiverged, "ABC seq 2")
	<-w.Done()
}

func TestWriterRestartsWithoutAnInstrumentsShard(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := testcluster.StartWith(t, localcluster.Options{
		Args:   []string{"--heartbeat-timeout=100ms"},
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{record.AccountStream}, Replicas: 1}, {Name: "s2", Instruments: []string{"ABC"}, Replicas: 1}},
	})
	o := writerOptions(t, v.MapPath)
	listings := o.Instruments
	o.Instruments = nil
	w := openWriter(t, o)
	stale, err := os.ReadFile(writer.Inside(w).Cache().Path) // as after a kill: only the journal knows the rest
	noError(t, errors.Join(err, w.List(t.Context(), listings...)))
	publishTrades(t, w, 5, 6)
	noError(t, errors.Join(w.Close(), os.WriteFile(writer.Inside(w).Cache().Path, stale, 0o600)))

	v.KillShard("s2")
	o.Instruments = listings
	w = openWriter(t, o)
	publishTrades(t, w, w.Sequence()+1)
	wantTrades(t, w, 5, 6, 7)

	noError(t, errors.Join(v.StartShard(t.Context(), "s2"), w.Close(), os.WriteFile(writer.Inside(w).Cache().Path, stale[1:], 0o600)))
	w = openWriter(t, o)
	publishTrades(t, w, w.Sequence()+1)
	wantTrades(t, w, 5, 6, 7, 8)
}

func TestWriterKeepsALaterReleasesCache(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	w := openWriter(t, o)
	noError(t, w.Close())
	path := writer.Inside(w).Cache().Path
	cache, err := os.ReadFile(path)
	noError(t, err)
	later := record.Record{Header: record.Header{Version: record.Version, Type: 99}}
	trailer := len(cache) - 12
	cache = slices.Concat(cache[:trailer], later.Bytes(), cache[trailer:trailer+8])
	cache = binary.LittleEndian.AppendUint32(cache, crc32.Checksum(cache, record.Castagnoli))
	noError(t, os.WriteFile(path, cache, 0o600))

	_, err = OpenWriter(t.Context(), o)
	wantError(t, err, record.ErrVersion, "upgrade")
	if kept, err := os.ReadFile(path); !slices.Equal(kept, cache) {
		t.Errorf("the cache was written again: %v", err)
	}
}

func TestOneWriterAtATime(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards := startNode(t, t.TempDir()).MapPath
	first, o := openWriter(t, writerOptions(t, shards)), writerOptions(t, shards)
	_, err := OpenWriter(t.Context(), o)
	wantError(t, err, ErrOccupied, "Displace")
	o.Displace, o.Currency = true, "EUR"
	_, err = OpenWriter(t.Context(), o)
	wantError(t, err, ErrConflict, "without a currency")
	publishTrades(t, first, 1)
	wantTrades(t, first, 1)

	o.Currency = ""
	second := openWriter(t, o)
	if err = first.Publish(2, tradeOf(20)); err == nil {
		err = first.WaitDurable(t.Context())
	}
	wantError(t, err, ErrFenced, "")
	wantError(t, first.Publish(3, tradeOf(30)), ErrFenced, "")
	publishTrades(t, second, second.Sequence()+1)
	wantTrades(t, second, 1, 2)
}

func TestWriterAndExchangeLeaveEachOtherAlone(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	set, err := order.DefaultSet()
	noError(t, err)
	openExchange := func(shards string) (*exchange.Exchange, error) {
		m, err := client.LoadMap(shards)
		noError(t, err)
		return exchange.Open(t.Context(), exchange.Config{Config: recorder.Config{Shards: m, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 4 << 20}, Instruments: set})
	}
	w := openWriter(t, writerOptions(t, ""))
	_, err = openExchange(w.Shards())
	wantError(t, err, ErrOtherEngine, "")
	publishTrades(t, w, 1)
	wantTrades(t, w, 1)

	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	x, err := openExchange(o.Shards)
	noError(t, err)
	defer x.Close()
	o.Displace = true
	for account := range uint64(2) { // at first the account stream is empty
		noError(t, x.WaitDrained(t.Context()))
		_, err = OpenWriter(t.Context(), o)
		wantError(t, err, ErrOtherEngine, "")
		noError(t, x.Writes(t.Context()))
		x.Router().OpenAccount(account + 1)
	}
}

func TestEmbeddedNodeMovesIfItsPortIsTaken(t *testing.T) {
	t.Parallel()
	o := writerOptions(t, "")
	w := openWriter(t, o)
	_, err := OpenWriter(t.Context(), o)
	wantError(t, err, outbox.ErrLocked, "")
	publishTrades(t, w, 1)
	noError(t, w.Close())
	if l, err := net.Listen("tcp", writer.Inside(w).Recorder().Client().Map().Shards[0].Members[0].Address); err == nil { // or somebody else has it
		defer l.Close()
	}
	w = openWriter(t, o)
	publishTrades(t, w, 2)
	wantTrades(t, w, 1, 2)
}

func TestWriterTrimsTheJournal(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, "")
	o.JournalKeep = time.Millisecond
	w := openWriter(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var all []uint64
	for start, opened := uint64(0), w.Stats().Published; start <= opened; sleep.For(ctx, 50*time.Millisecond) {
		all = append(all, w.Sequence()+1)
		publishTrades(t, w, w.Sequence()+1)
		state, err := writer.Inside(w).Recorder().Client().Journal(ctx)
		noError(t, err)
		start = state.Start
	}
	noError(t, errors.Join(w.Close(), os.RemoveAll(writer.Inside(w).Outbox().Dir())))
	w = openWriter(t, o)
	publishTrades(t, w, all...) // compared with the shard's records
	wantTrades(t, w, all...)
}

func TestAPriceOfZeroMustBeMeant(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	at := func(price Decimal) []Entry {
		return []Entry{
			Trade{Instrument: "ABC", ID: 1, Price: price, Volume: 1, TakerSide: Buy},
			Order{Instrument: "ABC", ID: 1, Price: price, Volume: 1, Side: Buy},
			Amend{Instrument: "ABC", OrderID: 1, Price: price, Volume: 1, Side: Buy},
		}
	}
	for _, e := range at(Decimal{}) {
		wantError(t, w.Publish(1, e), ErrInvalid, "Price is missing")
	}
	noError(t, w.Publish(1, at(MustDecimal("0"))...))
	noError(t, w.Publish(1, at(MustDecimal("0.0"))...))
	noError(t, w.Publish(2, Order{Instrument: "ABC", ID: 2, Kind: Market, Volume: 1, Side: Buy}))
}

func TestAnAccountKeepsItsOwner(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	w := openWriter(t, o)
	stale, err := os.ReadFile(writer.Inside(w).Cache().Path)
	noError(t, err)
	wantError(t, w.Publish(1, Account{ID: 1, Participant: "bob"}, Account{ID: 1, Participant: "alice"}), ErrConflict, "belongs to bob")
	noError(t, w.Publish(1, Account{ID: 1, Participant: "alice"}))
	wantError(t, w.Publish(2, Account{ID: 1, Participant: "bob"}), ErrConflict, "belongs to alice")
	for _, meanwhile := range []func() error{
		func() error { return nil },
		func() error { return os.WriteFile(writer.Inside(w).Cache().Path, stale, 0o600) },
		func() error { return os.WriteFile(writer.Inside(w).Cache().Path+"-owners", make([]byte, 1024), 0o600) },
		func() error { return os.RemoveAll(o.Dir) },
	} {
		noError(t, errors.Join(w.Close(), meanwhile()))
		w = openWriter(t, o)
		wantError(t, w.Publish(2, Account{ID: 1, Participant: "bob"}), ErrConflict, "belongs to alice")
	}
	noError(t, errors.Join(w.Publish(2, Account{ID: 1, Participant: "alice"}, Account{ID: 2, Participant: "bob"}), w.Close()))
	saved, err := writer.Inside(w).Cache().Load(t.Context(), writer.Inside(openWriter(t, writerOptions(t, o.Shards))).Recorder().Client())
	if err != nil || !slices.Equal(saved.Owners, writer.Inside(w).Owners()) {
		t.Errorf("the cache has %v: %v", saved, err)
	}
}

func TestAnOwnerDoesNotDependOnWhereTheFeedResumes(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	publishTrades(t, w, 1) // before the opening
	noError(t, w.Publish(2, tradeOf(2), Account{ID: 1, Participant: "alice"}))
	writer.Inside(w).ForgetOwners() // the feed must not rely on the writer's check
	noError(t, w.Publish(3, Account{ID: 1, Participant: "bob"}))
	later := strconv.FormatUint(w.Stats().Published, 10)
	publishTrades(t, w, 4)
	noError(t, w.WaitDurable(t.Context()))
	for _, c := range []struct{ participant, after, want string }{{"alice", "0", "24"}, {"alice", later, "4"}, {"bob", "0", ""}, {"bob", later, ""}} {
		server := httptest.NewServer(feed.NewServer(feed.Source{Storage: writer.Inside(w).Recorder().Client()}, func(context.Context) (feed.Viewer, error) {
			return feed.Viewer{Participant: c.participant}, nil
		}))
		t.Cleanup(server.Close)
		answer, err := server.Client().Get(server.URL + "?untilNow=true&after=" + c.after)
		noError(t, err)
		text, err := io.ReadAll(answer.Body)
		noError(t, errors.Join(err, answer.Body.Close()))
		var got []byte
		for _, id := range regexp.MustCompile(`"tradeId": ?"(\d)"`).FindAllSubmatch(text, -1) {
			got = append(got, id[1]...)
		}
		if string(got) != c.want {
			t.Errorf("%+v: got %s", c, text)
		}
	}
}

func TestARecentResendNeedsNoStorage(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	dir := t.TempDir()
	node := startNode(t, dir)
	w := openWriter(t, writerOptions(t, node.MapPath))
	publishTrades(t, w, 1)
	noError(t, errors.Join(w.WaitDurable(t.Context()), node.Close()))
	const last = 70_000 // with a mark each, more than one of the outbox's files
	for n := uint64(2); n <= last; n += 2 {
		publishTrades(t, w, n)
	}
	publishTrades(t, w, last, last/2, 1, last+1, last+1)
	wantError(t, w.Publish(last+1, tradeOf(1)), ErrConflict, "trade_id")
	wantError(t, w.Publish(last-1, tradeOf(1)), ErrConflict, "skipped")
	startNode(t, dir)
	noError(t, errors.Join(w.WaitDurable(t.Context()), w.Close()))
}

func TestWriterTakesNoStateOfAnotherHistory(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, "")
	w, other := openWriter(t, o), openWriter(t, writerOptions(t, ""))
	publishTrades(t, w, 1)
	publishTrades(t, other, 1, 2, 3)
	noError(t, other.Close())
	_, err := writer.Inside(other).Cache().Load(t.Context(), writer.Inside(w).Recorder().Client())
	wantError(t, err, lineage.ErrForeign, writer.Inside(w).Recorder().Client().History().ID())
	noError(t, errors.Join(w.Close(), os.Rename(writer.Inside(other).Cache().Path, writer.Inside(w).Cache().Path)))
	w = openWriter(t, o)
	publishTrades(t, w, w.Sequence()+1)
	wantTrades(t, w, 1, 2)
}

// Package countinghouse spells its limits out, for its documentation.
func TestTheDocumentedLimitsAreTheWriters(t *testing.T) {
	documented, enforced := [...]int{EntriesMax, TextBytesMax, DataBytesMax}, [...]int{writer.EntriesMax, writer.TextBytesMax, writer.DataBytesMax}
	if documented != enforced {
		t.Errorf("the limits are %v, and documented as %v", enforced, documented)
	}
}
