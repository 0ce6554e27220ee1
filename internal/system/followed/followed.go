// Package followed reloads files that may change at any time.
package followed

import (
	"log/slog"
	"sync"
	"time"
)

// PollEvery is the minimum time between two checks of a followed file.
const PollEvery = time.Second

// Files keeps the last good content in force while the files are invalid.
type Files struct {
	What string       // such as "the file of keys"
	Load func() error // reads the files if they have changed; called with Mu held
	Log  *slog.Logger

	Mu     sync.Mutex
	looked time.Time // guarded by Mu, like what follows
	logged string    // the last error that was logged
}

// Refresh reloads the files if PollEvery has passed. REQUIRES: Mu held.
func (f *Files) Refresh() {
	now := time.Now()
	if now.Sub(f.looked) <= PollEvery {
		return
	}
	f.looked = now
	text := ""
	if err := f.Load(); err != nil {
		text = err.Error()
	}
	if text != f.logged && text != "" {
		f.Log.Error(f.What+" can not be used, the last good one stays in force", "error", text)
	}
	f.logged = text
}
