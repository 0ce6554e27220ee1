package statemachine

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The payloads of the commands that need feature.Named:
//
//	identity  a storagepb.IdentityChange
//	of lake   1 byte kind (trim or mark), 1 byte length of the lake's id, the id, and the payload of that kind

// IdentityEntry returns the log entry for store.Shard.ChangeIdentity.
func IdentityEntry(c *storagepb.IdentityChange) (raft.Log, error) {
	return checkedEntry(commandIdentity, c)
}

// OfLake makes a TrimEntry or MarkEntry depend on store.Shard.AdmitLake. The id has at most 255 bytes.
func OfLake(lake string, entry raft.Log) raft.Log {
	return entryOf(commandOfLake, slices.Concat([]byte{entry.Extensions[0], byte(len(lake))}, []byte(lake), entry.Data))
}

// UsesIdentity reports whether an entry comes from IdentityEntry or OfLake. A full shard needs those to be trimmed.
func UsesIdentity(entry *raft.Log) bool {
	return len(entry.Extensions) > 0 && (commandKind(entry.Extensions[0]) == commandIdentity || commandKind(entry.Extensions[0]) == commandOfLake)
}

func parseIdentity(l *raft.Log) (apply func(*Machine) error, err error) {
	c := new(storagepb.IdentityChange)
	if err := proto.Unmarshal(l.Data, c); err != nil {
		return nil, fmt.Errorf("log entry %d: %w: %w", l.Index, record.ErrCorrupt, err)
	}
	return func(m *Machine) error {
		if c.Name.GetEmpty() {
			m.bytes = m.o.SnapshotBytes // force a snapshot: the current one still links the dropped files
			m.beforeEmpty(raftlog.EntryID{Index: l.Index, Term: l.Term}, c)
		}
		return m.Shard().ChangeIdentity(l.Index, c)
	}, nil
}

func (m *Machine) beforeEmpty(entry raftlog.EntryID, c *storagepb.IdentityChange) {
	shard := m.Shard()
	was := shard.Identity().Name()
	next, refused := shard.PlanIdentity(entry.Index, c)
	isReplay := entry.Index <= shard.HighestIndex()
	if m.o.BeforeEmpty == nil || refused != nil || isReplay || was == "" || next.Name() == was {
		return
	}
	m.o.BeforeEmpty(shard, entry, was.Shared(next.Name()))
}

func parseOfLake(l *raft.Log) (apply func(*Machine) error, err error) {
	if len(l.Data) < 2 || int(l.Data[1]) > len(l.Data)-2 {
		return nil, fmt.Errorf("log entry %d: %w: it ends within the id of a lake", l.Index, record.ErrCorrupt)
	}
	if kind := commandKind(l.Data[0]); kind != commandTrim && kind != commandMark {
		return nil, fmt.Errorf("log entry %d: %w: command kind %d of a lake", l.Index, record.ErrVersion, kind)
	}
	end := 2 + int(l.Data[1])
	lake, inner := string(l.Data[2:end]), entryOf(commandKind(l.Data[0]), l.Data[end:])
	inner.Index = l.Index
	return func(m *Machine) error {
		if err := m.Shard().AdmitLake(l.Index, lake); err != nil {
			m.Shard().Advance(l.Index)
			return err
		}
		_, err := m.command(&inner)
		return err
	}, CheckCommand(&inner)
}
