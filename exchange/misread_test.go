package exchange

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// Earlier releases read 000001 in a shard map as 1. A venue that traded under that name learns why it has no shard.
func TestAMisreadNameStopsTheStartWithItsCause(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	shard := &config.Shards.Shards[0]
	shard.Instruments = append([]string{"000001"}, shard.Instruments...)
	misread := config.Instruments.Instruments[0]
	misread.Symbol = record.MustSymbol("1")
	config.Instruments.Instruments = append(config.Instruments.Instruments[:0:0], misread)
	mustRefuse(t, config, nil, "lists 000001, which earlier releases read as 1", `write "1" there`)
}
