package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// caller follows client.Client. It implements succession.Shards.
type caller struct {
	*process
	pin pin
}

// pin is the history that a client belongs to.
type pin struct {
	history  lineage.Name
	allNamed bool
}

func (c *caller) observe(id *storagepb.Identity) {
	if c.pin.history == "" || id.Name().Continues(c.pin.history) {
		c.pin = pin{id.Name(), c.pin.allNamed || id.GetAllNamed()}
	}
}

func (c *caller) History() lineage.Name { return c.pin.history }

func (c *caller) Expect(name lineage.Name) {
	c.pin = pin{name, c.pin.allNamed && name.Root() == c.pin.history.Root()}
}

// proving returns a caller that may reach a shard with records and no name.
func (c *caller) proving() *caller { return &caller{c.process, pin{history: c.pin.history}} }

// unpinned returns a caller that no shard refuses.
func (p *process) unpinned() *caller { return &caller{process: p} }

// ask calls a shard's leader until it answers, or ctx ends. It looks the shard up before each attempt.
func ask[T any](ctx context.Context, c *caller, at **shard, what string, serve func(*shard) (T, error)) (T, error) {
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 2*retryPause) {
		sent := c.pin
		answer, err := call(connection{c.process, ctx, *at, (*at).leader}, what, func(s *shard) (none T, _ error) {
			if err := s.guard(sent); err != nil {
				return none, err
			}
			return serve(s)
		})
		if err == nil || rpcerr.FromError(err) != nil && !errors.Is(err, rpcerr.ErrUnavailable) {
			return answer, err
		}
		if code := status.Code(err); code == codes.Internal || code == codes.NotFound { // the client gives up at some errors
			return answer, err
		}
		if !c.sleep(ctx, pause) {
			return answer, fmt.Errorf("shard %s: %w", (*at).name, timed{ctx}.Err())
		}
	}
}

func askShard[T any](ctx context.Context, c *caller, name, what string, serve func(*shard) (T, error)) (T, error) {
	return ask(ctx, c, new(c.shardNamed(name)), what, serve)
}

// askOwner follows a stream that moves.
func askOwner[T any](ctx context.Context, c *caller, stream int, what string, serve func(*shard) (T, error)) (T, error) {
	return ask(ctx, c, &c.owners[stream], what, func(s *shard) (none T, _ error) {
		if !s.streams[stream].listed {
			return none, rpcerr.ErrUnavailable
		}
		return serve(s)
	})
}

// onJournal runs serve on the journal's shard, and returns the state after it.
func (c *caller) onJournal(ctx context.Context, what string, serve func(*shard) error) (*journal.State, error) {
	state, err := askOwner(ctx, c, accounts, what, func(s *shard) (*journal.State, error) {
		if s.takes(accounts) != nil {
			return nil, rpcerr.ErrUnavailable
		}
		err := serve(s)
		return s.state(), err
	})
	if err == nil {
		c.observe(state.GetIdentity())
	}
	return state, err
}

func (c *caller) Map() *client.Map            { return c.routes }
func (c *caller) CurrentMap() *client.Map     { return c.routes }
func (c *caller) JournalShard() *client.Shard { return c.ShardOf(record.AccountStream) }

func (c *caller) ShardOf(instrument string) *client.Shard {
	return &c.routes.Shards[c.owners[streamNamed(instrument)].index]
}

