package readback

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// markWindow is how many records Sequence searches for a mark at a time. A writer leaves one every second.
const markWindow = 1 << 18

// Sequence returns a foreign engine's number of its last transaction up to a cut: that of the last sequence mark, plus the
// transactions after it. It returns nil for the lake of an exchange.
func (c *Contents) Sequence(ctx context.Context, cut Cut) (*uint64, error) {
	foreign, err := c.Foreign(ctx)
	if err != nil || !foreign {
		return nil, err
	}
	var mark record.Record
	var unmarked uint64
	for through := cut.GlobalSeq; through > 0 && mark.GlobalSeq == 0; through -= min(through, markWindow) {
		var ends []uint64
		err := c.Read(ctx, through-min(through, markWindow), through, record.Symbol{}, func(rs []record.Record) error {
			for i := range rs {
				if rs[i].IsSequenceMark() {
					mark = rs[i]
				} else if rs[i].Flags&record.FlagLast != 0 {
					ends = append(ends, rs[i].GlobalSeq)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		for _, end := range ends {
			if end > mark.GlobalSeq {
				unmarked++
			}
		}
	}
	return new(mark.AccountOpened().Sequence + unmarked), nil
}
