// Package detour lets one process of a pair reach the journal's shard through its partner, when its own way there is cut.
package detour

import "sync"

// Switch says which way all storage clients of a process take. The zero value says the direct one, and so does nil. It
// is safe for concurrent use.
type Switch struct {
	setting  sync.Mutex // held while watchers run; guards the next field
	watchers map[*func()]bool

	mu  sync.Mutex
	via string
}

// Via returns the partner's address, or "" for the direct way.
func (s *Switch) Via() string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.via
}

// Set chooses the way through the partner at an address, or with "" the direct one.
func (s *Switch) Set(via string) {
	if s == nil {
		return
	}
	s.setting.Lock()
	defer s.setting.Unlock()
	if s.Via() == via {
		return
	}
	s.mu.Lock()
	s.via = via
	s.mu.Unlock()
	for changed := range s.watchers {
		(*changed)()
	}
}

// Watch calls changed after each change, until stop has returned. changed may call only Via.
func (s *Switch) Watch(changed func()) (stop func()) {
	if s == nil {
		return func() {}
	}
	s.setting.Lock()
	defer s.setting.Unlock()
	if s.watchers == nil {
		s.watchers = make(map[*func()]bool)
	}
	s.watchers[&changed] = true
	return func() {
		s.setting.Lock()
		defer s.setting.Unlock()
		delete(s.watchers, &changed)
	}
}
