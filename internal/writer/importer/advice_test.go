package importer

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

var advice = regexp.MustCompile(`give (--[a-z-]+)(?: (\S*[^\s.,;]))?`)

// save takes a file's name and lines, with "|" between them.
func save(file string) string {
	name, lines, _ := strings.Cut(file, "|")
	must(0, os.WriteFile(name, []byte(strings.ReplaceAll(lines, "|", "\n")), 0o600))
	return name
}

// A person adds the flags that the refusals name. Of a refusal's several, they take the one that fits the file.
func TestAdviceLeadsToTheTruth(t *testing.T) {
	server := startSidecar(t)
	_, to := prepare(t, server, "", "")
	t.Chdir(t.TempDir())
	const head, sided, at = "A.csv|time,price,qty,id|", "A.csv|time,price,qty,id,side|", "1709544600" // 2024-03-04 09:30
	const one, two = "A 03-04 09:30:00 5 2", "A 03-04 09:30:00 5 2, A 03-04 09:30:01 6 2"
	for name, c := range map[string]struct {
		stored, file, flags string
		choices             []int
		fill                []string // what the person puts in for the words in capitals
		truth               string
	}{
		"no header":     {file: "A.csv|2,5," + at, choices: []int{0}, fill: []string{"time=NUMBER,price=NUMBER,quantity=NUMBER", "time=3,price=2,quantity=1"}, truth: one},
		"no instrument": {file: "TRADES.csv|time,price,qty|" + at + ",5,2", choices: []int{0}, fill: []string{"NAME", "A"}, truth: one},
		"pairs in a short field": {
			file:    `x.jsonl|{"data":{"s":"AAUSD","ts":` + at + `,"price":5,"qty":2}}|{"data":{"s":"BBUSD","ts":` + at + `,"price":6,"qty":2}}`,
			choices: []int{0}, truth: "AAUSD 03-04 09:30:00 5 2, BBUSD 03-04 09:30:00 6 2",
		},
		"short names in an envelope": {
			file: `A.jsonl|{"ts":1709544609,"data":[{"T":` + at + `,"S":"Buy","px":5,"sz":2}]}`, choices: []int{0, 0}, truth: one + " SIDE_BUY",
		},
		"pairs under a file's name":  {file: "A.csv|time,price,qty,code|" + at + ",5,2,X|" + at + ",6,2,Y", choices: []int{0}, truth: "X 03-04 09:30:00 5 2, Y 03-04 09:30:00 6 2"},
		"a code that is no name":     {file: "A.csv|time,price,qty,code|" + at + ",5,2,X|1709544601,6,2,Y", choices: []int{1}, truth: two},
		"an exchange as the market":  {file: "x.csv|time,price,qty,Market,SecurityID|" + at + ",5,2,SH,A", choices: []int{0}, truth: one},
		"one code on two exchanges":  {file: "x.csv|time,price,qty,symbol,market|" + at + ",5,2,A,SH|" + at + ",6,2,A,SZ", choices: []int{0}, truth: "A.SH 03-04 09:30:00 5 2, A.SZ 03-04 09:30:00 6 2"},
		"one share on two exchanges": {file: "A.csv|time,price,qty,exchange|" + at + ",5,2,N|1709544601,6,2,Q", choices: []int{1}, truth: two},
		"two quantities":             {file: "A.csv|time,price,qty,volume|" + at + ",5,2,900", choices: []int{0}, truth: one},
		"the maker's side":           {file: "A.csv|time,trade_id,price,size,side|" + at + ",1,5,2,sell", choices: []int{0}, truth: one + " SIDE_BUY"},
		"the taker's side":           {file: "A.csv|time,trade_id,price,size,side|" + at + ",1,5,2,sell", choices: []int{1}, truth: one + " SIDE_SELL"},
		"own fills":                  {file: "A.csv|time,price,qty,side,role|" + at + ",5,2,sell,Maker", choices: []int{0}, truth: one},
		"an unknown side":            {file: sided + at + ",5,2,,up", choices: []int{0}, truth: one},
		"billionths":                 {file: "A.csv|ts_event,price,size|" + at + ",5000000000,2", choices: []int{0}, truth: one},
		"ten-thousandths":            {file: "A.csv|time,price,qty,turnover|" + at + ",50000,2,10", choices: []int{0}, truth: one},
		"a turnover in thousands":    {file: "A.csv|time,price,qty,turnover|" + at + ",5,2,0.01", choices: []int{1}, truth: one},
		"a cancel without a price":   {file: head + at + ",0,9,|" + at + ",5,2,", choices: []int{0}, truth: one},
		"a cancel with one":          {file: "A.csv|time,price,qty,ExecType|" + at + ",7,9,4|" + at + ",5,2,F", choices: []int{0}, truth: one},
		"a sale below 0":             {file: head + at + ",5,-2,", choices: []int{0}, truth: one + " SIDE_SELL"},
		"a bad row below 0":          {file: head + at + ",5,2,|" + at + ",5,-1,", choices: []int{1}, truth: one},
		"sales are not skipped": {
			file: head + at + ",5,2,|" + at + ",5,-2,|" + at + ",5,-2,", flags: "--skip-bad-rows", choices: []int{0},
			truth: one + " SIDE_BUY, " + one + " SIDE_SELL, " + one + " SIDE_SELL",
		},
		"a sign against the side": {file: sided + at + ",5,-2,,buy", choices: []int{0, 0}, truth: one + " SIDE_SELL"},
		"floats":                  {file: head + at + ",5.0000000000000009,2,", choices: []int{0}, truth: one},
		"a rounded id":            {file: head + at + ",5,2,5.68695E+08", choices: []int{0}, truth: one},
		"the day first":           {file: head + "04/03/2024 09:30,5,2,", choices: []int{0}, truth: one},
		"the month first":         {file: head + "03/04/2024 09:30,5,2,", choices: []int{1}, truth: one},
		"no date":                 {file: head + "09:30:00,5,2,", choices: []int{0}, fill: []string{"YYYY-MM-DD", "2024-03-04"}, truth: one},
		"digits for the time":     {file: "A-2024-03-04.csv|time,price,qty|93000000,5,2", choices: []int{0, 0}, truth: one},
		"another day":             {file: "A-2024-03-04.csv|time,price,qty|09:30,5,2", flags: "--date 2024-03-01", choices: []int{0}, truth: one},
		"a pattern":               {file: head + "4Mar24-9h30,5,2,", choices: []int{0}, fill: []string{"PATTERN", "%d%b%y-%Hh%M"}, truth: one},
		"an encoding":             {file: "x.csv|time,price,qty,symbol|" + at + ",5,2,A\xa0", choices: []int{0}, fill: []string{"NAME", "windows-1252"}, truth: one},
		"hashes":                  {file: head + at + ",5,2,900000|" + at + ",6,2,7", choices: []int{0}, truth: one + ", A 03-04 09:30:00 6 2"},
		"sparse ids":              {file: head + at + ",6,2,900000|" + at + ",5,2,7", choices: []int{1}, truth: one + ", A 03-04 09:30:00 6 2"},
		"ids of orders":           {file: head + at + ",5,2,7|" + at + ",6,2,7", choices: []int{0}, truth: one + ", A 03-04 09:30:00 6 2"},
		"equal fills of an order": {file: head + at + ",5,2,7|" + at + ",5,2,7|1709544601,6,2,7", choices: []int{0}, truth: one + ", " + two},
		"sent twice":              {file: head + at + ",5,2,7|1709544601,6,2,8|1709544609,5,2,7", choices: []int{0}, truth: two},
		"an id used again":        {file: head + at + ",5,2,7|1709544609,5,2,7", choices: []int{1}, truth: one + ", A 03-04 09:30:09 5 2"},
		"cut between equal rows":  {stored: head + at + ",5,2,", file: head + at + ",5,2,|1709544601,6,2,", choices: []int{0}, truth: one + ", " + two},
		"a row in both files":     {stored: head + at + ",5,2,", file: head + at + ",5,2,|1709544601,6,2,", choices: []int{1}, truth: two},
		"a corrected side":        {stored: sided + at + ",5,2,1,sell", file: sided + at + ",5,2,1,buy", choices: []int{0}, truth: one + " SIDE_BUY"},
		"rounded times":           {stored: head + at + ".5,5,2,|1709544601.5,6,2,", file: head + at + ",5,2,|1709544601,6,2,", choices: []int{0}, truth: two},
		"further trades":          {stored: head + at + ".5,9,9,", file: head + at + ",5,2,|1709544601,6,2,", choices: []int{1}, truth: "A 03-04 09:30:00.5 9 9, " + two},
		"renamed":                 {stored: head + at + ",5,2,", file: "B" + head[1:] + at + ",5,2,", choices: []int{0}, truth: one},
		"longer, in the right zone": {
			stored: head + "2024-03-04 17:30:00,5,2,|2024-03-04 17:30:01,6,2,", file: head + "1709544599,4,2,|" + at + ",5,2,|1709544601,6,2,|1709544602,7,2,",
			choices: []int{0}, truth: "A 03-04 09:29:59 4 2, " + two + ", A 03-04 09:30:02 7 2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer undoAll(t, server)
			before := must(to.Publish(t.Context(), &pb.PublishRequest{Engine: "history", After: new(uint64(0)), Durable: true})).Durable
			if c.stored != "" {
				succeed(t, server, save(c.stored))
			}
			args := append(strings.Fields(c.flags), save(c.file))
			for _, choice := range c.choices {
				code, out := execute(t, append(args, "--server", server)...)
				named := advice.FindAllStringSubmatch(out, -1)
				if code != program.ExitUsage || choice >= len(named) {
					t.Fatalf("%q: %d: %s", args, code, out)
				}
				args = append(args, strings.Fields(named[choice][1]+" "+strings.NewReplacer(c.fill...).Replace(named[choice][2]))...)
			}
			succeed(t, server, args...)
			var got []string
			for _, e := range standing(t, to, before) {
				b := e.GetTrade()
				text := fmt.Sprintf("%s %s %s %s %s", e.Instrument, time.Unix(0, e.Time).UTC().Format("01-02 15:04:05.999"), must(parseExact(b.Price)), must(parseExact(b.Quantity)), b.TakerSide)
				got = append(got, strings.TrimSuffix(text, " SIDE_UNSPECIFIED"))
			}
			if strings.Join(got, ", ") != c.truth {
				t.Errorf("%q stores %q, not %q", args, got, c.truth)
			}
		})
	}
}

