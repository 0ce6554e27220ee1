// Package year simulates a year of trading on one machine, with storage nodes, exporter and lake. It checks that disk
// use, files, names, memory and restart time do not grow with the history.
package year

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
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Config describes a year.
type Config struct {
	Days          int    // trading days, 250 in a year
	RecordsPerDay uint64 // minimum
	KeepHot       time.Duration
	Dir           string // data directory; must exist and be empty
	NodeCommand   []string
	DayCommand    []string // of a process that calls Day; its arguments are appended
	Exporter      string   // path of the program
	SQL           string   // path of countinghouse-sql
	Progress      func(format string, args ...any)
	Month         func(Month) // is called at the end of each month

	ContractsPerDay int // are listed each day, and expire at its end
}

// Month holds the resources that a month used.
type Month struct {
	Month     string  `json:"month"` // such as 2026-01
	Days      int     `json:"days"`
	Records   uint64  `json:"records"`    // since the year began
	HotBytes  uint64  `json:"hot_bytes"`  // files of the shards at the end of a day: the most in the month
	RestartMS float64 `json:"restart_ms"` // from the start of the exchange's process to the answer to its first order: the median
	RSSBytes  uint64  `json:"rss_bytes"`  // memory of storage nodes, exporter and exchange at the end of a day: the median
	LakeBytes uint64  `json:"lake_bytes"` // data files of its tables, at the month's end
	Files     int     `json:"files"`      // files and directories of the shards at the end of a day: the median
	Names     int     `json:"names"`      // instruments that the shards own at the month's end
}

// Report is the result. Its JSON form is for machines.
type Report struct {
	OK                bool     `json:"ok"` // every check passed
	Days              int      `json:"days"`
	Records           uint64   `json:"records"`
	Seconds           float64  `json:"seconds"`
	Months            []Month  `json:"months"`
	AccountsMatch     bool     `json:"accounts_match"`     // SQL over the lake's trades gives the exchange's balances and positions
	RestoredIdentical bool     `json:"restored_identical"` // shards restored from the lake have the same chain hashes, and an exchange on them the same state
	Faults            []string `json:"faults,omitempty"`
}

const clusterName = "year"

// nodeArgs shrink the nodes' limits, so that they flush, take snapshots and recycle their logs every few simulated
// days.
var nodeArgs = []string{
	"--heartbeat-timeout", "500ms", "--memtable-bytes", "1048576", "--segment-bytes", "2097152",
	"--snapshot-entries", "256", "--trailing-entries", "64", "--ballast-bytes", "-1",
}

type run struct {
	Config
	cluster  *localcluster.Venue
	exporter *exec.Cmd
	ended    chan error // the exporter's end
	last     statusLine
	report   Report
	month    []sample
	names    int // instruments that the shards own
}

// sample is what was measured at the end of a day.
type sample struct {
	hot, memory uint64
	files       int
	restart     time.Duration
}

// Run simulates the days, and then checks the lake.
func Run(ctx context.Context, c Config) (Report, error) {
	began := time.Now()
	r := &run{Config: c, ended: make(chan error, 1)}
	defer r.stop()
	days := tradingDays(c.Days)
	err := r.start(ctx, streams(days[len(days)-1]))
	for i := 0; i < len(days) && err == nil; i++ {
		r.Progress("day %d of %d: %s", i+1, len(days), days[i].Format(time.DateOnly))
		if err = r.day(ctx, days[:i+1]); err == nil && (i+1 == len(days) || days[i+1].Month() != days[i].Month()) {
			err = r.endMonth(days[i])
		}
	}
	if err == nil {
		r.report.Faults = grown(r.report.Months)
		err = r.prove(ctx)
	}
	r.report.Days, r.report.Records, r.report.Seconds = len(days), r.last.GlobalSeq, time.Since(began).Seconds()
	r.report.OK = err == nil && len(r.report.Faults) == 0
	return r.report, err
}

func (r *run) start(ctx context.Context, streams []string) (err error) {
	r.Progress("starting the storage nodes")
	shards := []localcluster.Shard{{Name: "s1", Replicas: 1}, {Name: "s2", Replicas: 1}}
	for i, name := range streams {
		s := &shards[i%len(shards)]
		s.Instruments = append(s.Instruments, name)
	}
	r.cluster, err = localcluster.StartVenue(ctx, localcluster.Options{Cluster: clusterName, Dir: r.Dir, Command: r.NodeCommand, Shards: shards, Args: nodeArgs})
	if err != nil {
		return err
	}
	return r.startExporter()
}

func (r *run) lake() string { return filepath.Join(r.Dir, "lake") }

func (r *run) startExporter() error {
	log, err := os.Create(filepath.Join(r.Dir, "exporter.log"))
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own descriptor
	r.exporter = exec.Command(r.Exporter, "--shards", filepath.Join(r.Dir, localcluster.MapFile), "--lake", r.lake(),
		"--interval", "1s", "--keep-files", "1m", "--keep-hot", r.KeepHot.String(), "--checkpoint-listen", "127.0.0.1:0")
	r.exporter.Stdout, r.exporter.Stderr = log, log
	r.exporter.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := r.exporter.Start(); err != nil {
		r.exporter = nil
		return err
	}
	go func() { r.ended <- r.exporter.Wait() }()
	return nil
}

