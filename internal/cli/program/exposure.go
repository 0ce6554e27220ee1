package program

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/system/localuser"
)

// InsecureVariable set to true stands for --insecure. Unlike the flag, it does not stop a program of v0.8.
const InsecureVariable = "COUNTINGHOUSE_INSECURE"

// Insecure is the flag --insecure, with which a server may listen beyond loopback without TLS.
type Insecure bool

// Bind adds the flag to fs.
func (i *Insecure) Bind(fs *pflag.FlagSet) {
	isSet, _ := strconv.ParseBool(os.Getenv(InsecureVariable)) // any other text leaves the guard on
	fs.BoolVar((*bool)(i), "insecure", isSet,
		"allow addresses beyond loopback without TLS, which opens them to all who reach them; "+InsecureVariable+"=true does the same")
}

// Check is CheckEncrypted for a server that has the flag.
func (i Insecure) Check(flag, address, tlsDir string) error {
	if bool(i) || tlsDir != "" {
		return nil
	}
	return CheckLoopback(flag, address, "give --tls-dir, or listen on 127.0.0.1; on a network that you trust, give --insecure")
}

// Guard closes a listener to the machine's other users, unless the server has TLS or the flag is set.
func (i Insecure) Guard(l net.Listener, tlsDir string, allowed localuser.Users, log *slog.Logger) net.Listener {
	if bool(i) || tlsDir != "" {
		return l
	}
	return allowed.Only(l, log)
}

// BindUsers adds the flag --allow-user to fs.
func BindUsers(fs *pflag.FlagSet, allowed *localuser.Users) {
	fs.Var(allowed, localuser.Flag, "a `user` of this machine, by name or number, who may call without TLS, beside root and the server's own; may be repeated, or be all")
}

// CheckEncrypted refuses the address of a flag if it lies beyond loopback, and there is no --tls-dir.
func CheckEncrypted(flag, address, tlsDir string) error {
	if tlsDir != "" {
		return nil
	}
	return CheckLoopback(flag, address, "give --tls-dir, or listen on 127.0.0.1")
}

// CheckLoopback returns a usage error unless only this machine can reach the address of a flag. An empty address passes,
// because it turns the listener off.
func CheckLoopback(flag, address, remedy string) error {
	if address == "" {
		return nil
	}
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return fmt.Errorf("%w: --%s %s: %w", ErrUsage, flag, address, err)
	}
	if !resolved.IP.IsLoopback() {
		return fmt.Errorf("%w: --%s %s can be reached from other machines: %s", ErrUsage, flag, address, remedy)
	}
	return nil
}
