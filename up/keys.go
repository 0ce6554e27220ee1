package up

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/up/access"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// renewEvery is how often up looks whether the machine has a new address, or the certificate ends soon.
const renewEvery = time.Minute

// guard has up ask other users and machines for a key, unless --insecure is given.
func (u *up) guard() error {
	if u.exposure.Insecure {
		return nil
	}
	err := u.openAccess()
	if err != nil && len(u.openAddresses()) == 0 { // up can start on a full disk
		u.Log.Warn("only root and up's own user can call it, because it cannot check keys", "error", err)
		return nil
	}
	return err
}

func (u *up) openAccess() error {
	files, err := access.Prepare(u.Dir)
	if err != nil {
		return err
	}
	u.renew(files)
	shown, err := keys.OpenShown(files.Path, u.Log)
	if err != nil {
		return err
	}
	find, err := files.Finder(u.Log)
	if err != nil {
		return err
	}
	u.access, u.exposure.Keyed = files, &sidecar.Keyed{Certificate: shown, Find: find}
	return nil
}

func (u *up) renew(files *access.Dir) {
	if err := files.Renew(u.ownHosts()); err != nil {
		u.Log.Warn("the certificate is not renewed yet: clients with a copy of tls.crt may refuse it", "error", err)
	}
}

// keepRenewing renews the certificate until stop is called.
func (u *up) keepRenewing() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for u.access != nil && sleep.For(ctx, renewEvery) {
			u.renew(u.access)
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}

func (u *up) isGuarded(address string) bool { return u.exposure.Keyed.Guards(address) }

func (u *up) ownHosts() access.Hosts {
	name, _ := os.Hostname() // the other names do without it
	return access.Hosts{
		Given: namesIn(u.allowedHosts),
		Found: namesIn(append([]string{"localhost", loopback, "::1", name, u.grpc, u.http, u.pg}, machineAddresses()...)),
	}
}

// namesIn returns the hosts of addresses, as far as a certificate can have them.
func namesIn(addresses []string) (names []string) {
	for _, address := range addresses {
		if host := hostOf(address); isName(host) {
			names = append(names, host)
		}
	}
	return names
}

// hostOf takes a host, with or without a port.
func hostOf(address string) string {
	if net.ParseIP(address) != nil { // the end of an IPv6 address looks like a port
		return address
	}
	return (&url.URL{Host: address}).Hostname()
}

// isName reports whether a certificate can have a host.
func isName(host string) bool {
	isASCII := !slices.ContainsFunc([]byte(host), func(c byte) bool { return c >= 0x80 })
	return !isEverywhere(host) && isASCII
}

// machineAddresses returns this machine's addresses beyond loopback, those of IPv4 first.
func machineAddresses() []string {
	var short, long []string
	interfaces, _ := net.Interfaces() // without them the commands name loopback
	for _, each := range interfaces {
		if each.Flags&net.FlagRunning == 0 {
			continue
		}
		addresses, _ := each.Addrs()
		for _, address := range addresses {
			switch network, _ := address.(*net.IPNet); {
			case network == nil || !network.IP.IsGlobalUnicast():
			case network.IP.To4() != nil:
				short = append(short, network.IP.String())
			default:
				long = append(long, network.IP.String())
			}
		}
	}
	return append(short, long...)
}

// forClients turns a listener's address into one to print. If it is guarded, that is one for another machine.
func (u *up) forClients(address string) string {
	host, port, _ := net.SplitHostPort(address)
	hosts := slices.Concat(u.allowedHosts, machineAddresses())
	if !u.isGuarded(address) || !isEverywhere(host) || len(hosts) == 0 {
		return reachable(address)
	}
	return net.JoinHostPort(hostOf(hosts[0]), port)
}

// printedKeys is what up says of its keys. It has a key only at the start that makes it.
type printedKeys struct {
	Engine      string `json:"engine,omitempty"`
	Reader      string `json:"reader,omitempty"`
	Certificate string `json:"certificate"`
	CurlPin     string `json:"curlPin"`
	NewKey      string `json:"newKey"` // the command, without its last word
}

// makeKeys makes those that are missing. It is called just before they are printed, because only their hashes are kept. On
// loopback the owner needs none, and makes those of other users with new-key.
func (u *up) makeKeys() (*printedKeys, error) {
	if u.access == nil || len(u.openAddresses()) == 0 {
		return nil, nil
	}
	made := &printedKeys{
		Certificate: u.access.CertificateFile(), CurlPin: u.access.CurlPin(), NewKey: "countinghouse new-key --dir " + shell.Quote(u.Dir),
	}
	for name, key := range map[string]*string{access.Engine: &made.Engine, access.Reader: &made.Reader} {
		has, err := u.access.Has(name)
		if err == nil && !has {
			*key, err = u.access.NewKey(name)
		}
		if err != nil {
			return nil, fmt.Errorf("the %s's key: %w", name, err)
		}
	}
	return made, nil
}

// NewKey returns the command "new-key".
func NewKey(format *output.Format) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "new-key --dir DIR engine|reader",
		Short: "Make or replace one of the two keys that up asks other users and machines for",
		Long: "Make or replace one of the two keys that up asks other users and machines for, and print it. up may go on running.\n\n" +
			"The reader's old key ends within seconds, with its streams and SQL connections.\n" +
			"The engine's old key works until the new one is first used, so a running engine loses nothing.",
		Example:   "  countinghouse new-key --dir data reader",
		ValidArgs: []string{access.Engine, access.Reader},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := access.Open(dir)
			if errors.Is(err, fs.ErrNotExist) {
				return usage(fmt.Errorf("--dir %s has no certificate for keys yet: start up there once, without --insecure", dir))
			}
			if err != nil {
				return err
			}
			key, err := files.NewKey(args[0])
			if err != nil {
				return err
			}
			return printKey(output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr()), args[0], key)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "the `directory` of up")
	_ = cmd.MarkFlagRequired("dir") // it exists
	return cmd
}

func printKey(p *output.Printer, name, key string) error {
	if p.Format == output.JSON {
		return p.JSON(map[string]string{name: key})
	}
	p.Line("%s", key)
	if name == access.Engine {
		p.Note("Keep it: only its hash is stored. The old key works until this one is first used. If that has leaked, use this one now.")
	} else {
		p.Note("Keep it: only its hash is stored. The old key ends within seconds.")
	}
	return nil
}
