package recorder

import (
	"errors"

	"github.com/countinghouse/countinghouse/recorder/outbox"
	outboxfiles "github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Successor is what the standby of a Foreign keeps ready for its takeover.
type Successor struct {
	client *client.Client // nil once a Foreign has it
	mirror *succession.Mirror
	spare  *outbox.Spare
}

// NewSuccessor prepares an outbox. Unless it fails, it takes ownership of c.
func NewSuccessor(config Config, c *client.Client, mirror *succession.Mirror) (*Successor, error) {
	spare, err := config.NewSpare()
	if err != nil {
		return nil, err
	}
	return &Successor{c, mirror, spare}, nil
}

// TakingOver returns the configuration with which OpenForeign takes over. The mirror must have stopped.
func (s *Successor) TakingOver(config Config) Config {
	config.Shards, config.successor = s.client.CurrentMap(), s
	return config
}

// Close releases what OpenForeign has not taken.
func (s *Successor) Close() (err error) {
	if s.spare != nil {
		err = s.spare.Discard()
	}
	if s.client != nil {
		err = errors.Join(err, s.client.Close())
	}
	return err
}

// takeSuccessor returns what a Foreign starts with. Without a takeover, that is only a new client.
func (c *Config) takeSuccessor() (s Successor, err error) {
	if c.successor == nil {
		s.client, err = client.New(c.Shards, c.Client)
		return s, err
	}
	s, *c.successor = *c.successor, Successor{}
	return s, nil
}

// NewSpare prepares the outbox of a takeover. It returns nil if the disk is full.
func (c *Config) NewSpare() (*outbox.Spare, error) {
	o := c.OutboxOptions()
	o.Cursors = append(o.Cursors, recoveryCursor)
	spare, err := outbox.NewSpare(c.OutboxDir, o)
	if outboxfiles.IsFull(err) {
		c.Log.Error("the disk is full: this standby can take over only once it has room for an outbox", "error", err)
		return nil, nil
	}
	return spare, err
}
