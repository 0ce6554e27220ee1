package move

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// survey is what the two shards say about a Request.
type survey struct {
	Request
	source, target    *storagepb.MoveStatus
	leaving, arriving *storagepb.Move // the round between these two, as each knows it
	progress          Progress
	next              []string // the streams of a round that can begin now
	empty             []string // the names of progress.Moved of which neither shard has records
}

func takeSurvey(ctx context.Context, c *client.Client, r Request) (s *survey, err error) {
	if r.From == r.To {
		return nil, fmt.Errorf("shard %s is both source and target: name two shards", r.From)
	}
	s = &survey{Request: r}
	if s.source, err = statusOf(ctx, c, r.From); err != nil {
		return nil, err
	}
	if s.target, err = statusOf(ctx, c, r.To); err != nil {
		return nil, err
	}
	s.leaving, s.arriving = with(s.source.Leaving, r.To), with(s.target.Arriving, r.From)
	from, err := contentOf(ctx, c, r.From)
	if err == nil {
		err = s.divide(ctx, c, from)
	}
	p := &s.progress
	if err == nil && s.leaving == nil && s.arriving == nil && (r.All || len(s.empty) > 0) {
		p.Reason, err = doubt(ctx, c, r.From, from)
	}
	switch {
	case err != nil:
	case p.Reason != "":
		p.Phase, p.Left = Waiting, append(p.Left, s.empty...)
		p.Moved = slices.DeleteFunc(p.Moved, func(name string) bool {
			_, empty := slices.BinarySearch(s.empty, name)
			return empty
		})
	case s.leaving != nil || s.arriving != nil:
		s.describeRound(from)
	case len(p.Left) == 0:
		p.Phase = Done
	default:
		p.Phase = Waiting
		if p.Reason, err = s.obstacle(ctx, c, from); p.Reason == "" {
			s.chooseRound(from)
		}
	}
	return s, err
}

func statusOf(ctx context.Context, c *client.Client, shard string) (*storagepb.MoveStatus, error) {
	return client.CallMoves(ctx, c, shard, storagepb.MovesClient.Status, new(storagepb.MoveStatusRequest))
}

// with returns m if its other end is that shard, or else nil.
func with(m *storagepb.Move, shard string) *storagepb.Move {
	if m.GetPeer().GetShard() != shard {
		return nil
	}
	return m
}

// content is what a shard has.
type content struct {
	records   map[string]uint64 // the untrimmed ones of each stream that has a history
	stored    map[string]bool   // the streams whose history is not only in the journal
	elsewhere map[string]string // see storagepb.ShardHoldings
	bytes     map[string]uint64 // of each stream's tables
	listed    []string
	through   uint64 // the shard has all its records up to this global sequence number
}

func contentOf(ctx context.Context, c *client.Client, shard string) (content, error) {
	listed, err := c.DurableInstruments(ctx, shard)
	if err != nil {
		return content{}, err
	}
	h, err := c.Holdings(ctx, shard)
	if err != nil {
		return content{}, err
	}
	out := content{records: make(map[string]uint64), stored: make(map[string]bool), elsewhere: make(map[string]string), bytes: make(map[string]uint64)}
	out.through = listed.CompleteThrough
	for _, name := range slices.Concat(h.Held, h.Frozen) {
		out.records[name], out.stored[name] = 0, true
	}
	for _, st := range listed.Instruments {
		if out.listed = append(out.listed, st.Instrument); st.LastSeq > 0 {
			out.records[st.Instrument], out.bytes[st.Instrument] = st.LastSeq-st.TrimmedSeq, st.TableBytes
		}
	}
	for _, f := range h.Elsewhere {
		for _, name := range f.Streams {
			out.elsewhere[name] = f.Peer.Shard
			delete(out.records, name)
		}
	}
	return out, nil
}

