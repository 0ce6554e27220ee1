package orders

import "testing"

// BenchmarkEquity is for profiles of the whole order path; the suite measures it beside the book alone.
func BenchmarkEquity(b *testing.B) {
	const n = 2_000_000
	f, _, err := drawEquity(wandering, 200_000, n)
	if err != nil {
		b.Fatal(err)
	}
	for name, open := range map[string]opener{"exchange": openCore, "matching": openMatching} {
		b.Run(name, func(b *testing.B) {
			b.StopTimer()
			for range b.N {
				s, err := open(f, "")
				if err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
				for i := range f.measured {
					s.do(&f.measured[i])
				}
				b.StopTimer()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/message")
		})
	}
}
