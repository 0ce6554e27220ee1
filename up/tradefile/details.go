package tradefile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
)

// A file may have these of the maker and the taker, or of the buyer and the seller.
const (
	account = iota
	order
	fee
	feeAsset
	partyRoles
)

func rolesOfParties() (all []role) {
	for _, party := range [][2]string{{"maker", "maker"}, {"taker", "taker"}, {"buyer", "buy"}, {"seller", "sell"}} {
		name, spelled := party[0], strings.NewReplacer("_", party[0], "~", party[1], "@", "("+party[0]+"|"+party[1]+")").Replace
		all = append(all,
			newRole(name+"-account", spelled("_account _accountid _user _userid ~account"), spelled(`^@(id|uid|name|(user|acc|member|customer|client).*)?$`)),
			newRole(name+"-order", spelled("_order _orderid ~order ~orderid"), spelled(`^@(oid|order(no|number|uuid|ref))$`)),
			newRole(name+"-fee", spelled("_fee ~fee"), spelled(`^(@(fees|feeamount|commission)|fee@)$`)),
			newRole(name+"-fee-asset", spelled("_feeasset _feecurrency ~feeasset ~feecurrency"), spelled(`^@(fee|commission)(asset|currency|ccy|coin|token)`)))
	}
	return all
}

// Party is one side of a trade. What the file lacks is empty.
type Party struct{ Account, Order, Fee, FeeAsset string }

// Details are the parties and the fields of a trade, in one text that == compares. The zero value has none.
// It has a line for each cell of both parties, one that says who they are, and then the fields.
type Details string

const ofBuyerAndSeller = "b"

// Unpack returns the maker and the taker. If the file names the buyer and the seller but no taker, it returns those.
func (d Details) Unpack() (maker, taker Party, areBuyerAndSeller bool, fields record.OwnFields) {
	rest := string(d)
	next := func() (line string) {
		line, rest, _ = strings.Cut(rest, "\n")
		return line
	}
	maker, taker = Party{next(), next(), next(), next()}, Party{next(), next(), next(), next()}
	areBuyerAndSeller = next() == ofBuyerAndSeller
	return maker, taker, areBuyerAndSeller, record.OwnFields(rest)
}

// NamesParty reports whether either side has an account or an order.
func (d Details) NamesParty() bool {
	if d == "" { // as in most files
		return false
	}
	maker, taker, _, _ := d.Unpack()
	return maker.Account != "" || taker.Account != "" || maker.Order != "" || taker.Order != ""
}

// Pack is the inverse of Unpack.
func Pack(maker, taker Party, areBuyerAndSeller bool, fields record.OwnFields) Details {
	var who string
	switch hasParties := maker != (Party{}) || taker != (Party{}); {
	case !hasParties && fields == "":
		return ""
	case hasParties && areBuyerAndSeller:
		who = ofBuyerAndSeller
	}
	return Details(strings.Join([]string{maker.Account, maker.Order, maker.Fee, maker.FeeAsset, taker.Account, taker.Order, taker.Fee, taker.FeeAsset, who, string(fields)}, "\n"))
}

// DetailsWith returns a trade's details with those that only another row of it states. agree is false if the two contradict each other.
func (t Trade) DetailsWith(other Trade) (all Details, agree bool) {
	if other.Details == "" || other.Details == t.Details {
		return t.Details, true
	}
	maker, taker, areBuyerAndSeller, fields := t.Details.Unpack()
	otherMaker, otherTaker, othersAre, otherFields := other.Details.Unpack()
	if areBuyerAndSeller && other.Side == record.Buy || othersAre && t.Side == record.Buy {
		otherMaker, otherTaker = otherTaker, otherMaker
	}
	if hasNoParties := maker == (Party{}) && taker == (Party{}); hasNoParties {
		areBuyerAndSeller = othersAre && t.Side == 0
	}
	agree = true
	either := func(a, b string) string {
		agree = agree && (a == b || a == "" || b == "")
		return cmp.Or(a, b)
	}
	join := func(a, b Party) Party {
		return Party{either(a.Account, b.Account), either(a.Order, b.Order), either(a.Fee, b.Fee), either(a.FeeAsset, b.FeeAsset)}
	}
	values := maps.Collect(fields.All())
	for key, value := range otherFields.All() {
		values[key] = either(values[key], value)
	}
	fields = record.MakeOwnFields(values)
	all = Pack(join(maker, otherMaker), join(taker, otherTaker), areBuyerAndSeller, fields)
	return all, agree && fields.Check() == nil
}

