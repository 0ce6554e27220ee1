package desk

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

func (d *Desk) settle() *cobra.Command {
	r := new(pb.SettleRequest)
	var file string
	var encoding table.Encoding
	var typed []string
	cmd := &cobra.Command{
		Use: "settle [DAY]", Short: "Propose settlement prices, preview their effect, and end the trading day", Args: cobra.MaximumNArgs(1),
		Long: "Propose settlement prices, preview their effect, and end the trading day. That cannot be undone.\n\n" +
			"DAY is written like 2025-01-17 or 20250117. The default is the last day that the calendar has closed, or else today in UTC.\n" +
			"A price that you do not give is the weighted average of the hour up to the day's last trade, or else the previous price.",
	}
	cmd.Flags().StringVar(&file, "prices", "", "CSV `file` with the columns instrument and price; - for standard input")
	cmd.Flags().Var(&encoding, "encoding", table.EncodingHelp)
	cmd.Flags().StringArrayVar(&typed, "price", nil, "`INSTRUMENT=PRICE`, which overrides the file; may be repeated")
	cmd.Flags().BoolVar(&r.Unusual, "unusual", false, "accept a day or a final price that looks like a typing error")
	BindReason(cmd.Flags(), &r.Reason)
	c := bindConsent(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) > 0 {
			if r.Day, err = parseDay(args[0]); err != nil {
				return err
			}
		}
		if file == "-" && c.asks() {
			return usage("--prices: standard input cannot confirm too: add --yes or --dry-run")
		}
		given, err := pricesIn(cmd, file, encoding)
		if err != nil {
			return usage("--prices %s: %w", file, err)
		}
		r.Prices = given.prices
		if err := override(r.Prices, typed); err != nil {
			return err
		}
		return d.runFinal(cmd, c, func(ctx context.Context, s *session) error { return s.settle(ctx, r, given, c) })
	}
	return cmd
}

// parseDay returns a day as yyyymmdd.
func parseDay(text string) (uint32, error) {
	for _, layout := range []string{time.DateOnly, "20060102"} {
		if t, err := time.Parse(layout, text); err == nil {
			return dayOf(t), nil
		}
	}
	return 0, usage("DAY: %q: write it like 2025-01-17 or 20250117", text)
}

func pricesIn(cmd *cobra.Command, file string, encoding table.Encoding) (priceFile, error) {
	switch {
	case !cmd.Flags().Changed("prices"): // an empty name, as from an unset variable, is an error
		return priceFile{prices: map[string]string{}}, nil
	case file == "-":
		return interruptible(cmd.Context(), func() (priceFile, error) { return readPrices(cmd.InOrStdin(), encoding) })
	}
	f, err := os.Open(file)
	if err != nil {
		return priceFile{}, err
	}
	defer f.Close()
	return readPrices(f, encoding)
}

// override applies the values of --price.
func override(prices map[string]string, typed []string) error {
	seen := map[string]bool{}
	for _, pair := range typed {
		i := strings.LastIndexByte(pair, '=')
		if i <= 0 || i == len(pair)-1 {
			return usage("--price: %q: write it like IF2501=3921.4", pair)
		}
		name, price := pair[:i], pair[i+1:]
		if seen[name] {
			return usage("--price: %s has the prices %s and %s: take one out", name, prices[name], price)
		}
		prices[name], seen[name] = price, true
	}
	return nil
}

// settlement is what the command settle prints as JSON.
type settlement struct {
	Preview *pb.SettlementPreview `json:"preview"`
	Settled *pb.SettleResponse    `json:"settled,omitempty"`
	Column  string                `json:"price_column,omitempty"` // in the file of prices
	// OtherDate is the file's date if that is not the day.
	OtherDate string `json:"other_date_in_file,omitempty"`
}

