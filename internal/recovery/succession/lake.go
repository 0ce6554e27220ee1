package succession

// checkLake asks Config.MayContinue. A venue without records asks MayBegin instead, and FenceLater asks nobody.
func (s *start) checkLake(end uint64) error {
	if s.MayContinue == nil || end == 0 || s.known == nil {
		return nil
	}
	return s.MayContinue(string(s.plan.history), end)
}

// heedLake refuses a start that would give the numbers of the lake's records to others. If a person has accepted the
// loss, the history branches instead.
func (s *start) heedLake() error {
	loss := s.checkLake(max(s.stored.end, s.published))
	if loss == nil {
		return nil
	}
	isAccepted := s.acceptLoss || s.stored.promoted
	if !isAccepted || s.plan.route != establish {
		return refuse("%w", loss)
	}
	s.plan.branches = true
	return nil
}
