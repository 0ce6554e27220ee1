package localuser

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/testkit/otheruser"
)

func TestOnlyTheNamedUsersReachAServer(t *testing.T) {
	stranger := otheruser.Dialer(t)
	for allowed, want := range map[string]string{"1": "--allow-user", "1,4321": "welcome", "all": "welcome"} {
		var users Users
		if err := users.Set(allowed); err != nil {
			t.Fatal(err)
		}
		open, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l := users.Only(open, slog.New(slog.DiscardHandler))
		defer l.Close()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				io.WriteString(conn, "welcome")
				conn.Close()
			}
		}()
		for dialer, want := range map[*net.Dialer]string{stranger: want, new(net.Dialer): "welcome"} {
			conn, err := dialer.DialContext(t.Context(), "tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			got, _ := io.ReadAll(conn)
			conn.Close()
			if !strings.Contains(string(got), want) {
				t.Errorf("with %s, a caller reads %q, not %s", allowed, got, want)
			}
		}
	}
}
