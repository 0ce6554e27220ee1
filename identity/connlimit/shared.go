package connlimit

import (
	"context"
	"net"
	"syscall"
	"time"
)

const (
	// gracePerPlace, times the places, is how long a newcomer is safe. So a caller can finish its handshake however many others
	// connect behind it, and a port of any size gets through the kernel's queue of silent connections in a few seconds.
	gracePerPlace = 500 * time.Microsecond
	// filesDivisor divides the limit of open files into the most places of one port. Two such ports and one for metrics leave
	// more than half of the files to storage.
	filesDivisor = 6
	// probesMax bounds the connections to a port for metrics and probes, and probeFilesDivisor is its filesDivisor.
	probesMax, probeFilesDivisor = 64, 24
	// placesMin is what a port needs for an engine, a reader and a newcomer.
	placesMin = 4
)

// Shared returns the listener of a port that an engine shares with readers, for gRPC or HTTP. It has connectionsMax places, or
// fewer under a low limit of open files.
//
// If all places are taken, a new connection replaces the one that has been of no use for the longest time. The server protects
// a connection with Reserve, for up to a quarter of the places, or with Hold, for up to half. So a new one always finds a place.
func Shared(on net.Listener, connectionsMax int) net.Listener {
	return newShared(min(connectionsMax, openFilesMax()/filesDivisor)).Listen(on)
}

// ForProbes is Shared for a port with metrics and probes. It keeps their callers from using up the files of the process.
func ForProbes(on net.Listener) net.Listener {
	return newShared(min(probesMax, openFilesMax()/probeFilesDivisor)).Listen(on)
}

func newShared(places int) *Limit {
	l := New(max(places, placesMin), "shared")
	l.clientsMax, l.grace = l.max/2, time.Duration(l.max)*gracePerPlace
	return l
}

func openFilesMax() int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return Highest
	}
	return int(min(files.Cur, Highest))
}

// Reserve protects the connection of a call that no reader can make, also after the call. If the engine leaves too many
// connections open, the one that it has not used for the longest time loses that protection. c may be nil.
func (c *Conn) Reserve() {
	if c == nil {
		return
	}
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c.in.Load() {
	case nil:
	case &l.reserved:
		l.reserved.MoveToBack(c.element)
	default:
		l.move(c, &l.reserved)
	}
	if l.reserved.Len() > l.max/4 {
		l.move(oldest(&l.reserved), &l.idle)
	}
}

// Refuse closes a newcomer once it has had time to learn why. c may be nil.
func (c *Conn) Refuse() {
	if c == nil {
		return
	}
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	if c.in.Load() == &c.limit.newcomers {
		c.limit.refuse(c)
	}
}

// Hold protects the connection until a reader's call ends, if there is room. Otherwise the call runs until a new connection
// needs the place. c may be nil.
func (c *Conn) Hold(call context.Context) {
	if c == nil || c.in.Load() == &c.limit.reserved {
		return
	}
	c.countReads(+1)
	context.AfterFunc(call, func() { c.countReads(-1) })
}

func (c *Conn) countReads(change int) {
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	c.reads += change
	in := c.in.Load()
	hasRoom := in == &l.clients || l.clients.Len() < l.clientsMax
	switch {
	case in == nil, in == &l.reserved, in == &l.refused:
	case c.reads > 0 && hasRoom:
		l.move(c, &l.clients)
	default:
		l.move(c, &l.idle)
	}
}
