package web

import (
	"log/slog"
	"sync"
	"time"
)

// lookEvery is the minimum time between two checks of a followed file.
const lookEvery = time.Second

// followed reloads files that may change at any time. While they are invalid, the last good content stays in force.
type followed struct {
	what string       // such as "the file of keys"
	load func() error // reads the files if they have changed; called with mu held
	log  *slog.Logger

	mu     sync.Mutex
	looked time.Time // guarded by mu, like what follows
	said   string    // the last error that was logged
}

// refresh reloads the files if lookEvery has passed. REQUIRES: mu held.
func (f *followed) refresh() {
	now := time.Now()
	if now.Sub(f.looked) <= lookEvery {
		return
	}
	f.looked = now
	said := ""
	if err := f.load(); err != nil {
		said = err.Error()
	}
	if said != f.said && said != "" {
		f.log.Error(f.what+" can not be used, the last good one stays in force", "error", said)
	}
	f.said = said
}
