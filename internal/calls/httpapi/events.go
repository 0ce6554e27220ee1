package httpapi

import (
	"io"
	"net/http"
	"time"
)

// Events writes server-sent events.
type Events struct {
	w       http.ResponseWriter
	control *http.ResponseController
	wait    time.Duration
}

// NewEvents sets the headers of an event stream. wait is how long the reader may take for an event.
func NewEvents(w http.ResponseWriter, wait time.Duration) *Events {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // for a reverse proxy
	return &Events{w: w, control: http.NewResponseController(w), wait: wait}
}

// Send writes one event. It fails if the reader does not take it in time.
func (e *Events) Send(name string, data []byte) error { return e.SendWithID("", name, data) }

// SendWithID is Send for an event that a client can name in Last-Event-ID.
func (e *Events) SendWithID(id, name string, data []byte) error {
	if id != "" {
		id = "id: " + id + "\n"
	}
	if name != "" {
		name = "event: " + name + "\n"
	}
	return e.write(id + name + "data: " + string(data) + "\n\n")
}

// Alive writes a comment, which keeps the connection open.
func (e *Events) Alive() error { return e.write(":\n\n") }

func (e *Events) write(text string) error {
	if err := e.control.SetWriteDeadline(time.Now().Add(e.wait)); err != nil {
		return err
	}
	if _, err := io.WriteString(e.w, text); err != nil {
		return err
	}
	return e.control.Flush()
}
