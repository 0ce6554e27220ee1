package rebuild

import "github.com/countinghouse/countinghouse/record"

// Delisted reports whether an instrument was listed once, and is not now. Its stream may have left the shards.
func (b *Rebuilder) Delisted(instrument record.Symbol) bool { return b.replay.Delisted(instrument) }
