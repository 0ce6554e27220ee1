package store

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// In a replay the identity is ahead of the entries. Each must still count as it did the first time.
func TestAReplayJudgesLakesAsBefore(t *testing.T) {
	register := func(was, lake string) *storagepb.IdentityChange {
		return &storagepb.IdentityChange{Lake: &storagepb.RegisterLakeRequest{Was: was, Lake: lake}}
	}
	note := func(s *Shard, index uint64, lake string) error {
		if err := s.AdmitLake(index, lake); err != nil {
			return err
		}
		return s.SetMark(index, Exported, 0, index)
	}
	fs := vfs.NewMem()
	for run := range 2 {
		s := mustOpen(t, fs, "shard", Options{})
		errs := errors.Join(s.Reserve(1), s.ChangeIdentity(2, &storagepb.IdentityChange{Name: &storagepb.NameRequest{History: "h"}, Group: 7}),
			s.ChangeIdentity(3, register("", "a")), note(s, 4, "a"), note(s, 5, "b"), s.ChangeIdentity(6, register("a", "b")), s.SetOwned(7, symbols[:1]))
		want := &storagepb.Identity{History: "h", Lake: "b", LakeIndex: 6, Group: 7, GroupIndex: 2}
		if position, _ := s.Mark(Exported); position != 4 || !proto.Equal(s.Identity(), want) {
			t.Errorf("run %d: position %d, identity %v: %v", run, position, s.Identity(), errs)
		}
		mustClose(t, s)
	}
}
