package feed

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// Lookup names one of the lookups.
type Lookup uint8

// The lookups.
const (
	Fills Lookup = iota
	Trades
	OrderEvents
	Transfers
	OrderStates
	Holdings
	Depth
	Present
)

// lookups describes each Lookup.
var lookups = [...]struct {
	name, method, pattern string
	parameters            []string // beside listParameters; the first two give the question's ID and Text
}{
	Fills:       {"fills", feedpb.Lookups_Fills_FullMethodName, "GET /v1/fills", []string{"account", "accountText", "instrument"}},
	Trades:      {"trades", feedpb.Lookups_Trades_FullMethodName, "GET /v1/trades", []string{"tradeId", "tradeText", "instrument"}},
	OrderEvents: {"order_events", feedpb.Lookups_OrderEvents_FullMethodName, "GET /v1/order-events", []string{"orderId", "orderText", "instrument"}},
	Transfers:   {"transfers", feedpb.Lookups_Transfers_FullMethodName, "GET /v1/transfers", []string{"account", "accountText"}},
	OrderStates: {"order_states", feedpb.Lookups_OrderStates_FullMethodName, "GET /v1/order-states", []string{"account", "accountText", "orderId", "clientOrderId", "open", "instrument"}},

	// These are no lists, and have requests of their own.
	Holdings: {"holdings", feedpb.Lookups_Holdings_FullMethodName, "GET /v1/holdings", []string{"account", "accountText"}},
	Depth:    {"depth", feedpb.Lookups_Depth_FullMethodName, "GET /v1/depth", []string{"instrument", "limit"}},
	Present:  {"present", feedpb.Lookups_Present_FullMethodName, PresentPattern, nil},
}

var listParameters = []string{"since", "until", "limit", "before", "clusters"}

// subject says what a question searches for.
type subject struct {
	sought   finding.Sought
	kind     catalog.IDKind // of its id; 0 if it has none
	id, text string         // the parameters that give the id
}

var (
	accountFills  = &subject{finding.Fills, catalog.AccountID, "account", "accountText"}
	tradesByID    = &subject{finding.Trades, catalog.TradeID, "tradeId", "tradeText"}
	marketTrades  = &subject{sought: finding.MarketTrades}
	orderEvents   = &subject{finding.Order, catalog.OrderID, "orderId", "orderText"}
	transfers     = &subject{finding.Transfers, catalog.AccountID, "account", "accountText"}
	accountOrders = &subject{finding.Orders, catalog.AccountID, "account", "accountText"}
	openOrders    = &subject{kind: catalog.AccountID, id: "account", text: "accountText"}
	orderByID     = &subject{finding.Order, catalog.OrderID, "orderId", "orderText"}
	clientsOrder  = &subject{finding.ClientOrder, catalog.AccountID, "account", "accountText"}
)

// Question is the request of any list; see feedpb.FillsRequest.
type Question struct {
	Lookup     Lookup
	ID         uint64
	Text       string
	Instrument string
	Limit      uint32
	Before     string
	Clusters   []string

	Since, Until int64

	// For OrderStates, whose ID or Text is the account; see feedpb.OrderStatesRequest.
	Order, ClientOrder string
	Open               bool

	alias uint64 // for a search of imports, the twin that an engine has given the account; or 0
}

func (q *Question) subject() *subject {
	switch {
	case q.Lookup == Fills:
		return accountFills
	case q.Lookup == Trades && !q.hasID():
		return marketTrades
	case q.Lookup == Trades:
		return tradesByID
	case q.Lookup == OrderEvents:
		return orderEvents
	case q.Lookup == Transfers:
		return transfers
	case q.Order != "":
		return orderByID
	case q.ClientOrder != "":
		return clientsOrder
	case q.Open:
		return openOrders
	}
	return accountOrders
}

func (q *Question) hasID() bool { return q.ID != 0 || q.Text != "" }

func (q *Question) check() error {
	refuse := func(format string, args ...any) error { return status.Errorf(codes.InvalidArgument, format, args...) }
	switch s := q.subject(); {
	case s == marketTrades && q.Instrument == "":
		return refuse("give tradeId or tradeText, or instrument for a market's newest trades")
	case s == orderByID && (q.hasID() || q.ClientOrder != ""):
		return refuse("orderId: give it without account and clientOrderId")
	case q.Open && s != openOrders:
		return refuse("open: give it with account, and without orderId and clientOrderId")
	case q.Lookup == OrderStates && s != orderByID && !q.hasID():
		return refuse("give account, perhaps with clientOrderId, or give orderId")
	case s != marketTrades && s != orderByID && (q.ID == 0) == (q.Text == ""):
		return refuse("give either %s, above 0, or %s", s.id, s.text)
	case s == transfers && q.Instrument != "":
		return refuse("instrument: transfers are listed only by account")
	case q.Until != 0 && q.Since > q.Until:
		return refuse("since: it is later than until")
	case q.Limit > pageEventsMax:
		return refuse("limit: %d is too many: ask for at most %d, and then for the next page", q.Limit, pageEventsMax)
	}
	return nil
}

