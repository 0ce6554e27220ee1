package web

import (
	"log/slog"
	"sync"
	"time"
)

// pollEvery is the minimum time between two checks of a followed file.
const pollEvery = time.Second

// followed reloads files that may change at any time. While they are invalid, the last good content stays in force.
type followed struct {
	what string       // such as "the file of keys"
	load func() error // reads the files if they have changed; called with mu held
	log  *slog.Logger

	mu     sync.Mutex
	looked time.Time // guarded by mu, like what follows
	logged string    // the last error that was logged
}

// refresh reloads the files if pollEvery has passed. REQUIRES: mu held.
func (f *followed) refresh() {
	now := time.Now()
	if now.Sub(f.looked) <= pollEvery {
		return
	}
	f.looked = now
	text := ""
	if err := f.load(); err != nil {
		text = err.Error()
	}
	if text != f.logged && text != "" {
		f.log.Error(f.what+" can not be used, the last good one stays in force", "error", text)
	}
	f.logged = text
}
