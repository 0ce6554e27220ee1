// Command trader trades on an exchange at a steady rate, records every response, and checks the shards against them. It
// runs in a pod next to the exchange and is controlled over HTTP:
//
//	GET  /state          order counts since the start
//	POST /step?name=N    begin a step; each step has its own figures
//	GET  /steps          the figures of all steps
//	POST /shards         follow these shards; the body is a shard map
//	POST /pause /resume  pause or resume trading
//	POST /durable?is=B   set whether requests wait until they are durable
//	POST /check          compare the shards of the map in the body with the answers
//
// It uses only the network protocols of the exchange and the storage nodes.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

type config struct {
	exchange    string
	metrics     []string
	listen      string
	instruments []string
	accounts    uint64
	rate        float64
	timeout     time.Duration
	tls         string
	cluster     string
}

func main() {
	var c config
	pflag.StringVar(&c.exchange, "exchange", "", "host:port of the exchange")
	pflag.StringSliceVar(&c.metrics, "lag-metrics", nil, "URLs of the metrics of those who deliver the exchange's records")
	pflag.StringVar(&c.listen, "listen", ":8080", "host:port to be steered on")
	pflag.StringSliceVar(&c.instruments, "instruments", []string{"IF2501", "IC2501", "IH2501"}, "what is traded")
	pflag.Uint64Var(&c.accounts, "accounts", 4, "accounts that trade, an even number")
	pflag.Float64Var(&c.rate, "rate", 500, "requests a second; a third of that while they are durable")
	pflag.DurationVar(&c.timeout, "timeout", 2*time.Second, "after which an answer counts as lost")
	pflag.StringVar(&c.tls, "tls", "", "directory with the certificates trader, operator and reader, each a --tls-dir; none for no TLS")
	pflag.StringVar(&c.cluster, "cluster", "countinghouse", "the cluster of the certificates")
	writer := pflag.String("writer", "", "URL of a sidecar: publish trades there like a user's engine, with the certificate in --tls, and do nothing else")
	engine := pflag.String("engine", "", "with --writer: the name of that engine")
	program.Decimal(pflag.CommandLine)
	pflag.Parse()
	if *writer != "" {
		log.Fatal(publish(*writer, *engine, c.tls))
	}
	if c.exchange == "" || c.accounts < 2 || c.accounts%2 != 0 || c.rate <= 0 {
		fmt.Fprintln(os.Stderr, "trader: --exchange, an even number of --accounts and a --rate above 0 are needed")
		os.Exit(program.ExitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, c); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "trader:", err)
		os.Exit(program.ExitFailed)
	}
}

func run(ctx context.Context, c config) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t, err := newTrader(ctx, c)
	if err != nil {
		return err
	}
	defer t.close()
	s := &http.Server{Addr: c.listen, Handler: routes(ctx, t), ReadHeaderTimeout: 5 * time.Second}
	go func() { cancel(s.ListenAndServe()) }()
	log.Printf("trading with %s, steered on %s", c.exchange, c.listen)
	for _, url := range c.metrics {
		go t.watchLag(ctx, url)
	}
	t.trade(ctx)
	return errors.Join(context.Cause(ctx), s.Close())
}

func routes(ctx context.Context, t *trader) http.Handler {
	mux := http.NewServeMux()
	answer := func(pattern string, do func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			v, err := do(r)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			writeJSON(w, v)
		})
	}
	answer("GET /state", func(*http.Request) (any, error) { return t.state(), nil })
	answer("GET /steps", func(*http.Request) (any, error) { return t.steps.all(), nil })
	answer("POST /step", func(r *http.Request) (any, error) {
		name := r.URL.Query().Get("name")
		if name == "" {
			return nil, errors.New("name is empty")
		}
		t.steps.begin(name)
		return name, nil
	})
	answer("POST /pause", func(*http.Request) (any, error) { t.pause(true); return t.state(), nil })
	answer("POST /resume", func(*http.Request) (any, error) { t.pause(false); return t.state(), nil })
	answer("POST /durable", func(r *http.Request) (any, error) {
		is, err := strconv.ParseBool(r.URL.Query().Get("is"))
		t.durable.Store(is)
		return t.state(), err
	})
	answer("POST /shards", func(r *http.Request) (any, error) {
		m, err := readMap(r.Body)
		if err != nil {
			return nil, err
		}
		return m, t.follow(ctx, m)
	})
	answer("POST /check", func(r *http.Request) (any, error) {
		m, err := readMap(r.Body)
		if err != nil {
			return nil, err
		}
		return t.check(r.Context(), m)
	})
	return mux
}

func readBody(r io.Reader) ([]byte, error) { return io.ReadAll(io.LimitReader(r, 1<<20)) }

// words joins the first few problems into a sentence.
func words(problems []string) string {
	const shown = 5
	if len(problems) > shown {
		problems = append(problems[:shown:shown], fmt.Sprintf("and %d more", len(problems)-shown))
	}
	return strings.Join(problems, "; ")
}
