package transport

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestAFollowerThatLostItsLogLosesItsProgress(t *testing.T) {
	var table progressTable
	request := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 900, PrevLogTerm: 2, LeaderCommitIndex: 900}
	table.answered("m1", request, &raft.AppendEntriesResponse{Term: 2, LastLog: 900, Success: true})
	if p := table.of("m1", 2); p.Match != 900 || !p.CaughtUp {
		t.Errorf("before: %+v", p)
	}
	table.answered("m1", request, &raft.AppendEntriesResponse{Term: 2, LastLog: 1})
	if p := table.of("m1", 2); p.Match != 0 || p.CaughtUp {
		t.Errorf("after: %+v", p)
	}
}
