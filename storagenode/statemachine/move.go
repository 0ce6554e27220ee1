package statemachine

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// The payloads of the commands of a move:
//
//	move step                a storagepb.MoveStep
//	move copy                a storagepb.MoveCopy
//	delivery after arrival   a delivery, and in 8 bytes the storagepb.MoveState.LastArrival that its sender knew

// MoveStepEntry returns the log entry for store.Shard.StepMove.
func MoveStepEntry(step *storagepb.MoveStep) (raft.Log, error) {
	return checkedEntry(commandMoveStep, step)
}

// MoveCopyEntry checks pieces, and returns the log entry for store.Shard.Copy.
func MoveCopyEntry(pieces []*storagepb.StreamPiece) (raft.Log, error) {
	return checkedEntry(commandMoveCopy, &storagepb.MoveCopy{Pieces: pieces})
}

func checkedEntry(kind commandKind, payload proto.Message) (raft.Log, error) {
	data, err := proto.Marshal(payload)
	entry := entryOf(kind, data)
	if err == nil && len(data) > record.MaxBatchBytes {
		err = fmt.Errorf("%w: an entry of %d bytes; the log takes at most %d", record.ErrCorrupt, len(data), record.MaxBatchBytes)
	}
	return entry, cmp.Or(err, CheckCommand(&entry))
}

// AfterArrival adds to a DeliveryEntry which arrival of streams its sender knew.
func AfterArrival(delivery raft.Log, lastArrival uint64) raft.Log {
	if lastArrival == 0 {
		return delivery
	}
	return entryOf(commandDeliveryAfterArrival, delivery.Data, lastArrival)
}

// StepsMove reports whether an entry is a step of a move. A full shard needs those to give streams away.
func StepsMove(entry *raft.Log) bool {
	return len(entry.Extensions) > 0 && commandKind(entry.Extensions[0]) == commandMoveStep
}

func parseMoveStep(l *raft.Log) (apply func(*Machine) error, err error) {
	step := new(storagepb.MoveStep)
	if err := proto.Unmarshal(l.Data, step); err != nil {
		return nil, fmt.Errorf("log entry %d: %w: %w", l.Index, record.ErrCorrupt, err)
	}
	if _, known := storagepb.MoveAction_name[int32(step.Action)]; !known {
		return nil, fmt.Errorf("log entry %d: %w: action %d of a move", l.Index, record.ErrVersion, step.Action)
	}
	for _, name := range step.Move.GetStreams() {
		if _, err := record.MakeSymbol(name); err != nil {
			return nil, fmt.Errorf("log entry %d: %w: %w", l.Index, record.ErrCorrupt, err)
		}
	}
	return func(m *Machine) error {
		abandons := step.Action == storagepb.MoveAction_MOVE_ACTION_CLOSE && !m.Shard().Moves().GetArriving().Switched()
		if abandons || step.Action == storagepb.MoveAction_MOVE_ACTION_DROP {
			m.bytes = m.o.SnapshotBytes // force a snapshot: the current one still links the dropped files
		}
		return m.Shard().StepMove(l.Index, step)
	}, nil
}

func parseMoveCopy(l *raft.Log) (apply func(*Machine) error, err error) {
	var c storagepb.MoveCopy
	if err := proto.Unmarshal(l.Data, &c); err != nil {
		return nil, fmt.Errorf("log entry %d: %w: %w", l.Index, record.ErrCorrupt, err)
	}
	pieces, records := make([]store.Piece, len(c.Pieces)), 0
	for i, p := range c.Pieces {
		if pieces[i], err = store.ParsePiece(p); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		records += pieces[i].Records()
	}
	return func(m *Machine) error {
		m.bytes += int64(records) * record.Size
		return m.Shard().Copy(l.Index, pieces)
	}, nil
}
