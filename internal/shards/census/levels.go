// Package census asks the members of a cluster which records they take, and what time it is.
package census

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	// watchEvery is how often Watch asks the members.
	watchEvery = 5 * time.Second
	// answerWait is how long a silent member is asked again. A client reconnects to a restarted member well within it.
	answerWait = 2 * time.Second
	retryPause = 100 * time.Millisecond
)

// Members is the part of client.Client that Levels needs.
type Members interface {
	CurrentMap() *client.Map
	MemberLevel(ctx context.Context, shard, member string) (level feature.Level, version string, err error)
}

// Levels knows the members that cannot follow every feature level. It is safe for concurrent use.
//
// A silent member counts with its last answer. One that has never answered holds nothing up: the loss of a member must not stop
// a writer, and an old member that returns loses nothing, and catches up once it is upgraded.
type Levels struct {
	members Members

	mu     sync.Mutex
	behind map[seat]release
}

type seat struct{ shard, member string }

type release struct {
	level   feature.Level
	version string
}

// NewLevels returns a Levels that has asked nobody yet.
func NewLevels(members Members) *Levels {
	return &Levels{members: members, behind: make(map[seat]release)}
}

// Watch keeps the answers recent until ctx ends.
func (l *Levels) Watch(ctx context.Context) {
	l.Ask(ctx)
	for sleep.For(ctx, watchEvery) {
		l.Ask(ctx)
	}
}

// Ask asks all members, for up to answerWait. It forgets those that have left the map.
func (l *Levels) Ask(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	listed := make(map[seat]bool)
	var asking sync.WaitGroup
	for _, shard := range l.members.CurrentMap().Shards {
		for _, m := range shard.Members {
			s := seat{shard.Name, m.ID}
			listed[s] = true
			asking.Go(func() { l.askMember(ctx, s) })
		}
	}
	l.mu.Lock()
	maps.DeleteFunc(l.behind, func(s seat, _ release) bool { return !listed[s] })
	l.mu.Unlock()
	asking.Wait()
}

func (l *Levels) askMember(ctx context.Context, s seat) {
	for {
		level, version, err := l.members.MemberLevel(ctx, s.shard, s.member)
		if err == nil {
			l.note(s, release{level, version})
			return
		}
		if !sleep.For(ctx, retryPause) {
			return
		}
	}
}

func (l *Levels) note(s seat, r release) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.level < feature.Known {
		l.behind[s] = r
	} else {
		delete(l.behind, s)
	}
}

// Check returns an error that names a member which cannot follow a level, or nil. It asks nobody.
func (l *Levels) Check(level feature.Level) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var old []string
	for s, r := range l.behind {
		if r.level < level {
			old = append(old, fmt.Sprintf("member %s of shard %s runs release %s", s.member, s.shard, r.version))
		}
	}
	switch len(old) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s: upgrade it", old[0])
	}
	return fmt.Errorf("%s: upgrade it and %d more", slices.Min(old), len(old)-1)
}
