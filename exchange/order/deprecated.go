package order

import "bytes"

// DefaultFile returns the text of the default instrument file.
//
// Deprecated: Use [DefaultSet].
func DefaultFile() []byte { return bytes.Clone(defaultFile) }
