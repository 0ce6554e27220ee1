package localcluster

import (
	"bufio"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// listenState is TCP_LISTEN in /proc/net/tcp.
const listenState = "0A"

// lineBytes is room for one line of that table.
const lineBytes = 192

// listens reports whether the process itself listens on the port of the address.
// Connecting to the port would not show this: another process may listen there, and this
// one is about to fail.
func listens(pid int, address string) (bool, error) {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return false, err
	}
	links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		return false, err
	}
	sockets := map[string]bool{} // by inode
	for _, link := range links {
		target, _ := os.Readlink(link) // the process may have closed it
		if inode, is := strings.CutPrefix(target, "socket:["); is {
			sockets[strings.TrimSuffix(inode, "]")] = true
		}
	}
	if len(sockets) == 0 {
		return false, nil
	}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		if found, err := listensIn(table, ap.Port(), sockets); found || err != nil && !os.IsNotExist(err) {
			return found, err
		}
	}
	return false, nil
}

// listensIn reports whether one of the sockets listens on the port.
//
// Linux lists the listening sockets first. For the others it walks a large hash table, which takes tens of
// milliseconds. So listensIn reads a line at a time, and stops before that.
func listensIn(table string, port uint16, sockets map[string]bool) (bool, error) {
	f, err := os.Open(table)
	if err != nil {
		return false, err
	}
	defer f.Close()
	suffix := fmt.Sprintf(":%04X", port)
	lines := bufio.NewScanner(f)
	lines.Buffer(make([]byte, lineBytes), bufio.MaxScanTokenSize)
	lines.Scan() // the heading
	for lines.Scan() {
		// sl local_address rem_address st queues timer retransmits uid timeout inode …
		fields := strings.Fields(lines.Text())
		if len(fields) <= 9 || fields[3] != listenState {
			break
		}
		if strings.HasSuffix(fields[1], suffix) && sockets[fields[9]] {
			return true, nil
		}
	}
	return false, lines.Err()
}
