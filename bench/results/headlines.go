package results

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// Language is that of a README.
type Language int

// The languages.
const (
	English Language = iota
	Chinese
)

// words is one text in each Language.
type words [2]string

// The cases of PostgresSuite that the READMEs show.
const (
	OneAtATime  = "durable trades, one at a time"
	ManyCallers = "durable trades from 64 callers"
	OneWriter   = "durable trades from 64 callers of one Go Writer"
	InBatches   = "durable trades, 1,000 at a time"
	LastFills   = "an account's last 50 fills"
	TradeByID   = "a trade by its id alone"
	VWAPs       = "VWAPs"
	Newest100   = "the newest 100"
)

// A figure is one number of a point.
type figure struct {
	of     func(*measure.Point) float64
	isTime bool // it is in nanoseconds, and less is better
}

var (
	perSecond = figure{of: func(p *measure.Point) float64 { return p.Value }}
	duration  = figure{of: func(p *measure.Point) float64 { return p.Value * 1e6 }, isTime: true}
	median    = figure{of: func(p *measure.Point) float64 { return float64(p.Latency.P50) }, isTime: true}
	tail      = figure{of: func(p *measure.Point) float64 { return float64(p.Latency.P99) }, isTime: true}
)

// A headline is a row of a README's table. Without theirs, the peer was not measured.
type headline struct {
	label                words
	inCase, ours, theirs string
	figure               figure
}

// A comparison is the table for one suite.
type comparison struct {
	suite string
	title words
	peer  string
	rows  []headline
}

var medianWait, tailWait = words{"… median wait", "… 等待时间的中位数"}, words{"… p99 wait", "… 等待时间的 p99"}

var comparisons = []comparison{
	{PostgresSuite, words{"`up`: one copy, no TLS, rates over 3 s", "`up`：一份副本，不加密，速率各测 3 秒"}, "PostgreSQL 15", []headline{
		{words{"Trades a second, one at a time", "每秒成交数，逐笔写入"}, OneAtATime, Up, Postgres, perSecond},
		{words{"… from 64 callers", "… 64 个调用方"}, ManyCallers, Up, Postgres, perSecond},
		{words{"… in batches of 1,000", "… 每批 1,000 笔"}, InBatches, Up, Postgres, perSecond},
		{words{"Lookups a second in two million trades: an account's last 50 fills", "两百万笔成交中的每秒查找数：账户最近的 50 笔成交"}, LastFills, Up, Postgres, perSecond},
		{words{"… a trade by its id", "… 按编号查一笔成交"}, TradeByID, Up, Postgres, perSecond},
		{words{"SQL: the average prices of all trades", "SQL：全部成交的均价"}, VWAPs, Up, Postgres, duration},
		{words{"… the newest 100 trades", "… 最新的 100 笔成交"}, Newest100, Up, Postgres, duration},
	}},
	{LastingSuite, words{"Storage: three copies, TLS, batches, two readers", "存储：三份副本、TLS、成批写入、两个读取方"}, "NATS JetStream", []headline{
		{words{"Trades a second at most, for a minute", "每秒最多成交数，持续一分钟"}, LastingRate, WholePipe, PackedNATS, perSecond},
		{medianWait, LastingRate, WholePipe, PackedNATS, median},
		{tailWait, LastingRate, WholePipe, PackedNATS, tail},
		{words{"Trades a second at most, for ten minutes", "每秒最多成交数，持续十分钟"}, TenMinutes, WholePipe, "", perSecond},
		{tailWait, TenMinutes, WholePipe, "", tail},
		{words{"At 10,000 trades a second: median wait", "每秒 10,000 笔成交时：等待时间的中位数"}, OfferedTrades, WholePipe, PackedNATS, median},
		{tailWait, OfferedTrades, WholePipe, PackedNATS, tail},
	}},
	{PeerSuite, words{"Our exchange with a standby: three copies, TLS", "我们的交易所及其备机：三份副本、TLS"}, "NATS JetStream", []headline{
		{words{"Orders a second, from 1,024 callers with one each", "每秒委托数，1,024 个调用方各发一笔"}, TopRate, ThroughTrader, NATS, perSecond},
		{medianWait, TopRate, ThroughTrader, NATS, median},
		{tailWait, TopRate, ThroughTrader, NATS, tail},
		{words{"At half of NATS's rate: median wait", "速率为 NATS 的一半时：等待时间的中位数"}, HalfRate, ThroughTrader, NATS, median},
		{tailWait, HalfRate, ThroughTrader, NATS, tail},
	}},
}

const headlinesBegin = "<!-- Generated from bench/results -->\n"

// FillHeadlines replaces the tables in a README with those of the reports in dir.
func FillHeadlines(readme, dir string, in Language) (string, error) {
	var tables strings.Builder
	for _, c := range comparisons {
		r, err := load(dir, c.suite)
		if err == nil {
			err = c.write(&tables, r, in)
		}
		if err != nil {
			return "", err
		}
	}
	return replace(readme, headlinesBegin, tables.String())
}

// write fails if a report lacks a row's figure, so that none is left out unnoticed.
func (c *comparison) write(b *strings.Builder, r *measure.Report, in Language) error {
	runs := words{"one run", "单次运行"}[in]
	if r.Runs > 1 {
		runs = fmt.Sprintf(words{"medians of %d runs", "%d 次运行的中位数"}[in], r.Runs)
	}
	if b.Len() > 0 {
		b.WriteString("\n")
	}
	fmt.Fprintf(b, "| %s (%s) | Countinghouse | %s |\n|---|---|---|\n", c.title[in], runs, c.peer)
	for _, row := range c.rows {
		ours, theirs := find(r, row.inCase, row.ours), find(r, row.inCase, row.theirs)
		if ours == nil || theirs == nil && row.theirs != "" {
			return fmt.Errorf("%s.json lacks a system in the case %q", c.suite, row.inCase)
		}
		cells := [2]string{row.figure.show(ours), words{"not measured", "未测量"}[in]}
		if theirs != nil {
			cells = row.figure.compare(ours, theirs)
		}
		fmt.Fprintf(b, "| %s | %s | %s |\n", row.label[in], cells[0], cells[1])
	}
	return nil
}

// tie is the ratio below which no figure counts as better. Runs differ by more.
const tie = 1.15

// compare puts the better of two figures in bold.
func (f figure) compare(ours, theirs *measure.Point) [2]string {
	cells, lead := [2]string{f.show(ours), f.show(theirs)}, f.of(ours)/f.of(theirs)
	if f.isTime {
		lead = 1 / lead
	}
	switch {
	case lead >= tie:
		cells[0] = "**" + cells[0] + "**"
	case lead <= 1/tie:
		cells[1] = "**" + cells[1] + "**"
	}
	return cells
}

func (f figure) show(p *measure.Point) string {
	if f.isTime {
		return rounded(f.of(p)/1e6, 2) + " ms"
	}
	return rounded(f.of(p), 3)
}

// rounded keeps some significant digits, and groups the thousands.
func rounded(value float64, digits int) string {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64) // it reads what it has written
	if value < 1000 {
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	return output.Count(uint64(math.Round(value)))
}