func (c *caller) AskAll(ctx context.Context, ask func([]client.Shard) error) error {
	for {
		m := c.routes
		if err := ask(m.Shards); c.routes == m {
			return err
		} else if ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
}

func (c *caller) Instruments(ctx context.Context, name string, _ client.Replica) (*storagepb.InstrumentsResponse, error) {
	return c.AwaitInstruments(ctx, name, client.News{})
}

func (c *caller) Position(ctx context.Context, name string) (*storagepb.InstrumentsResponse, error) {
	return c.AwaitInstruments(ctx, name, client.News{FromGlobalSeq: math.MaxUint64})
}

func (c *caller) AwaitInstruments(ctx context.Context, name string, n client.News) (*storagepb.InstrumentsResponse, error) {
	if s := c.shardNamed(name); n.Wait > 0 {
		c.Park(ctx, n.Wait, func() bool { return s.applied > n.AfterIndex })
	}
	return askShard(ctx, c, name, "instruments", func(s *shard) (*storagepb.InstrumentsResponse, error) { return s.instruments(n.FromGlobalSeq), nil })
}

// Scan takes from the journal what the shard has yet to get.
func (c *caller) Scan(ctx context.Context, sym record.Symbol, r client.Range, _ client.Replica, yield client.Yield) error {
	type held struct {
		run
		complete uint64
	}
	first, last := max(r.FromSeq, 1), cmp.Or(r.ToSeq, math.MaxUint64)
	got, err := askOwner(ctx, c, streamOf(sym), "scan", func(s *shard) (held, error) {
		return held{s.streams[streamOf(sym)].records.through(last), s.completeThrough()}, nil
	})
	if err == nil && got.end() < last {
		_, err = c.ReadJournal(ctx, client.JournalRange{After: got.complete}, func(rs []record.Record) error {
			for _, r := range rs {
				if r.Instrument == sym && r.Seq == got.end()+1 && r.Seq <= last {
					got.run = append(got.run, r)
				}
			}
			return nil
		})
	}
	if err != nil || got.end() < first {
		return err
	}
	return yield(slices.Clone(got.run[first-1:].through(cmp.Or(r.Limit, math.MaxUint64))))
}

func (c *caller) Journal(ctx context.Context) (*journal.State, error) {
	return c.onJournal(ctx, "state", func(*shard) error { return nil })
}

func (c *caller) AwaitJournal(ctx context.Context, after uint64, wait time.Duration) (*journal.State, error) {
	c.Park(ctx, wait, func() bool { state := c.owners[accounts].state(); return !state.IsOpen() || state.End != after })
	return c.Journal(ctx)
}

func (c *caller) TrimJournal(ctx context.Context, r *storagepb.JournalTrimRequest) (*journal.State, error) {
	return c.onJournal(ctx, "trim", func(s *shard) error { return s.trim(r) })
}

func (c *caller) NotePublished(ctx context.Context, epoch, published uint64) (*journal.State, error) {
	return c.onJournal(ctx, "note published", func(s *shard) error { return s.setMark(&s.frames.published, mark{epoch, published}) })
}

// ReadJournal's stream may break at any carrier, and is then resumed.
func (c *caller) ReadJournal(ctx context.Context, r client.JournalRange, yield client.Yield) (*journal.State, error) {
	d := &frame.Decoder{After: r.After, Last: r.Last}
	for {
		d.Restart()
		r.After = d.After
		read, err := askOwner(ctx, c, accounts, "read", journalRead{JournalRange: r}.step)
		if err != nil {
			return nil, err
		}
		if c.observe(read.state.GetIdentity()); r.History != nil && *r.History != read.state.GetIdentity().GetHistory() {
			return read.state, nil
		}
		for conn := (connection{c.process, ctx, read.shard, read.leader}); err == nil; read, err = call(conn, "read on", read.step) {
			if !read.readable {
				return read.state, nil
			}
			breaks := len(read.carriers) > 0 && c.oneIn(16)
			if breaks {
				read.carriers = read.carriers[:c.rand.IntN(len(read.carriers))]
			}
			if err := d.Add(read.carriers, yield); err != nil || !breaks && !r.Follow {
				c.require(!errors.Is(err, record.ErrCorrupt) || c.damaged, "format", "%v", err)
				return read.state, err
			}
			if breaks {
				break
			}
			c.Park(ctx, callTimeout, func() bool { return conn.shard.frames.records.end() >= read.next })
		}
	}
}

// journalRead follows storagenode's type of that name.
type journalRead struct {
	client.JournalRange
	shard    *shard
	leader   leader
	next     uint64
	state    *journal.State
	readable bool
	carriers []record.Record
}

func (r journalRead) step(s *shard) (_ journalRead, err error) {
	if s.takes(accounts) != nil {
		return r, rpcerr.ErrUnavailable
	}
	state, carriers, first := s.state(), s.carriers(), r.next == 0
	r.shard, r.leader, r.state = s, s.leader, state
	r.readable = (state.IsOpen() || r.Sealed && state.IsSealed()) && (first && state.Covers(r.After) || r.next > carriers.First)
	if r.readable && first {
		r.next, err = carriers.Seek(r.After)
	}
	if s.must(err); r.readable && err == nil {
		r.carriers, r.next = s.frames.records[r.next-1:], carriers.Last+1
	}
	return r, err
}

func (c *caller) Announce(ctx context.Context, a *storagepb.Announcement) (*storagepb.Announcement, error) {
	return askOwner(ctx, c, accounts, "announce", func(s *shard) (*storagepb.Announcement, error) { return s.announce(a), nil })
}

func (c *caller) BriefStatus(ctx context.Context, name, _ string) (*storagepb.StatusResponse, error) {
	return askShard(ctx, c.unpinned(), name, "status", func(s *shard) (*storagepb.StatusResponse, error) {
		return &storagepb.StatusResponse{KnowsLevel: uint32(feature.Known), IdentityBytes: s.identity.Bytes()}, nil
	})
}

func (c *caller) Writable(ctx context.Context, shards ...client.Shard) (err error) {
	for i := 0; i < len(shards) && err == nil; i++ {
		_, err = askShard(ctx, c.proving(), shards[i].Name, "writable", func(s *shard) (any, error) { return nil, s.writable() })
	}
	return err
}

func (c *caller) NameShard(ctx context.Context, name string, r *storagepb.NameRequest) error {
	id, err := askShard(ctx, c.unpinned(), name, "name", func(s *shard) (*storagepb.Identity, error) { return s.rename(r) })
	if err == nil && name == c.owners[accounts].name {
		c.observe(id)
	}
	return err
}

func (c *caller) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error) {
	return askShard(ctx, c, c.owners[streamOf(syms[0])].name, "open streams", func(s *shard) ([]client.OpenResult, error) { return s.openStreams(syms, epoch) })
}

