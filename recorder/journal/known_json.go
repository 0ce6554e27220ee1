package journal

import (
	"encoding/json"
	"strconv"
	"strings"
)

// MarshalJSON is faster than package json, because it does not sort the streams. Each start writes a Known, with all names
// that were ever listed.
func (k Known) MarshalJSON() ([]byte, error) {
	b := strconv.AppendUint(append(make([]byte, 0, 64+32*len(k.LastSeqs)), `{"global":`...), k.GlobalSeq, 10)
	if k.LastSeqs == nil {
		return append(b, `,"last_seqs":null}`...), nil
	}
	b = append(b, `,"last_seqs":{`...)
	comma := ""
	for name, seq := range k.LastSeqs {
		b, comma = append(b, comma...), ","
		if strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
			quoted, _ := json.Marshal(name) // a string cannot fail
			b = append(b, quoted...)
		} else {
			b = append(append(append(b, '"'), name...), '"')
		}
		b = strconv.AppendUint(append(b, ':'), seq, 10)
	}
	return append(b, "}}"...), nil
}
