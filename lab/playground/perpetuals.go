package playground

import _ "embed" // for Perpetuals

// Perpetuals is an instruments file with contracts of size 1, which many trading bots assume.
//
//go:embed perpetuals.yaml
var Perpetuals string
