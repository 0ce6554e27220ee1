// Package up has the commands for a directory that holds a whole venue: up runs it, forget takes a cluster out of it, and
// retire ends it.
//
// up always runs a list of clusters, perhaps of one. Its engines, its feed and its SQL server each follow that list.
package up

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/up/access"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
	"github.com/countinghouse/countinghouse/writer/sidecar"
	"github.com/countinghouse/countinghouse/writer/updir"
)

// up is a sidecar with an embedded node for each engine, and the lake's programs beside it.
type up struct {
	localEngine   // has the flags, of which each engine gets a copy
	engineFlags   []string
	given         []engineTerms // parsed from engineFlags
	rootEngine    string        // the name of the engine in --dir itself, if enrol has found one
	isRootImplied bool          // that engine runs, although the file did not list it at the start
	exposure      sidecar.Exposure
	allowedHosts  []string
	access        *access.Dir // nil if up has no keys
	grpc, http    string
	host          string // of the addresses that no flag gives
	pg, metricsAt string
	monitor       monitor
	ports         ports.Set
}

// Command returns the command "up".
func Command(format *output.Format) *cobra.Command {
	var u up
	cmd := &cobra.Command{
		Use:   "up --dir DIR [--engine NAME]...",
		Short: "Run the whole storage on this machine: publishing, the feed, the lake and SQL",
		Long: "Run the whole storage on this machine: publishing, the feed, the lake and SQL.\n\n" +
			"It prints commands that publish, follow and query, and runs until Ctrl-C. The next start goes on from there.\n" +
			"DIR/lake is the backup. A stop completes it, and a start that finds only the lake restores from it.\n" +
			"It listens on loopback, and takes a free port if a default one is in use. Other users of this machine need a key\n" +
			"from new-key. For other machines give --host 0.0.0.0: it then encrypts, and prints a key for the engine and one for readers.\n\n" +
			"Each --engine gets its own cluster and lake in DIR/NAME, and DIR/clusters.yaml lists them. All share the ports: a request\n" +
			"names its engine, and feed and SQL cover every cluster of the list. Later starts run them all, named or not. To add an\n" +
			"engine while the others trade, give this command in a second terminal.",
		Example: "  countinghouse up --dir data\n  countinghouse up --dir venue --engine spot,currency=USDT --engine futures,instrument=IF2501=0.2",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			u.stderr = cmd.ErrOrStderr()
			if u.Log, err = u.log.Logger(u.stderr); err != nil {
				return err
			}
			if err := u.check(); err != nil {
				return usage(err)
			}
			if err := u.checkAddresses(cmd.Flags()); err != nil {
				return usage(err)
			}
			if err := foreign.CheckNotRetired(u.Dir); err != nil {
				return err
			}
			defer u.ports.Release()
			return u.run(cmd, output.New(*format, cmd.OutOrStdout(), u.stderr))
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&u.Dir, "dir", "", "`directory` for all records and the lake; it is created if it is missing")
	fs.StringSliceVar(&u.engineFlags, "engine", nil, "an engine to run, as `NAME`, or with terms of its own as NAME,currency=USDT,minor-unit=0.0001,instrument=ABC=0.01; may be repeated")
	u.BindTerms(fs)
	program.Once(fs, "currency", "minor-unit") // one after each --engine would give all engines the last, for good
	u.bindAddresses(fs)
	fs.DurationVar(&u.keepHot, "keep-hot", 0, "trim records from the store after this `time`, such as 168h; the lake then has their only copy (default: never)")
	u.log.Bind(fs)
	fs.Lookup("log-level").DefValue, u.log.Level = "warn", "warn"
	return cmd
}

func usage(err error) error { return fmt.Errorf("%w: %w", program.ErrUsage, err) }

func (u *up) check() (err error) {
	if u.Dir == "" {
		return errors.New("--dir: name a directory for the records")
	}
	if u.keepHot != 0 && u.keepHot < time.Second {
		return fmt.Errorf("--keep-hot %v: use at least 1s, preferably days: trimmed records can be read only from the lake", u.keepHot)
	}
	u.given, err = parseEngines(u.engineFlags)
	return err
}

var errRunning = errors.New("countinghouse up runs there already")

func (u *up) lock() (*os.File, error) {
	return files.LockSigned(filepath.Join(u.Dir, "up.lock"), errRunning)
}

