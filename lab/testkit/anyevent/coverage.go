package anyevent

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// presence says how a field was seen.
type presence struct{ wasSet, wasAbsent bool }

// required are the fields that are never absent.
var required = []string{
	"Listing.instrument", "Trade.price", "Settlement.day", "Settlement.price", "Other.kind", "AccountOpened.participant",
	"Transfer.amount", "Adjustment.amount", "Adjustment.reason",
}

func (s *Source) note(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		p, isSet := s.seen[f.FullName()], m.Has(f)
		s.seen[f.FullName()] = presence{p.wasSet || isSet, p.wasAbsent || !isSet}
		if isSet && isMessage(f) {
			s.note(m.Get(f).Message())
		}
	}
}

func isMessage(f protoreflect.FieldDescriptor) bool { return f.Message() != nil && !f.IsMap() }

// Uncovered returns the fields of events and listings that the source has so far never set, or never left out although they are optional.
func (s *Source) Uncovered() []string {
	return slices.Concat(s.uncoveredIn(new(pb.Event).ProtoReflect().Descriptor()), s.uncoveredIn(new(pb.Listing).ProtoReflect().Descriptor()))
}

func (s *Source) uncoveredIn(m protoreflect.MessageDescriptor) (names []string) {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		p, name := s.seen[f.FullName()], string(m.Name()+"."+f.Name())
		if !p.wasSet || p.wasAbsent == slices.Contains(required, name) {
			names = append(names, name)
		}
		if isMessage(f) {
			names = append(names, s.uncoveredIn(f.Message())...)
		}
	}
	return names
}
