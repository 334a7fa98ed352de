package simulate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

// The limits of a workload.
const (
	maxSpan    = 24 * time.Hour
	maxJobs    = 2_000_000
	maxTenants = 100_000
	maxWorkers = 100_000
)

// parser reads a workload for a policy.
type parser struct {
	policy.Reader
	w          *Workload
	skipExpect bool
}

// Parse reads a workload file for the policy p. name is the file name to use in errors. The error is a
// *policy.FileError that lists the problems found.
func Parse(name string, data []byte, p admission.Policy) (*Workload, error) {
	r := &parser{w: &Workload{Name: name, Start: epoch, policy: p, plans: map[poolTenant]string{}}}
	return r.parse(data)
}

func (r *parser) parse(data []byte) (*Workload, error) {
	root, err := policy.ParseYAML(r.w.Name, data)
	if err != nil {
		return nil, err
	}
	r.workload(root)
	if err := policy.NewFileError(r.w.Name, r.Problems); err != nil {
		return nil, err
	}
	return r.w, nil
}

func (r *parser) workload(root *yaml.Node) {
	parts := map[string]*yaml.Node{}
	names := []string{"duration", "drain", "start", "seed", "backends", "streams", "workers", "expect"}
	for _, p := range r.Known(root, "a mapping with duration, streams and workers", "key", names) {
		parts[p.Key.Value] = p.Value
	}
	for _, needed := range []string{"duration", "streams", "workers"} {
		if parts[needed] == nil && root.Kind == yaml.MappingNode && r.w.replay == nil {
			r.Fail(root, "expected %s", needed)
		}
	}
	if node := parts["duration"]; node != nil {
		r.w.Duration = r.Duration(node, time.Millisecond, maxSpan)
	}
	if node := parts["drain"]; node != nil {
		r.w.Drain = r.Duration(node, 0, maxSpan)
	}
	if node := parts["start"]; node != nil {
		r.w.Start = r.Time(node)
	}
	if r.w.replay != nil {
		r.coverRecording(parts["start"], parts["duration"])
	}
	if node := parts["seed"]; node != nil {
		r.w.Seed = uint64(r.Number(node, 0, 1<<53))
	}
	r.list(parts["backends"], "a list of backends", r.backend)
	r.list(parts["streams"], "a list of streams", r.stream)
	r.list(parts["workers"], "a list of workers", r.workers)
	if len(r.Problems) == 0 {
		r.match()
	}
	if !r.skipExpect {
		r.list(parts["expect"], "a list of expectations", r.expectation)
	}
}

// coverRecording checks that the workload's time includes all recorded requests, and extends Duration and Drain
// as needed. Either node may be nil.
func (r *parser) coverRecording(start, duration *yaml.Node) {
	rp := r.w.replay
	lead, least := rp.start().Sub(r.w.Start), rp.untilEnd(r.w.Start)
	switch {
	case lead < 0 || lead > maxSpan:
		r.Fail(start, "expected a start within a day before the first recorded request, at %s; or leave it out", rp.Traffic.Start.Format(time.RFC3339Nano))
	case duration != nil && r.w.Duration < least-1:
		r.Fail(duration, "expected at least the recording's %s; or leave it out, and end a stream with until", least-1)
	}
	r.w.Duration = max(r.w.Duration, least)
	r.w.Drain = max(r.w.Drain, rp.MaxWait) // otherwise a policy that delays recorded requests would give generated jobs more time
}

// list reads each item of a list that may be absent.
func (r *parser) list(node *yaml.Node, what string, one func(*yaml.Node)) {
	if node == nil {
		return
	}
	items := r.Items(node, what)
	if node.Kind == yaml.SequenceNode && len(items) == 0 {
		r.Fail(node, "expected at least one")
	}
	for _, item := range items {
		one(item)
	}
}

