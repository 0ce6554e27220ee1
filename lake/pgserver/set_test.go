package pgserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/internal/pgtest"
	"github.com/countinghouse/countinghouse/lake/query"
)

// sessionSteps are separated by lines and by " | ". Values of parameters follow " <- ". "prepared" reads app.account.
const sessionSteps = `prepared | select current_setting('app.account', true) | set app.account = '2' | prepared | show app.account
set App.Account to -3 | prepared | set app.account = 'default' | prepared | set app.account = Word | prepared | reset app.account | prepared
set statement_timeout = 88888 | begin | set local statement_timeout = 77777 | show statement_timeout | commit | show statement_timeout
begin | set application_name = 'a' | set app.account = 4 | rollback | prepared | set local app.account = 5 | prepared
begin | set app.account = 6 | set local app.account to default | prepared | commit | prepared | set app.account = 7; select nothing | prepared
begin | savepoint a | reset all | prepared | rollback to a | prepared | release b | rollback to b | rollback to a | discard all | commit
savepoint a | rollback to a | commit and chain | discard temp | discard plans | discard sequences | discard this | prepared | deallocate none_such
select set_config('TimeZone', $1, false) <- Asia/Tokyo | show time zone | select current_setting($1) <- timezone | select current_setting('time' || 'zone')
select pg_settings.setting from pg_catalog.pg_settings where lower(name) = 'timezone' | select set_config('timezone', 'Nowhere', false)
begin | select set_config($1, $2, $3), current_setting('app.account') <- app.account <- it's <- true | prepared | commit | prepared
select set_config('app.account', '8', false) where false | prepared | select set_config('app.account', null, false) | prepared
set timezon = 'UTC' | reset timezon | select current_setting('timezon') | set statement_timeout = -1 | set app.account = 1 + 1
set work_mem = '64MB' | show work_mem | set lock_timeout = 0 | set enable_seqscan = off | set datestyle = iso | set names 'utf8' | set schema 'public'
set lock_timeout = 120000 | show lock_timeout | set lock_timeout = 'soon' | set idle_timeout = 1 | show idle_session_timeout
set idle_in_transaction_session_timeout = '600s' | show idle_in_transaction_session_timeout | set search_path = "$user", other, public | show search_path
select set_config('app.' || 'account', (4 + 5)::text, false) | prepared
begin isolation level serializable | select 1 | set transaction_isolation = 'read committed' | rollback | show transaction isolation level
set session authorization default; reset role; reset all; close all; unlisten *; discard sequences; discard temp | prepared | deallocate all | prepared | discard all`

// compareSessions expects the same rows, tags, error codes and reports from both servers.
func compareSessions(t *testing.T, ours *pgconn.PgConn, postgres *pgtest.Answers) {
	prepare := func(conn *pgconn.PgConn) {
		for name, text := range map[string]string{"prepared": "select current_setting('app.account')", "never run": "select set_config('app.account', '1', false)"} {
			if _, err := conn.Prepare(t.Context(), name, text, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	prepare(ours)
	postgres.Prepare(prepare)
	for i, step := range strings.Split(strings.ReplaceAll(sessionSteps, "\n", " | "), " | ") {
		want := pgtest.Ask(t, postgres, step, func(theirs *pgconn.PgConn) string { return outcome(t, theirs, step) })
		if got := outcome(t, ours, step); got != want {
			t.Errorf("step %d, %s: %s, want %s", i, step, got, want)
		}
	}
	for _, refused := range []string{
		"set role auditor", "set session authorization auditor", "set transaction snapshot '1'", "set transform_null_equals = on", "set datestyle = german",
		"set search_path = other", "set search_path = ''", "set search_path = information_schema, public", "set transaction_timeout = 1", "set temp_file_limit = 1",
		"set standard_conforming_strings = off", "set is_superuser = on", "commit prepared 'a'", "select set_config('app.a', instrument, false) from terms",
		"select case when false then set_config('app.a', '1', false) end", "set app.a = '" + strings.Repeat("a", settingBytesMax) + "'",
	} {
		if _, err := ours.Exec(t.Context(), refused).ReadAll(); err == nil {
			t.Errorf("%.60s is accepted", refused)
		}
	}
}

func outcome(t *testing.T, conn *pgconn.PgConn, step string) string {
	var r *pgconn.Result
	switch parts := strings.Split(step, " <- "); {
	case step == "prepared":
		r = conn.ExecPrepared(t.Context(), step, nil, nil, nil).Read()
	case len(parts) > 1:
		var values [][]byte
		for _, value := range parts[1:] {
			values = append(values, []byte(value))
		}
		r = conn.ExecParams(t.Context(), parts[0], values, nil, nil, nil).Read()
	default:
		all, err := conn.Exec(t.Context(), step).ReadAll()
		r = &pgconn.Result{Err: err}
		if err == nil {
			r = all[len(all)-1]
		}
	}
	answer := fmt.Sprintf("%q %s", r.Rows, r.CommandTag)
	if r.Err != nil {
		answer = codeOf(r.Err)
	}
	return fmt.Sprintf("%s, state %c, in %s as %q", answer, conn.TxStatus(), conn.ParameterStatus("TimeZone"), conn.ParameterStatus("application_name"))
}

func testIdleTimeouts(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	for statements, want := range map[string]string{
		"set idle_in_transaction_session_timeout = 1; set idle_session_timeout = 20":        "57P05",
		"set idle_in_transaction_session_timeout = 20; set idle_session_timeout = 1; begin": "25P03",
	} {
		_, client := startUp[*pgproto3.ReadyForQuery](t, address)
		client.Send(&pgproto3.Query{String: statements})
		await[*pgproto3.ReadyForQuery](t, client)
		m, err := client.Receive()
		if last, ok := m.(*pgproto3.ErrorResponse); !ok || last.Code != want {
			t.Errorf("%s: got %v, %v, want %s", statements, m, err, want)
		}
	}
}

// Drivers learn the types of set_config's parameters, and a setting can stand where DuckDB needs a constant.
func testSettingsAsValues(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	for value, want := range map[string]string{"%Y": "2020", "%m": "03"} {
		if _, err := conn.Exec(t.Context(), "select set_config($1, $2, $3)", "app.format", value, false); err != nil {
			t.Fatal(err)
		}
		var got string
		err := conn.QueryRow(t.Context(), "select strftime(date '2020-03-01', current_setting('app.format'))").Scan(&got)
		if got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}
