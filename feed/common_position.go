package feed

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	beginning = "0"
	// pastEnd is the position after all records of a cluster that has ended, if their number is unknown.
	pastEnd = "ended"
)

// commonPosition has a position for each cluster. Its text is "name:position,name:position", sorted by name.
type commonPosition struct {
	of         map[string]string
	wasRenamed bool // parts have changed their names since the consumer was last told

	// Transactions come in runs of one cluster, so the text around that cluster's position is kept.
	moving, before, after string
	text                  []byte // room in which they are joined
	texts                 wire.Texts
}

func isCommon(position string) bool { return strings.Contains(position, ":") && !isTime(position) }

func isNamed(position string) bool { return position == Now || position == Oldest }

// isStart reports whether a text says where to begin in any cluster.
func isStart(text string) bool {
	return text == "" || text == beginning || isNamed(text) || isTime(text)
}

func parseCommon(text string) (*commonPosition, error) {
	p := &commonPosition{of: map[string]string{}}
	if text == "" || text == beginning {
		return p, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		name, own, _ := strings.Cut(part, ":")
		switch {
		case own == "", clusters.CheckName(name) != nil:
			return nil, status.Errorf(codes.InvalidArgument, "%.120q is no position of the common feed: give one that it has sent, a time, %q or %q", part, Oldest, Now)
		case p.of[name] != "":
			return nil, status.Errorf(codes.InvalidArgument, "the position has the cluster %s twice", name)
		case len(p.of) == clusters.Max:
			return nil, status.Errorf(codes.InvalidArgument, "the position has more than %d clusters", clusters.Max)
		case !isNamed(own) && !isTime(own) && own != pastEnd:
			if _, err := parsePosition(own); err != nil {
				return nil, ofCluster(name, err)
			}
		}
		p.of[name] = own
	}
	return p, nil
}

func (p *commonPosition) names() []string { return slices.Sorted(maps.Keys(p.of)) }

func (p *commonPosition) String() string {
	parts := p.names()
	for i, name := range parts {
		parts[i] = name + ":" + p.of[name]
	}
	return strings.Join(parts, ",")
}

func (p *commonPosition) set(name, own string) {
	p.of[name] = own
	if name != p.moving {
		p.moving = ""
	}
}

func (p *commonPosition) remove(name string) {
	delete(p.of, name)
	p.moving = ""
}

// swap exchanges the names of a part and of another, which may be missing.
func (p *commonPosition) swap(from, to string) {
	own, other := p.of[from], p.of[to]
	p.remove(from)
	p.of[to], p.wasRenamed = own, true
	if other != "" && other != beginning {
		p.of[from] = other
	}
}

// advance is set, and returns the new text.
func (p *commonPosition) advance(name, own string) string {
	p.of[name] = own
	if name != p.moving {
		text := p.String()
		start := strings.Index(","+text, ","+name+":") + len(name+":")
		p.moving, p.before, p.after = name, text[:start], text[start+len(own):]
	}
	p.text = append(append(append(p.text[:0], p.before...), own...), p.after...)
	return p.texts.String(p.text)
}

// ofCluster names the cluster in an error with a gRPC status.
func ofCluster(name string, err error) error {
	st := status.Convert(err)
	return status.Errorf(st.Code(), "cluster %s: %s", name, st.Message())
}

// widen turns the error of one cluster's position into that of the common position, which it moves to the error's Resume.
func (p *commonPosition) widen(name string, own *PositionError) *PositionError {
	e := *own
	e.Cluster, e.message = name, "cluster "+name+": "+own.message
	if own.Resume == "" {
		e.message += ". Change only that cluster's part of the common position " + p.String()
		return &e
	}
	e.Resume = p.advance(name, own.Resume)
	e.message += ". As a common position, that is " + e.Resume
	return &e
}