// match assigns each stream its workers, validates the combination, and limits the total number of jobs.
func (r *parser) match() {
	jobs := 0.0
	for _, s := range r.w.Streams {
		jobs += s.Arrivals.jobs(len(s.Tenants))
		for _, g := range r.w.Workers {
			if !slices.Contains(g.Streams, s.Name) {
				continue
			}
			if s.by != nil || g.Pool != s.Pool {
				r.Fail(s.node, "expected exactly one worker group in the same pool to list stream %s", s.Name)
			}
			s.by = g
		}
		if s.by == nil {
			r.checkPolled(s)
		}
		if r.w.replay != nil && s.Arrivals.from >= r.w.Duration {
			r.Fail(s.node, "stream %s starts after the replay ends, at %s; start it earlier, or set a longer duration", s.Name, shortSpan(r.w.Duration))
		}
		r.checkFields(s)
	}
	if jobs > maxJobs {
		r.Fail(r.w.Streams[0].node, "expected at most %d jobs in total, got about %.0f", int64(maxJobs), jobs)
	}
}

// checkPolled reports a stream whose jobs no polling worker asks for.
func (r *parser) checkPolled(s *Stream) {
	polls := func(g *Workers) bool { return g.kind.due() && g.Pool == s.Pool }
	switch {
	case slices.ContainsFunc(r.w.Workers, func(g *Workers) bool { return polls(g) && allows(g.Categories, s.Category) }):
	case !slices.ContainsFunc(r.w.Workers, polls):
		r.Fail(s.node, "expected workers for stream %s: add a group that polls pool %s or lists the stream", s.Name, s.Pool)
	case s.Category == "":
		r.Fail(s.node, "expected workers for stream %s: give it a category that a group asks for, or add a group without categories", s.Name)
	default:
		r.Fail(s.node, "expected workers for stream %s: add %q to a group's categories, or add a group without categories", s.Name, s.Category)
	}
}

// pool reads the name of a pool.
func (r *parser) pool(node *yaml.Node) string {
	name := r.Text(node)
	if r.poolNamed(name) == nil {
		r.Fail(node, "%s", unknown("pool", name, r.poolNames()))
	}
	return name
}

// onlyPool returns the default for an omitted pool: the replay's pool, or the policy's only one.
// Otherwise it reports an error and returns "".
func (r *parser) onlyPool(node *yaml.Node) string {
	if r.w.replay != nil {
		return r.w.replay.Pool
	}
	if names := r.poolNames(); len(names) == 1 {
		return names[0]
	}
	r.Fail(node, "expected pool: the policy has %d", len(r.w.policy.Pools))
	return ""
}

func (r *parser) poolNames() []string {
	var names []string
	for _, p := range r.w.policy.Pools {
		names = append(names, p.Name)
	}
	return names
}

func (r *parser) poolNamed(name string) *admission.PoolPolicy {
	i := slices.IndexFunc(r.w.policy.Pools, func(p admission.PoolPolicy) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &r.w.policy.Pools[i]
}

// label reads a name that must be a valid ID.
func (r *parser) label(node *yaml.Node) string {
	name := r.Text(node)
	if !admission.TenantID.Valid(name) && node.Kind == yaml.ScalarNode {
		r.Fail(node, "expected %s, got %s", admission.TenantID.Rule(), policy.Found(node))
	}
	return name
}

// lanesOf returns the names of a pool's lanes, highest first.
func lanesOf(p *admission.PoolPolicy) []string {
	if len(p.Lanes) == 0 {
		return []string{"default"}
	}
	names := make([]string, len(p.Lanes))
	for i, l := range p.Lanes {
		names[i] = l.Name
	}
	return names
}

func unknownCategory(name string, pool *admission.PoolPolicy) string {
	known, guess := slices.Sorted(maps.Keys(pool.Categories)), ""
	if _, meant := policy.Unknown("category", name, known); meant != "" {
		guess = fmt.Sprintf(" (did you mean %q?)", meant)
	}
	return fmt.Sprintf("unknown category %q%s%s", name, guess, input.ValidCategories(known))
}

func unknown(kind, name string, known []string) string {
	if len(known) == 0 {
		return fmt.Sprintf("unknown %s %q, none is defined", kind, name)
	}
	message, _ := policy.Unknown(kind, name, known)
	return message
}
