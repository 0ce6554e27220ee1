package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// Shard describes one shard of a cluster.
type Shard struct {
	Name        string
	Instruments []string
	Replicas    int      // 1, 3, 5 or 7
	Patterns    []string // see client.Shard
}

// Options configure a cluster.
type Options struct {
	// Cluster is the name that nodes and clients present to each other.
	Cluster string
	// Dir holds a directory and a log file for each node, and the nodes' addresses. If a
	// cluster is started there again, it keeps its addresses.
	Dir string
	// Command is a program with its first arguments. It must accept a storage node's
	// flags.
	Command []string
	// Args are additional flags for every node.
	Args []string
	// Client configures how AwaitLeaders connects to the nodes.
	Client client.Options
	// Shards are started in this order.
	Shards []Shard
	// Front, if set, is called for every member with the host:port on which it listens.
	// It returns the address under which others reach the member, such as a proxy's, and
	// additional flags for this node.
	Front func(id, listen string) (address string, args []string, err error)
}

// Member is one storage node of a running cluster.
type Member struct {
	Shard   string
	ID      string
	Address string // host:port under which others reach it
	Listen  string // host:port on which the process listens
	DataDir string
	LogFile string
}

// Cluster is a set of storage node processes. It is safe for concurrent use.
type Cluster struct {
	options Options
	ports   ports.Set
	lock    *os.File // lock on the directory; closed by Close
	again   bool     // the directory holds an earlier run's cluster

	mu        sync.Mutex
	members   []Member
	processes map[string]*process // by member ID
}

const (
	startTimeout = 30 * time.Second
	stopGrace    = 10 * time.Second
	dialPause    = 20 * time.Millisecond
)

