package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// move is a market whose history is imported before its engine sends. The trade n has the id and the quantity n, and comes 10 n
// seconds after noon, and half a second later in the engine. The price and the account are the market's own.
type move struct {
	name        string
	files, sent string        // the trades of each file and of the engine, a digit for each
	id          string        // in the files, with # for the engine's
	clock       time.Duration // how far the files are ahead
	edit        [2]string     // what the files have otherwise
	isRound     bool          // all quantities are 1
	hasOrders   bool          // the files have the takers' orders, as the engine does
	isUnclaimed bool          // it is imported without --own-venue, and so without accounts
	want        string        // the number of its trades
}

const doubted = "may count twice"

var moves = []move{
	{name: "same", id: "#", clock: 3 * time.Second, want: "6"},
	{name: "same-without-ids", want: "6"},
	{name: "apart", id: "T-#", files: "12", want: "6"},
	{name: "lacking-one", id: "#", files: "1235", want: "6"},
	{name: "with-a-further-one", id: "#", sent: "356", want: "6"},
	{name: "filling-a-gap", id: "T-#", files: "12 45", sent: "36", want: "6"},
	{name: "other-ids", id: "T-#", want: doubted},
	{name: "one-other-id", id: "T-#", files: "123", want: doubted},
	{name: "late-without-ids", clock: -3 * time.Second, want: doubted},
	{name: "other-ids-and-times", id: "T-#", clock: -3 * time.Second, want: doubted},
	{name: "one-other-quantity", id: "#", edit: [2]string{"Z,4,", "Z,4.5,"}, want: doubted},
	{name: "another-last-quantity", id: "#", clock: -3 * time.Second, edit: [2]string{"Z,5,", "Z,5.5,"}, want: doubted},
	{name: "east", id: "#", clock: 8 * time.Hour, want: doubted},
	{name: "west", id: "#", clock: -5 * time.Hour, want: doubted},
	{name: "west-without-ids", clock: -5 * time.Hour, want: doubted},
	{name: "two-west-without-ids", files: "1234", clock: -time.Hour, want: doubted},
	{name: "later-and-rounded", id: "#", clock: -time.Hour, edit: [2]string{"Z,3,", "Z,3.1,"}, files: "123", want: doubted},
	{name: "days-later", id: "#", clock: -50 * time.Hour, want: doubted},
	{name: "west-with-orders", clock: -5 * time.Hour, hasOrders: true, want: doubted},
	{name: "two-with-other-ids-and-times", id: "T-#", files: "1234", clock: -15 * time.Second, want: doubted},
	{name: "round-lots", id: "#", files: "12", isRound: true, want: "6"},
	{name: "round-lots-without-ids", isRound: true, want: "6"},
	{name: "round-lots-with-orders", files: "12", isRound: true, hasOrders: true, want: "6"},
	{name: "round-lots-in-one-second", files: "12", clock: 10100 * time.Millisecond, isRound: true, hasOrders: true, want: "6"},
	{name: "renamed", id: "#", edit: [2]string{"renamed", "old-name"}, want: doubted},
	{name: "unclaimed", isUnclaimed: true, want: doubted},
	{name: "unclaimed-with-ids", id: "#", isUnclaimed: true, want: "6"},
	{name: "unclaimed-and-unlike", isUnclaimed: true, edit: [2]string{"Z,3,", "Z,3.5,"}, want: "9"},
	{name: "unclaimed-with-one", isUnclaimed: true, files: "123", want: doubted},
}

func (m move) quantityOf(digit rune) rune {
	if m.isRound {
		return '1'
	}
	return digit
}

func timeOfTrade(digit rune, clock time.Duration) string {
	return time.Date(2025, 1, 2, 12, 0, 10*int(digit-'0'), 0, time.UTC).Add(clock).Format(time.RFC3339Nano)
}

