package program

import (
	"errors"
	"testing"

	"github.com/spf13/pflag"
)

func TestOnlyLoopbackNeedsNoTLS(t *testing.T) {
	for address, passes := range map[string]bool{
		"": true, "127.0.0.1:0": true, "127.8.9.10:7070": true, "[::1]:7070": true, "localhost:7070": true,
		":7070": false, "0.0.0.0:7070": false, "[::]:7070": false, "192.0.2.1:7070": false, "7070": false,
	} {
		err := CheckEncrypted("listen", address, "")
		if errors.Is(err, ErrUsage) == passes {
			t.Errorf("%q: %v", address, err)
		}
	}
	if err := CheckEncrypted("listen", ":7070", "tls"); err != nil {
		t.Errorf("with certificates: %v", err)
	}
}

func TestTheFlagOrTheVariableAllowsAnOpenAddress(t *testing.T) {
	for _, c := range []struct {
		variable string
		args     []string
		passes   bool
	}{
		{},
		{args: []string{"--insecure"}, passes: true},
		{variable: "true", passes: true},
		{variable: "false"},
		{variable: "no"},
		{variable: "true", args: []string{"--insecure=false"}},
	} {
		t.Setenv(InsecureVariable, c.variable)
		var insecure Insecure
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		insecure.Bind(fs)
		if err := fs.Parse(c.args); err != nil {
			t.Fatal(err)
		}
		err := insecure.Check("listen", ":7070", "")
		if (err == nil) != c.passes {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