// divide finds out which of the requested streams have moved.
func (s *survey) divide(ctx context.Context, c *client.Client, from content) error {
	to, err := c.Holdings(ctx, s.To)
	if err != nil {
		return err
	}
	arrived := make(map[string]bool)
	for _, name := range slices.Concat(to.Held, to.Frozen) {
		arrived[name] = true
	}
	names := slices.Clone(s.Streams)
	if s.All {
		names = slices.AppendSeq(append(names, from.listed...), maps.Keys(from.records))
		for name := range from.elsewhere {
			if arrived[name] {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	p := &s.progress
	for _, name := range slices.Compact(names) {
		records, held := from.records[name]
		switch {
		case held && arrived[name] && !slices.Contains(s.leaving.GetStreams(), name):
			return fmt.Errorf("shards %s and %s both hold records of %s: start the one that should not without data, and restore its other streams", s.From, s.To, name)
		case !arrived[name] && (held || slices.Contains(s.source.Arriving.GetStreams(), name) || slices.Contains(s.arriving.GetStreams(), name)):
			p.Left, p.Records = append(p.Left, name), p.Records+records
		case !arrived[name] && from.elsewhere[name] != "":
			return fmt.Errorf("%s has moved from shard %s to %s: move it from the shard that has it now", name, s.From, from.elsewhere[name])
		default:
			if p.Moved = append(p.Moved, name); !arrived[name] {
				s.empty = append(s.empty, name)
			}
		}
	}
	return nil
}

// doubt returns why a shard may have had records that it does not show, or "". A shard that has lost its disks looks
// empty, and another one could not continue its streams.
func doubt(ctx context.Context, c *client.Client, shard string, from content) (string, error) {
	const remedy = "if it has lost its data, restore it first; otherwise assign it its instruments, and let an exchange run"
	journal, err := c.Journal(ctx)
	switch {
	case err != nil:
		return "", err
	case !journal.IsOpen():
		for _, other := range c.Map().Shards {
			if at, err := c.Position(ctx, other.Name); err != nil {
				return "", err
			} else if from.through < at.CompleteThrough {
				return fmt.Sprintf("the journal is not open, and shard %s is behind %s: %s", shard, other.Name, remedy), nil
			}
		}
		return "", nil
	case from.through < journal.Start:
		return fmt.Sprintf("shard %s is not known to have its records from %d to %d: %s", shard, from.through+1, journal.Start, remedy), nil
	case from.through >= journal.End:
		return "", nil
	}
	var lacks error
	_, err = c.ReadJournal(ctx, client.JournalRange{After: from.through}, func(rs []record.Record) error {
		for i := 0; i < len(rs) && lacks == nil; i++ {
			name := rs[i].Instrument.String()
			if _, known := from.records[name]; known || from.elsewhere[name] != "" {
				continue
			}
			if owner := c.ShardOf(name); owner != nil && owner.Name == shard {
				lacks = fmt.Errorf("shard %s lacks the records of %s: %s", shard, name, remedy)
			}
		}
		return lacks
	})
	if lacks != nil {
		return lacks.Error(), nil
	}
	return "", err
}

func (s *survey) targetBusy() bool { return s.target.Arriving != nil && s.arriving == nil }

func (s *survey) awaitTarget() string {
	return fmt.Sprintf("shard %s takes streams from %s first", s.To, s.target.Arriving.Peer.Shard)
}

func (s *survey) describeRound(from content) {
	p := &s.progress
	p.Phase, p.Reason, p.BytesPerSecond = Copying, s.target.Problem, s.arriving.GetBytesPerSecond()
	switch {
	case s.targetBusy():
		p.Phase, p.Reason = Waiting, s.awaitTarget()
	case s.arriving.GetCalledOff():
		p.Phase, p.Reason = Waiting, cmp.Or(p.Reason, "a round is being called off")
	case s.leaving.Switched() || s.arriving.Switched() || len(p.Left) == 0:
		p.Phase = Switching
	}
	if s.arriving == nil || s.arriving.Switched() || s.target.Records == 0 {
		return
	}
	for _, name := range s.arriving.Streams { // the target's count includes the journal
		p.Records -= min(p.Records, from.records[name])
	}
	p.Records, p.Copied = p.Records+s.target.Records, s.target.Records-s.target.Lacking
}

// obstacle returns why no round can begin, or "".
func (s *survey) obstacle(ctx context.Context, c *client.Client, from content) (string, error) {
	switch {
	case s.source.Leaving != nil:
		return fmt.Sprintf("shard %s gives %s to %s first: wait for that move, or call it off", s.From, Names(s.source.Leaving.Streams), s.source.Leaving.Peer.Shard), nil
	case s.targetBusy():
		return s.awaitTarget(), nil
	}
	for _, shard := range []string{s.From, s.To} {
		if why, err := checkTakesPart(ctx, c, shard); why != "" || err != nil {
			return why, err
		}
	}
	journal, err := c.Journal(ctx)
	if err != nil {
		return "", err
	}
	if journal.IsOpen() {
		if slices.Contains(s.progress.Left, record.AccountStream) {
			s.progress.JournalBytes = journal.Bytes
		}
		return s.checkRoom(ctx, c, from)
	}
	return "the journal is not open, and must keep new records during a move: start the exchange, and after an upgrade begin the journal", nil
}

// checkRoom returns why the target cannot take the streams. Half of its free space stays for its log and its own streams.
func (s *survey) checkRoom(ctx context.Context, c *client.Client, from content) (string, error) {
	leader, err := c.Leader(ctx, s.To)
	if err != nil {
		return "", err
	}
	bytes := s.progress.JournalBytes
	for _, name := range s.progress.Left {
		bytes += from.bytes[name]
	}
	if leader.RefusesAppends != "" || leader.DiskFreeBytes != 0 && bytes > leader.DiskFreeBytes/2 {
		return fmt.Sprintf("the streams would take more than half of the free space of shard %s: give it larger disks, or move less", s.To), nil
	}
	return "", nil
}

// memberWait is how long a member may take to answer, if the caller can do without it.
const memberWait = 2 * time.Second

// checkTakesPart returns why a shard can take part in no move, or "".
func checkTakesPart(ctx context.Context, c *client.Client, shard string) (string, error) {
	leader, err := c.Leader(ctx, shard)
	switch {
	case err != nil:
		return "", err
	case slices.Contains(leader.Instruments, record.RestoreStream):
		return fmt.Sprintf("shard %s is being restored", shard), nil
	}
	return "", nil
}

// chooseRound sets next. The journal goes last and alone, because durable answers wait during its switch.
func (s *survey) chooseRound(from content) {
	ready := slices.DeleteFunc(slices.Clone(s.progress.Left), func(name string) bool {
		_, arriving := slices.BinarySearch(s.source.Arriving.GetStreams(), name)
		return arriving || !from.stored[name]
	})
	if len(ready) > 1 {
		ready = slices.DeleteFunc(ready, func(name string) bool { return name == record.AccountStream })
	}
	if s.next = ready[:min(len(ready), storagepb.MoveStreamsMax)]; len(ready) == 0 {
		s.progress.Reason = fmt.Sprintf("the records of %s have not reached shard %s yet: an exchange must run", Names(s.progress.Left), s.From)
	}
}
