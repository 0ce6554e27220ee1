package stablestore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"

	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/countinghouse/countinghouse/record"
)

// Check reads the file at path as Open does, but changes nothing. The error matches
// fs.ErrNotExist if there is no file, and record.ErrCorrupt if it is damaged. Check fails if
// another process has the file open.
func Check(path string) error {
	_, err := examine(path)
	return err
}

// examine returns the latest state in the file.
//
// bbolt writes each change to free pages, then a meta page. An acknowledged change
// stays in the file until a later one is acknowledged. So the latest complete state in
// the file is the last acknowledged one, or one whose write was interrupted by a crash
// just before its meta page. It is safe to treat the interrupted one as stored: a
// server may always know a later term, or have cast a vote that nobody received.
func examine(path string) (latest state, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return latest, fmt.Errorf("stable store: %w", err)
	}
	if len(content) == 0 { // create never leaves an empty file, and bbolt would start anew
		return latest, fmt.Errorf("stable store %s: %w: it is empty: replace the member", path, record.ErrCorrupt)
	}
	stored, err := stored(path)
	if err != nil {
		return latest, err
	}
	latest = scan(content)
	if latest.serial < stored.serial {
		return latest, fmt.Errorf("stable store %s: %w: bbolt returns state %d, but the newest state found in the file is %d: replace the member",
			path, record.ErrCorrupt, stored.serial, latest.serial)
	}
	return latest, nil
}

// scan returns the complete state with the highest serial in content.
func scan(content []byte) (latest state) {
	for {
		at := bytes.Index(content, []byte(stateMagic))
		if at < 0 {
			return latest
		}
		content = content[at:]
		st, rest, err := decodeState(content)
		if err != nil {
			rest = content[len(stateMagic):]
		}
		if err == nil && st.serial > latest.serial {
			latest = st
		}
		content = rest
	}
}

// stored returns the state that bbolt finds.
func stored(path string) (st state, err error) {
	err = guard(func() error {
		bolt, err := openBolt(path, true)
		if err != nil {
			return err
		}
		defer bolt.Close()
		st, err = New(bolt).state()
		return err
	})
	var io *fs.PathError
	switch {
	case err == nil:
		return st, nil
	case errors.As(err, &io) || errors.Is(err, bolterrors.ErrTimeout) || errors.Is(err, record.ErrVersion):
		return st, fmt.Errorf("stable store %s: %w", path, err)
	}
	return st, fmt.Errorf("stable store %s: %w: replace the member", path, errors.Join(record.ErrCorrupt, err))
}

// guard calls read and returns its panics and page faults as errors. On a damaged page,
// bbolt panics or reads outside the file.
func guard(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	return read()
}

// adopt stores st unless the store has it already.
func (s *Store) adopt(st state) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, err := s.state()
	if err != nil || now.serial >= st.serial {
		return err
	}
	return s.inner.Set([]byte(keyState), st.encode())
}
