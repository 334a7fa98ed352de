package report

import (
	"bytes"
	"strings"
	"testing"

	"github.com/admitd/admit/bench/result"
)

func TestPageSaysWhatWasMeasured(t *testing.T) {
	f, err := result.Read("testdata/results.json")
	if err != nil {
		t.Fatal(err)
	}
	var page bytes.Buffer
	Write(&page, f)
	for _, want := range []string{
		"`bench/results/peers.json`",
		"## What the wire costs\n\nOne beside the other.\n",
		"2026-11-30 on some CPU (2 cores, 16 GB, Linux 6.1, go1.26), 3 rounds of 5s. Versions: admit, 3 nodes (abc); echo (1).",
		"Disk fsync: p50 98µs, p99 2.094ms. Load average before the run: 0.2.",
		"| 256 callers | **0.50** (0.40–0.67) | admit, 3 nodes: Acquire | 10,000 (8,000–12,000) | 1.2 | 120 | 510 µs | 2.3 ms |",
		"| | | echo: the same | 20,000 (18,000–20,000) | 0.90 | 45 |  |  |",
		"| one caller | **2.0** (2.0–2.0), p50 latency |",
		"| least | 0.95 | 0.90–0.99 |",
		"| most | 1,200,000 ms | 1,200,000 ms–1,200,000 ms |",
		"| free | 12 s | 12 s–12 s |",
		"**Check failed**: none is lost: two are.",
		"Checked after the run: all agree; nothing more.",
		"**Failed**, the rest was not measured: no call was answered.",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q:\n%s", want, page.String())
		}
	}
}
