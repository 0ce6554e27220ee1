package layout

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/countinghouse/countinghouse/"

// public is the name of the module's root package in the table.
const public = "."

// everywhere may be imported by all packages.
var everywhere = []string{"internal/cli/bom", "internal/system/localuser", "internal/cli/shell", "internal/system/sleep", "internal/calls/patience", "internal/recovery/task", "internal/recovery/fact", "internal/recovery/feature", "internal/recovery/history/lineage"}

// allowed lists, for each of our packages, which others of ours its code (not its
// tests) may import. A name that ends in "/" stands for all below it.
var allowed = map[string][]string{
	"version":                           {},
	"internal/checks/layout":            {},
	"internal/checks/compat":            {},
	"internal/checks/docs":              {},
	"internal/testkit/apiserver":        {"internal/testkit/apiserver/binaries", "internal/testkit/long"},
	"internal/testkit/apiserver/":       {"internal/testkit/apiserver/binaries"},
	"internal/calls/revocation":         {},
	"internal/cli/shell":                {},
	"internal/cli/bom":                  {},
	"internal/cli/help":                 {},
	"internal/testkit/helptest":         {"internal/cli/help"},
	"internal/cli/output":               {},
	"internal/recovery/task":            {},
	"internal/calls/patience":           {},
	"internal/recovery/fact":            {},
	"internal/testkit/anyevent":         {"exchange/clientid", "feedpb", "internal/writer/decimal", "record", "sidecarpb"},
	"internal/testkit/combinations":     {},
	"internal/recovery/feature":         {"record"},
	"internal/recovery/history/lineage": {},
	"internal/system/sleep":             {},
	"internal/calls/keys":               {"identity", "internal/system/atomicfile", "internal/system/followed"},
	"internal/calls/scram":              {},
	"internal/system/followed":          {},
	"internal/writer/up/access":         {"exchange/outbox/files", "identity", "internal/calls/keys", "internal/calls/scram", "internal/system/atomicfile"},
	"internal/calls/connlimit":          {"identity"},
	"internal/recovery/pairrules":       {},
	"internal/cli/desk":                 {"internal/shards/placement", "internal/cli/table", "exchange/exchangepb", "identity", "internal/cli/output", "internal/cli/program"},
	"internal/recovery/lakehead":        {"record", "exchange/exchangepb", "identity", "storagenode/client"},
	"internal/recovery/presence":        {"storagenode/storagepb"},
	"internal/system/hugepages":         {},
	"internal/system/wallclock":         {},
	"internal/shards/clusters":          {"record", "storagenode/client", "internal/system/atomicfile", "internal/cli/yamlfile"},
	"internal/shards/mapedit":           {"internal/system/atomicfile", "internal/cli/yamlfile", "storagenode/client"},
	"internal/writer/catalog":           {"record", "storagenode/client", "storagenode/rpcerr"},
	"internal/shards/health":            {"storagenode/storagepb"},
	"internal/shards/placement":         {"record"},
	"internal/system/prefetch":          {},
	"internal/system/localuser":         {},
	"internal/system/socket":            {},
	"internal/testkit/otheruser":        {},
	"internal/system/pod":               {},
	"internal/system/ports":             {},
	"internal/testkit/testlog":          {},
	"internal/cli/program":              {"internal/cli/output"},
	"internal/system/atomicfile":        {},
	"internal/cli/bookmark":             {"internal/system/atomicfile"},
	"internal/cli/table":                {},
	"internal/cli/table/parquetrows":    {},
	"internal/cli/yamlfile":             {},
	"internal/testkit/testrun":          {"internal/cli/program", "internal/testkit/long", "internal/testkit/sweep"},
	"record":                            {},
	"identity":                          {"internal/calls/revocation", "internal/system/atomicfile"},
	"identity/identitytest":             {"identity", "controllers/certificates"},
	"storagenode/storagepb":             {"record"},
	"storagenode/rpcerr":                {"storagenode/storagepb"},
	"storagenode/codec":                 {"record", "storagenode/storagepb"},
	"storagenode/hosts":                 {"internal/system/socket", "internal/system/pod"},
	"storagenode/durable":               {"internal/system/atomicfile", "record"},
	"storagenode/directio":              {},
	"storagenode/wal":                   {"record", "storagenode/directio"},
	"storagenode/stablestore":           {"record", "internal/system/atomicfile"},
	"storagenode/sstable":               {"record", "storagenode/directio", "storagenode/durable"},
	"storagenode/internal/nearby":       {"storagenode/storagepb"},
	"storagenode/internal/finding":      {"record", "storagenode/rpcerr", "storagenode/storagepb"},
	"storagenode/store/memtable":        {"storagenode/internal/finding", "record", "storagenode/sstable"},
	"storagenode/store/sharddir":        {"record", "storagenode/durable", "storagenode/sstable"},
	"storagenode/store":                 {"storagenode/internal/finding", "storagenode/internal/scrub", "record", "storagenode/durable", "storagenode/rpcerr", "storagenode/sstable", "storagenode/storagepb", "storagenode/store/memtable", "storagenode/store/sharddir"},
	"storagenode/datadir":               {"record", "storagenode/durable", "storagenode/store/sharddir"},
	"storagenode/disk":                  {"storagenode/durable"},
	"storagenode/raftlogger":            {},
	"storagenode/raftlog":               {"record", "storagenode/disk", "storagenode/durable", "storagenode/wal"},
	"storagenode/snapshots":             {"storagenode/raftlog", "storagenode/internal/scrub", "record", "storagenode/disk", "storagenode/durable", "storagenode/rpcerr", "storagenode/storagepb", "storagenode/store", "storagenode/store/sharddir"},
	"storagenode/statemachine":          {"storagenode/raftlog", "storagenode/storagepb", "record", "storagenode/datadir", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/store", "storagenode/store/sharddir", "storagenode/store/memtable"},
	"storagenode/transport":             {"internal/calls/connlimit", "storagenode/hosts", "storagenode/codec", "storagenode/raftlog", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/storagepb"},
	"storagenode/replica":               {"internal/system/wallclock", "storagenode/internal/scrub", "storagenode/durable", "storagenode/store/sharddir", "storagenode/internal/leadrule", "storagenode/internal/boltlog", "storagenode/sharedcall", "record", "storagenode/datadir", "storagenode/disk", "storagenode/raftlog", "storagenode/raftlogger", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/stablestore", "storagenode/statemachine", "storagenode/storagepb", "storagenode/store", "storagenode/transport", "storagenode/verify", "storagenode/wal"},
	"storagenode/sharedcall":            {},
	"storagenode/verify":                {"record", "storagenode/internal/boltlog", "storagenode/datadir", "storagenode/raftlog", "storagenode/snapshots", "storagenode/stablestore", "storagenode/store/sharddir", "storagenode/wal"},
	"storagenode":                       {"storagenode/internal/nearby", "storagenode/internal/finding", "storagenode/hosts", "storagenode/internal/tunnel", "internal/shards/move/pull", "storagenode/client", "internal/calls/connlimit", "internal/recovery/journal/frame", "identity", "record", "storagenode/codec", "storagenode/rpcerr", "storagenode/replica", "storagenode/statemachine", "storagenode/storagepb", "storagenode/store", "storagenode/store/memtable", "storagenode/store/sharddir", "storagenode/transport"},
	"storagenode/node":                  {"internal/system/pod", "internal/cli/program", "identity", "record", "storagenode", "storagenode/datadir", "storagenode/replica", "version", "internal/shards/member"},
	"internal/shards/census":            {"internal/system/wallclock", "storagenode/client", "storagenode/storagepb"},
	"storagenode/client":                {"internal/system/socket", "storagenode/internal/nearby", "internal/calls/detour", "storagenode/internal/leadrule", "storagenode/internal/tunnel", "internal/shards/placement", "internal/recovery/journal/frame", "internal/cli/yamlfile", "storagenode/hosts", "identity", "record", "storagenode/codec", "storagenode/rpcerr", "storagenode/storagepb"},
	"storagenode/client/mapfile":        {"internal/shards/placement", "internal/system/atomicfile", "storagenode/client"},

	"storagenode/internal/leadrule":         {},
	"storagenode/internal/tunnel":           {"storagenode/storagepb"},
	"storagenode/internal/scrub":            {"record", "storagenode/directio", "storagenode/durable"},
	"storagenode/internal/boltlog":          {"record", "storagenode/datadir", "storagenode/durable", "storagenode/raftlog", "storagenode/statemachine", "storagenode/wal"},
	"exchange/internal/firstrelease":        {"record", "exchange/account", "exchange/order", "exchange/snapshot"},
	"internal/recovery/journal/frame":       {"record"},
	"internal/recovery/journal/journaltest": {"internal/recovery/journal", "record", "storagenode/client"},
	"internal/recovery/journal":             {"internal/recovery/task", "storagenode/rpcerr", "internal/recovery/journal/frame", "record", "storagenode/client", "storagenode/storagepb"},
	"internal/shards/move/pull":             {"record", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/shards/move":                  {"record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/testkit/sim":                  {"internal/calls/outcome", "internal/calls/batch", "exchange/request", "exchange/risk", "internal/writer/engine", "internal/recovery/sites", "exchange/checkpoint", "exchange/core", "exchange/exchangepb", "exchange/gateway", "exchange/loss", "exchange/order", "exchange/rebuild", "exchange/statefile", "internal/recovery/history", "internal/recovery/journal", "internal/recovery/journal/frame", "internal/shards/move/pull", "internal/recovery/pairrules", "internal/recovery/presence", "internal/recovery/succession", "internal/recovery/succession/pairing", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/recovery/sites":               {"exchange/exchangepb", "internal/recovery/history", "internal/recovery/history/whole", "internal/recovery/journal", "internal/recovery/journal/frame", "internal/recovery/presence", "internal/recovery/succession", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/recovery/sites/host":          {"exchange", "exchange/exchangepb", "internal/recovery/history", "feedpb", "identity", "internal/calls/author", "internal/calls/feed", "internal/recovery/presence", "internal/cli/program", "internal/recovery/sites", "internal/recovery/succession", "record", "storagenode/client", "storagenode/client/mapfile", "storagenode/storagepb"},
	"internal/testkit/twosites":             {public, "exchange/exchangepb", "feedpb", "internal/system/ports", "internal/recovery/sites/host", "lab/localcluster", "lab/netfault", "record"},
	"internal/testkit/sim/simulate":         {"internal/cli/program", "internal/testkit/sim"},
	"exchange/internal/closing":             {"record", "storagenode/client", "storagenode/rpcerr"},
	"exchange/internal/rejections":          {"record", "exchange/core", "exchange/risk", "exchange/router"},
	"internal/calls/author":                 {"identity", "record"},
	"exchange/internal/countdown":           {"record"},
	"internal/recovery/history/whole":       {"record"},
	"internal/testkit/manual":               {},
	"internal/testkit/samples":              {},
	"internal/testkit/wait":                 {},
	"internal/testkit/testcluster":          {"lab/localcluster", "lab/netfault", "storagenode/node"},
	"internal/shards/member":                {"storagenode", "storagenode/replica"},
	"internal/testkit/sweep":                {},
	"internal/testkit/long":                 {},

	"exchange/internal/bust":          {"record", "exchange/order"},
	"exchange/internal/bust/busttest": {"record", "exchange/internal/bust"},

	"exchange/exchangepb":      {},
	"exchange/access":          {"storagenode/storagepb", "exchange/exchangepb", "identity"},
	"exchange/venues":          {},
	"exchange/calendar":        {"record"},
	"exchange/order":           {"internal/writer/decimal", "internal/cli/yamlfile", "record", "exchange/calendar"},
	"exchange/matching":        {"record", "exchange/order", "internal/system/prefetch"},
	"exchange/internal/cow":    {},
	"exchange/account":         {"record", "exchange/internal/cow", "exchange/order", "internal/system/prefetch"},
	"exchange/risk":            {"record", "exchange/order", "exchange/account"},
	"exchange/frozen":          {"exchange/account", "exchange/matching", "exchange/order"},
	"exchange/outbox/files":    {"record", "internal/system/atomicfile", "internal/system/kernel"},
	"exchange/outbox":          {"record", "exchange/outbox/files", "exchange/outbox/bell", "internal/system/atomicfile", "internal/system/kernel", "exchange/outbox/seal"},
	"exchange/outbox/seal":     {"record"},
	"exchange/outbox/dirwatch": {},
	"exchange/outbox/wakeup":   {},
	"exchange/outbox/bell":     {},
	"internal/system/kernel":   {},
	"exchange/gateway":         {"record", "exchange/calendar", "exchange/order"},
	"exchange/answers":         {"record", "exchange/internal/cow", "exchange/order", "internal/system/prefetch"},
	"exchange/connect":         {"exchange/exchangepb", "identity", "storagenode/hosts"},
	"exchange/trigger":         {"record", "exchange/order"},
	"exchange/participant":     {"record"},
	"exchange/snapshot":        {"record", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/order"},
	"exchange/request":         {"record", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/gateway", "exchange/matching", "exchange/order", "exchange/risk"},
	"exchange/recorded":        {"record", "exchange/market", "exchange/matching", "exchange/order", "exchange/risk"},
	"exchange/market":          {"record", "exchange/account", "exchange/calendar", "exchange/gateway", "exchange/matching", "exchange/order", "exchange/request", "exchange/risk", "exchange/snapshot", "exchange/trigger"},
	"exchange/core": {
		"record", "exchange/answers", "exchange/order", "exchange/account", "exchange/risk", "exchange/matching", "exchange/gateway", "exchange/snapshot",
		"exchange/calendar", "exchange/frozen", "exchange/market", "exchange/participant", "exchange/recorded", "exchange/request", "exchange/trigger", "exchange/internal/firstrelease", "exchange/internal/countdown", "exchange/internal/bust",
	},
	"exchange/phases":                  {"record", "exchange/calendar", "exchange/core", "exchange/order", "exchange/risk", "exchange/router"},
	"exchange/router":                  {"internal/system/wallclock", "record", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/core", "exchange/gateway", "exchange/order", "exchange/risk"},
	"exchange/listing":                 {"internal/system/atomicfile", "record", "exchange/core", "exchange/order", "exchange/risk"},
	"exchange/checkpoint/checkpointpb": {},
	"exchange/checkpoint":              {"internal/system/atomicfile", "record", "exchange/order", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/core", "exchange/checkpoint/checkpointpb"},
	"exchange/rebuild": {
		"internal/recovery/history/whole", "record", "exchange/order", "exchange/account", "exchange/risk", "exchange/matching", "exchange/gateway", "exchange/core",
	},
	"exchange/loss":             {"internal/recovery/succession", "record", "storagenode/client"},
	"exchange/statefile":        {"internal/system/atomicfile", "record", "exchange/rebuild"},
	"internal/recovery/history": {"internal/shards/placement", "internal/recovery/history/", "internal/recovery/task", "record", "exchange/rebuild", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"exchange/subscriber": {
		"internal/calls/detour", "internal/shards/placement", "internal/recovery/journal", "internal/recovery/task", "internal/system/atomicfile", "record", "exchange/outbox", "exchange/outbox/files", "exchange/outbox/dirwatch", "exchange/outbox/wakeup", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"internal/recovery/succession": {
		"internal/recovery/history", "internal/recovery/journal", "internal/recovery/presence", "record", "exchange/checkpoint", "exchange/core", "exchange/gateway", "exchange/outbox", "exchange/rebuild", "exchange/statefile",
		"storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"exchange/held":                         {"internal/recovery/history", "internal/recovery/succession", "internal/shards/placement", "record", "exchange/outbox", "exchange/rebuild", "internal/recovery/history", "exchange/subscriber", "storagenode/client"},
	"exchange":                              {"internal/shards/census", "internal/recovery/history", "internal/recovery/succession", "internal/shards/placement", "internal/recovery/journal", "internal/system/atomicfile", "internal/system/hugepages", "internal/recovery/presence", "internal/system/wallclock", "record", "exchange/", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb", "version"},
	"internal/recovery/succession/pairhost": {"internal/calls/detour", "storagenode/client", "storagenode/storagepb", "exchange", "exchange/exchangepb", "exchange/loss", "exchange/router", "identity", "internal/system/atomicfile", "internal/recovery/succession/pairing", "storagenode/hosts"},
	"internal/recovery/succession/pairing":  {"exchange/exchangepb", "exchange/listing", "exchange/loss", "exchange/rebuild", "internal/recovery/journal", "internal/recovery/pairrules", "internal/recovery/presence", "internal/recovery/succession", "storagenode/rpcerr"},

	"exchange/pair":   {"storagenode/client", "storagenode/storagepb", "internal/recovery/succession/pairhost", "exchange", "exchange/checkpoint", "exchange/exchangepb", "exchange/server", "identity", "internal/recovery/succession/pairing"},
	"exchange/launch": {"exchange/subscriber", "identity", "internal/cli/program"},
	"exchange/command": {
		"internal/cli/help", "internal/recovery/succession/pairhost", "internal/recovery/lakehead", "internal/recovery/sites", "internal/recovery/sites/host", "internal/recovery/succession", "internal/calls/connlimit", "identity", "internal/cli/program", "internal/system/wallclock", "record", "exchange", "exchange/checkpoint", "exchange/core", "exchange/listing", "exchange/gateway", "exchange/launch", "exchange/order", "exchange/pair", "exchange/server",
		"storagenode/client", "storagenode/client/mapfile", "version",
	},
	"exchange/server":         {"internal/calls/hangup", "storagenode/storagepb", "internal/calls/wire", "internal/calls/wire/", "internal/calls/batch", "internal/calls/author", "feedpb", "internal/calls/connlimit", "identity", "record", "exchange", "exchange/", "version", "storagenode/client"},
	"exchange/clientid":       {},
	"exchange/server/quota":   {},
	"exchange/server/typos":   {"exchange/calendar", "exchange/core", "exchange/order", "record"},
	"exchange/server/costs":   {"exchange/exchangepb", "exchange/order", "record"},
	"exchange/server/metrics": {"identity", "exchange", "exchange/exchangepb"},

	"gateways/internal/rest":         {},
	"gateways/internal/earned":       {"exchange/order", "record"},
	"gateways/internal/rest/openapi": {"gateways/internal/rest"},
	"internal/calls/resend":          {"exchange/exchangepb"},
	"internal/calls/wire":            {},
	"internal/calls/hangup":          {},
	"internal/cli/spreadsheet":       {},
	"internal/calls/busts":           {},
	"internal/calls/detour":          {},
	"internal/calls/outcome":         {"exchange/exchangepb", "internal/calls/batch", "internal/calls/resend"},
	"internal/calls/wire/":           {"internal/calls/wire", "sidecarpb", "exchange/exchangepb", "feedpb"},
	"internal/calls/batch":           {"internal/calls/wire", "internal/calls/wire/", "exchange/exchangepb", "internal/calls/resend"},

	"feedpb":                 {},
	"internal/calls/httpapi": {},
	"internal/calls/sqlhttp": {"internal/calls/httpapi", "internal/cli/spreadsheet"},
	"internal/cli/feedcmd":   {"identity", "internal/calls/feed", "internal/cli/output", "internal/cli/program", "internal/shards/clusters", "internal/writer/sidecar"},
	"internal/calls/feed": {
		"internal/calls/keys",
		"internal/calls/busts", "internal/shards/clusters", "internal/recovery/lakehead", "exchange/connect",
		"internal/writer/decimal", "internal/calls/wire", "internal/calls/wire/", "internal/writer/catalog", "internal/recovery/history", "storagenode/client/mapfile", "internal/calls/resend", "feedpb", "identity", "internal/calls/httpapi", "record", "exchange/clientid", "exchange/exchangepb", "exchange/order", "internal/recovery/history",
		"storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},

	"gateways/web/page":        {},
	"gateways/web/watch":       {"gateways/internal/search", "internal/recovery/history", "exchange/exchangepb", "exchange/order", "gateways/listed", "gateways/names", "gateways/tape", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"gateways/internal/final":  {"storagenode/storagepb", "internal/recovery/history", "record", "storagenode/client", "storagenode/rpcerr"},
	"gateways/tape":            {"internal/recovery/history", "gateways/internal/final", "record", "storagenode/client", "storagenode/rpcerr"},
	"gateways/fapi/oneway":     {"exchange/exchangepb", "gateways/fapi/decimal", "gateways/fapi/errcode", "gateways/fapi/params"},
	"gateways/fapi/socket":     {},
	"gateways/fapi/listenkey":  {},
	"gateways/names":           {"exchange/clientid", "record"},
	"gateways/fapi/kinds":      {"exchange/exchangepb"},
	"gateways/fapi/decimal":    {},
	"gateways/fapi/errcode":    {"exchange/exchangepb"},
	"gateways/fapi/params":     {"gateways/fapi/errcode"},
	"gateways/fapi/signature":  {"gateways/fapi/errcode"},
	"gateways/fapi/span":       {"gateways/fapi/errcode", "gateways/fapi/params", "record"},
	"gateways/fapi/prices":     {"exchange/exchangepb", "exchange/order", "exchange/trigger", "gateways/fapi/decimal", "gateways/fapi/kinds", "gateways/listed", "record"},
	"gateways/fapi":            {"internal/shards/placement", "internal/calls/batch", "internal/calls/author", "internal/calls/resend", "gateways/internal/", "exchange/exchangepb", "exchange/order", "gateways/fapi/decimal", "gateways/fapi/errcode", "exchange/clientid", "gateways/fapi/listenkey", "gateways/fapi/kinds", "gateways/fapi/oneway", "gateways/fapi/params", "gateways/fapi/prices", "gateways/fapi/signature", "gateways/fapi/socket", "gateways/fapi/span", "gateways/listed", "gateways/names", "gateways/tape", "record", "storagenode/client", "storagenode/rpcerr"},
	"gateways/fix/wire":        {},
	"gateways/fix/session":     {"gateways/fix/internal/standard", "gateways/fix/journal", "gateways/fix/tags", "gateways/fix/wire"},
	"gateways/fix/tags":        {},
	"gateways/fix/sent":        {},
	"gateways/fix/journal":     {"record", "internal/system/kernel", "gateways/fix/wire", "internal/system/atomicfile"},
	"gateways/fix/unread":      {},
	"gateways/fix/books":       {"exchange/exchangepb"},
	"gateways/fix/faults":      {"exchange/exchangepb"},
	"gateways/internal/former": {"exchange/exchangepb", "exchange/order", "gateways/listed", "internal/recovery/history", "record", "storagenode/client"},
	"gateways/internal/search": {"record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"gateways/listed":          {"record", "exchange/exchangepb", "exchange/order"},
	"gateways/fix/outlet":      {"internal/shards/placement", "gateways/fix/session", "gateways/fix/wire"},
	"gateways/fix/terms":       {"exchange/exchangepb", "gateways/fix/faults", "gateways/fix/tags", "gateways/fix/wire", "record"},
	"gateways/fix/received":    {"internal/shards/placement", "internal/system/wallclock", "gateways/fix/journal", "gateways/fix/tags", "gateways/fix/wire", "record"},
	"gateways/fix/reports":     {"gateways/internal/orders", "exchange/exchangepb", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/terms", "gateways/fix/wire", "gateways/listed", "gateways/names", "record"},
	"gateways/fix/internal/standard": {
		"gateways/fix/tags", "gateways/fix/wire",
	},
	"gateways/fix/quotes": {
		"exchange/exchangepb", "gateways/fix/books", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/wire", "gateways/listed", "gateways/tape", "internal/system/sleep", "record",
	},
	"gateways/fix/past": {
		"gateways/internal/former", "internal/shards/placement", "internal/recovery/history", "exchange/exchangepb", "exchange/order", "gateways/fix/received", "gateways/fix/reports", "gateways/fix/unread", "gateways/listed", "gateways/names", "internal/system/sleep", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"gateways/fix": {
		"internal/calls/batch", "internal/shards/placement", "internal/calls/author", "internal/recovery/history", "internal/calls/resend", "exchange/clientid", "exchange/exchangepb", "exchange/order", "gateways/internal/", "gateways/fix/books", "gateways/fix/faults", "gateways/fix/received", "gateways/fix/journal", "gateways/fix/outlet", "gateways/fix/past", "gateways/fix/quotes", "gateways/fix/reports", "gateways/listed", "gateways/fix/sent", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/terms", "gateways/fix/unread", "gateways/fix/wire", "gateways/names", "gateways/tape", "record", "storagenode/client",
		"storagenode/rpcerr",
	},
	"gateways/internal/orders": {
		"exchange/exchangepb", "gateways/listed", "gateways/names", "record",
	},
	"gateways/gatewaytest":          {"exchange", "exchange/exchangepb", "exchange/order", "exchange/server", "gateways/tape", "internal/system/ports", "lab/localcluster", "record", "storagenode/client", "internal/testkit/testcluster"},
	"gateways/internal/certmetrics": {},
	"gateways/web": {
		"internal/calls/keys", "internal/system/followed",
		"internal/calls/hangup", "gateways/internal/certmetrics", "internal/calls/author", "feedpb", "internal/calls/feed", "internal/calls/httpapi", "gateways/internal/rest", "record", "exchange/clientid", "exchange/exchangepb", "gateways/fapi", "gateways/fix", "gateways/tape", "gateways/web/page", "gateways/web/watch", "identity", "internal/system/atomicfile", "internal/cli/program", "storagenode/client", "storagenode/rpcerr",
	},
	"gateways/command": {
		"gateways/internal/certmetrics", "internal/shards/census", "exchange/access", "exchange/connect", "gateways/fix", "gateways/tape", "gateways/web", "gateways/web/watch", "identity", "internal/cli/program", "internal/system/wallclock", "storagenode/client", "storagenode/client/mapfile", "version",
	},

	"api/v1":                   {},
	"config/crd":               {},
	"controllers":              {"storagenode/rpcerr", "controllers/internal/growth", "internal/shards/clusters", "internal/shards/roster", "controllers/survey", "controllers/internal/stranded", "controllers/internal/topology", "internal/shards/placement", "internal/calls/revocation", "controllers/internal/note", "internal/shards/move", "record", "internal/calls/connlimit", "storagenode/hosts", "api/v1", "controllers/certificates", "controllers/decide", "controllers/podstate", "controllers/reclaim", "controllers/resource", "controllers/retry", "identity", "storagenode/client", "storagenode/storagepb"},
	"controllers/certificates": {"identity"},
	"controllers/resource":     {"internal/cli/program", "api/v1", "record"},
	"controllers/decide":       {"internal/shards/move", "internal/shards/placement", "record", "api/v1", "controllers/podstate", "controllers/resource", "storagenode/client", "storagenode/storagepb"},
	"controllers/departure":    {"api/v1", "internal/system/sleep"},
	"controllers/hold":         {"controllers/podstate", "controllers/resource", "controllers/retry"},
	"controllers/podstate":     {"controllers/resource"},
	"controllers/readers":      {"controllers/podstate", "controllers/resource", "controllers/retry"},
	"controllers/reclaim":      {"controllers/internal/note", "controllers/retry", "api/v1", "controllers/resource"},
	"controllers/retry":        {},
	"controllers/shardmap":     {"controllers/decide", "controllers/internal/note", "api/v1", "controllers/resource", "controllers/retry", "storagenode/client"},
	"controllers/shardmetrics": {"api/v1", "controllers/resource"},

	"controllers/internal/growth":   {"controllers/internal/note", "controllers/resource", "controllers/retry"},
	"controllers/internal/note":     {},
	"internal/shards/roster":        {"internal/shards/clusters"},
	"controllers/survey":            {"api/v1", "controllers/resource", "identity", "internal/shards/clusters", "internal/shards/roster"},
	"controllers/internal/stranded": {"controllers/resource"},
	"controllers/internal/topology": {"api/v1", "controllers/resource"},
	"internal/cli/ownership":        {"api/v1", "controllers/retry"},

	"charts": {},

	"sidecarpb":               {},
	"examples/":               {public},
	"internal/writer/engine":  {"internal/system/socket", "internal/recovery/history", "storagenode/wal", "internal/writer/catalog", "exchange/outbox", "exchange/outbox/files", "internal/recovery/history", "internal/system/atomicfile", "internal/system/ports", "record", "storagenode/client", "storagenode/rpcerr", "internal/shards/member", "storagenode", "storagenode/datadir", "storagenode/replica", "version"},
	"internal/writer/decimal": {},
	"internal/writer/updir":   {"exchange/outbox", "internal/recovery/lakehead", "internal/shards/clusters", "internal/writer/engine"},
	"internal/writer/console": {"gateways/web/page"},
	"internal/writer/up":      {"internal/shards/health", "internal/system/socket", "internal/writer/console", "internal/calls/sqlhttp", "internal/calls/keys", "internal/writer/up/access", "internal/writer/updir", "record", "exchange/outbox", "exchange/outbox/files", "exchange/statefile", "internal/calls/feed", "internal/cli/output", "internal/cli/program", "internal/recovery/lakehead", "internal/shards/clusters", "internal/system/atomicfile", "internal/system/ports", "internal/writer", "internal/writer/catalog", "internal/writer/engine", "internal/writer/sidecar", "sidecarpb", "storagenode/client"},
	"internal/writer/sidecar": {"internal/writer/updir", "internal/calls/keys", "internal/calls/hangup", "storagenode/storagepb", "internal/shards/clusters", "internal/recovery/succession", "internal/recovery/succession/pairhost", "internal/writer", "internal/calls/wire", "internal/calls/wire/", "internal/writer/decimal", "exchange/exchangepb", "internal/writer/engine", "internal/recovery/sites", "internal/recovery/sites/host", "record", "exchange", "feedpb", "identity", "internal/calls/connlimit", "internal/calls/feed", "internal/calls/httpapi", "internal/cli/output", "internal/cli/program", "sidecarpb", "storagenode/client", "storagenode/client/mapfile"},

	"internal/writer/tradefile": {"internal/cli/shell", "internal/cli/table", "internal/cli/table/parquetrows", "internal/writer/decimal", "record"},
	"internal/writer/importer": {
		"exchange/outbox", "exchange/outbox/files", "feedpb", "identity", "internal/calls/feed", "internal/calls/resend", "internal/cli/output", "internal/cli/program", "internal/cli/table",
		"internal/calls/wire/sidecarwire", "internal/recovery/lakehead", "internal/shards/clusters", "internal/writer", "internal/writer/", "record", "sidecarpb",
	},
	"internal/writer": {
		"internal/writer/updir", "exchange/rebuild", "exchange/router", "internal/recovery/history", "internal/recovery/succession/pairhost", "internal/recovery/succession/pairing", "exchange", "exchange/clientid", "exchange/outbox", "exchange/subscriber", "identity", "internal/calls/connlimit", "internal/recovery/lakehead",
		"exchange/outbox/files", "internal/recovery/journal", "internal/recovery/succession", "internal/shards/census", "internal/shards/placement", "internal/system/wallclock", "internal/writer/catalog", "internal/writer/decimal", "internal/writer/engine",
		"record", "storagenode/client", "storagenode/client/mapfile", "storagenode/rpcerr",
	},
	public: {
		"internal/calls/keys",
		"internal/calls/outcome", "exchange/connect", "exchange/exchangepb", "feedpb", "identity", "internal/calls/batch", "internal/calls/feed", "internal/calls/resend",
		"internal/calls/wire", "internal/writer", "internal/writer/decimal", "record",
	},

	// Deprecated import paths, which only forward.
	"cmd/countinghouse/audit":   {"lab/audit", "storagenode/client"},
	"cmd/countinghouse/carrier": {"cmd/countinghouse/subscribercmd"},
	"cmd/countinghouse/output":  {"internal/cli/output", "internal/cli/program"},
	"cmd/countinghouse/torture": {"lab/torture", "lab/workload"},
	"cmd/countinghouse/trial":   {"lab/trial"},
	"localcluster":              {"lab/localcluster"},
	"localcluster/netfault":     {"lab/netfault"},
	"orderflow":                 {"lab/orderflow"},
	"orderflow/l3":              {"lab/orderflow", "lab/orderflow/l3"},
	"orderflow/lobster":         {"lab/orderflow/lobster"},
	"orderflow/player":          {"exchange/order", "lab/orderflow/player", "lab/orderflow/synthetic"},
	"orderflow/reproduce":       {"lab/orderflow", "lab/orderflow/reproduce"},
	"orderflow/synthetic":       {"lab/orderflow/synthetic"},
	"storagenode/diskfault":     {"lab/diskfault"},
	"storagenode/refusal":       {"storagenode/rpcerr", "storagenode/storagepb"},

	"lake/":                     {},
	"lake/tables":               {"internal/calls/wire", "internal/system/prefetch", "internal/writer/catalog", "internal/writer/decimal", "record"},
	"lake/warehouse":            {"internal/recovery/lakehead", "internal/system/atomicfile", "lake/internal/secret", "lake/tables", "record"},
	"lake/warehouse/s3test":     {"internal/system/ports"},
	"lake/history":              {"internal/recovery/history", "lake/tables", "record", "storagenode/client", "storagenode/storagepb"},
	"lake/readback":             {"exchange/rebuild", "lake/tables", "lake/warehouse", "record"},
	"lake/restcatalog":          {"lake/internal/venue", "lake/metrics", "lake/tables", "lake/warehouse"},
	"lake/internal/custody":     {"storagenode/client", "storagenode/storagepb"},
	"lake/internal/venue":       {"lake/readback", "record", "storagenode/rpcerr", "identity", "internal/shards/clusters", "lake/warehouse", "storagenode/client", "storagenode/client/mapfile"},
	"lake/internal/secret":      {},
	"lake/internal/pgtest":      {"internal/testkit/wait"},
	"lake/internal/selfcheck":   {"lake/metrics", "lake/query"},
	"lake/internal/space":       {"lake/metrics"},
	"lake/internal/corrected":   {"record"},
	"lake/internal/oldlake":     {"lake/tables", "lake/warehouse"},
	"lake/internal/oldlake/age": {"lake/tables", "lake/warehouse"},
	"lake/internal/derive":      {"lake/tables", "lake/warehouse", "record"},
	"lake/export":               {"internal/recovery/lakehead", "lake/internal/space", "lake/internal/custody", "lake/internal/derive", "internal/recovery/history", "lake/history", "lake/metrics", "lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr"},
	"lake/internal/sqlshape":    {"lake/query/sqltext"},
	"lake/query":                {"internal/writer/decimal", "lake/internal/space", "internal/calls/busts", "internal/shards/clusters", "lake/internal/venue", "lake/internal/sqlshape", "exchange/clientid", "exchange/order", "internal/recovery/history", "lake/history", "lake/metrics", "lake/query/internal/", "lake/query/sqltext", "lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr"},
	"lake/pgserver/access":      {"internal/calls/keys", "internal/calls/scram", "identity"},
	"lake/query/internal/":      {"lake/query/internal/clock"},
	"lake/internal/dictionary":  {},
	"lake/pgserver":             {"lake/internal/dictionary", "lake/internal/sqlshape", "lake/metrics", "lake/pgserver/access", "lake/query", "lake/query/sqltext", "lake/tables"},
	"lake/flightserver":         {"lake/internal/dictionary", "lake/metrics", "lake/pgserver/access", "lake/query"},
	"lake/reach":                {"internal/system/socket", "exchange/outbox", "internal/recovery/history", "identity", "internal/writer/engine", "internal/cli/program", "lab/localcluster", "lake/internal/secret", "lake/warehouse", "storagenode/client", "storagenode/client/mapfile", "storagenode/node"},
	"lake/restore":              {"exchange/checkpoint", "storagenode/sstable", "storagenode/store/sharddir", "exchange/order", "exchange/subscriber", "lake/readback", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"lake/restore/command":      {"exchange/outbox", "internal/writer/engine", "internal/cli/output", "internal/cli/program", "lab/localcluster", "lake/reach", "lake/readback", "lake/restore", "lake/warehouse", "record", "storagenode/client"},
	"lake/internal/backup":      {"lake/export", "internal/writer/updir", "internal/shards/clusters", "lake/internal/custody", "lake/internal/derive", "lake/tables", "exchange/checkpoint", "internal/cli/output", "internal/cli/program", "lake/history", "lake/reach", "lake/readback", "lake/warehouse", "record", "storagenode/client", "storagenode/storagepb"},
	"lake/trim": {
		"internal/shards/census", "internal/writer/catalog", "exchange/access", "exchange/checkpoint", "exchange/core", "exchange/exchangepb", "exchange/rebuild", "identity", "internal/system/wallclock", "lake/history", "lake/internal/custody", "lake/metrics", "lake/readback",
		"lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"lake/cmd/": {
		"internal/calls/keys",
		"internal/cli/spreadsheet", "internal/system/pod", "internal/shards/clusters",
		"lake/internal/custody", "exchange/exchangepb", "lake/readback", "record", "identity", "internal/cli/output", "internal/cli/program", "internal/system/wallclock", "lake/export", "lake/flightserver", "lake/pgserver", "lake/pgserver/access", "lake/query", "lake/query/sqltext",
		"lake/internal/selfcheck", "lake/internal/space", "lake/internal/backup", "lake/internal/venue", "lake/reach", "lake/restcatalog", "lake/restore/command", "lake/tables", "lake/trim", "lake/warehouse", "storagenode/client", "version",
	},

	// Test tools. Only lab/cmd and cmd/countinghouse import them, for commands such as demo and verify, and the lake's
	// programs import localcluster for the flag --data-dir.
	"lake/laketest": {"exchange", "exchange/", "lab/", "record", "storagenode/client", "internal/testkit/testcluster"},

	"lake/internal/catalogtest": {"lake/tables", "lake/warehouse"},

	"lab/":                   {"lab/", "internal/system/atomicfile", "internal/cli/output", "internal/cli/program", "record", "exchange", "exchange/", "storagenode/", "version"},
	"lab/diskfault":          {},
	"lab/cmd/":               {"exchange/command", "exchange/order", "internal/cli/output", "internal/cli/program", "lab/", "storagenode/node", "version"},
	"lab/netfault":           {},
	"lab/localcluster":       {"record", "internal/shards/placement", "exchange/exchangepb", "internal/system/atomicfile", "internal/system/ports", "storagenode/client", "storagenode/node"},
	"lab/takeover":           {"internal/calls/batch", "internal/calls/resend", "internal/system/atomicfile", "lab/localcluster", "record", "exchange", "exchange/exchangepb", "exchange/order", "exchange/risk", "exchange/server", "storagenode/client"},
	"lab/playground":         {"internal/calls/resend", "lab/", "internal/cli/output", "record", "exchange/", "gateways/web"},
	"lab/orderflow":          {"internal/cli/table", "record"},
	"lab/orderflow/":         {"record", "lab/orderflow", "internal/cli/table"},
	"lab/orderflow/recorded": {"internal/cli/table", "record", "exchange/matching", "lab/orderflow", "lab/orderflow/internal/", "lab/orderflow/l3", "lab/orderflow/lobster", "exchange/order", "exchange/risk", "exchange/core"},
	"lab/orderflow/player":   {"record", "lab/orderflow", "lab/orderflow/synthetic", "exchange/order", "exchange/risk", "exchange/gateway", "exchange/core"},

	"cmd/storagenode":   {"storagenode/node", "version"},
	"cmd/exchange":      {"internal/cli/program", "exchange/command"},
	"cmd/gateway":       {"gateways/command", "internal/cli/program"},
	"cmd/operator":      {"internal/system/pod", "internal/cli/ownership", "internal/cli/program", "api/v1", "config/crd", "controllers", "controllers/departure", "controllers/hold", "controllers/readers", "controllers/reclaim", "controllers/resource", "controllers/shardmap", "controllers/shardmetrics", "version"},
	"cmd/countinghouse": {"internal/shards/health", "internal/calls/keys", "internal/writer/updir", "internal/cli/help", "internal/recovery/lakehead", "internal/cli/bookmark", "internal/writer/importer", "internal/shards/clusters", "internal/cli/feedcmd", "internal/recovery/sites/host", "internal/testkit/twosites", "internal/recovery/history", "internal/system/atomicfile", "internal/calls/revocation", "internal/recovery/succession", "internal/writer/sidecar", "internal/writer/up", "internal/shards/placement", "internal/shards/move", "feedpb", "internal/calls/feed", "internal/cli/desk", "internal/shards/mapedit", "internal/calls/connlimit", "cmd/countinghouse/", "internal/cli/output", "internal/cli/program", "identity", "record", "exchange", "exchange/", "lab/", "storagenode/", "version"},
	"cmd/kubectl-countinghouse": {
		"internal/shards/health", "controllers/survey", "internal/cli/help", "internal/shards/placement", "internal/calls/revocation", "internal/cli/yamlfile", "internal/cli/desk", "internal/calls/connlimit", "internal/system/sleep", "record", "internal/cli/output", "internal/cli/program", "cmd/countinghouse/replicas", "cmd/countinghouse/roles", "exchange/exchangepb", "api/v1", "controllers/decide", "controllers/podstate", "controllers/resource",
		"identity", "storagenode/client", "storagenode/storagepb", "version",
	},
	"cmd/countinghouse/instruments":   {"exchange/order", "exchange/venues", "internal/cli/output", "internal/cli/program"},
	"cmd/countinghouse/processes":     {"exchange/command", "gateways/command", "storagenode/node"},
	"cmd/countinghouse/subscribercmd": {"internal/calls/detour", "internal/calls/connlimit", "exchange/launch", "exchange/subscriber", "internal/cli/program", "storagenode/client", "storagenode/client/mapfile"},
	"cmd/countinghouse/roles":         {"exchange/exchangepb", "internal/cli/output"},
	"cmd/countinghouse/":              {"record", "storagenode/client", "storagenode/storagepb"},
	"cmd/countinghouse/participants":  {"internal/cli/desk", "exchange/connect", "exchange/exchangepb", "identity", "internal/cli/output", "internal/cli/program"},
}

func TestImportsRunDownward(t *testing.T) {
	for _, p := range listPackages(t) {
		name, _ := ourName(p.ImportPath)
		rule, ok := ruleFor(name)
		if !ok {
			t.Errorf("package %s stands in no row of the table: say what it may import", name)
			continue
		}
		for _, imp := range p.Imports {
			ours, is := ourName(imp)
			if is && !slices.Contains(everywhere, ours) && !matches(rule, ours) {
				t.Errorf("%s must not import %s", name, ours)
			}
		}
	}
}

// The programs that trade and store must build without what the lake needs.
func TestLakeIsAModuleOfItsOwn(t *testing.T) {
	file, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for _, of := range []string{module + "lake", "duckdb", "iceberg"} {
		if strings.Contains(string(file), of) {
			t.Errorf("go.mod requires %s: only lake/go.mod may", of)
		}
	}
}

// kubernetes lists the packages that may import those of Kubernetes. A name that
// ends in "/" stands for all below it.
var kubernetes = []string{"api/v1", "config/crd", "controllers", "controllers/", "internal/testkit/apiserver", "internal/cli/ownership", "cmd/operator", "cmd/kubectl-countinghouse"}

// isKubernetes reports whether an import is one of Kubernetes; sigs.k8s.io/yaml has
// nothing to do with it.
func isKubernetes(imp string) bool {
	return strings.HasPrefix(imp, "k8s.io/") || strings.HasPrefix(imp, "sigs.k8s.io/") && imp != "sigs.k8s.io/yaml"
}

func TestKubernetesStaysWhereItBelongs(t *testing.T) {
	for _, p := range listPackages(t) {
		name, _ := ourName(p.ImportPath)
		if i := slices.IndexFunc(p.Imports, isKubernetes); i >= 0 && !matches(kubernetes, name) {
			t.Errorf("%s must not import %s", name, p.Imports[i])
		}
	}
}

func TestPublicPackageNeedsNeitherKubernetesNorDuckDBNorCobra(t *testing.T) {
	dependOnSources(t)
	out, err := exec.CommandContext(t.Context(), "go", "-C", "../../..", "list", "-deps", public).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for imp := range strings.FieldsSeq(string(out)) {
		if isKubernetes(imp) || strings.Contains(imp, "duckdb") || strings.Contains(imp, "spf13") || imp == "sigs.k8s.io/yaml" {
			t.Errorf("the public package depends on %s", imp)
		}
	}
}

// ourName returns a package's name in the table, and whether the package is ours.
func ourName(importPath string) (string, bool) {
	if importPath+"/" == module {
		return public, true
	}
	return strings.CutPrefix(importPath, module)
}

type listed struct {
	ImportPath string
	Imports    []string
}

// listPackages returns the packages of this module and of the lake.
func listPackages(t *testing.T) []listed {
	t.Helper()
	dependOnSources(t)
	return slices.Concat(listModule(t, "../../.."), listModule(t, "../../../lake"))
}

// dependOnSources makes Go's cache run the test again when a source file changes. The cache sees the directories that a
// test reads itself, but not what the go tool reads for it.
func dependOnSources(t *testing.T) {
	t.Helper()
	err := filepath.WalkDir("../../..", func(_ string, d fs.DirEntry, err error) error {
		if err == nil && slices.Contains([]string{".git", "bin", "node_modules"}, d.Name()) && d.IsDir() {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func listModule(t *testing.T, dir string) []listed {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "-C", dir, "list", "-json=ImportPath,Imports", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var ps []listed
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		ps = append(ps, p)
	}
	if len(ps) < 5 {
		t.Fatalf("go list found %d packages only", len(ps))
	}
	return ps
}

// ruleFor returns the row of the package itself, or that of the nearest folder.
func ruleFor(name string) ([]string, bool) {
	if rule, ok := allowed[name]; ok {
		return rule, true
	}
	for i := strings.LastIndexByte(name, '/'); i >= 0; i = strings.LastIndexByte(name[:i], '/') {
		if rule, ok := allowed[name[:i+1]]; ok {
			return rule, true
		}
	}
	return nil, false
}

func matches(rule []string, imp string) bool {
	return slices.ContainsFunc(rule, func(r string) bool {
		return imp == r || strings.HasSuffix(r, "/") && strings.HasPrefix(imp, r)
	})
}
