package warehouse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// Namespace is the directory of all tables, and their Iceberg namespace unless Options names another.
const Namespace = "exchange"

// These table properties say what the lake holds. Compactions and expired snapshots do
// not change them.
const (
	// throughProperty is the global sequence number up to which the table is complete.
	throughProperty = "countinghouse.through"
	// moneyProperty is the number of decimals of sums of money.
	moneyProperty = "countinghouse.money-decimals"
)

// Catalog is the part of an Iceberg catalog that the lake needs.
type Catalog interface {
	table.CatalogIO
	CreateTable(ctx context.Context, id table.Identifier, schema *iceberg.Schema, options ...catalog.CreateTableOpt) (*table.Table, error)
}

// Lake holds the tables of an exchange's history. It is safe for concurrent use.
type Lake struct {
	files
	Catalog
	own       bool
	namespace string
	seen      *sync.Map // the tables that have existed, by name; nil unless Options.OnlySource
}

// Options say which catalog manages the lake.
type Options struct {
	// CatalogURL is the URL of an Iceberg REST catalog. If empty, the lake manages its
	// tables itself. It may name a warehouse, as in https://host/catalog?warehouse=venue.
	CatalogURL string
	// Namespace is the namespace of the tables in a REST catalog, so that several lakes can share one. It moves no files.
	Namespace string
	// Token authenticates to that catalog, if it requires one.
	Token string
	// TokenFile, if set, replaces Token. It is read before each request, so that the token can be rotated.
	TokenFile string
	// CredentialFile has CLIENT_ID:SECRET for OAuth, instead of a token. It is read again when a login is refused.
	CredentialFile string
	// OAuthURL is the token endpoint, by default the catalog's own. OAuthScope is "catalog" by default.
	OAuthURL, OAuthScope string
	// OnlySource says that the caller has no shards to fall back on. A table that it has seen then never counts as absent.
	OnlySource bool
	// Log, if set, is warned when a torn copy is read.
	Log *slog.Logger
}

// ErrCatalog means that the catalog at Options.CatalogURL does not answer as it should.
var ErrCatalog = errors.New("the Iceberg REST catalog does not answer")

// Open returns the lake at a directory or an s3:// URL; see Location. It creates no files
// in the lake.
func Open(ctx context.Context, location string, o Options) (*Lake, error) {
	root, err := Location(location)
	if err != nil {
		return nil, err
	}
	if err := checkDir(root); err != nil {
		return nil, err
	}
	f, err := newFiles(ctx, root)
	if err != nil {
		return nil, err
	}
	o.Namespace = cmp.Or(o.Namespace, Namespace)
	if err := CheckNamespace(o.Namespace); err != nil {
		return nil, fmt.Errorf("namespace %w", err)
	}
	l := &Lake{files: f, namespace: o.Namespace}
	if o.OnlySource {
		l.seen = new(sync.Map)
	}
	if o.CatalogURL == "" {
		l.Catalog, l.own = &ownCatalog{files: l.files, log: o.Log}, true
		return l, nil
	}
	l.keys = &vendedKeys{byLocation: make(map[string]vendedKey)}
	remote := remoteCatalog{&session{options: o, transport: newCatalogTransport(o.TokenFile, l.keys)}, l.fsOf}
	if err := remote.open(ctx); err != nil {
		return nil, fmt.Errorf("%w %s: %w", ErrCatalog, o.CatalogURL, err)
	}
	l.Catalog = remote
	l.keys.load = func(ctx context.Context, name string) error {
		_, err := remote.LoadTable(ctx, table.Identifier{Namespace, name})
		return err
	}
	return l, nil
}

// Root returns the location of the lake; see Location.
func (l *Lake) Root() string { return l.root }

// Command completes a command line with the lake's location, for a message.
func (l *Lake) Command(before string) string { return before + " " + shell.Quote(pathOrURL(l.root)) }

// Namespace returns the namespace of the tables in a REST catalog.
func (l *Lake) Namespace() string { return l.namespace }

