package imports

// History may be imported before the engine sends the same trades with other ids, times, amounts or names. No importer is there
// to refuse that, so readers do. In a market with OwnVenue, they doubt an imported trade that has no pair and is not Further, if
// the engine has a trade without a pair that
//
//   - lies within the time of the same file, and is earlier, or less than Rounding later; or
//   - has the same amounts, and is nearer than Reach. If the engine lacks the market, that may be in one that history lacks; or
//   - has the same id and amounts, and is nearer than ZoneSlack.
//
// In another market, the same amounts may be chance. Its trades in the engine's time are doubted if the last one is Unclaimed,
// and the engine has the amounts of each of the last TailTrades within Reach, but no pair.

import (
	"fmt"
	"time"
)

const (
	// Rounding is how much earlier a file of whole seconds dates a trade.
	Rounding = time.Second
	// ZoneSlack is above the offset of any time zone, and below a day, after which some venues begin their ids again.
	ZoneSlack = 15 * time.Hour
	// TailTrades is how many trades in a row two venues are unlikely to have both.
	TailTrades = 3
)

// Reach is how near to an imported trade another with its amounts may be the same one.
func Reach(hasID bool) time.Duration {
	if hasID {
		return Rounding
	}
	return ClockSlack
}

// Doubt is why a reader refuses to count an imported trade.
func Doubt(instrument string, imported time.Time, engine string) error {
	return fmt.Errorf("imported trades of %s around %s may count twice: the engine's cluster %s seems to have them with other ids, times, amounts or names. "+
		"Export them as the engine has them, or end the file before its first trade, and run `countinghouse import --replace --own-venue` with that file. "+
		"If they are further trades of your venue, add --merge. If they are another venue's, take them back with --undo, and give --engine history-NAME",
		instrument, imported.UTC().Format(time.RFC3339Nano), engine)
}

// Marks is what the data of an imported trade says of it.
type Marks uint8

const (
	// AtFirst marks the trades of a file's first time in a market.
	AtFirst Marks = 1 << iota
	// AtLast marks those of its last.
	AtLast
	// Further marks a trade that the user has imported with --merge beside an engine's.
	Further
	// Unclaimed marks the trades of a file's last time in a market of history, if nothing has said whose they are.
	Unclaimed
)

const dataFormat = "import %016x %d"

// MarksPattern is a regular expression for such data. Its group has the Marks.
const MarksPattern = `^import [0-9a-f]{16} ([0-9]{1,2})$`

// Data returns the data of an imported trade. file is a digest of its file.
func Data(file uint64, marks Marks) []byte { return fmt.Appendf(nil, dataFormat, file, marks) }

// ParseData is the inverse of Data. It returns zeros for any other data.
func ParseData(data string) (file uint64, marks Marks) {
	if data == "" {
		return 0, 0
	}
	if _, err := fmt.Sscanf(data, dataFormat, &file, &marks); err != nil {
		return 0, 0
	}
	return file, marks
}
