package subscriber

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// checkListed returns an error if r begins an instrument's stream and is no listing. Nobody could tell its prices.
func checkListed(r *record.Record) error {
	if r.Seq != 1 || r.Type == record.TypeInstrumentListed || r.Instrument.String() == record.AccountStream {
		return nil
	}
	return fmt.Errorf("record %d: the stream of %s begins with %s instead of %s, and could not be exported: list the instrument first",
		r.GlobalSeq, r.Instrument, r.Type, record.TypeInstrumentListed)
}
