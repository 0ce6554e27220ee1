package playground

import (
	"fmt"

	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// running is a process that can be killed.
type running struct {
	Name string `json:"name"`
	PID  int    `json:"pid"`
}

// print prints the addresses, the guest's credentials and the process ids.
func (p *playground) print() error {
	var all []running
	for _, k := range p.kept() {
		all = append(all, running{k.name, k.pid()})
	}
	at := p.gateway.Address()
	if p.out.Format == output.JSON {
		return p.out.JSON(map[string]any{"page": "http://" + at + "/", "http": "http://" + at, "grpc": at, "fix": p.fix, "account": Guest, "futures": p.bot, "processes": all})
	}
	p.out.Table([]string{"", ""}, [][]string{
		{"page", "http://" + at + "/"},
		{"REST", "http://" + at + "/v1/instruments, described in http://" + at + "/openapi.yaml"},
		{"gRPC", at},
		{"FIX 4.4", p.fix + ", see docs/clients/fix.md"},
		{"your account", fmt.Sprint(Guest)},
		{"for ccxt", "http://" + at + "/fapi and ws://" + at + "/ws, see docs/clients/bots.md"},
		{"its API key", p.bot.Key},
		{"its secret", p.bot.Secret},
	})
	p.out.Line("\nKill one, and watch the page. It is started again after %v.", restartAfter)
	var rows [][]string
	for _, one := range all {
		rows = append(rows, []string{one.Name, fmt.Sprintf("kill -9 %d", one.PID)})
	}
	p.out.Table([]string{"", ""}, rows)
	p.out.Line("\nCtrl-C ends all.")
	return nil
}
