package query

// This file pairs the sides of an imported trade with those of an engine's copy. Package feed does the same for lookups.

import (
	"fmt"
	"strings"
)

// accountOf returns the expressions for the id of a role's account as a text, and for the label that its row has.
type accountOf func(role string) (id, label string)

func importedAccount(role string) (id, label string) {
	return "CAST(" + role + "_account AS VARCHAR)", "NULL"
}

func (c *cut) storedAccount(role string) (id, label string) {
	column := role + "_account"
	return "CAST(" + c.ids.Value("", column) + " AS VARCHAR)", textColumn(column)
}

// accountForms returns the columns that sameAccount compares: each role's id and label, as far as the engine knows them.
func (d *definition) accountForms(engine *cut, of accountOf) string {
	var columns []string
	for _, role := range engine.shape().Roles() {
		id, label := of(role)
		if engine.ids.HasLabels("account") {
			key := engine.of.prefix + keyMacro
			d.uses = append(d.uses, key)
			label = fmt.Sprintf("coalesce(%s, %s(%s, true, %s()))", label, accountFunction, id, key)
			id = fmt.Sprintf("%s(%s, false, %s())", accountFunction, id, key)
		} else {
			label = "NULL::VARCHAR"
		}
		columns = append(columns, fmt.Sprintf("%s AS %s_id, regexp_full_match(%[1]s, '[1-9][0-9]*') AS %[2]s_is_number, %[3]s AS %[2]s_label", id, role, label))
	}
	return strings.Join(columns, ", ")
}

// sameAccount returns the condition that the engine's copy e and the imported one h have the same account in these roles. It is null
// if one has none, or if nothing links the number of one to the text of the other.
func sameAccount(own, imported string) string {
	return fmt.Sprintf("if(e.%[1]s_is_number = h.%[2]s_is_number, e.%[1]s_id = h.%[2]s_id, e.%[1]s_label = h.%[2]s_label)", own, imported)
}

// comparedSides returns the columns is_flipped, if e and h have their parties in the opposite roles, and is_other_maker and
// is_other_taker, if h has another account for that side of e. The accounts decide the first. Where they do not, a trade without
// a taker has its buyer as the maker.
func comparedSides() string {
	return fmt.Sprintf(`%s AS same_maker, %s AS same_taker, %s AS maker_is_taker, %s AS taker_is_maker,
		(same_maker OR same_taker) IS TRUE AS is_straight, (maker_is_taker OR taker_is_maker) IS TRUE AS is_crossed,
		if(is_straight <> is_crossed, is_crossed, concat(h.taker_side, e.taker_side) IN ('nonebuy', 'buynone')) AS is_flipped,
		if(is_flipped, maker_is_taker, same_maker) IS FALSE AS is_other_maker, if(is_flipped, taker_is_maker, same_taker) IS FALSE AS is_other_taker`,
		sameAccount("maker", "maker"), sameAccount("taker", "taker"), sameAccount("maker", "taker"), sameAccount("taker", "maker"))
}

// partyColumns are the columns of fills that trades has for each role, each with the column that says whether it is stated.
var partyColumns = map[string]string{"account": "account", "account_text": "account", "order_id": "order_id", "order_text": "order_id", "fee": "fee", "fee_asset": "fee"}

// completed returns an engine's rows of trades or fills, with what only their imported copies state. copies selects the common
// columns of trades. Later rows stay outside the join, so that a condition on an account skips their files.
func (d *definition) completed(o overlap, columns []Column, rows, copies string) string {
	values := make(map[string]string)
	for name, stated := range partyColumns {
		for role, isTaker := range map[string]string{"maker_": "false", "taker_": "true", "": "coalesce(e.liquidity = 'taker', e.side = 'sell')"} {
			copied := func(name string) string {
				return fmt.Sprintf("if(%s <> is_flipped, h.taker_%s, h.maker_%[2]s)", isTaker, name)
			}
			isOthers := fmt.Sprintf("if(%s, is_other_taker, is_other_maker)", isTaker)
			values[role+name] = fmt.Sprintf("if(e.%s IS NULL AND %s IS NOT NULL AND NOT %s, %s, e.%s)", role+stated, copied(stated), isOthers, copied(name), role+name)
		}
	}
	each := make([]string, len(columns))
	for i, column := range columns {
		each[i] = `e."` + column.Name + `"`
		if value := values[column.Name]; value != "" {
			each[i] = fmt.Sprintf("CAST(%s AS %s)", value, column.Type)
		}
	}
	return fmt.Sprintf(`FROM (%[1]s) WHERE time >= %[2]s UNION ALL SELECT %[3]s FROM (FROM (%[1]s) WHERE time < %[2]s) e LEFT JOIN (
		SELECT DISTINCT ON (engine_seq) * FROM (%[4]s) ORDER BY engine_seq, global_seq
	) h ON engine_seq = e.global_seq`, rows, o.before, strings.Join(each, ", "), d.pairs(o, copies, hasAccount))
}