func (q *Question) limit() int { return int(cmp.Or(q.Limit, pageEventsUsual)) }

// covers reports whether a time is in the question's range.
func (q *Question) covers(time int64) bool {
	return (q.Since == 0 || q.Since <= time) && (q.Until == 0 || time < q.Until)
}

// id returns the id that is searched for, as a number or as a text.
func (q *Question) id() (number uint64, text string) {
	if q.Order != "" {
		return numberOrText(q.Order)
	}
	return q.ID, q.Text
}

// number returns the id under which the records have what is asked for.
func (q *Question) number() uint64 {
	number, text := q.id()
	if text != "" {
		return record.TextID(text)
	}
	return number
}

// names reports whether an id of an event is the one that is asked for. The number of a text is only its hash.
func (q *Question) names(number uint64, text string) bool {
	switch soughtNumber, soughtText := q.id(); {
	case soughtText == "":
		return number == soughtNumber
	case text == "":
		return number != 0 && strconv.FormatUint(number, 10) == soughtText
	default:
		return text == soughtText
	}
}

// numberOrText reads an id that may be either. Only the usual spelling of a number above 0 is one.
func numberOrText(id string) (number uint64, text string) {
	number, err := strconv.ParseUint(id, 10, 64)
	if err != nil || id[0] == '0' {
		return 0, id
	}
	return number, ""
}

// spelled is the inverse of numberOrText for the question's ID or Text.
func (q *Question) spelled() string {
	if q.ID == 0 {
		return q.Text
	}
	return strconv.FormatUint(q.ID, 10)
}

// questionOf refuses unknown, empty and repeated parameters, so that a misspelled one does not change the answer.
func questionOf(l Lookup, rawQuery string) (*Question, error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the query is malformed: %v", err)
	}
	q, own := &Question{Lookup: l}, lookups[l].parameters
	for spelled, given := range query {
		name := camelCase.Replace(spelled)
		switch {
		case name == "clusters", name == "cluster":
			q.Clusters = append(q.Clusters, strings.Split(strings.Join(given, ","), ",")...)
		case !slices.Contains(own, name) && !slices.Contains(listParameters, name):
			return nil, status.Errorf(codes.InvalidArgument, "%.40q is no parameter: use %s", spelled, strings.Join(slices.Concat(own, listParameters), ", "))
		case len(given) > 1, given[0] == "" && name != "before":
			return nil, errValue(spelled, strings.Join(given, ","))
		default:
			err = q.set(name, given[0])
		}
		if err != nil {
			return nil, err
		}
	}
	return q, nil
}

func errValue(parameter, value string) error {
	return status.Errorf(codes.InvalidArgument, "%s: %.40q is no valid value", parameter, value)
}

func (q *Question) set(parameter, value string) (err error) {
	own := lookups[q.Lookup].parameters
	if isID := parameter == own[0] || parameter == own[1]; isID && q.hasID() {
		return status.Errorf(codes.InvalidArgument, "give either %s or %s", own[0], own[1])
	}
	switch parameter {
	case own[0]:
		if value == "0" {
			return status.Errorf(codes.InvalidArgument, "%s: give a number above 0, or a text", parameter)
		}
		q.ID, q.Text = numberOrText(value)
	case own[1]:
		q.Text = value
	case "orderId":
		q.Order = value
	case "clientOrderId":
		q.ClientOrder = value
	case "instrument":
		q.Instrument = value
	case "before":
		q.Before = value
	case "since":
		q.Since, err = parseMoment(parameter, value)
		return err
	case "until":
		q.Until, err = parseMoment(parameter, value)
		return err
	case "open":
		q.Open, err = strconv.ParseBool(value)
	case "limit":
		var limit uint64
		limit, err = strconv.ParseUint(value, 10, 32)
		q.Limit = uint32(limit)
	}
	if err != nil {
		return errValue(parameter, value)
	}
	return nil
}

// nanosMin is a day of 1973. A smaller number is more likely seconds, milliseconds or microseconds.
const nanosMin = 1e17

// parseMoment reads a date, a time with its zone, or Unix nanoseconds. It never returns 0, which stands for no bound.
func parseMoment(parameter, text string) (int64, error) {
	if isTime(text) {
		t, err := parseTime(text)
		if t.After(time.Unix(0, math.MaxInt64)) { // such as 9999-12-31, for no end
			return math.MaxInt64, nil
		}
		if err != nil {
			return 0, status.Errorf(codes.InvalidArgument, "%s: %s", parameter, status.Convert(err).Message())
		}
		return max(t.UnixNano(), 1), nil
	}
	nanos, err := strconv.ParseInt(text, 10, 64)
	if err != nil || nanos < nanosMin {
		return 0, status.Errorf(codes.InvalidArgument, "%s: %.40q is no time: give one such as 2026-01-02T15:04:05Z, a date in UTC, or Unix nanoseconds", parameter, text)
	}
	return nanos, nil
}

// camelCase turns the name of a request's field into that of its parameter.
var camelCase = strings.NewReplacer("_id", "Id", "_text", "Text", "_order", "Order")

func (q *Question) isByText() bool {
	_, text := q.id()
	return text != ""
}