var namespaceForm = regexp.MustCompile(`^\w[-\w]{0,254}$`)

// CheckNamespace returns an error unless Options can name this namespace.
func CheckNamespace(name string) error {
	if !namespaceForm.MatchString(name) {
		return fmt.Errorf("%.70q: use letters, digits, underscores and hyphens", name)
	}
	return nil
}

// HasOwnCatalog reports whether the lake manages its tables itself. Exists and
// CommitChecked require this.
func (l *Lake) HasOwnCatalog() bool { return l.own }

var errForeignCatalog = errors.New("another catalog manages the lake's tables")

// Exists reports whether a table was created. It is cheaper than Table.
func (l *Lake) Exists(ctx context.Context, t *tables.Table) (bool, error) {
	c, ok := l.Catalog.(*ownCatalog)
	if !ok {
		return false, errForeignCatalog
	}
	io := c.open(ctx)
	version, _, err := c.newest(io, ID(t), hintIn(io, c.tableRoot(ID(t))))
	if errors.Is(err, catalog.ErrNoSuchTable) || errors.Is(err, ErrMoved) {
		return false, nil
	}
	return version > 0, err
}

// CommitChecked is CommitTable with a check that can reject the commit. No other commit
// comes between the check and this one. CommitChecked returns an error of check
// unchanged. If the error wraps ErrInvalidCommit or table.ErrCommitFailed, nothing was
// committed. After any other error the commit may have been made, or may still be made.
func (l *Lake) CommitChecked(ctx context.Context, t *tables.Table, requirements []table.Requirement, updates []table.Update, check Check) (table.Metadata, string, error) {
	c, ok := l.Catalog.(*ownCatalog)
	if !ok {
		return nil, "", errForeignCatalog
	}
	return c.commit(ctx, ID(t), requirements, updates, check)
}

// StorageProperties returns what other Iceberg clients need to reach the lake's bucket,
// without credentials.
func (l *Lake) StorageProperties() map[string]string {
	props := make(map[string]string)
	if !strings.HasPrefix(l.root, "s3:") {
		return props
	}
	if region := l.props[iceio.S3Region]; region != "" {
		props[iceio.S3Region], props[iceio.S3ClientRegion] = region, region
	}
	if endpoint := l.props[iceio.S3EndpointURL]; endpoint != "" {
		props[iceio.S3EndpointURL], props["s3.path-style-access"] = endpoint, strconv.FormatBool(l.pathStyle())
	}
	return props
}

func (f *files) fsOf(ctx context.Context) (iceio.IO, error) { return f.open(ctx), nil }

// ID returns the identifier of a table.
func ID(t *tables.Table) table.Identifier { return table.Identifier{Namespace, t.Name} }

// Table loads a table. It returns nil without an error if the table is known not to exist.
func (l *Lake) Table(ctx context.Context, t *tables.Table) (*table.Table, error) {
	loaded, err := l.LoadTable(ctx, ID(t))
	if errors.Is(err, catalog.ErrNoSuchTable) {
		doubt := l.checkAbsent(ctx, t)
		if doubt == nil {
			return nil, nil
		}
		if loaded, err = l.LoadTable(ctx, ID(t)); errors.Is(err, catalog.ErrNoSuchTable) { // it may just have been created
			return nil, doubt
		}
	}
	if err == nil && !l.own {
		err = l.checkNotCopied(ctx, loaded)
	}
	if err != nil {
		return nil, err
	}
	if l.seen != nil {
		l.seen.Store(t.Name, true)
	}
	return loaded, nil
}

func (l *Lake) hasSeen(t *tables.Table) (seen bool) {
	if l.seen != nil {
		_, seen = l.seen.Load(t.Name)
	}
	return seen
}

