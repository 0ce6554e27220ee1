package server

import "github.com/countinghouse/countinghouse/exchange/access"

// Access has a new name.
//
// Deprecated: Use [access.Methods].
var Access = access.Methods
