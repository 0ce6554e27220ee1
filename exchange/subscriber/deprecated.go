package subscriber

// Lanes has a new name.
//
// Deprecated: Use [Subscriber.Senders].
func (s *Subscriber) Lanes() []Stats { return s.Senders() }

// Production returns the options of the preset "production".
//
// Deprecated: Use [Preset].
func Production() Options {
	o, _ := Preset("production") // fails only for an unknown name
	return o
}
