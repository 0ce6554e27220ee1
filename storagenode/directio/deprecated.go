package directio

// Direct reports whether writes bypass the page cache.
//
// Deprecated: A Writer is used the same way in both cases.
func (w *Writer) Direct() bool { return w.direct }
