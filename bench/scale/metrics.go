package scale

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/admitd/admit/bench/system"
)

// metrics are the node's, by their names, with their labels if they have any.
func metrics(ctx context.Context, addr string) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, fmt.Errorf("read the node's metrics: %w", err)
	}
	defer resp.Body.Close()
	all := make(map[string]float64)
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, ok := strings.Cut(lines.Text(), " ")
		if v, err := strconv.ParseFloat(value, 64); ok && err == nil {
			all[name] = v
		}
	}
	return all, lines.Err()
}

// longestApplyOf is longestApply for the time that do takes.
func longestApplyOf(ctx context.Context, n Node, do func() error) (float64, error) {
	before, err := metrics(ctx, n.Web())
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := metrics(ctx, n.Web())
	if err != nil {
		return 0, err
	}
	return longestApply(before, after)
}

// longestApply is the time that no apply of the node took longer than between two looks
// at its metrics, in milliseconds, as its histogram tells: the bound of the last bucket
// that has any.
func longestApply(before, after map[string]float64) (float64, error) {
	const name = "admit_apply_seconds"
	count := func(line string) float64 { return after[line] - before[line] }
	all, longest := count(name+"_count"), math.Inf(1)
	if all == 0 {
		return 0, fmt.Errorf("the node tells of no %s", name)
	}
	for line := range after {
		bound, ok := strings.CutPrefix(line, name+"_bucket{le=\"")
		if !ok || count(line) < all {
			continue
		}
		if v, err := strconv.ParseFloat(strings.TrimSuffix(bound, "\"}"), 64); err == nil {
			longest = min(longest, v)
		}
	}
	return longest * 1e3, nil
}

// liveHeap is what the node's heap holds after a collection, in bytes: its profile is made
// after one if asked so.
func liveHeap(ctx context.Context, addr string) (float64, error) {
	if _, err := system.Get(ctx, "http://"+addr+"/debug/pprof/heap?gc=1"); err != nil {
		return 0, fmt.Errorf("have the node collect garbage: %w", err)
	}
	m, err := metrics(ctx, addr)
	return m["go_memstats_heap_alloc_bytes"], err
}
