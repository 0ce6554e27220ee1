package v1

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestAnUnreadableFieldSpoilsNothingElse(t *testing.T) {
	for field, value := range map[string]string{
		"resources": `{"requests":{"memory":"1e9.5"}}`,
		"restore":   `{"resources":{"limits":{"cpu":"1e-999999999"}}}`,
		"env":       `[{"name":"A","valueFrom":{"resourceFieldRef":{"divisor":"1e.5"}}}]`,
		"limits":    `{"queries":99999999999}`,
	} {
		var list InstrumentShardList
		if err := json.Unmarshal([]byte(`{"items":[{"spec":{"instruments":["A"],"`+field+`":`+value+`}},{"spec":{"replicas":3}}]}`), &list); err != nil {
			t.Fatalf("%s: %v", field, err)
		}
		bad, good := list.Items[0].DeepCopy(), list.Items[1]
		if name, text := bad.Spec.FirstUnreadable(); name != field || text != value || !slices.Equal(bad.Spec.Instruments, []string{"A"}) {
			t.Errorf("%s: %+v", field, bad.Spec)
		}
		if good.Spec.Replicas != 3 || good.Spec.Unreadable != nil {
			t.Errorf("%s: the other shard is %+v", field, good.Spec)
		}
		if text, err := json.Marshal(bad); err != nil || !strings.Contains(string(text), `"`+field+`":`+value) {
			t.Errorf("%s: an update would send %s, %v", field, text, err)
		}
	}
}
