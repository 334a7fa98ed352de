package admitd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/bench/system"
)

// LeaderMetrics returns the leader's values of the named metrics, each summed over its labels.
func (a *Admit) LeaderMetrics(ctx context.Context, names ...string) ([]float64, error) {
	node := slices.Index(a.api, a.leader)
	if node < 0 {
		return nil, fmt.Errorf("the leader %s is not among the nodes", a.leader)
	}
	page, err := system.Get(ctx, "http://"+a.web[node]+"/metrics")
	if err != nil {
		return nil, fmt.Errorf("read the leader's metrics: %w", err)
	}
	values := make([]float64, len(names))
	for i, name := range names {
		if values[i], err = sum(string(page), name); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// LiveHeap returns the bytes in all nodes' heaps after garbage collection.
func (a *Admit) LiveHeap(ctx context.Context) (float64, error) {
	total := 0.0
	for _, web := range a.web {
		for range 2 { // a sync.Pool keeps its contents through one collection
			if _, err := system.Get(ctx, "http://"+web+"/debug/pprof/heap?gc=1"); err != nil {
				return 0, fmt.Errorf("collect a node's garbage: %w", err)
			}
		}
		page, err := system.Get(ctx, "http://"+web+"/metrics")
		if err != nil {
			return 0, fmt.Errorf("read a node's metrics: %w", err)
		}
		bytes, err := sum(string(page), "go_memstats_heap_alloc_bytes")
		if err != nil {
			return 0, err
		}
		total += bytes
	}
	return total, nil
}

// sum fails for a missing metric, which would otherwise be reported as a measured 0.
func sum(page, name string) (float64, error) {
	total, found := 0.0, false
	for line := range strings.Lines(page) {
		if !strings.HasPrefix(line, name+" ") && !strings.HasPrefix(line, name+"{") {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err != nil {
			return 0, fmt.Errorf("read the metric %s: %w", name, err)
		}
		total, found = total+v, true
	}
	if !found {
		return 0, fmt.Errorf("the node has no metric %s", name)
	}
	return total, nil
}
