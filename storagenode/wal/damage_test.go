package wal

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
)

// cutOf opens a log and returns what Open was about to cut.
func cutOf(t *testing.T, im image) (cut *Cut, err error) {
	t.Helper()
	fs, o := im.put(t), smallOptions
	o.BeforeCut = func(c Cut) error {
		if cut = &c; !sameImage(takeImage(t, fs, testDir), im) {
			t.Error("the log was changed before the cut was announced")
		}
		return nil
	}
	w, err := Open(fs, testDir, o)
	if err == nil {
		mustClose(t, w)
	}
	return cut, err
}

func TestNoErasedEndPassesForAnUnfinishedWrite(t *testing.T) {
	im := groupsOfThree(t, false)
	frames, good := im.frames(t, 1), im[segmentName(1)]
	for _, from := range frames[:12] {
		for _, to := range []int64{frames[12], int64(len(good))} {
			im[segmentName(1)] = slices.Clone(good)
			clear(im[segmentName(1)][from:to])
			cut, err := cutOf(t, im)
			switch marked := to == frames[12]; {
			case marked && from < frames[9]:
				if !errors.Is(err, record.ErrCorrupt) {
					t.Errorf("%d to %d: %v", from, to, err)
				}
			case err != nil || cut == nil || !cut.Doubt || (cut.Index == 12 && cut.Term == 1) != marked:
				t.Errorf("%d to %d: %+v, %v", from, to, cut, err)
			}
		}
	}
}

// killed is a file of the page cache whose process dies after some pages.
type killed struct {
	vfs.File
	pages int
}

func (*killed) Fd() uintptr { return 1 << 30 }

func (k *killed) WriteAt(b []byte, at int64) (n int, err error) {
	for ; n < len(b) && err == nil; k.pages-- {
		if k.pages == 0 {
			return n, errors.New("killed")
		}
		size := min(len(b)-n, frameStart-(int(at)+n)%frameStart)
		_, err = k.File.WriteAt(b[n:n+size], at+int64(n))
		n += size
	}
	return n, err
}

type killedFS struct {
	vfs.FS
	pages int
}

func (k killedFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	f, err := k.FS.OpenReadWrite(name, c)
	return &killed{f, k.pages}, err
}

func TestAKillInAWriteRaisesNoDoubt(t *testing.T) {
	cuts := 0
	for pages := range 5 {
		fs := vfs.NewMem()
		w := mustOpen(t, fs, smallOptions)
		mustStore(t, w, makeRun(1, 2, 1, 100)...)
		var err error
		if w.active().out, err = openOutput(killedFS{fs, pages}, w.active().path); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(w.StoreLogs(makeRun(3, 11, 1, 1000)), w.Close()); (err == nil) != (pages == 4) {
			t.Fatalf("after %d pages: %v", pages, err)
		}
		cut, err := cutOf(t, takeImage(t, fs, testDir))
		if err != nil || cut != nil && cut.Doubt {
			t.Errorf("after %d pages: %+v, %v", pages, cut, err)
		}
		if cut != nil {
			cuts++
		}
	}
	if cuts != 3 {
		t.Errorf("%d writes were cut", cuts)
	}
}

func TestALogOfAnEarlierReleaseGetsAMarker(t *testing.T) {
	im := groupsOfThree(t, false)
	frames, b := im.frames(t, 1), im[segmentName(1)]
	clear(b[frames[12]:])
	b[72] = 0
	putHeaderCRC(b)
	if cut, err := cutOf(t, im); cut != nil || err != nil {
		t.Fatalf("%+v, %v", cut, err)
	}
	fs := im.put(t)
	mustClose(t, mustOpen(t, fs, smallOptions))
	im = takeImage(t, fs, testDir)
	clear(im[segmentName(1)][frames[9]:])
	if cut, err := cutOf(t, im); cut == nil || !cut.Doubt {
		t.Errorf("%+v, %v", cut, err)
	}
}

func TestGapsAreFilledFromAnotherLog(t *testing.T) {
	im, want := groupsOfThree(t, true), append(makeRun(1, 12, 1, 300), makeRun(13, 15, 1, 3000)...)
	frames, good := im.frames(t, 1), im[segmentName(1)]
	for first := range 12 {
		for last := first; last < 12; last++ {
			im[segmentName(1)] = slices.Clone(good)
			clear(im[segmentName(1)][frames[first]+20 : frames[last]+60])
			fs, kept := im.put(t), 0
			gaps, err := Salvage(fs, testDir, func(*raft.Log) { kept++ })
			if err != nil || len(gaps) != 1 || kept != 14-(last-first) {
				t.Fatalf("%d to %d: %+v, %d entries, %v", first, last, gaps, kept, err)
			}
			g := gaps[0]
			if g.Fill(fs, makeRun(g.First, g.Next, 2, 300)) == nil || g.Fill(fs, nil) == nil {
				t.Fatal("entries of another term, or none, were accepted")
			}
			if err := g.Fill(fs, want[g.First-1:g.Next]); err != nil {
				t.Fatal(err)
			}
			checkContents(t, mustOpen(t, fs, smallOptions), want)
		}
	}
}

func TestScrubFindsWhatOpenWould(t *testing.T) {
	im, _ := threeSegments(t)
	unpaced := func(int) error { return nil }
	places := [][2]int64{{1, 30}, {1, frameStart}, {2, 9000}, {3, 30}, {3, frameStart + 500}, {3, im.frames(t, 3)[2] + 20}, {4, 30}}
	for _, p := range places {
		t.Run(fmt.Sprint(p), func(t *testing.T) {
			fs := im.put(t)
			w := mustOpen(t, fs, smallOptions)
			waitPrepared(w)
			f, err := fs.OpenReadWrite(fs.PathJoin(testDir, segmentName(uint64(p[0]))), categoryWAL)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(w.Scrub(unpaced), writeAt(f, []byte("rotten"), p[1]), f.Close()); err != nil {
				t.Fatal(err)
			}
			if err := w.Scrub(unpaced); !errors.Is(err, record.ErrCorrupt) || w.Damage() == nil {
				t.Fatalf("scrub: %v", err)
			}
			through, err := w.LeaveDamage()
			if err != nil {
				t.Fatal(err)
			}
			mustStore(t, w, makeEntry(11, 1, 10))
			mustDelete(t, w, 1, through)
			if err := errors.Join(w.Scrub(unpaced), w.Damage(), w.Close()); err != nil {
				t.Fatal(err)
			}
			checkVerify(t, fs, through+1, 11)
		})
	}
}
