package session

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// echo answers as the application of the acceptance definitions does.
type echo struct{ application }

func (e *echo) Take(m wire.Message, _ time.Duration) {
	if kind := m.Get(tags.MsgType); kind != "D" {
		e.Report("j", wire.Body("45="+m.Get(tags.MsgSeqNum)+"\x01372="+kind+"\x01380=3\x01"))
		return
	}
	e.Report("D", RouteBack(m))
}

// virtual returns a server without a listener, for a test in virtual time.
func virtual(compID string) *Server {
	return New(Config{
		CompID: compID, Log: slog.New(slog.DiscardHandler), Refused: func(string) {},
		Login: func(*tls.ConnectionState, wire.Message) (*Login, error) {
			return &Login{Valid: func() error { return nil }}, nil
		},
		Begin: func(s *Session) Application { return &echo{application{Session: s}} },
	})
}

func pipeTo(t *testing.T, s *Server) *peer {
	ours, theirs := net.Pipe()
	ours.SetDeadline(time.Now().Add(time.Hour))
	s.enter(theirs)
	go func() {
		defer s.leave(theirs)
		s.serve(theirs)
	}()
	t.Cleanup(func() { ours.Close() })
	return &peer{ours, t, wire.NewReader(ours, 1<<20), "THEM"}
}

// Each of QuickFIX's acceptance definitions passes, unless docs/reference/fix-protocol.md says why it does not.
func TestAcceptanceDefinitions(t *testing.T) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/quickfixgo/quickfix").Output()
	files, _ := filepath.Glob(filepath.Join(string(bytes.TrimSpace(dir)), "_test/definitions/server/fix44/*.def"))
	page, errPage := os.ReadFile("../../../docs/reference/fix-protocol.md")
	if err = cmp.Or(err, errPage); err != nil {
		t.Fatal(err)
	}
	passed := 0
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".def")
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) { err = play(t, string(script)) })
		if listed := bytes.Contains(page, []byte("`"+name+"`")); listed != (err != nil) {
			t.Errorf("%s: %v; listed as an exception: %t", name, err, listed)
		} else if !listed {
			passed++
		}
	}
	if claim := fmt.Sprintf("%d of the %d", passed, len(files)); !bytes.Contains(page, []byte(claim)) {
		t.Errorf("docs/reference/fix-protocol.md does not say that %s pass", claim)
	}
}

var (
	stepOfScript = regexp.MustCompile(`(?m)^([iIeE])(?:(\d),)?([^\r\n]+)`)
	timeInScript = regexp.MustCompile(`<TIME[^>]*>`)
)

// play returns the first difference from a definition.
func play(t *testing.T, script string) (err error) {
	var server *Server
	peers := map[string]*peer{}
	for _, step := range stepOfScript.FindAllStringSubmatch(script, -1) {
		verb, name, text := step[1], step[2], strings.TrimSpace(step[3])
		switch p := peers[name]; {
		case text == "CONNECT":
			if len(peers) == 0 { // QuickFIX's test server forgets a session at its end
				server = virtual("ISLD")
			}
			peers[name] = pipeTo(t, server)
		case verb == "I":
			p.Write(completed(text))
		case verb == "E":
			err = p.expect(text)
		default:
			if verb == "e" {
				err = p.expectEnd()
			}
			p.Close()
			delete(peers, name)
		}
		if err != nil {
			return fmt.Errorf("%q: %w", step[0], err)
		}
	}
	return nil
}

// completed fills in a message's times, and the BodyLength and CheckSum that it lacks.
func completed(text string) []byte {
	text = timeInScript.ReplaceAllStringFunc(text, func(s string) string {
		seconds, _ := strconv.Atoi(strings.Trim(s, "<TIME>"))
		return time.Now().UTC().Add(time.Duration(seconds) * time.Second).Format("20060102-15:04:05")
	})
	text, given, _ := strings.Cut(strings.TrimSuffix(text, "\x01"), "\x0110=")
	text += "\x01"
	if begin, body, _ := strings.Cut(text, "\x01"); !strings.Contains(text, "\x019=") {
		text = fmt.Sprintf("%s\x019=%d\x01%s", begin, len(body), body)
	}
	var sum byte
	for _, b := range []byte(text) {
		sum += b
	}
	return []byte(text + "10=" + cmp.Or(given, fmt.Sprintf("%03d", sum)) + "\x01")
}

// expect compares the next message's session fields.
func (p *peer) expect(text string) error {
	want := map[int]string{}
	for field := range strings.SplitSeq(text, "\x01") {
		name, value, _ := strings.Cut(field, "=")
		tag, _ := strconv.Atoi(name)
		want[tag] = value
	}
	got, err := p.in.Read()
	if err == nil && got.Get(tags.MsgType) == "4" && got.Get(tags.MsgSeqNum) == want[tags.MsgSeqNum] && got.Get(tags.NewSeqNo) != want[tags.NewSeqNo] {
		want[tags.MsgSeqNum] = got.Get(tags.NewSeqNo) // the gap's last number is filled separately
		got, err = p.in.Read()
	}
	for _, tag := range []int{35, 34, 7, 16, 36, 43, 45, 108, 112, 123, 141, 371, 372, 373, 380, 115, 116, 128, 129, 144, 145} {
		ownChoice := tag == tags.TestReqID && want[tags.MsgType] == "1" || tag == tags.RefTagID && want[tag] == ""
		if err == nil && !ownChoice && got.Get(tag) != want[tag] {
			err = fmt.Errorf("tag %d differs in %v", tag, got)
		}
	}
	return err
}

// expectEnd waits for a disconnect. A Heartbeat may be due before it, and a Logout may say why.
func (p *peer) expectEnd() error {
	got, err := p.in.Read()
	for _, kind := range []string{"0", "5"} {
		if got.Get(tags.MsgType) == kind {
			got, err = p.in.Read()
		}
	}
	if err == nil || os.IsTimeout(err) {
		return fmt.Errorf("%v instead of the end", got)
	}
	return nil
}
