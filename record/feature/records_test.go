package feature

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestEveryRecordTypeHasALevel(t *testing.T) {
	// The last type that the released programs of each level take.
	released := map[Level]record.Type{Direct: 15, Journal: 15, Named: 20, Wide: 21, Lifecycle: 24, Packed: 25, AsSent: 34}
	for kind := record.Type(1); kind.Known(); kind++ {
		level := typeLevels[kind]
		if level == 0 || level > Known {
			t.Errorf("%s has level %d: give it a new level, and let its writer wait for that", kind, level)
		}
		if last, is := released[level]; is && kind > last {
			t.Errorf("released members of level %d stop at %s: give it a new level", level, kind)
		}
	}
}

func TestANoteNeedsMoreThanItsType(t *testing.T) {
	var note, name record.Record
	note.Begin(record.TypeOrderNamed)
	name.Begin(record.TypeOrderNamed)
	name.OrderNamed().OrderID = 1
	if Of(&note) != Named || Of(&name) != Direct {
		t.Errorf("a note needs level %d, and an order's name %d", Of(&note), Of(&name))
	}
}
