package replica

import "time"

// repaired describes a finished repair.
type repaired struct {
	text string
	at   time.Time
}

// noteRepaired logs and counts a finished repair, and shows it in the status. what is the metric's label, such as "table".
func (r *Replica) noteRepaired(what, text string) {
	r.cfg.Logger.Warn("damage was repaired: check the disk", "what", what, "repair", text)
	r.metrics.repairs.WithLabelValues(what).Inc()
	r.repaired.Store(&repaired{text, r.cfg.WallClock()})
}
