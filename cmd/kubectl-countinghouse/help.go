package main

import "github.com/countinghouse/countinghouse/internal/cli/help"

var helpLayout = help.Layout{
	Commands: []help.Group{
		{Title: "Start here", Names: []string{"status", "verify", "plan"}},
		{Title: "Change shards", Names: []string{"move", "drain", "rebalance", "transfer-leader", "restart", "hibernate"}},
		{Title: "Run a market on our exchange", Names: []string{"page", "account", "order", "halt", "settle", "close-outs", "bust"}},
		{Title: "Repair", Names: []string{"report", "fence", "recover", "site", "revoke", "forget"}},
	},
	Examples: map[string]string{
		"status": "--namespace trading",
		"verify": "futures",
		"plan":   "-f futures.yaml",
		"move":   "IF2501 --to index",
		"settle": "--dry-run",
		"report": "",
	},
}
