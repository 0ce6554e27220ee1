package exchange

import (
	"log/slog"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Succession returns the configuration of the recovery engine on a client, for the follower of a replica.
func (c Config) Succession(shards *client.Client) (*succession.Config, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	given, _ := c.succession(shards)
	return given, nil
}

// ForEngine returns c for the files and the cluster of a Recorder, which has no instruments.
func (c Config) ForEngine() Config {
	c.acceptForeign = func(*record.AccountOpened) error { return nil }
	if c.Log != nil {
		c.Log = slog.New(recorderLog{c.Log.Handler(), c.OutboxDir})
	}
	return c
}

// Ends returns where the streams end in the standby's state.
func (s *Standby) Ends() journal.Known { return s.mirror.Ends() }

// notePromotion records who has promoted this site, as the first transaction of the new branch.
func (r *recovery) notePromotion(ex *core.Exchange, now int64) {
	if p := r.promotion; p != nil {
		by := record.Act{Author: p.Author, Credential: p.Credential, Via: p.Via, Reason: strings.TrimSuffix("promoted this site: "+p.Reason, ": ")}
		ex.Note(now, record.Symbol{}, by.Notes())
	}
}

// Succession returns the recorder's time as the cluster's writer, for the driver of a pair.
func (r *Recorder) Succession() *succession.Writer { return r.x.writer }
