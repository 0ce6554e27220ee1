package wal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// Gap is a damaged range in a log that is not open.
type Gap struct {
	// First is the index of the first missing entry. Next and NextTerm identify the good entry after the missing ones.
	// Any log of the shard that has this entry has the same ones before it.
	First, Next, NextTerm uint64

	path          string
	salt          uint64
	from, to      int64
	group, toward uint32 // of the first missing frame, and of the frame at to
}

// Salvage reads a damaged log that is not open. It passes each good entry to the callback, in order, and returns the gaps
// that a good entry follows. The entry is valid during the call. Salvage leaves out segments that no intact header leads to.
func Salvage(fs vfs.FS, dir string, each func(*raft.Log)) ([]Gap, error) {
	v := &survey{fs: fs, dir: dir}
	if err := v.list(); err != nil {
		return nil, err
	}
	s, err := v.newest()
	if s == nil {
		return nil, err
	}
	chain, ends := []*surveyed{s}, []int64{s.header.fileBytes}
	for s.header.previous != 0 {
		end := s.header.previousEnd
		if s, _ = v.open(s.header.previous); s == nil {
			break
		}
		chain, ends = append(chain, s), append(ends, end)
	}
	w := salvager{each: each}
	for i, s := range slices.Backward(chain) {
		if err := v.load(s.path, ends[i], func(l *load) { w.segment(s, l, i > 0) }); err != nil {
			return nil, err
		}
	}
	return w.gaps, nil
}

type salvager struct {
	each func(*raft.Log)
	gaps []Gap
	open *Gap // no good entry has followed it yet
}

func (w *salvager) segment(s *surveyed, l *load, sealed bool) {
	salt, end := s.header.salt, int64(len(l.buf))
	next, group := s.header.firstIndex, uint32(1)
	for at := int64(frameStart); at < end && next != 0; {
		good, found := nextGood(l, at, salt)
		if !found {
			good = resumption{from: end, group: group + 1}
		}
		if good.from > at && (found || sealed) {
			w.open = &Gap{First: next, path: s.path, salt: salt, from: at, to: good.from, group: group, toward: good.group}
		}
		if !found {
			return
		}
		f, _ := parseHeader(l.buf[good.from:], salt)
		at, group = good.from+f.size(), f.group+uint32(f.flags&flagGroupEnd)
		if f.kind != frameEntry {
			continue
		}
		if w.open != nil {
			w.open.Next, w.open.NextTerm = f.index, f.term
			w.gaps, w.open = append(w.gaps, *w.open), nil
		}
		var entry raft.Log
		f.entry(l.buf[good.from:], &entry)
		w.each(&entry)
		next = f.index + 1
	}
}

// Fill writes the missing entries back, and changes no other byte. entries are those from First to Next, inclusive, of
// another member's log.
func (g *Gap) Fill(fs vfs.FS, entries []*raft.Log) error {
	if g.Next < g.First || uint64(len(entries)) != g.Next-g.First+1 || entries[len(entries)-1].Term != g.NextTerm {
		return fmt.Errorf("wal: %s: the copy lacks entries from %d to entry %d of term %d", g.path, g.First, g.Next, g.NextTerm)
	}
	var b []byte
	group := g.group
	add := func(h frameHeader, ext, data []byte) {
		if h.group = group; group < g.toward { // only the number of groups matters now, not their bounds
			h.flags = flagGroupEnd
			group++
		}
		b = appendFrame(b, &h, ext, data, g.salt)
	}
	for i, l := range entries[:len(entries)-1] {
		if l.Index != g.First+uint64(i) {
			return fmt.Errorf("wal: %s: the copy: %w", g.path, ErrGap)
		}
		add(headerOf(l), l.Extensions, l.Data)
	}
	for int64(len(b)) < g.to-g.from { // without the lost start, the log begins earlier, or Open misses a segment
		add(frameHeader{kind: frameLogStart}, nil, nil)
	}
	if int64(len(b)) != g.to-g.from || group != g.toward {
		return fmt.Errorf("wal: %s: the copy of entries %d to %d does not fit the damaged bytes", g.path, g.First, g.Next-1)
	}
	f, err := fs.OpenReadWrite(g.path, categoryWAL)
	if err != nil {
		return err
	}
	return errors.Join(writeAt(f, b, g.from), f.SyncData(), f.Close())
}
