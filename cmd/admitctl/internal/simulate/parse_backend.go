package simulate

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

func (r *parser) backend(node *yaml.Node) {
	b := &Backend{capacities: make([]capacityFrom, 1), Refusal: 20 * time.Millisecond}
	for _, p := range r.Known(node, "a backend", "key", []string{"name", "capacity", "changes", "late_after", "refusal"}) {
		switch p.Key.Value {
		case "name":
			b.Name = r.label(p.Value)
		case "capacity":
			b.capacities[0].calls = int(r.Number(p.Value, 1, maxWorkers))
		case "changes":
			r.list(p.Value, "a list of changes", func(change *yaml.Node) { r.capacityChange(change, b) })
		case "late_after":
			b.Queues, b.LateAfter = true, r.Duration(p.Value, 0, maxSpan)
		case "refusal":
			b.Refusal = r.Duration(p.Value, time.Millisecond, maxSpan)
		}
	}
	switch {
	case node.Kind != yaml.MappingNode:
	case b.Name == "" || b.capacities[0].calls == 0:
		r.Fail(node, "expected a name and a capacity")
	case slices.Contains(r.backendNames(), b.Name):
		r.Fail(node, "two backends are named %q", b.Name)
	}
	r.w.Backends = append(r.w.Backends, b)
}

func (r *parser) capacityChange(node *yaml.Node, b *Backend) {
	var c capacityFrom
	for _, p := range r.Known(node, "{at, capacity}", "key", []string{"at", "capacity"}) {
		if p.Key.Value == "at" {
			c.at = admission.Instant(r.Duration(p.Value, 0, maxSpan))
		} else {
			c.calls = int(r.Number(p.Value, 1, maxWorkers))
		}
	}
	if last := b.capacities[len(b.capacities)-1].at; c.calls == 0 || c.at <= last {
		r.Fail(node, "expected a capacity, and at with a time after %s", time.Duration(last))
	}
	b.capacities = append(b.capacities, c)
}

func (r *parser) backendNames() (names []string) {
	for _, b := range r.w.Backends {
		names = append(names, b.Name)
	}
	return names
}