// Start starts all nodes and waits until each accepts connections. On error it kills the started nodes. The error wraps
// ErrInUse if another process runs the cluster in the directory, and ErrLayout if that cluster has other shards or
// members. The instruments may differ: the existing ones stay, and new ones are added.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	c, err := plan(o)
	if err != nil {
		return nil, err
	}
	for _, m := range c.members {
		if err := c.processes[m.ID].start(); err != nil {
			c.Close()
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, m := range c.members {
		if err := c.awaitListening(ctx, m); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// plan checks the options and determines directories, addresses and command lines.
func plan(o Options) (*Cluster, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("local cluster: %w", err)
	}
	lock, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	o.Shards = slices.Clone(o.Shards)
	c := &Cluster{options: o, lock: lock, processes: map[string]*process{}}
	if err := c.layOut(); err != nil {
		c.release()
		return nil, err
	}
	return c, nil
}

// layOut determines the address and the command line of every member.
func (c *Cluster) layOut() error {
	if err := c.keepLayout(); err != nil {
		return err
	}
	addresses, err := assignAddresses(&c.ports, c.options)
	if err != nil {
		return err
	}
	for _, s := range c.options.Shards {
		if err := c.addShard(s, addresses); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) release() {
	c.ports.Release()
	_ = c.lock.Close() // this releases the lock
}

// addShard adds the first voters of a shard.
func (c *Cluster) addShard(s Shard, addresses map[string]string) error {
	members, args := make([]Member, s.Replicas), make([][]string, s.Replicas)
	peers := make([]string, s.Replicas)
	for i := range members {
		id := memberID(s, i)
		var err error
		if members[i], args[i], err = c.newMember(s.Name, id, addresses[id]); err != nil {
			return err
		}
		peers[i] = id + "=" + members[i].Address
	}
	for i, m := range members {
		c.add(m, slices.Concat(args[i], []string{"--peers", strings.Join(peers, ",")}, instrumentFlags(placement.Streams(s.Instruments))))
	}
	return nil
}

// instrumentFlags repeats the flag for a long list, because Linux limits each argument to 128 KiB.
func instrumentFlags(names []string) (flags []string) {
	const namesMax = 4096
	for ; len(names) > namesMax; names = names[namesMax:] {
		flags = append(flags, "--instruments", strings.Join(names[:namesMax], ","))
	}
	return append(flags, "--instruments", strings.Join(names, ","))
}

// newMember returns a new member and its own flags.
func (c *Cluster) newMember(shard, id, listen string) (Member, []string, error) {
	m := Member{
		Shard: shard, ID: id, Address: listen, Listen: listen,
		DataDir: filepath.Join(c.options.Dir, id), LogFile: logName(c.options.Dir, id),
	}
	if c.options.Front == nil {
		return m, nil, nil
	}
	address, args, err := c.options.Front(id, listen)
	if err != nil {
		return m, nil, fmt.Errorf("local cluster: node %s: %w", id, err)
	}
	m.Address = address
	return m, append(slices.Clone(args), "--advertise", address), nil
}

// add records a member and its process, which is not started yet.
func (c *Cluster) add(m Member, args []string) {
	argv := append(slices.Clone(c.options.Command),
		"--cluster", c.options.Cluster, "--shard", m.Shard, "--id", m.ID, "--listen", m.Listen, "--data-dir", m.DataDir)
	argv = append(append(argv, args...), c.options.Args...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, m)
	c.processes[m.ID] = &process{id: m.ID, address: m.Listen, argv: argv, logFile: m.LogFile}
}

func memberID(s Shard, i int) string { return fmt.Sprintf("%s-%d", s.Name, i) }

func (o Options) check() error {
	switch {
	case o.Cluster == "":
		return errors.New("local cluster: Cluster is empty: give the cluster a name")
	case o.Dir == "":
		return errors.New("local cluster: Dir is empty: name a directory for the nodes' data")
	case len(o.Command) == 0:
		return errors.New("local cluster: Command is empty: name the storage node program")
	case len(o.Shards) == 0:
		return errors.New("local cluster: Shards is empty: define at least one")
	}
	for _, s := range o.Shards {
		if s.Replicas < 1 || s.Replicas > 7 || s.Replicas%2 == 0 {
			return fmt.Errorf("local cluster: shard %s: %d replicas: use 1, 3, 5 or 7", s.Name, s.Replicas)
		}
	}
	return nil
}

// awaitListening waits until the member's process listens on its port. If the process
// ends first, the error contains its output.
func (c *Cluster) awaitListening(ctx context.Context, m Member) error {
	_, p, err := c.find(m.ID)
	if err != nil {
		return err
	}
	return p.awaitListening(ctx)
}

// FreeAddress returns a free loopback address and reserves it until the cluster is closed.
func (c *Cluster) FreeAddress() (string, error) {
	free, err := c.ports.Free(1)
	if err != nil {
		return "", err
	}
	return free[0], nil
}

// Members returns all members, in the order of the shards. Members that were added later
// come last.
func (c *Cluster) Members() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// Of returns the members of one shard.
func (c *Cluster) Of(shard string) []Member {
	return slices.DeleteFunc(c.Members(), func(m Member) bool { return m.Shard != shard })
}

func (c *Cluster) find(id string) (Member, *process, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, nil, fmt.Errorf("no node %s in cluster %s", id, c.options.Cluster)
	}
	return c.members[i], c.processes[id], nil
}

// KillNode ends a node with SIGKILL and waits until it is gone.
func (c *Cluster) KillNode(id string) error {
	_, p, err := c.find(id)
	if err != nil {
		return err
	}
	p.kill()
	return nil
}

// KillShard ends all members of a shard with SIGKILL.
func (c *Cluster) KillShard(shard string) {
	for _, m := range c.Of(shard) {
		_ = c.KillNode(m.ID) // fails only for a member that has just left
	}
}

// StartShard undoes KillShard.
func (c *Cluster) StartShard(ctx context.Context, shard string) error {
	for _, m := range c.Of(shard) {
		if err := c.StartNode(ctx, m.ID); err != nil {
			return err
		}
	}
	return nil
}

// StopNode asks a node to end and waits until it has. It kills a node that takes too
// long. This is an error, and so is an exit code other than 0.
func (c *Cluster) StopNode(id string) error {
	_, p, err := c.find(id)
	if err != nil {
		return err
	}
	return p.stop(stopGrace)
}

// PauseNode stops a node's process with SIGSTOP until ResumeNode. Both report whether
// there was a process.
func (c *Cluster) PauseNode(id string) bool { return c.signal(id, syscall.SIGSTOP) }

// ResumeNode continues a paused node.
func (c *Cluster) ResumeNode(id string) bool { return c.signal(id, syscall.SIGCONT) }

func (c *Cluster) signal(id string, sig syscall.Signal) bool {
	_, p, err := c.find(id)
	return err == nil && p.signal(sig)
}

// StartNode restarts a killed or stopped node with its address and its data, and waits
// until it accepts connections.
func (c *Cluster) StartNode(ctx context.Context, id string) error {
	m, p, err := c.find(id)
	if err != nil {
		return err
	}
	if err := p.start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return c.awaitListening(ctx, m)
}

// JoinNode starts a node with an empty directory and waits until it accepts connections.
// The ID must never have been used. The caller adds the node to the shard through the
// leader. The node is not part of a cluster that is later started in the same directory.
func (c *Cluster) JoinNode(ctx context.Context, shard, id string) (Member, error) {
	if _, _, err := c.find(id); err == nil {
		return Member{}, fmt.Errorf("node %s is in cluster %s already", id, c.options.Cluster)
	}
	listen, err := c.ports.Free(1)
	if err != nil {
		return Member{}, err
	}
	m, args, err := c.newMember(shard, id, listen[0])
	if err != nil {
		return m, err
	}
	c.add(m, append(args, "--join"))
	return m, c.StartNode(ctx, id)
}

// RenewShard kills the nodes of a shard and deletes their data. Then it starts them as a new shard,
// with the same addresses, that owns these instruments.
func (c *Cluster) RenewShard(ctx context.Context, shard string, instruments []string) error {
	members := c.Of(shard)
	for _, m := range members {
		_, p, err := c.find(m.ID)
		if err != nil {
			return err
		}
		p.kill()
		if err := os.RemoveAll(m.DataDir); err != nil {
			return err
		}
		if i := slices.Index(p.argv, "--instruments"); i >= 0 {
			end := i
			for end < len(p.argv) && p.argv[end] == "--instruments" {
				end += 2
			}
			p.argv = slices.Replace(p.argv, i, end, instrumentFlags(instruments)...)
		}
	}
	for _, m := range members {
		if err := c.StartNode(ctx, m.ID); err != nil {
			return err
		}
	}
	return nil
}

// ForgetNode kills a node that is no longer a member and removes it from the cluster. Its
// directory stays.
func (c *Cluster) ForgetNode(id string) error {
	if err := c.KillNode(id); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(m Member) bool { return m.ID == id })
	delete(c.processes, id)
	return nil
}

// PID returns the node's process id, 0 if it is not running.
func (c *Cluster) PID(id string) int {
	_, p, err := c.find(id)
	if err != nil {
		return 0
	}
	return p.pid()
}

// Running reports whether the node's process runs.
func (c *Cluster) Running(id string) bool {
	_, p, err := c.find(id)
	return err == nil && p.running() != nil
}

// LogTail returns the last lines that the node has printed since its last start.
func (c *Cluster) LogTail(id string) string {
	_, p, err := c.find(id)
	if err != nil {
		return ""
	}
	return p.logTail()
}

// NotifyEnds calls ended for each node whose current process ends before ctx does. It passes the process's exit error,
// nil for exit code 0. NotifyEnds returns when ctx has ended or no node runs.
func (c *Cluster) NotifyEnds(ctx context.Context, ended func(Member, error)) {
	var wg sync.WaitGroup
	var mu sync.Mutex // serializes calls of ended
	for _, m := range c.Members() {
		_, p, err := c.find(m.ID)
		if err != nil {
			continue
		}
		wg.Go(func() {
			if exited := p.running(); exited != nil {
				select {
				case <-exited:
				case <-ctx.Done():
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			ended(m, p.end())
		})
	}
	wg.Wait()
}

// Stop asks all nodes to end at the same time, kills those that take too long, and closes
// the cluster.
func (c *Cluster) Stop() {
	c.each(func(p *process) { _ = p.stop(stopGrace) })
	c.Close()
}

// Close kills all running nodes and releases their ports and the directory. No node may
// be started afterwards.
func (c *Cluster) Close() {
	c.Kill()
	c.release()
}

// Kill ends all nodes with SIGKILL. They can be restarted.
func (c *Cluster) Kill() {
	c.each((*process).kill)
}

func (c *Cluster) each(do func(*process)) {
	var wg sync.WaitGroup
	for _, m := range c.Members() {
		if _, p, err := c.find(m.ID); err == nil {
			wg.Go(func() { do(p) })
		}
	}
	wg.Wait()
}