// saveMoves returns the venue's two files, and the unclaimed one.
func (r importRig) saveMoves() (files [3]string) {
	var texts [3]string
	for i, m := range moves {
		for nth, trades := range strings.Fields(cmp.Or(m.files, "12345")) {
			account := fmt.Sprint(100 + i)
			if m.isUnclaimed {
				nth, account = 2, ""
			}
			for _, n := range trades {
				id, order := strings.ReplaceAll(m.id, "#", string(n)), ""
				if m.hasOrders {
					order = string(n)
				}
				row := fmt.Sprintf("%s,%c,%d,%s,%s,%s,%s\n", timeOfTrade(n, m.clock), m.quantityOf(n), 100+i, id, account, order, m.name)
				texts[nth] += strings.Replace(row, m.edit[0], m.edit[1], 1)
			}
		}
	}
	for i, text := range texts {
		files[i] = filepath.Join(r.TempDir(), fmt.Sprint(i, ".csv"))
		check(r.T, os.WriteFile(files[i], []byte("time,qty,price,id,maker_account,taker_order,symbol\n"+text), 0o600))
	}
	return files
}

func (r importRig) sendMoves(server string) {
	var transactions []string
	for i, m := range moves {
		for _, n := range cmp.Or(m.sent, "3456") {
			transactions = append(transactions, fmt.Sprintf(`{"sequence": %d, "time": %q, "events": [{"instrument": %q,
				"trade": {"tradeId": %c, "takerOrderId": %[4]c, "quantity": "%c", "price": "%d", "makerAccount": %[6]d}}]}`,
				len(transactions)+1, timeOfTrade(n, 500*time.Millisecond), m.name, n, m.quantityOf(n), 100+i))
		}
	}
	answer, err := http.Post("http://"+server+"/v1/publish", "application/json", strings.NewReader(`{"durable": true, "transactions": [`+strings.Join(transactions, ",")+"]}"))
	check(r.T, err)
	check(r.T, answer.Body.Close())
}

// counted returns the one value of a query, or its error.
func (c sqlClient) counted(query string) string {
	result := c.conn.ExecParams(c.t.Context(), query, nil, nil, nil, nil).Read()
	if result.Err != nil {
		return result.Err.Error()
	}
	return string(result.Rows[0][0])
}

// found returns how many events a lookup finds, or its error.
func (r importRig) found(server, lookup string) string {
	answer, err := http.Get("http://" + server + "/v1/" + lookup)
	check(r.T, err)
	text, err := io.ReadAll(answer.Body)
	check(r.T, err, answer.Body.Close())
	if answer.StatusCode != http.StatusOK {
		return string(text)
	}
	var page struct{ Found []any }
	check(r.T, json.Unmarshal(text, &page))
	return fmt.Sprint(len(page.Found))
}

func (r importRig) beforeTheEngine() {
	dir, files := r.TempDir(), r.saveMoves()
	load := func(args ...string) {
		check(r.T, r.command("countinghouse", append([]string{"import", "--dir", dir, "--instrument", ""}, args...)...).Run())
	}
	load("--own-venue", files[0], files[1])
	load(files[2])
	up := r.serve("up", "--dir", dir, "--pg-listen", anyPort)
	sql := connectSQL(r.T, up.SQL)
	expect := func(what, got, want string) {
		r.Helper()
		if isDoubted := want == doubted && strings.Contains(got, doubted); got != want && !isDoubted {
			r.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	r.sendMoves(up.HTTP)
	for i, m := range moves {
		lookup := fmt.Sprint("fills?account=", 100+i)
		if m.isUnclaimed {
			lookup = "trades?instrument=" + m.name
		}
		expect(m.name+" in a lookup", r.found(up.HTTP, lookup), m.want)
		expect(m.name+" in SQL", sql.counted(fmt.Sprint("select count(*) from trades where price = ", 100+i)), m.want)
	}
	expect("the newest page", r.found(up.HTTP, "trades?instrument=other-ids&limit=1"), "1")
	expect("the first copy", sql.counted("select count(*) from trades where instrument = 'other-ids-and-times' and time < '2025-01-02 12:00:31Z' and quantity = 3"), doubted)
	expect("bars", sql.counted("select sum(trades) from bars('1d') where instrument = 'other-ids'"), doubted)

	load("--undo", "1,3", "--own-venue", "--merge", "--equal-rows", "distinct", files[0], files[2])
	expect("further trades in a lookup", r.found(up.HTTP, "trades?instrument=other-ids"), "9")
	expect("further trades in SQL", sql.counted("select count(*) filter (instrument = 'other-ids') from trades"), "9")
	expect("a further market", sql.counted("select count(*) from trades where instrument = 'old-name'"), "5")
	expect("a claimed market", sql.counted("select count(*) from trades where instrument = 'unclaimed'"), "6")
}
