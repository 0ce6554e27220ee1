package command

import "github.com/countinghouse/countinghouse/internal/cli/help"

var helpLayout = help.Layout{
	Flags: []help.Group{
		{Title: "Basics", Names: []string{"shards", "outbox", "instruments", "listen", "tls-dir", "insecure", "allow-user", "cluster"}},
		{Title: "Standby", Names: []string{"partner", "takeover-after", "standby", "readers-listen"}},
		{Title: "Second site", Names: []string{"other-site", "other-site-tls-dir", "replica"}},
		{Title: "Logs and metrics", Names: []string{"metrics-listen", "log-level", "log-format"}},
		{Title: "Start and stop", Names: []string{"init", "storage-wait", "offline-after", "stop-grace", "close-wait"}},
		{Title: "Backup and checkpoints", Names: []string{"exporter", "checkpoints-from", "checkpoint-every"}},
		{Title: "Limits", Names: []string{"quota", "policy", "headroom-records", "segment-records", "live-orders-max", "connections-max"}},
		{Title: "Journal", Names: []string{"journal-bytes", "journal-keep"}},
		{Title: "Delivery to the shards", Names: []string{"preset", "batch-size", "linger", "window", "subscriber", "dial-from"}},
		{Title: "Repairs that can lose records", Names: []string{"accept-loss", "displace"}},
	},
}
