package warehouse

import (
	"reflect"
	"runtime"
	"testing"
	"uuid"
	"weak"
)

func TestACommittedTableKeepsNoEarlierVersionInMemory(t *testing.T) {
	l := open(t, t.TempDir())
	trades := appendTrade(t, l, 1)
	first := weak.Make((*byte)(reflect.ValueOf(trades.Metadata()).UnsafePointer()))
	for through := uint64(2); through < 5; through++ {
		f, err := l.Write(t.Context(), trades, trades.Location()+"/data/"+uuid.New().String(), tradeFile(t))
		must(t, err)
		trades, err = l.Append(t.Context(), trades, State{Through: through}, f)
		must(t, err)
	}
	if runtime.GC(); first.Value() != nil {
		t.Error("the first version is still in memory")
	}
	runtime.KeepAlive(trades)
}
