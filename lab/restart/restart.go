// Package restart measures how long an exchange with a history takes from process start to its first answered order,
// and checks that its state is unchanged.
package restart

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Config describes a measurement.
type Config struct {
	Records     uint64 // minimum number of records before the restart
	Dir         string // data directory; must exist and be empty
	Shards      []localcluster.Shard
	NodeCommand []string // program and first arguments of a storage node
	// Fill and Start are the commands of processes that call the functions of these names. Dir
	// is appended, and for Fill the number of records.
	Fill, Start []string
	// Progress receives a line about the current state.
	Progress func(format string, args ...any)
}

// Report is the result. Its JSON form is for machines.
type Report struct {
	Records        uint64  `json:"records"`
	RestartMS      float64 `json:"restart_ms"` // from the start of the process to the answer to the first order
	StateIdentical bool    `json:"state_identical"`
	Replayed       uint64  `json:"replayed_records"` // after the newest checkpoint
	StoredBytes    uint64  `json:"stored_bytes"`     // by one replica of each shard, with its log
}

// Run writes the records with one exchange, kills its process, and starts another.
func Run(ctx context.Context, c Config) (r Report, err error) {
	c.Progress("starting the storage nodes")
	cluster, err := localcluster.StartVenue(ctx, localcluster.Options{
		Cluster: clusterName, Dir: c.Dir, Command: c.NodeCommand, Shards: c.Shards,
		Args: []string{"--heartbeat-timeout", "500ms"},
	})
	if err != nil {
		return r, err
	}
	defer cluster.Close()
	var before, after statusLine
	if _, err := c.exchange(ctx, append(slices.Clone(c.Fill), c.Dir, strconv.FormatUint(c.Records, 10)), &before); err != nil {
		return r, fmt.Errorf("make records: %w", err)
	}
	c.Progress("restarting the exchange with %d records", before.GlobalSeq)
	took, err := c.exchange(ctx, append(slices.Clone(c.Start), c.Dir), &after)
	if err != nil {
		return r, fmt.Errorf("start the exchange: %w", err)
	}
	for _, s := range c.Shards {
		bytes, err := localcluster.FileBytes(filepath.Join(c.Dir, cluster.Of(s.Name)[0].ID), "")
		if err != nil {
			return r, err
		}
		r.StoredBytes += bytes
	}
	r.Records, r.RestartMS, r.Replayed = before.GlobalSeq, float64(took.Microseconds())/1000, after.Replayed
	r.StateIdentical = before.GlobalSeq == after.GlobalSeq && before.Hash == after.Hash
	return r, nil
}

// statusLine is a JSON line that the exchange's process writes.
type statusLine struct {
	Done      uint64 `json:"done,omitempty"`       // records so far
	Ready     bool   `json:"ready,omitempty"`      // the first order was answered
	GlobalSeq uint64 `json:"global_seq,omitempty"` // of the last record of the state
	Hash      string `json:"hash,omitempty"`       // of the state; the last line has it
	Replayed  uint64 `json:"replayed,omitempty"`   // records
}

// exchange starts a process, reads its lines up to the one with the state's hash, and kills it. It returns the time
// until the first order was answered.
func (c *Config) exchange(ctx context.Context, command []string, last *statusLine) (ready time.Duration, err error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	lines := bufio.NewScanner(out)
	for last.Hash == "" && lines.Scan() {
		if err = json.Unmarshal(lines.Bytes(), last); err != nil {
			break
		}
		if last.Ready && ready == 0 {
			ready = time.Since(began)
		}
		if last.Done > 0 {
			c.Progress("%d of %d records", last.Done, c.Records)
		}
	}
	killErr := cmd.Process.Kill()
	waitErr := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case last.Hash == "":
		return 0, errors.Join(errors.New("its process ended early"), err, lines.Err(), killErr, waitErr)
	}
	return ready, nil
}
