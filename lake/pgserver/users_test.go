package pgserver

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
)

func testOtherUsers(t *testing.T, e *query.Engine) {
	dialer := otheruser.Dialer(t)
	passwords, owner := passwordFile(t, map[string]string{"reader": "secret"}), localuser.Users{uint32(os.Geteuid())}
	const in = "<nil>"
	for _, c := range []struct {
		rules    access.Rules
		isOther  bool
		password string
		want     string
	}{
		{access.Rules{}, true, "", "--allow-user"},
		{access.Rules{Users: localuser.Users{otheruser.ID}}, true, "", in},
		{access.Rules{Unencrypted: true}, true, "", in},
		{access.Rules{Passwords: passwords}, false, "wrong", "password is wrong"},
		{access.Rules{Passwords: passwords, Users: owner}, false, "", in},
		{access.Rules{Passwords: passwords, Users: owner}, true, "wrong", "password is wrong"},
		{access.Rules{Passwords: passwords, Users: owner}, true, "secret", in},
	} {
		_, address := serve(t, e, Config{Access: c.rules})
		config, err := pgconn.ParseConfig("postgres://reader@" + address + "/" + databaseName + "?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		config.Password = c.password
		if c.isOther {
			config.DialFunc = dialer.DialContext
		}
		conn, err := pgconn.ConnectConfig(t.Context(), config)
		if err == nil {
			conn.Close(t.Context())
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