// settle previews a settlement, and then makes it with exactly the day and the prices that it has shown.
func (s *session) settle(ctx context.Context, r *pb.SettleRequest, file priceFile, c *consent) error {
	preview, err := pb.NewOperationsClient(s).PreviewSettlement(ctx, r, readOnly{}, grpc.MaxCallRecvMsgSize(pb.AnswerBytesMax))
	if err != nil {
		return err
	}
	if err := file.check(preview); err != nil {
		return err
	}
	shown := settlement{Preview: preview, Column: file.column, OtherDate: file.dates.other(preview.Day)}
	day := fmt.Sprintf("%04d-%02d-%02d", preview.Day/10_000, preview.Day/100%100, preview.Day%100)
	if isUnread := c.yes && !c.dryRun; shown.OtherDate != "" && isUnread && !r.Unusual {
		return usage("--prices: the file is dated %s, but the day to settle is %s: if that is meant, add --unusual", shown.OtherDate, day)
	}
	if !s.json {
		s.printPreview(day, file.column, preview)
	}
	if shown.OtherDate != "" && !s.json {
		s.Line("\nWARNING: the file is dated %s, not %s", shown.OtherDate, day)
	}
	if c.dryRun {
		return s.result(shown, false, nothingChanged)
	}
	if err := c.confirm(ctx, s, "Settle "+day); err != nil {
		return err
	}
	r.Day = preview.Day
	clear(r.Prices)
	for _, p := range preview.Prices {
		r.Prices[placement.Stream(p.Instrument)] = p.Price // 100,000 long names would not fit into a request
	}
	s.ifUnsure = "repeat the command with the day " + day + ", which is never settled twice"
	done, err := pb.NewControlClient(s).Settle(ctx, r)
	if err != nil {
		return err
	}
	shown.Settled = done
	return s.result(shown, done.NotDurable, "settled "+day+": "+effects(done))
}

func effects(r *pb.SettleResponse) string {
	text := fmt.Sprintf("orders cancelled: %s; accounts to close out: %s", output.Count(r.OrdersCanceled), output.Count(len(r.CloseOut)))
	if r.MoreCloseOuts {
		text += " and more"
	}
	if len(r.Expired) > 0 {
		text += "; contracts expired: " + output.Count(len(r.Expired))
	}
	if r.UpdatesLate > 0 {
		text += "; account updates that wait for room in the outbox: " + output.Count(r.UpdatesLate)
	}
	return text
}

func (s *session) printPreview(day, column string, v *pb.SettlementPreview) {
	rows := make([][]string, len(v.Prices))
	for i, p := range v.Prices {
		rows[i] = []string{p.Instrument, p.Previous, p.Price, source(p)}
		if p.Final {
			rows[i][3] += "; FINAL: the contract expires"
		}
	}
	s.Table([]string{"instrument", "previous", "price", "source"}, rows)
	if column != "" {
		s.Line("\nthe file's prices are from its column %.40q", column)
	}
	s.Line("\nsettling %s: gains %s, losses %s; orders to cancel: %s; accounts to close out: %s",
		day, v.Gains, v.Losses, output.Count(v.OrdersCanceled), output.Count(v.CloseOutCount))
	if len(v.CloseOuts) > 0 {
		s.printCloseOuts(v.CloseOuts)
	}
	if shown := uint64(len(v.CloseOuts)); shown < v.CloseOutCount {
		s.Line("and %s more", output.Count(v.CloseOutCount-shown))
	}
}

func source(p *pb.ProposedPrice) string {
	switch {
	case p.Source == pb.PriceSource_PRICE_SOURCE_GIVEN:
		return "given"
	case p.Source == pb.PriceSource_PRICE_SOURCE_AVERAGE:
		return "last hour's average, volume " + output.Count(p.Lots)
	case p.Previous == "":
		return "no trade: middle of the limits"
	}
	return "no trade: previous price"
}

func (s *session) printCloseOuts(accounts []*pb.CloseOut) {
	rows := make([][]string, len(accounts))
	for i, a := range accounts {
		rows[i] = []string{strconv.FormatUint(a.Account, 10), a.AvailableDecimal}
	}
	s.Table([]string{"account", "available"}, rows)
}
