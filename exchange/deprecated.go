package exchange

import "github.com/countinghouse/countinghouse/exchange/subscriber"

// PhaseStores has a new name.
//
// Deprecated: Use [PhaseShards].
const PhaseStores = PhaseShards

// ErrStores has a new name.
//
// Deprecated: Use [ErrShards].
var ErrStores = ErrShards

// Delivery has a new name.
//
// Deprecated: Use [subscriber.Options].
type Delivery = subscriber.Options

// DeliveryPreset has a new name.
//
// Deprecated: Use [subscriber.Preset].
func DeliveryPreset(name string) (subscriber.Options, error) { return subscriber.Preset(name) }
