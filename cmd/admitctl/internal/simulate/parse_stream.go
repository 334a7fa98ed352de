package simulate

import (
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

var streamKeys = []string{
	"name", "pool", "tenant", "tenants", "category", "cost", "routes", "arrivals", "work", "failure_rate", "throttle",
	"costs", "keys", "report_limits", "actual_cost", "actual_costs", "observed", "deadline_at", "deadline_in",
	"lock_key", "ordered", "max_hold", "max_attempts", "backend", "outage", "random_keys", "plan",
}

func (r *parser) stream(node *yaml.Node) {
	s := &Stream{node: node, Cost: 1, Routes: 1, RetryAfter: admission.Absent, ActualCost: admission.Absent, given: map[string]*yaml.Node{}}
	var category *yaml.Node
	for _, p := range r.Known(node, "a stream", "key", streamKeys) {
		s.given[p.Key.Value] = p.Value
		switch p.Key.Value {
		case "name":
			s.Name = r.label(p.Value)
		case "pool":
			s.Pool = r.pool(p.Value)
		case "tenant":
			s.Tenants = append(s.Tenants, r.label(p.Value))
		case "tenants":
			s.Tenants = append(s.Tenants, r.tenants(p.Value)...)
		case "plan":
			s.Plan = r.Text(p.Value)
		case "category":
			category, s.Category = p.Value, r.Text(p.Value)
		case "cost":
			s.Cost = r.Number(p.Value, 1, 1<<53)
		case "costs":
			s.Costs = r.Amounts(p.Value)
		case "keys":
			s.keys = r.keys(p.Value)
		case "random_keys":
			s.RandomKeys = r.Flag(p.Value)
		case "lock_key":
			s.locks = r.keyValues(p.Value, r.label)
		case "ordered":
			s.Ordered = r.Flag(p.Value)
		case "max_hold":
			s.MaxHold = r.Duration(p.Value, time.Second, admission.MaxPeriod)
		case "max_attempts":
			s.MaxAttempts = int32(r.Number(p.Value, 1, admission.MaxAttempts))
		case "report_limits":
			s.ReportLimits = r.Flag(p.Value)
		case "actual_cost":
			s.ActualCost = r.Number(p.Value, 0, 1<<53)
		case "actual_costs":
			s.ActualCosts = r.Amounts(p.Value)
		case "observed":
			s.Observed = r.Amounts(p.Value)
		case "deadline_at":
			s.DeadlineAt = r.Time(p.Value)
		case "deadline_in":
			s.DeadlineIn = r.Duration(p.Value, time.Millisecond, maxSpan)
		case "routes":
			s.Routes = r.Number(p.Value, 1, 10_000)
		case "arrivals":
			s.Arrivals = r.arrivals(p.Value)
		case "work":
			s.Work = r.spread(p.Value)
		case "backend":
			s.Backend = r.Text(p.Value)
			if !slices.Contains(r.backendNames(), s.Backend) {
				r.Fail(p.Value, "%s", unknown("backend", s.Backend, r.backendNames()))
			}
		case "outage":
			s.Outage = r.outage(p.Value)
		case "failure_rate":
			s.FailureRate = r.Real(p.Value, 0, 1)
		case "throttle":
			r.throttle(p.Value, s)
		}
	}
	if node.Kind != yaml.MappingNode {
		return
	}
	if s.Pool == "" {
		s.Pool = r.onlyPool(node)
	}
	r.checkStream(node, category, s)
	r.w.Streams = append(r.w.Streams, s)
}

func (r *parser) checkStream(node, category *yaml.Node, s *Stream) {
	switch {
	case s.Name == "":
		r.Fail(node, "expected a name")
	case r.streamNamed(s.Name) != nil:
		r.Fail(node, "two streams are named %q", s.Name)
	}
	if len(s.Tenants) == 0 {
		r.Fail(node, "expected tenant or tenants")
	}
	if s.Arrivals.kind == 0 {
		r.Fail(node, "expected arrivals")
	}
	if s.Arrivals.kind != arriveBurst && s.Arrivals.until == 0 {
		s.Arrivals.until = r.w.Duration
	}
	pool := r.poolNamed(s.Pool)
	if pool == nil {
		return
	}
	r.checkNames(s, pool)
	r.assignPlan(s, pool)
	if category != nil && pool.Categories[s.Category] == "" {
		r.Fail(category, "%s", unknownCategory(s.Category, pool))
	}
	named := func(b admission.BucketPolicy) bool { return b.Name == s.Bucket }
	if s.ThrottleRate > 0 && s.Bucket != "" && !slices.ContainsFunc(pool.Buckets, named) {
		r.Fail(node, "expected throttle to name a bucket of the pool, got %q", s.Bucket)
	}
}

func (r *parser) streamNamed(name string) *Stream {
	for _, s := range r.w.Streams {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// tenants reads a list of names, or {prefix, count}.
func (r *parser) tenants(node *yaml.Node) []string {
	if node.Kind == yaml.SequenceNode {
		var names []string
		for _, item := range r.Items(node, "names") {
			names = append(names, r.label(item))
		}
		return names
	}
	prefix, count := "", int64(0)
	for _, p := range r.Known(node, "a list of names or {prefix, count}", "key", []string{"prefix", "count"}) {
		switch p.Key.Value {
		case "prefix":
			prefix = r.label(p.Value)
		case "count":
			count = r.Number(p.Value, 1, maxTenants)
		}
	}
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint(prefix, i+1)
	}
	return names
}

func (r *parser) arrivals(node *yaml.Node) arrivals {
	var a arrivals
	kinds := []string{"constant", "poisson", "burst", "zipf"}
	for _, p := range r.Known(node, "one of constant, poisson, burst, zipf", "arrivals", kinds) {
		if a.kind != 0 {
			r.Fail(p.Key, "expected one kind of arrivals")
			break
		}
		a.kind = arrivalKinds[p.Key.Value]
		r.arrivalFields(p.Key, p.Value, &a)
	}
	return a
}

func (r *parser) arrivalFields(key, node *yaml.Node, a *arrivals) {
	fields := map[arrivalKind][]string{
		arriveConstant: {"rate", "from", "until"},
		arrivePoisson:  {"rate", "from", "until"},
		arriveBurst:    {"count", "at"},
		arriveZipf:     {"rate", "exponent", "from", "until"},
	}[a.kind]
	for _, p := range r.Known(node, "a mapping", key.Value+" field", fields) {
		switch p.Key.Value {
		case "rate":
			a.rate = r.Real(p.Value, 0.000_01, 1_000_000)
		case "exponent":
			a.exponent = r.Real(p.Value, 0, 10)
		case "count":
			a.count = r.Number(p.Value, 1, maxJobs)
		case "at", "from":
			a.from = r.Duration(p.Value, 0, maxSpan)
		case "until":
			a.until = r.Duration(p.Value, time.Nanosecond, maxSpan)
		}
	}
	switch {
	case a.kind == arriveBurst && a.count == 0:
		r.Fail(key, "expected count")
	case a.kind != arriveBurst && a.rate == 0:
		r.Fail(key, "expected rate, in jobs per second")
	case a.until != 0 && a.until <= a.from:
		r.Fail(key, "expected until to be after from")
	}
}

// spread reads 100ms, {exponential: 100ms}, {lognormal: 100ms} or {range: [50ms, 150ms]}.
func (r *parser) spread(node *yaml.Node) spread {
	if node.Kind != yaml.MappingNode {
		return spread{lo: r.Duration(node, 0, maxSpan)}
	}
	var s spread
	for _, p := range r.Known(node, "a duration", "distribution", []string{"exponential", "lognormal", "range"}) {
		if kind := p.Key.Value; kind != "range" {
			s = spread{exponential: kind == "exponential", lognormal: kind == "lognormal", lo: r.Duration(p.Value, 0, maxSpan)}
			continue
		}
		ends := r.Items(p.Value, "two durations")
		if len(ends) != 2 {
			r.Fail(p.Value, "expected two durations, minimum and maximum")
			continue
		}
		s.lo = r.Duration(ends[0], 0, maxSpan)
		s.hi = r.Duration(ends[1], s.lo, maxSpan)
	}
	return s
}

func (r *parser) throttle(node *yaml.Node, s *Stream) {
	for _, p := range r.Known(node, "a mapping with rate", "throttle field", []string{"rate", "retry_after", "bucket"}) {
		switch p.Key.Value {
		case "rate":
			s.ThrottleRate = r.Real(p.Value, 0, 1)
		case "retry_after":
			s.RetryAfter = r.Duration(p.Value, 0, maxSpan)
		case "bucket":
			s.Bucket = r.Text(p.Value)
		}
	}
}
