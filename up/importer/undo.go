package importer

// Records never change, so an import is taken back by a bust for each of its trades that no other import has.

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// chooseUndone sets the imports that --undo and --replace mean.
func (j *job) chooseUndone() error {
	for _, word := range j.undo {
		e, err := j.ledger.named(word)
		if err != nil {
			return fmt.Errorf("--undo %s: %w", word, err)
		}
		j.undone = append(j.undone, e)
	}
	if err := j.chooseReplaced(); err != nil {
		return err
	}
	isNamed := func(e *entry) bool { return slices.Contains(j.undone, e) }
	halfDone, abandoned := j.ledger.halfDone(), j.abandoned()
	wasSeen := slices.ContainsFunc(halfDone, func(e *entry) bool { return e.run.isFinished })
	if wasSeen && !slices.ContainsFunc(halfDone, isNamed) {
		return fmt.Errorf("an --undo or --replace is running, or was interrupted: let it end, or run it again. To only take its imports back, give --undo %s", numbersOf(halfDone))
	}
	unended := slices.Concat(halfDone, abandoned)
	isKnownDead := j.dir != "" || slices.ContainsFunc(unended, isNamed) // in --dir, a running import holds the lock that this one has
	if len(unended) > 0 && !isKnownDead {
		return fmt.Errorf("the import of %s is running, or was interrupted: let it end, or run it again. To take it back, give --undo %d", unended[0].label(), unended[0].number)
	}
	j.undone = slices.DeleteFunc(slices.Concat(j.undone, unended), (*entry).isUndone)
	slices.SortFunc(j.undone, func(a, b *entry) int { return cmp.Compare(a.number, b.number) })
	j.undone = slices.Compact(j.undone)
	return nil
}

// abandoned returns the unfinished imports that this run does not complete. Its end would show the part that they have stored.
func (j *job) abandoned() []*entry {
	return those(j.ledger.entries, func(e *entry) bool {
		isHidden := slices.Contains(j.ledger.unfinished(), e.run)
		return isHidden && !e.isUndone() && !slices.ContainsFunc(j.files, func(f *file) bool { return f.entry().hasSameTrades(e) })
	})
}

func (j *job) chooseReplaced() error {
	if !j.replace {
		return nil
	}
	for _, f := range j.files {
		earlier, err := j.ledger.replacedBy(f.entry())
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		j.undone = append(j.undone, earlier...)
		j.inheritVenue(f, earlier)
	}
	if len(j.undone) == 0 {
		return errors.New("--replace finds no earlier import with this file's name and trades: look for its number with --list, and give --undo NUMBER instead, or neither flag if it is undone")
	}
	return nil
}

func numbersOf(entries []*entry) string {
	var numbers []string
	for _, e := range entries {
		numbers = append(numbers, strconv.Itoa(e.number))
	}
	return strings.Join(numbers, ",")
}

func those[T any](all []T, fits func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !fits(x) })
}

// named takes a number, or the name of a file or of its archive.
func (l *ledger) named(word string) (*entry, error) {
	number, err := strconv.Atoi(word)
	if err == nil && l.numbered(number) != nil {
		return l.numbered(number), nil
	}
	tail := "/" + strings.TrimPrefix(filepath.Clean(word), "/")
	found := those(l.entries, func(e *entry) bool {
		isItsArchive := strings.EqualFold(filepath.Ext(tail), ".zip") && strings.Contains(e.Path, tail+"/")
		return isItsArchive || strings.HasSuffix(e.Path, tail) || e.Path == pathOf(word)
	})
	left := those(found, func(e *entry) bool { return !e.isUndone() })
	switch {
	case len(found) == 0:
		return nil, errors.New("there is no such import: --list shows them")
	case len(left) == 0: // the command is repeated
		return found[0], nil
	case len(left) > 1:
		return nil, fmt.Errorf("the imports %s have this name: look at them with --list, and give their numbers", numbersOf(left))
	}
	return left[0], nil
}

// replacedBy returns the earlier imports of a file. Its name alone does not tell, because each day's file may have the same.
func (l *ledger) replacedBy(file *entry) ([]*entry, error) {
	isNamesake := func(e *entry) bool { return !e.isUndone() && stemOf(e.Path) == stemOf(file.Path) }
	signs := []func(*entry) bool{
		file.hasSameTrades,
		func(e *entry) bool { return e.Checksum == file.Checksum },
		func(e *entry) bool { return e.liesWithin(file) || e.crosses(file) },
	}
	namesakes := those(l.entries, isNamesake)
	for _, sign := range signs {
		found := those(namesakes, sign)
		if len(found) == 0 {
			continue
		}
		isPart := func(e *entry) bool { return e.liesWithin(file) || slices.Contains(l.halfDone(), e) }
		if len(found) > 1 && len(those(found, isPart)) < len(found) {
			return nil, fmt.Errorf("it may replace any of the imports %s: look at them with --list, and give --undo NUMBER in place of --replace", numbersOf(found))
		}
		shorter := those(namesakes, func(e *entry) bool { return e.liesWithin(found[0]) }) // from before the file had grown
		return append(found, shorter...), nil
	}
	return nil, nil
}

func stemOf(path string) string { return strings.TrimSuffix(filepath.Base(path), ".gz") }

// claimOn returns nil if the file lacks the instrument.
func (e *entry) claimOn(instrument string) *claim {
	i, found := slices.BinarySearchFunc(e.Claims, instrument, func(c claim, name string) int { return cmp.Compare(c.Instrument, name) })
	if !found {
		return nil
	}
	return &e.Claims[i]
}

// crosses reports whether two files have more than an end in common. other is nil if no import lists it.
func (e *entry) crosses(other *entry) bool {
	return other != nil && slices.ContainsFunc(e.Claims, func(c claim) bool {
		theirs := other.claimOn(c.Instrument)
		return theirs != nil && c.meets(theirs.widened(-1))
	})
}

func (e *entry) liesWithin(other *entry) bool {
	return !slices.ContainsFunc(e.Claims, func(c claim) bool {
		theirs := other.claimOn(c.Instrument)
		return theirs == nil || c.First < theirs.First || c.Last > theirs.Last
	})
}

func (e *entry) span() (all span) {
	for _, c := range e.Claims {
		all.cover(c.span)
	}
	return all
}

// takeBack moves the stored trades that only the undone imports have from an instant's rows to its busts.
func (j *job) takeBack(in *instant) error {
	kept := in.rows[:0]
	for _, r := range in.rows {
		leaves := no
		if r.series == inStore {
			leaves, _ = likeliest(in.market.leaving, r)
		}
		if leaves == no {
			kept = append(kept, r)
			continue
		}
		switch stays, other := likeliest(in.market.staying, r); stays {
		case no:
			in.busts = append(in.busts, r)
		case yes:
			kept, in.shared = append(kept, r), in.shared+1
		default:
			return fmt.Errorf("import %d of %s has only some of these trades, and it is not known which: give --undo %[1]d too, and name that file again if it is to stay",
				other.number, other.Path)
		}
	}
	in.rows = kept
	return nil
}
