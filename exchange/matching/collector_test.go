package matching

import (
	"reflect"
	"runtime"
	"runtime/metrics"
	"testing"
	"weak"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

func restMany(b *Book, orders int) (last *order.Order) {
	for i := range orders {
		last = b.Acquire()
		*last = order.Order{ID: uint64(i + 1), Side: record.Buy, Price: int64(i % 100), Volume: 1, Remaining: 1}
		b.Rest(last)
	}
	return last
}

func scannedBytes() int64 {
	runtime.GC()
	s := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}

func TestTheCollectorDoesNotScanRestingOrders(t *testing.T) {
	const orders = 100_000
	before, b := scannedBytes(), New()
	restMany(b, orders)
	if each := (scannedBytes() - before) / orders; each > 2 {
		t.Errorf("it scans %d bytes an order", each)
	}
	runtime.KeepAlive(b)
}

func TestAnOrderKeepsAllThatItsNodeLinksTo(t *testing.T) {
	b := New()
	last := restMany(b, 3*slabOrders)
	arena, first, level := weak.Make(b.arena), weak.Make(b.Find(1)), weak.Make(nodeOf(last).level)
	runtime.GC()
	if arena.Value() == nil || first.Value() == nil || level.Value() == nil {
		t.Fatal("freed while an order is in use")
	}
	runtime.KeepAlive(last)
	if runtime.GC(); arena.Value() != nil {
		t.Error("the arena outlives its last order")
	}
}

func TestANodePointsOnlyToNodesAndLevels(t *testing.T) {
	var check func(name string, typ reflect.Type)
	check = func(name string, typ reflect.Type) {
		switch kind := typ.Kind(); {
		case kind == reflect.Struct:
			for field := range typ.Fields() {
				check(field.Name, field.Type)
			}
		case kind > reflect.Uintptr && typ != reflect.TypeFor[*node]() && typ != reflect.TypeFor[*level]():
			t.Errorf("%s is a %s, and the garbage collector would not see what it refers to", name, typ)
		}
	}
	check("node", reflect.TypeFor[node]())
}
