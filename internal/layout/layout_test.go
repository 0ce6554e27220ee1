package layout

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/countinghouse/countinghouse/"

// public is the name of the module's root package in the table.
const public = "."

// everywhere may be imported by all packages.
var everywhere = []string{"internal/sleep", "internal/task", "internal/feature", "internal/history/lineage"}

// allowed lists, for each of our packages, which others of ours its code (not its
// tests) may import. A name that ends in "/" stands for all below it.
var allowed = map[string][]string{
	"version":                    {},
	"internal/layout":            {},
	"internal/compat":            {},
	"internal/docs":              {},
	"internal/apiserver":         {"internal/apiserver/binaries"},
	"internal/apiserver/":        {"internal/apiserver/binaries"},
	"internal/revocation":        {},
	"internal/output":            {},
	"internal/task":              {},
	"internal/feature":           {},
	"internal/history/lineage":   {},
	"internal/sleep":             {},
	"internal/connlimit":         {"identity"},
	"internal/pairrules":         {},
	"internal/desk":              {"internal/placement", "internal/table", "exchange/exchangepb", "identity", "internal/output", "internal/program"},
	"internal/presence":          {"storagenode/storagepb"},
	"internal/hugepages":         {},
	"internal/wallclock":         {},
	"internal/mapedit":           {"internal/atomicfile", "internal/yamlfile", "storagenode/client"},
	"internal/catalog":           {"record", "storagenode/client", "storagenode/rpcerr"},
	"internal/placement":         {"record"},
	"internal/prefetch":          {},
	"internal/ports":             {},
	"internal/testlog":           {},
	"internal/program":           {},
	"internal/atomicfile":        {},
	"internal/table":             {},
	"internal/yamlfile":          {},
	"internal/testrun":           {"internal/output", "internal/program"},
	"record":                     {},
	"identity":                   {"internal/revocation", "internal/atomicfile"},
	"identity/identitytest":      {"identity", "controllers/certificates"},
	"storagenode/storagepb":      {},
	"storagenode/rpcerr":         {"storagenode/storagepb"},
	"storagenode/codec":          {"record", "storagenode/storagepb"},
	"storagenode/hosts":          {},
	"storagenode/durable":        {"internal/atomicfile", "record"},
	"storagenode/directio":       {},
	"storagenode/wal":            {"record", "storagenode/directio"},
	"storagenode/stablestore":    {"record", "internal/atomicfile"},
	"storagenode/sstable":        {"record", "storagenode/directio", "storagenode/durable"},
	"storagenode/store/memtable": {"record", "storagenode/sstable"},
	"storagenode/store/sharddir": {"record", "storagenode/durable", "storagenode/sstable"},
	"storagenode/store":          {"storagenode/internal/scrub", "record", "storagenode/durable", "storagenode/rpcerr", "storagenode/sstable", "storagenode/storagepb", "storagenode/store/memtable", "storagenode/store/sharddir"},
	"storagenode/datadir":        {"record", "storagenode/durable", "storagenode/store/sharddir"},
	"storagenode/disk":           {"storagenode/durable"},
	"storagenode/raftlogger":     {},
	"storagenode/raftlog":        {"record", "storagenode/disk", "storagenode/durable", "storagenode/wal"},
	"storagenode/snapshots":      {"storagenode/internal/scrub", "record", "storagenode/disk", "storagenode/durable", "storagenode/rpcerr", "storagenode/storagepb", "storagenode/store", "storagenode/store/sharddir"},
	"storagenode/statemachine":   {"storagenode/storagepb", "record", "storagenode/datadir", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/store", "storagenode/store/sharddir", "storagenode/store/memtable"},
	"storagenode/transport":      {"internal/connlimit", "storagenode/hosts", "storagenode/codec", "storagenode/raftlog", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/storagepb"},
	"storagenode/replica":        {"storagenode/internal/scrub", "storagenode/durable", "storagenode/store/sharddir", "storagenode/internal/leadrule", "storagenode/internal/boltlog", "storagenode/sharedcall", "record", "storagenode/datadir", "storagenode/disk", "storagenode/raftlog", "storagenode/raftlogger", "storagenode/rpcerr", "storagenode/snapshots", "storagenode/stablestore", "storagenode/statemachine", "storagenode/storagepb", "storagenode/store", "storagenode/transport", "storagenode/verify", "storagenode/wal"},
	"storagenode/sharedcall":     {},
	"storagenode/verify":         {"record", "storagenode/internal/boltlog", "storagenode/datadir", "storagenode/raftlog", "storagenode/snapshots", "storagenode/stablestore", "storagenode/store/sharddir", "storagenode/wal"},
	"storagenode":                {"storagenode/internal/tunnel", "internal/move/pull", "storagenode/client", "internal/connlimit", "internal/journal/frame", "identity", "record", "storagenode/codec", "storagenode/rpcerr", "storagenode/replica", "storagenode/statemachine", "storagenode/storagepb", "storagenode/store", "storagenode/store/memtable", "storagenode/store/sharddir", "storagenode/transport"},
	"storagenode/node":           {"internal/program", "identity", "record", "storagenode", "storagenode/datadir", "storagenode/replica", "version"},
	"storagenode/client":         {"storagenode/internal/leadrule", "storagenode/internal/tunnel", "internal/placement", "internal/journal/frame", "internal/yamlfile", "storagenode/hosts", "identity", "record", "storagenode/codec", "storagenode/rpcerr", "storagenode/storagepb"},
	"storagenode/client/mapfile": {"internal/placement", "internal/atomicfile", "storagenode/client"},

	"storagenode/internal/leadrule":  {},
	"storagenode/internal/tunnel":    {"storagenode/storagepb"},
	"storagenode/internal/scrub":     {"record", "storagenode/directio", "storagenode/durable"},
	"storagenode/internal/boltlog":   {"record", "storagenode/datadir", "storagenode/durable", "storagenode/raftlog", "storagenode/statemachine", "storagenode/wal"},
	"exchange/internal/firstrelease": {"record", "exchange/account", "exchange/order", "exchange/snapshot"},
	"internal/journal/frame":         {"record"},
	"internal/journal/journaltest":   {"internal/journal", "internal/journal/direct", "record", "storagenode/client"},
	"internal/journal/direct":        {"internal/journal", "internal/placement", "internal/task", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/journal":               {"internal/task", "storagenode/rpcerr", "internal/journal/frame", "record", "storagenode/client", "storagenode/storagepb"},
	"internal/move/pull":             {"record", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/move":                  {"record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/sim":                   {"internal/sites", "exchange/checkpoint", "exchange/core", "exchange/exchangepb", "exchange/gateway", "exchange/loss", "exchange/order", "exchange/rebuild", "exchange/statefile", "internal/history", "internal/journal", "internal/journal/direct", "internal/journal/frame", "internal/move/pull", "internal/pairrules", "internal/presence", "internal/succession", "internal/succession/pairing", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/sites":                 {"exchange/exchangepb", "internal/history", "internal/history/whole", "internal/journal", "internal/journal/frame", "internal/presence", "internal/succession", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"internal/sites/host":            {"exchange", "exchange/exchangepb", "exchange/streams", "feedpb", "identity", "internal/author", "internal/feed", "internal/presence", "internal/program", "internal/sites", "internal/succession", "record", "storagenode/client", "storagenode/client/mapfile", "storagenode/storagepb"},
	"internal/twosites":              {public, "exchange/exchangepb", "feedpb", "internal/ports", "internal/sites/host", "lab/localcluster", "lab/netfault", "record"},
	"internal/sim/simulate":          {"internal/program", "internal/sim"},
	"exchange/internal/closing":      {"record", "storagenode/client", "storagenode/rpcerr"},
	"exchange/internal/rejections":   {"record", "exchange/core", "exchange/risk", "exchange/router"},
	"internal/author":                {"identity", "record"},
	"exchange/internal/countdown":    {"record"},
	"internal/history/whole":         {"record"},
	"internal/samples":               {},
	"internal/sweep":                 {},

	"exchange/internal/bust":          {"record", "exchange/order"},
	"exchange/internal/bust/busttest": {"record", "exchange/internal/bust"},

	"exchange/exchangepb":      {},
	"exchange/access":          {"exchange/exchangepb", "identity"},
	"exchange/venues":          {},
	"exchange/calendar":        {"record"},
	"exchange/order":           {"internal/yamlfile", "record", "exchange/calendar"},
	"exchange/matching":        {"record", "exchange/order", "internal/prefetch"},
	"exchange/internal/cow":    {},
	"exchange/account":         {"record", "exchange/internal/cow", "exchange/order", "internal/prefetch"},
	"exchange/risk":            {"record", "exchange/order", "exchange/account"},
	"exchange/frozen":          {"exchange/account", "exchange/matching", "exchange/order"},
	"exchange/outbox/files":    {"record", "internal/atomicfile", "internal/kernel"},
	"exchange/outbox":          {"record", "exchange/outbox/files", "exchange/outbox/bell", "internal/atomicfile", "internal/kernel", "exchange/outbox/seal"},
	"exchange/outbox/seal":     {"record"},
	"exchange/outbox/dirwatch": {},
	"exchange/outbox/wakeup":   {},
	"exchange/outbox/bell":     {},
	"internal/kernel":          {},
	"exchange/gateway":         {"record", "exchange/calendar", "exchange/order"},
	"exchange/answers":         {"record", "exchange/internal/cow", "exchange/order", "internal/prefetch"},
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
	"exchange/router":                  {"internal/wallclock", "record", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/core", "exchange/gateway", "exchange/order", "exchange/risk"},
	"exchange/listing":                 {"internal/atomicfile", "record", "exchange/core", "exchange/order", "exchange/risk"},
	"exchange/checkpoint/checkpointpb": {},
	"exchange/checkpoint":              {"internal/atomicfile", "record", "exchange/order", "exchange/account", "exchange/answers", "exchange/calendar", "exchange/core", "exchange/checkpoint/checkpointpb"},
	"exchange/rebuild": {
		"internal/history/whole", "record", "exchange/order", "exchange/account", "exchange/risk", "exchange/matching", "exchange/gateway", "exchange/core",
	},
	"exchange/loss":      {"internal/succession", "record", "storagenode/client"},
	"exchange/statefile": {"internal/atomicfile", "record", "exchange/rebuild"},
	"exchange/streams":   {"internal/history", "record", "exchange/rebuild", "storagenode/client"},
	"internal/history":   {"internal/placement", "internal/history/", "internal/task", "record", "exchange/rebuild", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"exchange/subscriber": {
		"internal/placement", "internal/journal", "internal/journal/direct", "internal/task", "internal/atomicfile", "record", "exchange/outbox", "exchange/outbox/files", "exchange/outbox/dirwatch", "exchange/outbox/wakeup", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"internal/succession": {
		"internal/history", "internal/journal", "internal/presence", "record", "exchange/checkpoint", "exchange/core", "exchange/gateway", "exchange/outbox", "exchange/rebuild", "exchange/statefile",
		"storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"exchange/held":               {"internal/history", "internal/succession", "internal/placement", "record", "exchange/outbox", "exchange/rebuild", "exchange/streams", "exchange/subscriber", "storagenode/client"},
	"exchange":                    {"internal/history", "internal/succession", "internal/journal/direct", "internal/placement", "internal/journal", "internal/atomicfile", "internal/hugepages", "internal/presence", "internal/wallclock", "record", "exchange/", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb", "version"},
	"internal/succession/pairing": {"exchange/exchangepb", "exchange/listing", "exchange/loss", "exchange/rebuild", "internal/journal", "internal/pairrules", "internal/presence", "internal/succession", "storagenode/rpcerr"},

	"exchange/pair":   {"exchange", "exchange/checkpoint", "exchange/exchangepb", "exchange/loss", "exchange/router", "exchange/server", "identity", "internal/atomicfile", "internal/succession/pairing", "storagenode/hosts"},
	"exchange/launch": {"exchange/subscriber", "identity", "internal/program"},
	"exchange/command": {
		"internal/sites", "internal/sites/host", "internal/succession", "internal/connlimit", "identity", "internal/program", "internal/wallclock", "record", "exchange", "exchange/checkpoint", "exchange/core", "exchange/gateway", "exchange/launch", "exchange/order", "exchange/pair", "exchange/server",
		"storagenode/client", "storagenode/client/mapfile", "version",
	},
	"exchange/server":         {"internal/author", "feedpb", "internal/connlimit", "identity", "record", "exchange", "exchange/", "version", "storagenode/client"},
	"exchange/clientid":       {},
	"exchange/server/quota":   {},
	"exchange/server/typos":   {"exchange/calendar", "exchange/core", "exchange/order", "record"},
	"exchange/server/costs":   {"exchange/exchangepb", "exchange/order", "record"},
	"exchange/server/metrics": {"identity", "exchange", "exchange/exchangepb"},

	"gateways/internal/rest":         {},
	"gateways/internal/earned":       {"exchange/order", "record"},
	"gateways/internal/rest/openapi": {"gateways/internal/rest"},
	"internal/resend":                {"exchange/exchangepb"},

	"feedpb":           {},
	"internal/httpapi": {},
	"internal/feed": {
		"internal/catalog", "internal/history", "storagenode/client/mapfile", "internal/resend", "feedpb", "identity", "internal/httpapi", "record", "exchange/clientid", "exchange/exchangepb", "exchange/order", "exchange/streams",
		"storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},

	"gateways/web/page":        {},
	"gateways/web/watch":       {"gateways/internal/search", "internal/history", "exchange/exchangepb", "exchange/order", "gateways/listed", "gateways/names", "gateways/tape", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"gateways/internal/final":  {"storagenode/storagepb", "internal/history", "record", "storagenode/client", "storagenode/rpcerr"},
	"gateways/tape":            {"internal/history", "gateways/internal/final", "record", "storagenode/client", "storagenode/rpcerr"},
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
	"gateways/fapi":            {"internal/author", "internal/resend", "gateways/internal/", "exchange/exchangepb", "exchange/order", "gateways/fapi/decimal", "gateways/fapi/errcode", "exchange/clientid", "gateways/fapi/listenkey", "gateways/fapi/kinds", "gateways/fapi/oneway", "gateways/fapi/params", "gateways/fapi/prices", "gateways/fapi/signature", "gateways/fapi/socket", "gateways/fapi/span", "gateways/listed", "gateways/names", "gateways/tape", "record", "storagenode/client", "storagenode/rpcerr"},
	"gateways/fix/wire":        {},
	"gateways/fix/session":     {"gateways/fix/internal/standard", "gateways/fix/journal", "gateways/fix/tags", "gateways/fix/wire"},
	"gateways/fix/tags":        {},
	"gateways/fix/sent":        {},
	"gateways/fix/journal":     {"record", "internal/kernel", "gateways/fix/wire", "internal/atomicfile"},
	"gateways/fix/unread":      {},
	"gateways/fix/books":       {"exchange/exchangepb"},
	"gateways/fix/faults":      {"exchange/exchangepb"},
	"gateways/internal/search": {"record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"gateways/listed":          {"record", "exchange/exchangepb", "exchange/order"},
	"gateways/fix/outlet":      {"internal/placement", "gateways/fix/session", "gateways/fix/wire"},
	"gateways/fix/terms":       {"exchange/exchangepb", "gateways/fix/faults", "gateways/fix/tags", "gateways/fix/wire", "record"},
	"gateways/fix/received":    {"internal/placement", "internal/wallclock", "gateways/fix/journal", "gateways/fix/tags", "gateways/fix/wire", "record"},
	"gateways/fix/reports":     {"gateways/internal/orders", "exchange/exchangepb", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/terms", "gateways/fix/wire", "gateways/listed", "gateways/names", "record"},
	"gateways/fix/internal/standard": {
		"gateways/fix/tags", "gateways/fix/wire",
	},
	"gateways/fix/quotes": {
		"exchange/exchangepb", "gateways/fix/books", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/wire", "gateways/listed", "gateways/tape", "internal/sleep", "record",
	},
	"gateways/fix/past": {
		"internal/placement", "internal/history", "exchange/exchangepb", "exchange/order", "gateways/fix/received", "gateways/fix/reports", "gateways/fix/unread", "gateways/listed", "gateways/names", "internal/sleep", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"gateways/fix": {
		"internal/placement", "internal/author", "internal/history", "internal/resend", "exchange/clientid", "exchange/exchangepb", "exchange/order", "gateways/internal/", "gateways/fix/books", "gateways/fix/faults", "gateways/fix/received", "gateways/fix/journal", "gateways/fix/outlet", "gateways/fix/past", "gateways/fix/quotes", "gateways/fix/reports", "gateways/listed", "gateways/fix/sent", "gateways/fix/session", "gateways/fix/tags", "gateways/fix/terms", "gateways/fix/unread", "gateways/fix/wire", "gateways/names", "gateways/tape", "record", "storagenode/client",
		"storagenode/rpcerr",
	},
	"gateways/internal/orders": {
		"exchange/exchangepb", "gateways/listed", "gateways/names", "record",
	},
	"gateways/gatewaytest": {"exchange", "exchange/exchangepb", "exchange/order", "exchange/server", "gateways/tape", "internal/ports", "lab/localcluster", "record", "storagenode/client", "storagenode/node"},
	"gateways/web": {
		"internal/author", "feedpb", "internal/feed", "internal/httpapi", "gateways/internal/rest", "record", "exchange/clientid", "exchange/exchangepb", "gateways/fapi", "gateways/fix", "gateways/tape", "gateways/web/page", "gateways/web/watch", "identity", "internal/atomicfile", "internal/program", "storagenode/client", "storagenode/rpcerr",
	},
	"gateways/command": {
		"exchange/access", "exchange/connect", "gateways/fix", "gateways/tape", "gateways/web", "gateways/web/watch", "identity", "internal/program", "internal/wallclock", "storagenode/client", "storagenode/client/mapfile", "version",
	},

	"api/v1":                   {},
	"config/crd":               {},
	"controllers":              {"controllers/internal/topology", "internal/placement", "internal/revocation", "controllers/internal/note", "internal/move", "record", "internal/connlimit", "storagenode/hosts", "api/v1", "controllers/certificates", "controllers/decide", "controllers/podstate", "controllers/reclaim", "controllers/resource", "controllers/retry", "identity", "storagenode/client", "storagenode/storagepb"},
	"controllers/certificates": {"identity"},
	"controllers/resource":     {"api/v1", "record"},
	"controllers/decide":       {"internal/move", "internal/placement", "record", "api/v1", "controllers/podstate", "controllers/resource", "storagenode/client", "storagenode/storagepb"},
	"controllers/departure":    {"api/v1", "internal/sleep"},
	"controllers/hold":         {"controllers/podstate", "controllers/resource", "controllers/retry"},
	"controllers/podstate":     {"controllers/resource"},
	"controllers/readers":      {"controllers/podstate", "controllers/resource", "controllers/retry"},
	"controllers/reclaim":      {"controllers/internal/note", "controllers/retry", "api/v1", "controllers/resource"},
	"controllers/retry":        {},
	"controllers/shardmap":     {"controllers/decide", "controllers/internal/note", "api/v1", "controllers/resource", "controllers/retry", "storagenode/client"},
	"controllers/shardmetrics": {"api/v1", "controllers/resource"},

	"controllers/internal/note":     {},
	"controllers/internal/topology": {"api/v1", "controllers/resource"},
	"internal/ownership":            {"api/v1", "controllers/retry"},

	"charts": {},

	"sidecarpb":        {},
	"examples/":        {public},
	"internal/engine":  {"internal/catalog", "exchange/outbox", "exchange/outbox/files", "exchange/streams", "internal/atomicfile", "internal/ports", "record", "storagenode/client", "storagenode/node", "storagenode/rpcerr"},
	"internal/sidecar": {"exchange/exchangepb", "internal/engine", "internal/sites", "internal/sites/host", public, "exchange", "feedpb", "identity", "internal/connlimit", "internal/feed", "internal/httpapi", "internal/output", "internal/program", "sidecarpb", "storagenode/client", "storagenode/client/mapfile"},

	public: {
		"internal/catalog", "exchange/clientid", "exchange/connect", "exchange/exchangepb", "feedpb", "internal/feed", "internal/resend",
		"exchange", "exchange/launch", "exchange/outbox", "exchange/subscriber", "internal/connlimit", "internal/engine", "internal/wallclock", "storagenode/client", "storagenode/client/mapfile", "storagenode/rpcerr",
		"identity", "record",
	},

	// Deprecated import paths, which only forward.
	"cmd/countinghouse/audit":   {"lab/audit", "storagenode/client"},
	"cmd/countinghouse/carrier": {"cmd/countinghouse/subscribercmd"},
	"cmd/countinghouse/output":  {"internal/output", "internal/program"},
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

	"lake/":                   {},
	"lake/tables":             {"record"},
	"lake/warehouse":          {"internal/atomicfile", "lake/tables", "record"},
	"lake/warehouse/s3test":   {"internal/ports"},
	"lake/history":            {"exchange/streams", "lake/tables", "record", "storagenode/client", "storagenode/storagepb"},
	"lake/readback":           {"exchange/rebuild", "lake/tables", "lake/warehouse", "record"},
	"lake/restcatalog":        {"lake/metrics", "lake/tables", "lake/warehouse"},
	"lake/internal/custody":   {"storagenode/client", "storagenode/storagepb"},
	"lake/internal/corrected": {"record"},
	"lake/export":             {"lake/internal/custody", "exchange/streams", "lake/history", "lake/metrics", "lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr"},
	"lake/internal/sqlshape":  {"lake/query/sqltext"},
	"lake/query":              {"lake/internal/sqlshape", "exchange/clientid", "exchange/order", "exchange/streams", "lake/history", "lake/metrics", "lake/query/internal/", "lake/query/sqltext", "lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr"},
	"lake/pgserver/access":    {"identity"},
	"lake/query/internal/":    {"lake/query/internal/clock"},
	"lake/pgserver":           {"lake/internal/sqlshape", "lake/metrics", "lake/pgserver/access", "lake/query", "lake/query/sqltext", "lake/tables"},
	"lake/flightserver":       {"lake/metrics", "lake/pgserver/access", "lake/query"},
	"lake/reach":              {"exchange/outbox", "exchange/streams", "identity", "internal/engine", "internal/program", "lab/localcluster", "lake/warehouse", "storagenode/client", "storagenode/client/mapfile", "storagenode/node"},
	"lake/restore":            {"exchange/checkpoint", "storagenode/sstable", "exchange/order", "exchange/subscriber", "lake/readback", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb"},
	"lake/restore/command":    {"internal/output", "internal/program", "lab/localcluster", "lake/reach", "lake/readback", "lake/restore", "lake/warehouse", "record", "storagenode/client"},
	"lake/internal/backup":    {"lake/internal/custody", "exchange/checkpoint", "internal/output", "internal/program", "lake/history", "lake/reach", "lake/readback", "lake/warehouse", "record", "storagenode/client", "storagenode/storagepb"},
	"lake/trim": {
		"internal/catalog", "exchange/access", "exchange/checkpoint", "exchange/core", "exchange/exchangepb", "exchange/rebuild", "identity", "internal/wallclock", "lake/history", "lake/internal/custody", "lake/metrics", "lake/readback",
		"lake/tables", "lake/warehouse", "record", "storagenode/client", "storagenode/rpcerr", "storagenode/storagepb",
	},
	"lake/cmd/": {
		"exchange/exchangepb", "lake/readback", "record", "identity", "internal/output", "internal/program", "internal/wallclock", "lake/export", "lake/flightserver", "lake/pgserver", "lake/pgserver/access", "lake/query", "lake/query/sqltext",
		"lake/internal/backup", "lake/reach", "lake/restcatalog", "lake/restore/command", "lake/tables", "lake/trim", "lake/warehouse", "storagenode/client", "version",
	},

	// Test tools. Only cmd/countinghouse imports them, for commands such as demo, torture and verify, and the lake's
	// programs import localcluster for the flag --data-dir.
	"lake/laketest":          {"exchange", "exchange/", "lab/", "record", "storagenode/client", "storagenode/node"},
	"lab/":                   {"lab/", "internal/atomicfile", "internal/output", "internal/program", "record", "exchange", "exchange/", "storagenode/", "version"},
	"lab/diskfault":          {},
	"lab/netfault":           {},
	"lab/localcluster":       {"internal/placement", "exchange/exchangepb", "internal/atomicfile", "internal/ports", "storagenode/client", "storagenode/node"},
	"lab/takeover":           {"internal/resend", "internal/atomicfile", "lab/localcluster", "record", "exchange", "exchange/exchangepb", "exchange/order", "exchange/risk", "exchange/server", "storagenode/client"},
	"lab/playground":         {"internal/resend", "lab/", "internal/output", "record", "exchange/", "gateways/web"},
	"lab/orderflow":          {"internal/table", "record"},
	"lab/orderflow/":         {"record", "lab/orderflow", "internal/table"},
	"lab/orderflow/recorded": {"internal/table", "record", "exchange/matching", "lab/orderflow", "lab/orderflow/internal/", "lab/orderflow/l3", "lab/orderflow/lobster", "exchange/order", "exchange/risk", "exchange/core"},
	"lab/orderflow/player":   {"record", "lab/orderflow", "lab/orderflow/synthetic", "exchange/order", "exchange/risk", "exchange/gateway", "exchange/core"},

	"cmd/storagenode":   {"storagenode/node", "version"},
	"cmd/exchange":      {"internal/program", "exchange/command"},
	"cmd/gateway":       {"gateways/command", "internal/program"},
	"cmd/operator":      {"internal/ownership", "internal/program", "api/v1", "config/crd", "controllers", "controllers/departure", "controllers/hold", "controllers/readers", "controllers/reclaim", "controllers/resource", "controllers/shardmap", "controllers/shardmetrics", "version"},
	"cmd/countinghouse": {"internal/sites/host", "internal/twosites", "internal/history", "internal/atomicfile", "internal/revocation", "internal/succession", "internal/sidecar", "internal/placement", "internal/move", "feedpb", "internal/feed", "internal/desk", "internal/mapedit", "internal/connlimit", "cmd/countinghouse/", "internal/output", "internal/program", "identity", "record", "exchange", "exchange/", "lab/", "storagenode/", "version"},
	"cmd/kubectl-countinghouse": {
		"internal/placement", "internal/revocation", "internal/yamlfile", "internal/desk", "internal/connlimit", "internal/sleep", "record", "internal/output", "internal/program", "cmd/countinghouse/replicas", "cmd/countinghouse/roles", "exchange/exchangepb", "api/v1", "controllers/decide", "controllers/podstate", "controllers/resource",
		"identity", "storagenode/client", "storagenode/storagepb", "version",
	},
	"cmd/countinghouse/instruments":   {"exchange/order", "exchange/venues", "internal/output", "internal/program"},
	"cmd/countinghouse/processes":     {"exchange/command", "gateways/command", "storagenode/node"},
	"cmd/countinghouse/subscribercmd": {"internal/connlimit", "exchange/launch", "exchange/subscriber", "internal/program", "storagenode/client", "storagenode/client/mapfile"},
	"cmd/countinghouse/roles":         {"exchange/exchangepb", "internal/output"},
	"cmd/countinghouse/":              {"record", "storagenode/client", "storagenode/storagepb"},
	"cmd/countinghouse/participants":  {"internal/desk", "exchange/connect", "exchange/exchangepb", "identity", "internal/output", "internal/program"},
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
	file, err := os.ReadFile("../../go.mod")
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
var kubernetes = []string{"api/v1", "config/crd", "controllers", "controllers/", "internal/apiserver", "internal/ownership", "cmd/operator", "cmd/kubectl-countinghouse"}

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

func TestPublicPackageNeedsNeitherKubernetesNorDuckDB(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "-C", "../..", "list", "-deps", public).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for imp := range strings.FieldsSeq(string(out)) {
		if isKubernetes(imp) || strings.Contains(imp, "duckdb") {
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
	return slices.Concat(listModule(t, "../.."), listModule(t, "../../lake"))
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
