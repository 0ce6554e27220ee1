package docs

import (
	"os"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// healthCheck returns the script for Argo CD, as docs/reference/kubernetes.md has it.
func healthCheck(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/reference/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, script, found := strings.Cut(string(page), "resource.customizations.health.countinghouse.io_InstrumentShard: |\n")
	if script, _, _ = strings.Cut(script, "```"); !found {
		t.Fatal("docs/reference/kubernetes.md has no health check for Argo CD")
	}
	return script
}

// argoState returns an interpreter as restricted as Argo CD's: no string library, and os only through require.
func argoState(t *testing.T) *lua.LState {
	t.Helper()
	l := lua.NewState()
	if err := l.DoString(`package.loaded.os = {time = os.time, date = os.date}; os, string, math, io = nil`); err != nil {
		t.Fatal(err)
	}
	return l
}

// Argo CD runs the script with the same interpreter, and takes what it returns.
func TestArgoCDUnderstandsShards(t *testing.T) {
	script := healthCheck(t)
	const metadata = "metadata = {generation = 3}, "
	condition := func(kind, status string) string {
		return `{type = "` + kind + `", status = "` + status + `", message = "` + kind + ` says why"}`
	}
	checked := func(ago time.Duration) string {
		return metadata + `status = {checked = "` + time.Now().Add(-ago).UTC().Format(time.RFC3339) + `", `
	}
	recent := checked(v1.StatusLifetime - 30*time.Second)
	unavailable := func(bootstrapped, reason string) string {
		return recent + "observedGeneration = 3, bootstrapped = " + bootstrapped + ", conditions = {" + condition("Ready", "False") +
			`, {type = "Available", status = "False", reason = "` + reason + `", message = "` + reason + `"}}}`
	}
	for _, c := range []struct{ object, status, message string }{
		{metadata, "Progressing", "the operator has not seen the latest change"},
		{metadata + "status = {}", "Progressing", "the operator has not seen the latest change"},
		{recent + "observedGeneration = 2, conditions = {" + condition("Ready", "True") + "}}", "Progressing", "the operator has not seen the latest change"},
		{recent + "observedGeneration = 3, conditions = {" + condition("Ready", "True") + "}}", "Healthy", "Ready says why"},
		{recent + "observedGeneration = 3, conditions = {" + condition("Ready", "False") + ", " + condition("Stalled", "False") + "}}", "Progressing", "Ready says why"},
		{recent + "observedGeneration = 3, conditions = {" + condition("Ready", "False") + ", " + condition("Stalled", "True") + "}}", "Degraded", "Stalled says why"},
		{unavailable("true", "NoLeader"), "Degraded", "NoLeader"},
		{unavailable("false", "NoLeader"), "Progressing", "Ready says why"},
		{unavailable("true", string(v1.RestoreRunning)), "Progressing", "Ready says why"},
		{unavailable("true", v1.ReasonHibernated), "Suspended", v1.ReasonHibernated},
		{"spec = {paused = true}, " + recent + "observedGeneration = 3, conditions = {" + condition("Ready", "False") + "}}", "Suspended", "Ready says why"},
		{checked(v1.StatusLifetime+2*time.Second) + "observedGeneration = 3, conditions = {" + condition("Ready", "True") + "}}", "Unknown", "no operator has looked for 5 minutes"},
	} {
		l := argoState(t)
		if err := l.DoString("obj = {" + c.object + "}"); err != nil {
			t.Fatal(err)
		}
		if err := l.DoString(script); err != nil {
			t.Fatal(err)
		}
		health, ok := l.Get(-1).(*lua.LTable)
		if !ok {
			t.Fatalf("%s: the script returns %v", c.object, l.Get(-1))
		}
		if status, message := health.RawGetString("status").String(), health.RawGetString("message").String(); status != c.status || message != c.message {
			t.Errorf("%s: %s, %s; want %s, %s", c.object, status, message, c.status, c.message)
		}
		l.Close()
	}
}