// storage follows journal.Remote.
type storage struct {
	*caller
	timeout time.Duration
	disk    *disk // the checks learn from its outbox what the frames stand for; a follower's has none
}

func (st storage) State(ctx context.Context) (*journal.State, error) {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	return st.Journal(ctx)
}

func (st storage) Open(ctx context.Context, r *storagepb.JournalOpenRequest) (*journal.State, error) {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	return st.onJournal(ctx, "open", func(s *shard) error { return s.openJournal(r) })
}

func (st storage) Read(ctx context.Context, r client.JournalRange, yield client.Yield) (*journal.State, error) {
	ctx, cancel := st.WithTimeout(ctx, 2*st.timeout)
	defer cancel()
	return st.ReadJournal(ctx, r, yield)
}

func (st storage) Name(ctx context.Context, name string, r *storagepb.NameRequest) error {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	return st.NameShard(ctx, name, r)
}

func (st storage) RecordAt(ctx context.Context, sym record.Symbol, seq uint64) (found record.Record, err error) {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	err = st.proving().Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		found = rs[0]
		return nil
	})
	return found, err
}

func (st storage) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error) {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	return st.caller.OpenStreams(ctx, syms, epoch)
}

func (st storage) Streams(ctx context.Context, name string) ([]*storagepb.InstrumentStats, error) {
	ctx, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	answer, err := st.Instruments(ctx, name, client.Replica{})
	return answer.GetInstruments(), err
}

func (st storage) Fill(ctx context.Context, name string) (journal.Link[[][]byte], error) {
	searching, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	conn, err := askShard(searching, st.caller, name, "connect", func(s *shard) (connection, error) {
		return connection{st.process, ctx, s, s.leader}, nil
	})
	return link[[][]byte]{conn, "append batches", (*shard).appendBatches}, err
}

func (st storage) Owner(sym record.Symbol) string { return st.owners[streamOf(sym)].name }

func (st storage) Deliver(ctx context.Context, name string) (journal.Link[*storagepb.Delivery], *storagepb.ShardPosition, error) {
	searching, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	type connected struct {
		connection
		*storagepb.ShardPosition
	}
	c, err := askShard(searching, st.proving(), name, "connect", func(s *shard) (connected, error) {
		return connected{connection{st.process, ctx, s, s.leader}, s.position()}, nil
	})
	return link[*storagepb.Delivery]{c.connection, "deliver", func(s *shard, d *storagepb.Delivery) error { return s.deliver(d, c.MovesIndex) }}, c.ShardPosition, err
}

func (st storage) Append(ctx context.Context) (journal.Frames, error) {
	searching, cancel := st.WithTimeout(ctx, st.timeout)
	defer cancel()
	conn, err := askOwner(searching, st.caller, accounts, "connect", func(s *shard) (connection, error) {
		return connection{st.process, ctx, s, s.leader}, s.writable()
	})
	source := st.disk.outbox
	return &frameLink{link: link[[][]byte]{conn, "append", func(s *shard, frames [][]byte) error {
		for _, f := range frames {
			before := s.state()
			if err := s.appendFrame(f); err != nil {
				return err
			}
			if s.checkFrame(before, source); s.lossyUntil > s.now && s.oneIn(8) {
				return errBroken
			}
		}
		return nil
	}}}, err
}
