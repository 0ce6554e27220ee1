//go:build linux

package writer_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/anyevent"
	"github.com/countinghouse/countinghouse/record/feature"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// storeAnyEvents stores the same transactions in either form, and refines a tick between them. Then it sends them again in the other form.
func storeAnyEvents(t *testing.T, isOpen bool) (events []*feedpb.Event, level feature.Level) {
	const half = 150
	public, err := OpenWriter(t.Context(), WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20})
	noError(t, err)
	defer public.Close()
	w, source := writer.Inside(public), anyevent.New(5)
	publisher, all := sidecar.Publisher(w), []*pb.Transaction(nil)
	w.SetGate(isOpen)
	for _, listings := range [][]*pb.Listing{source.Listings(), {{Instrument: anyevent.WithLot, Tick: "0.025"}}} {
		_, err := publisher.List(t.Context(), &pb.ListRequest{Listings: listings})
		noError(t, err)
		for range half {
			all = append(all, source.Transaction(uint64(len(all)+1)))
		}
		_, err = publisher.Publish(t.Context(), &pb.PublishRequest{Durable: true, Transactions: all[len(all)-half:]})
		noError(t, err)
	}
	level = w.HighestLevel()
	w.SetGate(!isOpen)
	_, err = publisher.Publish(t.Context(), &pb.PublishRequest{Durable: true, Transactions: all})
	noError(t, err)
	for _, transaction := range followed(t, public, FollowOptions{}) {
		for _, e := range transaction.Events {
			e.Detail.GlobalSeq, e.Detail.Seq, e.Detail.Time, e.Detail.Undoes = 0, 0, 0, min(e.Detail.Undoes, 1)
			events = append(events, e.Detail)
		}
	}
	return events, level
}

func TestBothFormsSayTheSame(t *testing.T) {
	t.Parallel()
	earlier, earlierLevel := storeAnyEvents(t, false)
	present, presentLevel := storeAnyEvents(t, true)
	if earlierLevel != feature.AsSent || presentLevel != feature.OneForm || len(earlier) != len(present) {
		t.Fatalf("%d events of level %d, and %d of level %d", len(earlier), earlierLevel, len(present), presentLevel)
	}
	for i := range earlier {
		if !proto.Equal(earlier[i], present[i]) {
			t.Fatalf("as v0.8 stored it:\n%v\nand now:\n%v", earlier[i], present[i])
		}
	}
}

func TestAResentTradeIsComparedInEitherForm(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	for i, isOpen := range []bool{false, true} {
		sequence, trade := uint64(i+1), realTrade(1)
		writer.Inside(w).SetGate(isOpen)
		noError(t, w.Publish(sequence, trade))
		writer.Inside(w).SetGate(true)
		padded := trade // its fees do not fit into its record
		padded.MakerFee, padded.TakerFee = dec("0.000000120000000000"), dec("0.000003450000000000")
		noError(t, w.Publish(sequence, padded))
		for want, change := range map[string]func(*Trade){
			"amount":             func(t *Trade) { t.TakerFee.Units++ },
			"asset":              func(t *Trade) { t.MakerFeeAsset = "BNB" },
			"assets of fees":     func(t *Trade) { t.MakerFee, t.MakerFeeAsset = Decimal{}, "" },
			"price":              func(t *Trade) { t.Price = dec("100.10") },
			"user-000123\", not": func(t *Trade) { t.MakerAccount, t.MakerAccountText = TextID(t.MakerAccountText), "other" },
		} {
			other := trade
			change(&other)
			wantError(t, w.Publish(sequence, other), ErrConflict, want)
		}
	}
}

func TestATradeTakesTwoRecords(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	for i, c := range []struct {
		name    string
		change  func(*Trade)
		records uint64
	}{
		{"as it is", func(*Trade) {}, 2},
		{"with a quantity", func(t *Trade) { t.Volume, t.Quantity = 0, dec("0.12345678") }, 2},
		{"with two assets", func(t *Trade) { t.MakerFeeAsset, t.TakerFeeAsset, t.TakerFee = "BTC", "USDT", dec("104.32125001") }, 2},
		{"with UUIDs as accounts", func(t *Trade) {
			for n, text := range []*string{&t.IDText, &t.MakerOrderText, &t.TakerOrderText, &t.MakerAccountText, &t.TakerAccountText} {
				*text = fmt.Sprintf("%08x-9a47-4d6b-b1c5-0123456789ab", n)
			}
		}, 2},
		{"with a wide fee", func(t *Trade) { t.TakerFee = dec("1234.123456789012345678") }, 4},
		{"with a long name of an asset", func(t *Trade) { t.TakerFeeAsset = strings.Repeat("T", 8) }, 4},
	} {
		trade := realTrade(uint64(i))
		c.change(&trade)
		noError(t, w.Publish(uint64(i+1), trade, tradeOf(9)))
		all := followed(t, w, FollowOptions{})
		events := all[len(all)-1].Events
		if got := events[1].GlobalSeq - events[0].GlobalSeq; got != c.records {
			t.Errorf("%s, it takes %d records, not %d", c.name, got, c.records)
		}
		got := *events[0].Trade
		if got.MakerFee != trade.MakerFee || got.TakerFee != trade.TakerFee || got.TakerFeeAsset != trade.TakerFeeAsset || got.TakerAccountText != trade.TakerAccountText {
			t.Errorf("%s, it comes back as %+v", c.name, got)
		}
	}
}
