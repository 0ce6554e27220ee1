package checkpoint

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/account"
	pb "github.com/countinghouse/countinghouse/exchange/checkpoint/checkpointpb"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// small returns the checkpoint of an exchange with one resting order.
func small(t testing.TB) []byte {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	x := core.New(gateway.New(gateway.NewMemory(1<<10, 0), gateway.Options{HeadroomRecords: -1}))
	if _, err := x.ListInstrument(1, set.Instruments[0]); err != nil {
		t.Fatal(err)
	}
	x.OpenAccount(2, 7)
	x.Deposit(3, 7, 1<<40, 1)
	if r := x.Submit(4, &core.NewOrder{Instrument: set.Instruments[0].Symbol, Account: 7, ClientOrderID: 1, Side: record.Buy, Offset: record.Open, Price: set.Instruments[0].LowerLimit, Volume: 1}); r.Status != core.Resting {
		t.Fatalf("%+v", r)
	}
	var out bytes.Buffer
	if err := Write(&out, "test", x.Snapshot()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// A part with a valid checksum may still hold anything, since another exchange can send it. Read must accept it or
// return an error.
func FuzzPart(f *testing.F) {
	whole := small(f)
	head, part := whole[:16], whole[24:]
	f.Add(part)
	for _, assets := range [][]*pb.Asset{
		{{Account: []uint32{0}, Balance: []int64{1}}},
		{{Name: "BTC", Account: []uint32{0}, Balance: []int64{1}}, {Name: "BTC", Decimals: 8}},
	} {
		more, err := proto.Marshal(&pb.Part{Assets: assets, Last: true})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(append(bytes.Clone(part), more...))
	}
	f.Fuzz(func(t *testing.T, part []byte) {
		frame := binary.LittleEndian.AppendUint32(bytes.Clone(head), uint32(len(part)))
		frame = binary.LittleEndian.AppendUint32(frame, crc32.Checksum(part, record.Castagnoli))
		_, s, err := Read(bytes.NewReader(append(frame, part...)))
		if err != nil {
			return
		}
		if _, err := core.Restore(s); err != nil && !errors.Is(err, core.ErrSnapshot) {
			t.Error(err)
		}
	})
}

// A checkpoint of a later version is refused, and says what it needs.
func TestALaterVersionIsRefused(t *testing.T) {
	whole := small(t)
	if _, _, err := Read(bytes.NewReader(whole)); err != nil {
		t.Fatal(err)
	}
	whole[8] = versionNames + 1
	if _, _, err := Read(bytes.NewReader(whole)); err == nil || !bytes.Contains([]byte(err.Error()), []byte("version 4")) {
		t.Errorf("got %v", err)
	}
}

// A start skips a damaged checkpoint, and later deletes it. So does the lake's trimmer.
func TestALaterCheckpointIsNotSkipped(t *testing.T) {
	withMarket := func(change func(*pb.Market)) []byte {
		whole, part := small(t), new(pb.Part)
		if err := proto.Unmarshal(whole[24:], part); err != nil {
			t.Fatal(err)
		}
		change(part.Markets[0])
		text, err := proto.Marshal(part)
		if err != nil {
			t.Fatal(err)
		}
		head := le.AppendUint32(le.AppendUint32(whole[:16], uint32(len(text))), crc32.Checksum(text, record.Castagnoli))
		return append(head, text...)
	}
	withVersion := func(v uint32) []byte {
		whole := small(t)
		le.PutUint32(whole[8:], v)
		return whole
	}
	for name, c := range map[string]struct {
		content []byte
		isLater bool
	}{
		"version":            {withVersion(versionNames + 1), true},
		"phase":              {withMarket(func(m *pb.Market) { m.Phase = 99 }), true},
		"rounding":           {withMarket(func(m *pb.Market) { m.LimitRounding = 99 }), true},
		"floating rule":      {withMarket(func(m *pb.Market) { m.Floating = 99 }), true},
		"a lost version":     {withVersion(0), false},
		"a bit far too high": {withVersion(1<<20 | version), false},
	} {
		d := Dir{Path: t.TempDir(), Cluster: "test"}
		if err := errors.Join(os.WriteFile(d.file(1), small(t), 0o600), os.WriteFile(d.file(2), c.content, 0o600)); err != nil {
			t.Fatal(err)
		}
		s, damaged, err := d.Newest()
		isRefused := errors.Is(err, record.ErrVersion) && !errors.Is(err, record.ErrCorrupt) && len(damaged) == 0
		isSkipped := s != nil && len(damaged) == 1
		if isRefused != c.isLater || isSkipped == c.isLater {
			t.Errorf("%s: skipped %v, failed with %v", name, damaged, err)
		}
	}
}

// Whatever Write accepts can be read: with FIFO costing, one position has thousands of lots.
func TestLargeContentIsReadBackOrRefused(t *testing.T) {
	long.Scenario(t)
	_, s, err := Read(bytes.NewReader(small(t)))
	if err != nil {
		t.Fatal(err)
	}
	m, lots := &s.Markets[0], slices.Repeat([]account.Lots{{Volume: 1, Cost: 1 << 40}}, 1<<13)
	m.Opened = account.Opened{}
	for i := uint32(1); i <= 60; i++ {
		s.Accounts = append(s.Accounts, account.Account{ID: 100 + uint64(i)})
		m.Positions = append(m.Positions, account.Row[account.Position]{Account: i, Value: account.Position{Long: account.Holding{Today: account.Leg{Volume: 1 << 13, Cost: 1 << 53}}}})
		m.Opened[account.Holder{Account: i, Side: record.Buy}] = lots
	}
	var out bytes.Buffer
	if err := Write(&out, "test", s); err != nil || out.Len() <= partBytes {
		t.Fatalf("%d bytes: %v", out.Len(), err)
	}
	if _, back, err := Read(&out); err != nil || !reflect.DeepEqual(back.Markets[0].Opened, m.Opened) {
		t.Errorf("the lots do not come back: %v", err)
	}

	s.Former = map[record.Symbol]core.Former{}
	for i := range 150_000 {
		s.Former[record.MustSymbol("DELISTED"+strconv.Itoa(i))] = core.Former{Seq: 1 << 40, TickValue: 1 << 20, TickSize: 1}
	}
	if err := Write(&out, "test", s); err != nil || out.Bytes()[8] != versionLong {
		t.Fatalf("many delisted instruments are not written in their version: %v", err)
	}
	if _, back, err := Read(&out); err != nil || !maps.Equal(back.Former, s.Former) {
		t.Errorf("the delisted instruments do not come back: %v", err)
	}
	if err := Write(&out, string(make([]byte, partBytes)), &core.Snapshot{}); err == nil {
		t.Error("a head that is too large to read was written")
	}
}

// A final settlement leaves positions empty, and still owes their updates.
func TestLateUpdatesAreReadBack(t *testing.T) {
	_, s, err := Read(bytes.NewReader(small(t)))
	if err != nil {
		t.Fatal(err)
	}
	s.Markets[0].Late = []uint32{0}
	var out bytes.Buffer
	if err := Write(&out, "test", s); err != nil {
		t.Fatal(err)
	}
	if _, s, err = Read(&out); err != nil {
		t.Fatal(err)
	}
	if late := s.Markets[0].Late; !slices.Equal(late, []uint32{0}) {
		t.Errorf("got %v", late)
	}
}

func TestSaveRemovesWhatAKilledProcessLeft(t *testing.T) {
	d := Dir{Path: t.TempDir(), Cluster: "test"}
	left := d.file(7) + ".tmp"
	if err := errors.Join(os.WriteFile(left, []byte("half"), 0o644), d.Save(&core.Snapshot{GlobalSeq: 8})); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(left); err == nil {
		t.Error("it is still there")
	}
}
