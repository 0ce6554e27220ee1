package exchange

import (
	"errors"
	"testing"
)

func TestDeprecatedFieldsSetTheirReplacements(t *testing.T) {
	for _, c := range []Config{{DrainWait: 7, StateEvery: -1}, {DrainWait: 1, StateEvery: 1, OfflineAfter: 7, CheckpointEvery: -1}} {
		// The configuration has no shards, but the fields are copied before it is checked.
		if err := c.complete(); !errors.Is(err, ErrConfig) || c.OfflineAfter != 7 || c.CheckpointEvery != -1 {
			t.Errorf("OfflineAfter %v, CheckpointEvery %v: %v", c.OfflineAfter, c.CheckpointEvery, err)
		}
	}
}
