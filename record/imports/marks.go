package imports

import "fmt"

// Marks is what the data of an imported trade says of it. By them, readers tell whether an engine's other trades may be the same.
type Marks uint8

const (
	// AtFirst marks the trades of a file's first time in a market.
	AtFirst Marks = 1 << iota
	// AtLast marks those of its last.
	AtLast
	// Further marks both, if the user has said with --merge that the engine's other trades are not the file's.
	Further
	// Unclaimed marks the last, if nothing has said whose a market of history is.
	Unclaimed
	// NotRenamed marks the last, if the user has said with --merge that no engine has the market under another name.
	NotRenamed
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
