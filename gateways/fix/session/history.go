package session

import "time"

// SetHistory names the history that reports come from. Sessions of another history end, also stored ones. A session
// without a name gets this one.
func (s *Server) SetHistory(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history = name
	for _, one := range s.sessions {
		one.enter(name)
	}
}

// Abandon ends all sessions, because reports that they have sent may be void. It calls restart while no client is
// connected, and then gives each session a new application. It must not run at the same time as Stop.
func (s *Server) Abandon(grace time.Duration, restart func()) {
	abandon := func() {
		for _, one := range s.all() {
			one.mu.Lock()
			one.abandon()
			one.mu.Unlock()
		}
	}
	abandon()
	s.Stop(grace)
	restart()
	abandon() // a client may have logged on before Stop
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.sessions {
		one.app = s.config.Begin(one)
	}
	s.stopped, s.history = false, ""
}

func (s *Session) enter(history string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if history == "" || history == s.history {
		return
	}
	if s.history != "" {
		s.abandon()
	}
	if s.history = history; s.in != 0 && !s.lost {
		s.file.Replace(s.state())
	}
}

// abandon ends a session whose cursors and order ids have lost their meaning. REQUIRES: mu held.
func (s *Session) abandon() {
	s.abandoned, s.history, s.routes = true, "", nil
	s.lose()
	s.logout("the exchange continues in another history: log on again, which begins a new session")
}