func TestTheSummaryShowsWhatIsStoredAndWhatIsLeftOut(t *testing.T) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	cmd := Command(new(output.JSON))
	cmd.SetIn(strings.NewReader("time,price,qty,side\n1700000001,10.5,0.25,sell\n1700000000,=x,1,\n1700000000,9,2,\n1,2\n"))
	code := program.Run(t.Context(), cmd, strings.Fields("--dry-run --skip-bad-rows --instrument A -"), &out, io.Discard)
	var r result
	must(0, json.Unmarshal([]byte(out.String()), &r))
	first := []shownRow{{"2023-11-14T22:13:20Z", "A", "9", "2", "none", ""}, {"2023-11-14T22:13:21Z", "A", "10.5", "0.25", "sell", ""}}
	if s := r.Instruments[0]; code != 0 || s.Low != "9" || s.High != "10.5" || s.NewValue != "20.625" || r.Bad != 2 || !slices.Equal(r.FirstRows, first) {
		t.Errorf("%d: %s", code, &out)
	}
	var saved []string
	for line := range strings.Lines(string(must(os.ReadFile(r.BadRowsFile)))) {
		var bad tradefile.BadRow
		must(0, json.Unmarshal([]byte(line), &bad))
		saved = append(saved, fmt.Sprint(bad.Line, " ", bad.Text))
	}
	if !slices.Equal(saved, []string{"3 1700000000,=x,1,", "5 1,2"}) {
		t.Errorf("%q", saved)
	}
}