// prepareDetails sorts the fields as a record has them.
func (r *reader) prepareDetails() error {
	c, cells := r.columns, r.columns.lists[fields]
	slices.SortFunc(cells, func(a, b int) int { return cmp.Compare(c.names[a], c.names[b]) })
	for i, cell := range cells {
		if c.names[cell] == "" || i > 0 && c.names[cell] == c.names[cells[i-1]] {
			return fmt.Errorf("--columns fields=: the column %d needs a heading of its own: rename it, or ignore it", cell+1)
		}
	}
	r.hasDetails = len(cells) > 0 || slices.Max(c.at[firstOfParties:]) >= 0
	return nil
}

func (r *reader) details(takerSide record.Side) Details {
	var parties [4][partyRoles]string
	for i := range parties {
		first := firstOfParties + i*partyRoles
		if slices.Max(r.columns.at[first:first+partyRoles]) < 0 {
			continue
		}
		for _, role := range [...]int{account, order} {
			if text := r.idIn(first + role); text != "0" { // as from an engine, 0 is none
				parties[i][role] = text
			}
			r.keepRow(first + role)
		}
		parties[i][fee], parties[i][feeAsset] = r.fee(first+fee, first+feeAsset)
		r.keepRow(first + fee)
	}
	var none [partyRoles]string
	if takerSide == record.Buy {
		parties[2], parties[3] = parties[3], parties[2]
	}
	packed := r.packed[:0]
	for i, party := range parties[:2] {
		for role, text := range party {
			packed = append(append(packed, cmp.Or(text, parties[i+2][role])...), '\n')
		}
	}
	hasBuyerOrSeller, hasMakerOrTaker := parties[2] != none || parties[3] != none, parties[0] != none || parties[1] != none
	if takerSide == 0 && hasBuyerOrSeller {
		packed = append(packed, ofBuyerAndSeller...)
		if hasMakerOrTaker {
			r.ask(moment, "has no side, which would say whether the maker is the buyer", fill("those columns are to be kept as texts", "--columns", "ROLE=,fields=", "COLUMN"))
		}
	}
	packed = append(packed, '\n')
	begin := len(packed)
	for _, cell := range r.columns.lists[fields] {
		if value := cellOf(r.Row(), cell); value != "" {
			packed = record.AppendOwnField(packed, r.columns.names[cell], value)
		}
	}
	r.packed = packed
	if !hasBuyerOrSeller && !hasMakerOrTaker && len(packed) == begin {
		return ""
	}
	d := Details(packed)
	if err := record.OwnFields(d[begin:]).Check(); err != nil {
		r.ask(moment, "has fields beyond their bounds: "+err.Error(), fill("those are enough", "--columns", "fields=,fields=", "COLUMN+COLUMN"))
	}
	return d
}

// keepRow turns the fault of a party's cell into a question, because the row is a trade all the same.
func (r *reader) keepRow(column int) {
	cause := r.Err()
	if cause == nil || errors.Is(cause, table.ErrMark) {
		return
	}
	if _, isOfRow := r.Forgive(); !isOfRow {
		return
	}
	asField := roles[column].name + "=,fields=" + r.columns.spell(r.columns.at[column])
	r.questions = append(r.questions, Question{cause.Error(), []Answer{give("the column is to be kept as a text", "--columns", asField)}})
}

// fee returns the exact amount, and its asset if the file names that in a column or in the cell.
func (r *reader) fee(column, assetColumn int) (amount, asset string) {
	if isNull(r.Text(column)) || slices.Contains(placeholders, r.Text(column)) {
		return "", ""
	}
	number, unit := cutCurrency(r.Text(column))
	n := r.NumberOf(column, number)
	if r.Floats {
		n = n.WithoutNoise()
	}
	asset = cmp.Or(r.idIn(assetColumn), unit)
	switch err := record.CheckPublishedName(cmp.Or(asset, record.NoCurrency)); {
	case n.Decimals() > record.AssetDecimalsMax && !r.Floats:
		r.ask(column, "has too many digits", printedFloats)
	case n.Decimals() > record.AssetDecimalsMax, n.Magnitude() > record.AssetWholeDigitsMax:
		r.Fail(column, "%.40q has more than %d digits before the point or %d after", r.Text(column), record.AssetWholeDigitsMax, record.AssetDecimalsMax)
	case utf8.RuneCountInString(unit) > 1 && unit != asset:
		r.Fail(column, "%.40q is not in its asset %s", r.Text(column), asset)
	case err != nil:
		r.Fail(column, "its asset %w", err)
	}
	return n.String(), asset
}
