package up

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// firstSteps is what up prints.
type firstSteps struct {
	GRPC string `json:"grpc"`
	HTTP string `json:"http,omitempty"`
	Page string `json:"page,omitempty"` // HTTP as a URL
	// These four repeat the root engine's entry in Engines.
	Shards   string  `json:"shards,omitempty"`
	Engine   string  `json:"engine,omitempty"`
	Sequence *uint64 `json:"sequence,omitempty,string"`
	Lake     string  `json:"lake,omitempty"`

	Clusters string        `json:"clusters,omitempty"`
	Engines  []engineStart `json:"engines,omitempty"`
	SQL      string        `json:"sql,omitempty"`
	Metrics  string        `json:"metrics,omitempty"`
	Open     []string      `json:"open,omitempty"` // the addresses beyond loopback that ask for no key
	Keys     *printedKeys  `json:"keys,omitempty"`
	Missing  []string      `json:"missing,omitempty"`
	Commands struct {
		Publish string `json:"publish,omitempty"`
		Follow  string `json:"follow"`
		Query   string `json:"query,omitempty"`
		CurlSQL string `json:"curlQuery,omitempty"`
		Tail    string `json:"tail,omitempty"`
	} `json:"commands"`

	trims       bool
	isGRPCKeyed bool
	metricsURL  string
}

// engineStart says how the start of one engine of a list has gone.
type engineStart struct {
	Cluster  string  `json:"cluster"`
	Engine   string  `json:"engine,omitempty"`
	Shards   string  `json:"shards"`
	Lake     string  `json:"lake"`
	Sequence *uint64 `json:"sequence,omitempty,string"`
	Error    string  `json:"error,omitempty"`
}

func (e engineStart) runs() bool { return e.Error == "" }

// title has the name that requests must give, which a renamed cluster no longer shares.
func (e engineStart) title() string {
	if e.Engine == "" {
		return "The unnamed engine of the cluster " + e.Cluster
	}
	return "Engine " + e.Engine
}

func (s *firstSteps) lacks(what string, why error) {
	s.Missing = append(s.Missing, fmt.Sprintf("There is no %s: %v", what, why))
}

// offerSample sets the command that publishes a trade, unless that would spend the next number of an engine in use.
func (s *firstSteps) offerSample(engine string, last uint64) {
	if last > 0 || s.Commands.Publish != "" {
		return
	}
	const post = `%s -H 'Content-Type: application/json' %s%s -d '{"engine": %q, %s}'`
	const trade = `"transactions": [{"sequence": 1, "events": [{"instrument": "DEMO", ` +
		`"trade": {"tradeText": "7c9e6679-7425-40de-944b-e07fc1f90ae7", "price": "100.25", "quantity": "1.5", ` +
		`"takerSide": "buy", "takerAccountText": "desk-1", "takerFee": "0.0015", "takerFeeAsset": "SOL"}, "fields": {"tier": "vip"}}]}], "durable": true`
	engine = cmp.Or(engine, "example")
	s.Commands.Publish = fmt.Sprintf(post, s.curl("-sS", engineKey), s.Page, sidecar.PublishPath, engine, trade)
}

// The printed commands take the keys from these variables.
const engineKey, readerKey = "ENGINE_KEY", "READER_KEY"

// curl returns the beginning of a command. With a pin, curl's -k still accepts only up's certificate.
func (s *firstSteps) curl(options, key string) string {
	if !strings.HasPrefix(s.Page, "https:") {
		return "curl " + options
	}
	return fmt.Sprintf(`curl %s -k --pinnedpubkey %s -H "Authorization: Bearer $%s"`, options, s.Keys.CurlPin, key)
}