// checkAbsent returns an error if a table that the catalog does not know has existed. A new table in its place would hide
// its rows, and a sweep would remove its files.
func (l *Lake) checkAbsent(ctx context.Context, t *tables.Table) error {
	root := l.tableRoot(ID(t))
	if l.hasSeen(t) {
		return fmt.Errorf("table %s has vanished: bring back its volume, bucket or catalog; if the lake was emptied on purpose, restart this program", root)
	}
	if _, remote := l.Catalog.(remoteCatalog); !remote { // see whyAbsent
		return nil
	}
	names, err := l.open(ctx).list(root+"/metadata", "")
	if len(names) > 0 {
		return fmt.Errorf("the catalog does not know table %s, which has files: name the catalog that manages this lake, or none, or begin a new lake in an empty place; the namespace is now %s", root, l.namespace)
	}
	if isForbidden(err) {
		return nil
	}
	return err
}

// Make loads a table and creates it if it does not exist. money is the number of decimals of a new table's money
// columns; an existing table keeps its own.
func (l *Lake) Make(ctx context.Context, t *tables.Table, money int) (*table.Table, error) {
	return l.make(ctx, t, money, nil)
}

// Begin creates the last table with s.Last and s.History, unless it exists. It returns the lake's Head.
func (l *Lake) Begin(ctx context.Context, s State, money int) (State, error) {
	properties, err := l.formerIdentity(ctx)
	if err != nil {
		return State{}, err
	}
	maps.Copy(properties, s.names())
	last, err := l.make(ctx, tables.TermsTable, money, properties)
	if err != nil {
		return State{}, err
	}
	return l.head(ctx, last)
}

func (l *Lake) make(ctx context.Context, t *tables.Table, money int, more iceberg.Properties) (*table.Table, error) {
	loaded, err := l.Table(ctx, t)
	if loaded != nil || err != nil {
		return loaded, err
	}
	day := iceberg.NewPartitionSpec(iceberg.PartitionField{
		SourceIDs: []int{tables.TimeField}, FieldID: 1000, Transform: iceberg.DayTransform{}, Name: "time_day",
	})
	properties := iceberg.Properties{
		"format-version":                             "2",
		"commit.manifest-merge.enabled":              "true",
		"commit.manifest.min-count-to-merge":         "50",
		"write.metadata.previous-versions-max":       "20",
		"write.metadata.delete-after-commit.enabled": "false",
		moneyProperty:                                strconv.Itoa(money),
		namesCheckedProperty:                         strconv.FormatUint(AllNames, 10),
	}
	maps.Copy(properties, more)
	options := []catalog.CreateTableOpt{catalog.WithPartitionSpec(&day), catalog.WithProperties(properties)}
	if !l.own {
		options = append(options, catalog.WithLocation(l.root+"/"+Namespace+"/"+t.Name))
	}
	made, err := l.CreateTable(ctx, ID(t), firstColumns(t.Schema(money)), options...)
	if errors.Is(err, catalog.ErrTableAlreadyExists) {
		return l.LoadTable(ctx, ID(t))
	}
	if err != nil {
		return nil, err
	}
	return l.AddColumns(ctx, t, made, t.Schema(money))
}

// Through returns the global sequence number up to which a table is complete; 0 for nil.
func Through(t *table.Table) (uint64, error) {
	if t == nil {
		return 0, nil
	}
	v, ok := t.Properties()[throughProperty]
	if !ok {
		return 0, nil
	}
	through, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("table %s: property %s: %w", t.Location(), throughProperty, err)
	}
	return through, nil
}

// Complete returns the global sequence number up to which all tables are complete.
func (l *Lake) Complete(ctx context.Context) (uint64, error) {
	t, err := l.Table(ctx, tables.All[len(tables.All)-1])
	if err != nil {
		return 0, err
	}
	return Through(t)
}

// Money returns the number of decimals of a table's sums of money.
func Money(t *table.Table) (int, error) {
	n, err := strconv.Atoi(strings.TrimSuffix(t.Properties()[moneyProperty], asSentNotice))
	if err != nil {
		return 0, fmt.Errorf("table %s: property %s: %w", t.Location(), moneyProperty, err)
	}
	return n, nil
}

// Get reads a file.
func (l *Lake) Get(ctx context.Context, path string) ([]byte, error) {
	io := l.open(ctx)
	return io.ReadFile(path)
}
