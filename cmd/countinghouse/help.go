package main

import "github.com/countinghouse/countinghouse/internal/cli/help"

var helpLayout = help.Layout{
	Commands: []help.Group{
		{Title: "Start here", Names: []string{"up", "import", "playground"}},
		{Title: "Read records", Names: []string{"tail", "get", "scan"}},
		{Title: "Check health", Names: []string{"status", "verify", "journal", "probe"}},
		{Title: "Run one part", Names: []string{"sidecar", "feed", "cluster", "subscriber"}},
		{Title: "Run a market on our exchange", Names: []string{"account", "order", "participant", "halt", "settle", "close-outs", "bust", "instruments"}},
		{Title: "Change a cluster", Names: []string{"move", "assign", "handover", "retire", "forget", "new-key", "revoke"}},
		{Title: "Repair and restore", Names: []string{"replace-member", "recover", "takeover", "site", "lake", "restore"}},
		{Title: "Test and measure", Names: []string{"demo", "replay"}},
	},
	Examples: map[string]string{
		"up":             "--dir data",
		"import":         "--dir data BTCUSDT-trades-2025-01.zip",
		"playground":     "",
		"tail":           "--server 127.0.0.1:7070 -f",
		"status":         "--shards data/shards.yaml",
		"sidecar":        "--engine spot --dir writer --shards shards.yaml",
		"account":        "open 100 --deposit 1000000 --exchange 127.0.0.1:7070",
		"order":          "buy 1 IF2501 --price 3900 --account 100 --exchange 127.0.0.1:7070",
		"move":           "IF2501 --to s2 --shards shards.yaml",
		"replace-member": "s1-2 s1-3=host3:7001 --shards shards.yaml",
		"demo":           "",
	},
}
