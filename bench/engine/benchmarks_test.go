package main

import (
	"bytes"
	"strings"
	"testing"
)

const output = `goos: linux
BenchmarkCost/entries=1000/tenants=1000/blocked=false/acquire-2 	 10	 1000 ns/op	 1969 B/op	 22 allocs/op
BenchmarkCost/entries=1000/tenants=1000/blocked=false/acquire-2 	 10	 3000 ns/op	 1969 B/op	 22 allocs/op
BenchmarkCost/entries=1000/tenants=1000/blocked=false/acquire-2 	 10	 2000 ns/op	 1969 B/op	 22 allocs/op
BenchmarkCost/entries=1000/tenants=1000/blocked=false/nextdue10-2 	 10	 4000 ns/op
BenchmarkCost/entries=10000/tenants=1000/blocked=false/acquire-2 	 10	 1200 ns/op
BenchmarkCost/entries=10000/tenants=1000/blocked=false/acquire-2 	 10	 3600 ns/op
BenchmarkCost/entries=10000/tenants=1000/blocked=false/acquire-2 	 10	 2800 ns/op
BenchmarkCost/entries=10000/tenants=1000/blocked=false/nextdue10-2 	 10	 6000 ns/op
BenchmarkLongestDue/one-route-2 	 1	 4.5 longest-ms
BenchmarkLongestDue/many-routes-2 	 1	 5.5 longest-ms
PASS
`

func TestPageSaysWhatWasMeasured(t *testing.T) {
	var page bytes.Buffer
	writePage(&page, host{cpu: "some CPU"}, "abc1234", 3, parse(output))
	for _, want := range []string{
		"commit abc1234 on some CPU",
		"| 1,000 | 2.0 µs (1.0–3.0) | 1.0 | 4.0 µs | 1.0 |",
		"| 10,000 | 2.8 µs (1.2–3.6) | 1.2 | 6.0 µs | 1.5 |",
		"| 100,000 | not measured |",
		"one route become due at once, with polling | 4.5 ms |",
		"10,000 routes of one tenant | 5.5 ms |",
		"make 22 allocations together",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q:\n%s", want, page.String())
		}
	}
}

func TestMedianOfEvenRounds(t *testing.T) {
	f := figure{rounds: []float64{4, 1, 2, 10}}
	if got := f.median(); got != 3 {
		t.Errorf("median %v, want 3", got)
	}
}
