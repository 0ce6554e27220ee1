#include <stdbool.h>
#include <stdint.h>

// arithmetic_keep_decimals adds the rule of arithmetic.c to a new database, by a connection to it.
void arithmetic_keep_decimals(void *connection);

// The Go bindings lack these functions of duckdb.h.
void *duckdb_create_cast_function(void);
void duckdb_destroy_cast_function(void **cast);
void duckdb_cast_function_set_source_type(void *cast, void *type);
void duckdb_cast_function_set_target_type(void *cast, void *type);
void duckdb_cast_function_set_implicit_cast_cost(void *cast, int64_t cost);
void duckdb_cast_function_set_function(void *cast, void *function);
void duckdb_cast_function_set_row_error(void *info, const char *error, uint64_t row, void *output);
int duckdb_register_cast_function(void *connection, void *cast);

// In arithmetic.go.
bool countinghouse_cast(void *info, uint64_t rows, void *input, void *output);