// run serves all clusters of the directory. If another process does that, it adds engines to that one.
func (u *up) run(cmd *cobra.Command, p *output.Printer) error {
	if err := os.MkdirAll(u.Dir, 0o750); err != nil {
		return err
	}
	u.Dir = realPath(u.Dir)
	updir.Conceal(u.Dir, u.Log)
	lock, err := u.lock()
	if errors.Is(err, errRunning) {
		if u.keepHot != 0 {
			return usage(fmt.Errorf("--keep-hot: %s: %w, and trims all its engines alike: restart it to change that", u.Dir, err))
		}
		return u.join(cmd.Context(), p, fmt.Errorf("%s: %w", u.Dir, err))
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	release, err := u.claimPorts(cmd.Flags())
	if err != nil {
		return err
	}
	defer release()
	defer u.keepRenewing()()
	if _, err := u.enrol(cmd.Context(), p, false); err != nil {
		return err
	}
	return (&venue{up: u, printer: p, failures: make(chan struct{}, 1)}).run(cmd.Context())
}

// serveSQL runs the SQL server until ctx ends. It prints the first steps once that answers, or has failed.
func (u *up) serveSQL(ctx context.Context, p *output.Printer, steps firstSteps) error {
	var running sync.WaitGroup
	defer running.Wait()
	server, err := u.sqlServer()
	if err == nil {
		running.Go(func() { server.keep(ctx) })
		err = server.awaitListener(ctx, reachable(u.pg))
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		steps.lacks("SQL", err)
	} else {
		steps.SQL = u.readersSQL()
	}
	if steps.Keys, err = u.makeKeys(); err != nil {
		return err
	}
	steps.Page, steps.isGRPCKeyed = u.urlOf(steps.HTTP), u.isGuarded(steps.GRPC)
	if u.hasMetrics {
		steps.Metrics, steps.metricsURL = u.forClients(u.metricsAt), u.urlOf(u.metricsAt)
	}
	steps.GRPC, steps.HTTP = u.forClients(steps.GRPC), u.forClients(steps.HTTP)
	if u.exposure.Insecure {
		steps.Open = u.openAddresses()
	}
	steps.trims = u.keepHot != 0
	u.monitor.isServing.Store(true)
	defer u.monitor.isServing.Store(false)
	if err := steps.print(p); err != nil {
		return err
	}
	<-ctx.Done()
	p.Note("Stopping. The backup is not whole until a line says that the lake has all records.") // a supervisor may not wait for that
	return nil
}

// urlOf takes the address of a listener for HTTP.
func (u *up) urlOf(address string) string {
	if u.isGuarded(address) {
		return "https://" + u.forClients(address)
	}
	return "http://" + u.forClients(address)
}

// verifiedSQL is followed by the file with the authority. No other server has a certificate of that one, so the host may have any name.
const verifiedSQL = "?sslmode=verify-ca&sslrootcert="

// readersSQL returns the URL for SQL clients, without a password.
func (u *up) readersSQL() string {
	address := "postgresql://reader@" + u.forClients(u.pg) + "/countinghouse"
	if u.isGuarded(u.pg) {
		return address + verifiedSQL + strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(u.access.CertificateFile()))
	}
	return address
}

// ownSQL returns the URL by which this process reaches its SQL server. It may have a password.
func (u *up) ownSQL() string {
	if !u.isGuarded(u.pg) {
		return u.readersSQL()
	}
	own := url.URL{Scheme: "postgresql", User: url.UserPassword(access.OwnUser, u.access.OwnPassword), Host: reachable(u.pg), Path: "/countinghouse"}
	return own.String() + "?sslmode=require"
}

func (u *up) sqlServer() (*child, error) {
	args := []string{"--clusters", u.list(), "--pg-listen", u.pg, "--lookup-listen", feed.LakeSocket(u.Dir).String()}
	if root := u.clusterList().Implied; u.isRootImplied {
		args = append(args, "--shards", root.Shards, "--lake", root.Lake)
	}
	switch {
	case u.exposure.Insecure:
		args = append(args, "--insecure")
	case u.isGuarded(u.pg):
		args = append(args, "--host-tls-dir", u.access.Path, "--password-file", u.access.PasswordFile())
	case u.access != nil:
		args = append(args, "--password-file", u.access.PasswordFile(), "--allow-user", strconv.Itoa(os.Geteuid()))
	}
	server, err := u.child("countinghouse-sql", args...)
	if u.hasMetrics {
		var at socket.Path
		if err == nil {
			at = server.serveMetrics(u.Dir)
		}
		u.monitor.watch(func() []part { return []part{childPart(partLabels("sql", "sql"), at)} })
	}
	return server, err
}
