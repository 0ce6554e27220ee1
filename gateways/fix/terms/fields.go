package terms

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// groupCounts maps each repeating tag to its NumInGroup tag.
var groupCounts = map[int]int{tags.Symbol: tags.NoRelatedSym, tags.MDEntryType: tags.NoMDEntryTypes, tags.TransactTime: tags.NoDates}

// CheckFields returns a fault for an empty, unsupported or repeated field, which would not have the effect that the client
// expects. name is the message type's, uses are its supported tags, and groups those of them that may repeat.
func CheckFields(m wire.Message, name string, uses, groups []int) error {
	seen := map[int]int{}
	for _, f := range m {
		switch {
		case f.Value == "":
			return &faults.Fault{Tag: f.Tag, Session: 4, Text: fmt.Sprintf("tag %d: has no value", f.Tag)}
		case slices.Contains(tags.Header, f.Tag) || slices.Contains(tags.Ignored, f.Tag) && !slices.Contains(uses, f.Tag):
		case !slices.Contains(uses, f.Tag):
			return &faults.Fault{Tag: f.Tag, Session: 2, Text: fmt.Sprintf("tag %d: is not supported in %s: leave it out", f.Tag, name)}
		case seen[f.Tag] > 0 && !slices.Contains(groups, f.Tag):
			return &faults.Fault{Tag: f.Tag, Session: 13, Text: fmt.Sprintf("tag %d: comes twice", f.Tag)}
		}
		seen[f.Tag]++
	}
	for _, tag := range groups {
		count := groupCounts[tag]
		if declared := m.Get(count); declared != "" && declared != strconv.Itoa(seen[tag]) {
			return &faults.Fault{Tag: count, Session: 16, Text: fmt.Sprintf("tag %d: %.20q, but tag %d comes %d times", count, declared, tag, seen[tag])}
		}
	}
	return nil
}
