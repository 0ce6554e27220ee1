package protocols

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/lab/localcluster"
)

const (
	instrument = "IF2501"
	price      = "3600.0" // nobody sells
	account    = 1
	startWait  = time.Minute
)

// world is an exchange with a shard of one member, and a gateway.
type world struct {
	*localcluster.Venue
	gateway     *localcluster.Program
	key, secret string // of the account
	fix         string // address
}

func start(ctx context.Context, dir string) (*world, error) {
	program, err := child.Command("exchange")
	if err != nil {
		return nil, err
	}
	w := &world{}
	if w.Venue, err = child.Venue(ctx, dir, 1); err != nil {
		return nil, err
	}
	if err = w.RunExchanges(program, false, "--init"); err == nil {
		err = w.Fund(ctx, account, 1_000_000_000_00)
	}
	if err == nil {
		err = w.startGateway(ctx, dir)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *world) startGateway(ctx context.Context, dir string) error {
	var line string
	var err error
	if w.key, w.secret, line, err = web.NewSigningKey("bench", "trader", account); err != nil {
		return err
	}
	keys := filepath.Join(dir, "keys")
	if err := os.WriteFile(keys, []byte(line), 0o600); err != nil {
		return err
	}
	if w.fix, err = w.FreeAddress(); err != nil {
		return err
	}
	command, err := child.Command("gateway")
	if err != nil {
		return err
	}
	w.gateway, err = w.StartProgram(ctx, "gateway", "", append(command, "--shards", w.MapPath, "--keys", keys, "--exchange", w.Exchanges.Addresses[0],
		"--fix-listen", w.fix, "--fix-sessions", filepath.Join(dir, "fix-sessions"), "--client-rate", "1000000", "--client-calls-max", "1000")...)
	return err
}

func (w *world) close() {
	if w.gateway != nil {
		w.gateway.Stop()
	}
	w.Close()
}
