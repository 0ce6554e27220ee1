// Where values of two decimal types need one type, as in UNION or CASE, DuckDB keeps all digits before the point, and
// drops decimals. Prices, sums and products have all 38 digits, so a fee beside them would be rounded.
//
// The rule here keeps the decimals. A value that is then too large fails its cast. DuckDB lets extensions add such
// rules, but only through C++.

#include "arithmetic.h"

enum { decimalType = 19, digitsMax = 38 };

// From duckdb.h. Its logical type is a pointer to an object of the class LogicalType.
extern int duckdb_get_type_id(void *type);
extern uint8_t duckdb_decimal_scale(void *type);
extern uint8_t duckdb_decimal_width(void *type);
extern void *duckdb_create_decimal_type(uint8_t width, uint8_t scale);
extern void duckdb_destroy_logical_type(void **type);

// CombineTypesRule
struct rule {
	bool (*matches)(void *a, void *b);
	bool (*combine)(void *resolver, void *a, void *b, void *result);
};

// CastFunctionSet::Get, CastFunctionSet::RegisterCombineTypesRule and LogicalType::DefaultTryGetMaxLogicalTypeUnchecked
extern void *_ZN6duckdb15CastFunctionSet3GetERNS_13ClientContextE(void *context);
extern void _ZN6duckdb15CastFunctionSet24RegisterCombineTypesRuleENS_16CombineTypesRuleE(void *casts, struct rule rule);
extern bool _ZN6duckdb11LogicalType36DefaultTryGetMaxLogicalTypeUncheckedERKS0_S2_RS0_(void *a, void *b, void *result);

static int larger(int a, int b) { return a > b ? a : b; }
static int whole_digits(void *type) { return duckdb_decimal_width(type) - duckdb_decimal_scale(type); }
static int finer_scale(void *a, void *b) { return larger(duckdb_decimal_scale(a), duckdb_decimal_scale(b)); }

static bool lack_digits(void *a, void *b) {
	if (duckdb_get_type_id(a) != decimalType || duckdb_get_type_id(b) != decimalType) return false;
	return larger(whole_digits(a), whole_digits(b)) + finer_scale(a, b) > digitsMax;
}

static bool keep_decimals(void *resolver, void *a, void *b, void *result) {
	void *both = duckdb_create_decimal_type(digitsMax, finer_scale(a, b));
	bool copied = _ZN6duckdb11LogicalType36DefaultTryGetMaxLogicalTypeUncheckedERKS0_S2_RS0_(both, both, result);
	duckdb_destroy_logical_type(&both);
	return copied;
}

void arithmetic_keep_decimals(void *connection) {
	void *context = *(void **)connection; // as in heap.c
	void *casts = _ZN6duckdb15CastFunctionSet3GetERNS_13ClientContextE(context);
	_ZN6duckdb15CastFunctionSet24RegisterCombineTypesRuleENS_16CombineTypesRuleE(casts, (struct rule){lack_digits, keep_decimals});
}
