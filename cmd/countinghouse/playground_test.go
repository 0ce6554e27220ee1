package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// commandLine is a command that runs until it is interrupted.
type commandLine struct {
	t         *testing.T
	printed   *json.Decoder
	interrupt func()
	ended     chan error
}

func startLine(t *testing.T, args ...string) *commandLine {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	root := newRoot()
	root.SetOut(out)
	root.SetErr(io.Discard)
	root.SetArgs(args)
	whole := bufio.NewReaderSize(printed, 1<<20) // a decoder may leave the line's end, for which the program would wait
	c := &commandLine{t: t, printed: json.NewDecoder(whole), interrupt: interrupt, ended: make(chan error, 1)}
	go func() {
		err := program.Execute(ctx, root)
		out.CloseWithError(err)
		c.ended <- err
	}()
	return c
}

// opened holds the addresses and processes that a playground prints at its start.
type opened struct {
	HTTP, GRPC, Page, FIX string
	Processes             []struct {
		Name string
		PID  int
	}
}

// moves checks that the playground prints its addresses, that its market trades, and that all its processes stop with it.
func (c *commandLine) moves(instruments ...string) {
	c.t.Helper()
	where := c.opened(instruments...)
	before := volumeAt(c.t, where)
	c.trades(where, func(volume int64) bool { return volume != before })
	c.end(where)
}

// opened reads the playground's addresses, and checks that the page, the FIX port and the books are ready.
func (c *commandLine) opened(instruments ...string) (where opened) {
	c.t.Helper()
	if err := c.printed.Decode(&where); err != nil {
		c.t.Fatal(err)
	}
	if page := get(c.t, where.Page); !strings.Contains(page, "<title>Countinghouse</title>") || !strings.HasSuffix(where.HTTP, where.GRPC) {
		c.t.Errorf("%+v: %s", where, page)
	}
	if fix, err := net.Dial("tcp", where.FIX); err != nil {
		c.t.Errorf("nobody speaks FIX: %v", err)
	} else {
		fix.Close()
	}
	for _, name := range instruments { // a new user can trade at once
		book := get(c.t, where.HTTP+"/v1/instruments/"+name+"/book?depth=1")
		if !strings.Contains(book, `"bids":[{`) || !strings.Contains(book, `"asks":[{`) {
			c.t.Errorf("the book of %s has an empty side: %s", name, book)
		}
	}
	return where
}

var volumeField = regexp.MustCompile(`"volume":"(\d+)"`)

// volumeAt returns how many lots were traded in the first instrument that has trades.
func volumeAt(t *testing.T, where opened) int64 {
	t.Helper()
	if found := volumeField.FindStringSubmatch(get(t, where.HTTP+"/v1/instruments")); found != nil {
		volume, _ := strconv.ParseInt(found[1], 10, 64)
		return volume
	}
	return 0
}

// trades waits until enough accepts the traded volume.
func (c *commandLine) trades(where opened, enough func(volume int64) bool) {
	c.t.Helper()
	wait.Limit(time.Minute).NoError(c.t, "enough is traded", func() error {
		if lots := volumeAt(c.t, where); !enough(lots) {
			return fmt.Errorf("%d lots", lots)
		}
		return nil
	})
}

// end interrupts the command, and checks that everything ends.
func (c *commandLine) end(where opened) {
	c.t.Helper()
	c.interrupt()
	if err := <-c.ended; err != nil {
		c.t.Errorf("it ends with %v", err)
	}
	if len(where.Processes) == 0 {
		c.t.Error("it names no processes")
	}
	for _, p := range where.Processes { // not by their ports: another playground may have taken them by now
		if syscall.Kill(p.PID, 0) == nil {
			c.t.Errorf("%s still runs", p.Name)
		}
	}
}

func TestPlayground(t *testing.T) {
	long.Scenario(t)
	c := startLine(t, "playground", "-o", "json", "--replicas", "1", "--rate", "200", "--listen", "127.0.0.1:0")
	where := c.opened("IC2501", "IF2501", "IH2501")
	before := volumeAt(t, where)
	c.trades(where, func(volume int64) bool { return volume != before })
	checkTailOfAll(t, where.GRPC)
	c.end(where)
}

// A venue's built-in instruments can be traded at once. That includes shares and coins, which an account must hold to sell.
func TestPlaygroundOfAVenue(t *testing.T) {
	long.Scenario(t)
	for venue, names := range map[string][]string{"szse": {"000001", "000002"}, "bybit-spot": {"BTCUSDT", "BTCUSDC", "ETHBTC"}} {
		t.Run(venue, func(t *testing.T) {
			text, _, err := execute(t, "instruments", venue)
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(t.TempDir(), "instruments.yaml")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			startLine(t, "playground", "-o", "json", "--replicas", "1", "--rate", "200", "--instruments", file).moves(names...)
		})
	}
}

// recordingOf writes a recording of 8 seconds of trades. It also returns their total volume, in lots of 0.01.
func recordingOf(t *testing.T) (file string, lots int64) {
	t.Helper()
	text := "id,timestamp,exchange.timestamp,price,volume,action,direction\n"
	for i := range 400 {
		at := 1_000_000 + 20*i
		price, side := fmt.Sprintf("499.9%d", i%10), "bid"
		if i%2 == 1 {
			price, side = fmt.Sprintf("500.1%d", i%10), "ask"
		}
		text += fmt.Sprintf("%d,%d,0,%s,100000000,created,%s\n", i+1, at, price, side)
		if i%4 == 3 {
			text += fmt.Sprintf("%d,%d,0,499.90,100000000,created,ask\n%[1]d,%[2]d,0,499.90,0,deleted,ask\n", 1000+i, at)
			lots += 100
		}
	}
	file = filepath.Join(t.TempDir(), "day.csv")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, lots
}

// Playback of a recording survives a kill of the exchange, and starts over when it reaches the end.
func TestPlaygroundOfARecording(t *testing.T) {
	long.Scenario(t)
	file, lots := recordingOf(t)
	c := startLine(t, "playground", "-o", "json", "--replicas", "1", "--format", "l3", file, "--names", "BTCUSD", "--speed", "4")
	where := c.opened("BTCUSD")
	if book := get(t, where.HTTP+"/v1/instruments/BTCUSD/book"); !strings.Contains(book, `"priceDecimal":"499.9`) || !strings.Contains(book, `"priceDecimal":"500.1`) {
		t.Errorf("the book has other orders than the recording: %s", book)
	}
	for _, p := range where.Processes {
		if strings.HasPrefix(p.Name, "exchange") {
			if err := syscall.Kill(p.PID, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
			break
		}
	}
	c.trades(where, func(volume int64) bool { return volume > lots })
	c.end(where)
}

// The demo's exchange can be resumed with its books and accounts.
func TestADemoCanBeWatched(t *testing.T) {
	long.Scenario(t)
	c := startLine(t, "demo", "-o", "json", "--replicas", "1", "--no-kill", "--seconds", "1", "--rate", "1000", "--watch")
	var report struct {
		OK     bool
		Trades uint64
	}
	if err := c.printed.Decode(&report); err != nil || !report.OK || report.Trades == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	c.moves("IC2501", "IF2501", "IH2501")
}

func get(t *testing.T, url string) string {
	t.Helper()
	answer, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), " ", "")
}
