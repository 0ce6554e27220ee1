package params

import (
	"reflect"
	"testing"
)

func TestLists(t *testing.T) {
	v := Values{"ids": `[68719477232, "my-first"]`, "orders": `[{"symbol": "IF2501", "quantity": 2, "reduceOnly": true}]`, "bad": `[[1]]`, "torn": `[1`, "none": `[]`}
	if got, err := v.List("missing", "ids"); err != nil || !reflect.DeepEqual(got, []string{"68719477232", "my-first"}) {
		t.Errorf("ids: %v, %v", got, err)
	}
	if got, err := v.Objects("orders"); err != nil || !reflect.DeepEqual(got, []Values{{"symbol": "IF2501", "quantity": "2", "reduceOnly": "true"}}) {
		t.Errorf("orders: %v, %v", got, err)
	}
	for _, name := range []string{"bad", "torn"} {
		if got, err := v.List(name); err == nil {
			t.Errorf("%s is %v", name, got)
		}
	}
	for _, name := range []string{"bad", "torn", "none", "missing"} {
		if got, err := v.Objects(name); err == nil {
			t.Errorf("%s has the objects %v", name, got)
		}
	}
}

func FuzzValues(f *testing.F) {
	for _, seed := range []string{"2.000", ".0", "1800000000000", `[1, "a"]`, `[{"quantity": 2}]`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v := Values{"x": text}
		if lots, err := v.Lots("x"); err == nil && lots < 1 {
			t.Errorf("%q is %d lots", text, lots)
		}
		if at, err := v.Millis("x", 0); err == nil && at < 0 {
			t.Errorf("%q is the time %d", text, at)
		}
		list, _ := v.List("x")
		if objects, err := v.Objects("x"); err == nil && (len(objects) == 0 || len(list) > 0) {
			t.Errorf("%q is the objects %v and the list %v", text, objects, list)
		}
	})
}