// stopExporter stops the exporter, so that another one can run.
func (r *run) stopExporter() error {
	if r.exporter == nil {
		return nil
	}
	err := r.exporter.Process.Signal(syscall.SIGTERM)
	ended := <-r.ended
	r.exporter = nil
	return errors.Join(err, ended)
}

func (r *run) stop() {
	_ = r.stopExporter() // prove checks the exit status
	if r.cluster != nil {
		r.cluster.Close()
	}
}

// day simulates the last of the trading days so far.
func (r *run) day(ctx context.Context, days []time.Time) error {
	if err := r.assign(ctx, days); err != nil {
		return err
	}
	day := days[len(days)-1]
	if err := atomicfile.Write(filepath.Join(r.Dir, instruments), []byte(instrumentFile(day, r.series(day)))); err != nil {
		return err
	}
	r.last = statusLine{}
	took, memory, err := r.exchange(ctx, append(slices.Clone(r.DayCommand), r.Dir, strconv.Itoa(int(number(day))), strconv.FormatUint(r.RecordsPerDay, 10)))
	if err != nil {
		return fmt.Errorf("the exchange on %s: %w", day.Format(time.DateOnly), err)
	}
	select {
	case err := <-r.ended:
		r.exporter = nil
		return fmt.Errorf("the exporter has ended (%w): see %s", err, filepath.Join(r.Dir, "exporter.log"))
	default:
	}
	s := sample{restart: took, memory: memory + memoryOf(r.exporter.Process.Pid)}
	for _, m := range r.cluster.Members() {
		bytes, err := localcluster.FileBytes(m.DataDir, "")
		if err != nil {
			return err
		}
		s.hot += bytes
		s.files += countFiles(m.DataDir)
		s.memory += memoryOf(r.cluster.PID(m.ID))
	}
	r.month = append(r.month, s)
	return nil
}

// exchange runs the process of a day. It returns how long its first answer took, and its memory after
// the day.
func (r *run) exchange(ctx context.Context, command []string) (ready time.Duration, memory uint64, err error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, 0, err
	}
	lines := bufio.NewReader(out)
	for r.last.Hash == "" && err == nil {
		var line []byte
		if line, err = lines.ReadBytes('\n'); err == nil {
			err = json.Unmarshal(line, &r.last)
		}
		if r.last.Ready && ready == 0 {
			ready = time.Since(began)
		}
	}
	memory = memoryOf(cmd.Process.Pid)
	if waitErr := cmd.Wait(); waitErr != nil || r.last.Hash == "" {
		return 0, 0, errors.Join(ctx.Err(), waitErr, err)
	}
	return ready, memory, nil
}

func (r *run) endMonth(day time.Time) error {
	lake, err := localcluster.FileBytes(r.lake(), ".parquet")
	if err != nil {
		return err
	}
	m := Month{Month: day.Format("2006-01"), Days: len(r.month), Records: r.last.GlobalSeq, LakeBytes: lake}
	for _, s := range r.month {
		m.HotBytes = max(m.HotBytes, s.hot)
	}
	slices.SortFunc(r.month, func(a, b sample) int { return int(a.restart - b.restart) })
	m.RestartMS = float64(r.month[len(r.month)/2].restart.Microseconds()) / 1000
	slices.SortFunc(r.month, func(a, b sample) int { return int(a.memory) - int(b.memory) })
	m.RSSBytes = r.month[len(r.month)/2].memory
	slices.SortFunc(r.month, func(a, b sample) int { return a.files - b.files })
	m.Files, m.Names = r.month[len(r.month)/2].files, r.names
	r.month = r.month[:0]
	r.report.Months = append(r.report.Months, m)
	r.Month(m)
	return nil
}

// growthMax is the highest allowed ratio between the last month's resources and the second month's. The first month is
// no baseline, because the shards are still filling.
const growthMax = 1.5

// grown reports each resource that exceeds growthMax.
func grown(months []Month) (faults []string) {
	if len(months) < 3 {
		return nil
	}
	second, last := months[1], months[len(months)-1]
	for _, m := range []struct {
		what      string
		then, now float64
	}{
		{"bytes of the shards", float64(second.HotBytes), float64(last.HotBytes)},
		{"files and directories", float64(second.Files), float64(last.Files)},
		{"names of instruments", float64(second.Names), float64(last.Names)},
		{"milliseconds until the exchange answers", second.RestartMS, last.RestartMS},
		{"bytes of memory", float64(second.RSSBytes), float64(last.RSSBytes)},
	} {
		if m.now > growthMax*m.then {
			faults = append(faults, fmt.Sprintf("%s: %.0f in %s, %.0f in %s; the limit is %g times as much", m.what, m.then, second.Month, m.now, last.Month, growthMax))
		}
	}
	return faults
}

// chains returns the last seq and the chain hash of every stream that has records, also of the released series.
func chains(ctx context.Context, shards string) (map[string]string, error) {
	m, err := client.LoadMap(shards)
	if err != nil {
		return nil, err
	}
	c, err := client.New(m, client.Options{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	all := make(map[string]string)
	for _, s := range m.Shards {
		have, err := c.Instruments(ctx, s.Name, client.Replica{})
		if err != nil {
			return nil, err
		}
		released, err := c.Released(ctx, s.Name, 0)
		if err != nil {
			return nil, err
		}
		for _, in := range slices.Concat(have.Instruments, released) {
			if in.LastSeq > 0 {
				all[in.Instrument] = fmt.Sprintf("%d records, chain hash %08x", in.LastSeq, in.Chain)
			}
		}
	}
	return all, nil
}
