package importer

// The cluster itself keeps the list of its imports, so the list is as durable as the trades, and is restored with them. A run of
// the command publishes a note that begins it, one for each file, then its busts and trades, and a note that ends it. A note is
// a line of JSON, cut into the data of balances. By their amounts, readers know to hide a run until it has ended; see imports.Runs.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record/imports"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

const noteVersion = 1

// note has one of its last three fields.
type note struct {
	Version  int        `json:"version"`
	Sequence uint64     `json:"sequence"` // of its transaction
	Begins   *beginning `json:"begins,omitempty"`
	File     *entry     `json:"file,omitempty"`
	Ends     bool       `json:"ends,omitempty"`
}

type beginning struct {
	At     time.Time `json:"at"`
	Undoes []int     `json:"undoes,omitempty"` // the numbers of entries
}

// entry is the import of one file.
type entry struct {
	Continues int     `json:"continues,omitempty"` // the number of the interrupted entry whose place it takes
	Path      string  `json:"path"`
	Digest    uint64  `json:"digest,string"`   // see origin.file
	Checksum  uint64  `json:"checksum,string"` // of its bytes
	Rows      int64   `json:"rows"`
	LacksZone bool    `json:"lacksZone,omitempty"`
	Venue     string  `json:"venue,omitempty"` // of a public dump
	Claims    []claim `json:"claims"`

	number   int  // from 1, in the order of the notes
	run      *run // that has stored it
	undoneBy *run
}

// stands reports whether nobody has begun to take the import back.
func (e *entry) stands() bool { return e.undoneBy == nil }

func (e *entry) isUndone() bool { return e.undoneBy != nil && e.undoneBy.isFinished }

// run is a range of records that one command has published.
type run struct {
	after, through uint64 // global sequence numbers
	at             time.Time
	stores, undoes []*entry
	isFinished     bool
	// isUnlisted marks records without notes, as v0.6 has imported them. They count as one entry without claims.
	isUnlisted bool
}

// ledger is the list of imports, as the notes give it.
type ledger struct {
	entries []*entry
	runs    []*run

	sequence, globalSeq uint64 // of the last note
	pieces              []byte // of the next
}

func (n note) events() ([]*pb.Event, error) {
	n.Version = noteVersion
	text, err := json.Marshal(n)
	total := imports.RunGoesOn
	if n.Ends {
		total = "0"
	}
	var events []*pb.Event
	for piece := range slices.Chunk(append(text, '\n'), writer.DataBytesMax) {
		events = append(events, &pb.Event{Data: piece, Body: &pb.Event_Balance{Balance: &pb.Balance{AccountText: imports.Ledger, Asset: imports.Ledger, Total: total}}})
	}
	return events, err
}

// takePiece takes the data of the next balance.
func (l *ledger) takePiece(globalSeq uint64, piece []byte) error {
	l.pieces = append(l.pieces, piece...)
	if !bytes.HasSuffix(piece, []byte("\n")) {
		return nil
	}
	var n note
	err := json.Unmarshal(l.pieces, &n)
	if n.Begins != nil {
		l.noteUnlisted(n.Sequence - 1)
	}
	if err != nil || !l.fits(n) {
		return fmt.Errorf("record %d has a note of an import that this release cannot read: use the release that has written it", globalSeq)
	}
	switch {
	case n.Begins != nil:
		l.begin(n, globalSeq)
	case n.File != nil:
		l.add(n.File)
	default:
		l.lastRun().isFinished, l.lastRun().through = true, globalSeq
	}
	l.sequence, l.globalSeq, l.pieces = n.Sequence, globalSeq, nil
	return nil
}

func (l *ledger) fits(n note) bool {
	switch {
	case n.Version != noteVersion:
		return false
	case n.Begins != nil:
		return !slices.ContainsFunc(n.Begins.Undoes, func(number int) bool { return l.numbered(number) == nil })
	case n.File != nil && n.File.Continues != 0:
		return l.numbered(n.File.Continues) != nil
	}
	return len(l.runs) > 0
}

// numbered returns nil if there is no such entry.
func (l *ledger) numbered(number int) *entry {
	if number < 1 || number > len(l.entries) {
		return nil
	}
	return l.entries[number-1]
}

// lastRun returns an empty, finished run if there is none.
func (l *ledger) lastRun() *run {
	if len(l.runs) == 0 {
		return &run{isFinished: true}
	}
	return l.runs[len(l.runs)-1]
}

func (l *ledger) begin(n note, globalSeq uint64) {
	l.lastRun().through = min(l.lastRun().through, globalSeq)
	r := &run{after: globalSeq, through: math.MaxInt64, at: n.Begins.At}
	for _, number := range n.Begins.Undoes {
		e := l.numbered(number)
		e.undoneBy, r.undoes = r, append(r.undoes, e)
	}
	l.runs = append(l.runs, r)
}

func (l *ledger) add(e *entry) {
	e.run, e.number = l.lastRun(), e.Continues
	e.run.stores = append(e.run.stores, e)
	if e.Continues == 0 {
		l.entries = append(l.entries, nil)
		e.number = len(l.entries)
	}
	l.entries[e.number-1] = e
}

// noteUnlisted makes an entry of the transactions up to a sequence number that belong to no run.
func (l *ledger) noteUnlisted(through uint64) {
	if through > l.sequence && l.lastRun().isFinished {
		l.runs = append(l.runs, &run{after: l.globalSeq, through: math.MaxInt64, isFinished: true, isUnlisted: true})
		l.add(&entry{Rows: int64(through - l.sequence)})
	}
}

// unfinished returns the runs after the last one that has ended. No reader sees their records.
func (l *ledger) unfinished() []*run {
	first := len(l.runs)
	for first > 0 && !l.runs[first-1].isFinished {
		first--
	}
	return l.runs[first:]
}

// halfDone returns the entries of an interrupted --undo or --replace. Until they are taken back, their trades are mixed.
func (l *ledger) halfDone() []*entry {
	last := l.lastRun()
	if last.isFinished || len(last.undoes) == 0 {
		return nil
	}
	return slices.Concat(last.undoes, last.stores)
}
