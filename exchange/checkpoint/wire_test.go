package checkpoint

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/answers"
	pb "github.com/countinghouse/countinghouse/exchange/checkpoint/checkpointpb"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// aged returns a state with many answers, delisted names and resting orders, and its checkpoint.
func aged(t testing.TB, requests, names, orders int) (*core.Snapshot, []byte) {
	t.Helper()
	_, s, err := Read(bytes.NewReader(small(t)))
	if err != nil {
		t.Fatal(err)
	}
	name := func(i int) record.Symbol { return record.MustSymbol("D" + strconv.Itoa(i)) }
	for i := range names {
		s.Former[name(i)] = core.Former{Seq: uint64(i + 1), TickValue: 6000, TickSize: 2, Decimals: 1}
	}
	s.Answers = nil
	for i := range uint64(requests) {
		s.Answers = answers.Append(s.Answers, answers.Answer{
			Account: 7, ID: 1<<56 + i, OrderID: 1<<40 + i, Filled: int64(i % 3), Remaining: int64(i % 20), Seq: i / 9, GlobalSeq: 3 * i,
			Instrument: name(int(i / 14)), Turnover: int64(i%3) * 19607, Fees: int64(i%3) * 2705, Request: record.TypeOrderInsert, Status: 1, Terms: uint32(i) * 0x9E3779B9,
		})
	}
	for m := &s.Markets[0]; len(m.Bids) < orders; {
		s.LastOrderID++
		m.Bids = append(m.Bids, m.Bids[0])
		m.Bids[len(m.Bids)-1].ID = s.LastOrderID
	}
	var out bytes.Buffer
	if err := Write(&out, "test", s); err != nil {
		t.Fatal(err)
	}
	return s, out.Bytes()
}

func TestAnswersComeBackWhole(t *testing.T) {
	s, _ := aged(t, 2*partItems+5, 10, 3)
	extreme := answers.Answer{
		Account: math.MaxUint64, ID: 2, OrderID: 3, Filled: math.MinInt64, Remaining: -5, Seq: 127, GlobalSeq: 128,
		Turnover: math.MaxInt64, Fees: -9, Request: record.TypeWithdraw, Status: 200, Terms: math.MaxUint32,
	}
	adjusted := answers.Answer{Account: 1, ID: 3, Request: record.TypeCashAdjusted, About: 300}
	s.Cash, s.OlderAnswers.Spared, s.OlderCash.Spared = [][]answers.Answer{{extreme, adjusted}}, s.Answers[1:], [][]answers.Answer{{extreme, {}}}
	var out bytes.Buffer
	if err := Write(&out, "test", s); err != nil {
		t.Fatal(err)
	}
	if _, back, err := Read(&out); err != nil || !reflect.DeepEqual(back, s) {
		t.Errorf("the state does not come back: %v", err)
	}
}

// asProtoReads returns what package proto makes of written answers.
func asProtoReads(t *testing.T, all ...answers.Answer) *pb.Answers {
	t.Helper()
	w, read := new(writer), new(pb.Answers)
	w.answers(&w.part.Answers, all)
	w.lists.finish()
	if err := proto.Unmarshal(w.part.Answers.ProtoReflect().GetUnknown(), read); err != nil {
		t.Fatal(err)
	}
	return read
}

func TestAnswersAreWrittenAsTheSchemaSays(t *testing.T) {
	got := asProtoReads(t, answers.Answer{}, answers.Answer{
		Account: 1, ID: 1 << 60, OrderID: 3, Filled: -4, Remaining: -5, Seq: 6, GlobalSeq: 700, Request: 8, Status: 9, Terms: 10,
		Instrument: record.MustSymbol("A"), Turnover: 12, Fees: 13,
	})
	want := &pb.Answers{
		Account: []uint64{0, 1}, Id: []uint64{0, 1 << 60}, OrderId: []uint64{0, 3}, Filled: []int64{0, -4}, Remaining: []int64{0, -5},
		Seq: []uint64{0, 6}, GlobalSeq: []uint64{0, 700}, Request: []uint32{0, 8}, Status: []uint32{0, 9}, Terms: []uint32{0, 10},
		Instrument: []uint32{0, 1}, Turnover: []int64{0, 12}, Fees: []int64{0, 13}, Names: []string{"", "A"},
	}
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAdjustmentsWithoutTheirTradesAreRead(t *testing.T) {
	earlier := asProtoReads(t, answers.Answer{ID: 3, Request: record.TypeCashAdjusted, About: 9})
	if !slices.Equal(earlier.About, []uint64{9}) {
		t.Errorf("written: %v", earlier)
	}
	earlier.About = nil
	text, _ := proto.Marshal(earlier)
	if got, err := decodeAnswers(nil, text); err != nil || got[0][0] != (answers.Answer{ID: 3, Request: record.TypeCashAdjusted}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestDelistedNamesAreWrittenAsTheSchemaSays(t *testing.T) {
	sym := record.MustSymbol
	pair := order.Pair{Base: order.Asset{Name: sym("BTC"), Decimals: 8}, Quote: order.Asset{Name: sym("USD"), Decimals: 2}, BaseLot: 7}
	full := core.Former{Seq: 1, TickValue: -2, TickSize: 3, Decimals: 4, Pair: pair, LongName: strings.Repeat("x", 200)}
	got, want := new(pb.Head), &pb.Head{Delisted: map[string]*pb.Delisted{
		"A": {}, "B": {Seq: 1, TickValue: -2, TickSize: 3, Decimals: 4, Pair: encodePair(&pair), LongName: full.LongName},
	}}
	err := proto.Unmarshal(appendDelisted(appendDelisted(nil, headDelisted, sym("A"), core.Former{}), headDelisted, sym("B"), full), got)
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

func TestAnswersWithUnevenListsAreRefused(t *testing.T) {
	whole := asProtoReads(t, answers.Answer{Request: record.TypeCashAdjusted}, answers.Answer{Request: record.TypeCashAdjusted})
	fields := whole.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		cut := proto.CloneOf(whole)
		list := cut.ProtoReflect().Mutable(fields.Get(i)).List()
		list.Truncate(list.Len() - 1)
		text, _ := proto.Marshal(cut)
		if got, err := decodeAnswers(nil, text); err == nil {
			t.Errorf("with a short list of %s, got %v", fields.Get(i).Name(), slices.Concat(got...))
		}
	}
}

// BenchmarkLoad reads and restores a checkpoint, as a start and a verification do.
func BenchmarkLoad(b *testing.B) {
	for _, c := range []struct {
		name                    string
		requests, names, orders int
	}{{"a year", 340_000, 25_000, 1}, {"a deep book", 1, 1, 500_000}} {
		b.Run(c.name, func(b *testing.B) {
			_, file := aged(b, c.requests, c.names, c.orders)
			b.ReportAllocs()
			for b.Loop() {
				_, s, err := Read(bytes.NewReader(file))
				if err == nil {
					_, err = core.Restore(s)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
