package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// journalReport is the output of the command journal. Positions are global sequence numbers.
type journalReport struct {
	Status   string            `json:"status"`
	Start    uint64            `json:"start"`
	End      uint64            `json:"end"`
	Bytes    uint64            `json:"bytes"`
	Exported uint64            `json:"exported"`
	History  lineage.Name      `json:"history,omitempty"`
	Level    feature.Level     `json:"level"`
	Lake     string            `json:"lake,omitempty"` // the id of the backup
	Shards   []shardPosition   `json:"shards"`
	Backup   *storagepb.Backup `json:"backup,omitempty"`
	// Contested says that the other shards disagree with the journal, so that its volume may be the foreign one.
	Contested string `json:"contested,omitempty"`
}

type shardPosition struct {
	Shard   string `json:"shard"`
	Through uint64 `json:"complete_through"`
	Gap     string `json:"gap,omitempty"` // what the journal cannot give it
	Error   string `json:"error,omitempty"`
	Foreign bool   `json:"foreign,omitempty"` // Error has both histories
}

// positionWait is how long the command journal waits for an instrument's shard.
const positionWait = 2 * time.Second

func newJournal(s *settings) *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "journal",
		Short: "Show what the journal holds, and how far each shard and the lake have got",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.replica != "" {
				return program.Exit(program.ExitUsage, errors.New("--replica: only leaders know the journal's state"))
			}
			c, err := t.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := t.bounded(cmd.Context())
			defer cancel()
			r, err := askJournal(ctx, c)
			if err != nil {
				return reached(err)
			}
			if s.format == output.JSON {
				return s.printer(cmd).JSON(r)
			}
			r.print(s.printer(cmd))
			return nil
		},
	}
	t.bind(cmd)
	return cmd
}

func askJournal(ctx context.Context, c *client.Client) (*journalReport, error) {
	state, err := c.Journal(ctx)
	if err != nil {
		return nil, err
	}
	r := &journalReport{
		Status:  strings.ToLower(strings.TrimPrefix(state.Status.String(), "JOURNAL_STATUS_")),
		History: state.GetIdentity().Name(), Level: state.Level(), Lake: state.GetIdentity().GetLake(), Backup: state.Backup(),
		Start: state.Start, End: state.End, Bytes: state.Bytes, Exported: state.Exported, Shards: make([]shardPosition, len(c.Map().Shards)),
	}
	ctx, cancel := context.WithTimeout(ctx, positionWait)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	var heard succession.Contest
	for i, shard := range c.Map().Shards {
		asking.Go(func() {
			at, err := c.Position(ctx, shard.Name)
			if own := c.JournalShard(); own != nil && own.Name != shard.Name {
				mu.Lock()
				heard.Hear(state, shard.Name, at, err)
				mu.Unlock()
			}
			if r.Shards[i] = (shardPosition{Shard: shard.Name, Through: at.GetCompleteThrough()}); err != nil {
				r.Shards[i].Error = err.Error()
				if foreign, is := errors.AsType[*lineage.ForeignError](err); is {
					r.Shards[i].Error, r.Shards[i].Foreign = foreign.Error(), true
				}
			} else if state.IsOpen() && at.CompleteThrough < state.Start {
				r.Shards[i].Gap = fmt.Sprintf("it is not known to have its records from %d to %d, which the journal has dropped: "+
					"unless a running exchange mends that, restore it from the lake", at.CompleteThrough+1, state.Start)
			}
		})
	}
	asking.Wait()
	if err := heard.Lost(2); err != nil {
		r.Contested = err.Error()
	}
	for i := range r.Shards {
		if s := &r.Shards[i]; s.Foreign {
			s.Error += ": " + lineage.Advice(heard.Agreed)
		}
	}
	return r, nil
}

func (r *journalReport) print(p *output.Printer) {
	if r.History != "" {
		p.Line("history %s, feature level %d", r.History.ID(), r.Level)
	}
	if r.Contested != "" {
		p.Line("%s", r.Contested)
		return
	}
	for _, s := range r.Shards {
		if s.Foreign {
			p.Line("%s", s.Error)
		}
	}
	if r.Status == "absent" {
		p.Line("there is no journal: the next start of the exchange or writer begins it")
		return
	}
	p.Line("the journal is %s, and has the records after %s up to %s in %s", r.Status, output.Count(r.Start), output.Count(r.End), output.Bytes(r.Bytes))
	behind := func(position uint64) string { return output.Count(r.End - min(position, r.End)) }
	for _, s := range r.Shards {
		switch {
		case s.Foreign:
		case s.Error != "":
			p.Line("shard %s does not answer: %s", s.Shard, s.Error)
		case s.Gap != "":
			p.Line("shard %s: %s", s.Shard, s.Gap)
		default:
			p.Line("shard %s is %s records behind", s.Shard, behind(s.Through))
		}
	}
	if r.Exported > 0 {
		p.Line("the lake is %s records behind", behind(r.Exported))
	}
	if rows := r.Backup.GetUnfinishedRows(); rows > 0 {
		p.Line("the exporter has %s rows left to finish", output.Count(rows))
	}
	if problem := r.Backup.GetProblem(); problem != "" {
		p.Line("the backup needs attention: %s", problem)
	}
	if r.Lake != "" {
		p.Line("the backup is lake %s", r.Lake)
	}
}