func (s *firstSteps) setCommands() {
	c, columns := &s.Commands, "time, instrument, price, quantity"
	if s.Clusters != "" {
		columns = "cluster, " + columns
	}
	for _, e := range s.Engines {
		if e.runs() {
			s.offerSample(e.Engine, *e.Sequence)
		}
	}
	query := "corrections=true"
	if s.trims || s.Clusters != "" { // the beginning of an ended cluster is only in its lake too
		query += "&after=oldest"
	}
	c.Follow = fmt.Sprintf("%s '%s/v1/feed?%s'", s.curl("-sSN", readerKey), s.Page, query)
	if s.isGRPCKeyed {
		c.Tail = fmt.Sprintf("%s=$%s countinghouse tail --server %s -f", keys.Variable, readerKey, s.GRPC)
	}
	if s.SQL == "" {
		return
	}
	statement := fmt.Sprintf("'select %s from trades order by time desc limit 10'", columns)
	c.CurlSQL = fmt.Sprintf("%s %s/v1/sql -d %s", s.curl("-sS", readerKey), s.Page, statement)
	c.Query = fmt.Sprintf("psql %s -c %s", s.SQL, statement)
	if strings.Contains(s.SQL, verifiedSQL) {
		c.Query = fmt.Sprintf("PGPASSWORD=$%s psql '%s' -c %s", readerKey, s.SQL, statement)
	}
}

func (k *printedKeys) print(p *output.Printer) {
	p.Line("\nBeyond loopback all is encrypted, and needs a key: the engine's may publish, and the reader's may only read.")
	if k.Engine != "" || k.Reader != "" {
		p.Line("Keep what follows, for only hashes are stored. Paste it into the shell that runs the commands below:\n")
	}
	if k.Engine != "" {
		p.Line("    %s=%s", engineKey, k.Engine)
	}
	if k.Reader != "" {
		p.Line("    %s=%s", readerKey, k.Reader)
	}
	if k.Engine == "" || k.Reader == "" {
		p.Line("Set %s and %s as an earlier start has printed them. To replace one: %s engine (or reader)", engineKey, readerKey, k.NewKey)
	}
}

func (s *firstSteps) print(p *output.Printer) error {
	s.setCommands()
	if p.Format == output.JSON {
		return p.JSON(s)
	}
	if s.Clusters == "" && s.Sequence != nil {
		p.Line("Countinghouse is up until Ctrl-C. It continues after sequence %d, and takes gRPC on %s.", *s.Sequence, s.GRPC)
	} else {
		p.Line("Countinghouse is up until Ctrl-C. It serves the clusters of %s, and takes gRPC on %s.", s.Clusters, s.GRPC)
	}
	for _, e := range s.Engines {
		if e.runs() && s.Clusters != "" {
			p.Line("%s continues after sequence %d.", e.title(), *e.Sequence)
		}
	}
	if s.Metrics != "" {
		p.Line("Metrics are at %s/metrics.", s.metricsURL)
	}
	if len(s.Open) > 0 {
		p.Line("Open to other machines, without a password or encryption: %s.", strings.Join(s.Open, ", "))
	}
	if s.Keys != nil {
		s.Keys.print(p)
	}
	p.Line("\nWatch and query in a browser:\n\n    %s", s.Page)
	if strings.HasPrefix(s.Page, "https:") {
		p.Line("\nThe browser warns, because up has signed its certificate itself. Log in with any name, and the reader's key as the password.")
	}
	c := s.Commands
	if c.Publish != "" {
		p.Line("\nPublish a trade:\n\n    %s", c.Publish)
	}
	p.Line("\nFollow all transactions:\n\n    %s", c.Follow)
	if c.Tail != "" {
		p.Line("    %s", c.Tail)
	}
	if c.Query != "" {
		p.Line("\nQuery:\n\n    %s\n    %s", c.CurlSQL, c.Query)
	}
	if strings.Contains(s.SQL, verifiedSQL) {
		p.Line("\nOn another machine, or outside a container, give sslrootcert a copy of %s.", s.Keys.Certificate)
	}
	for _, why := range s.Missing {
		p.Line("\n%s", why)
	}
	return nil
}
