package proxy

import (
	"cmp"
	"slices"
	"strings"
)

// routeGroup is the routes of one path, which differ by model.
type routeGroup []*route

// groupRoutes puts the longest path first, and in each group the route without models last.
func groupRoutes(routes []*route) (groups []routeGroup) {
	path := func(r *route) string { return strings.TrimSuffix(r.Path, "/") }
	for _, r := range slices.SortedStableFunc(slices.Values(routes), func(a, b *route) int {
		return cmp.Or(len(path(b))-len(path(a)), cmp.Compare(path(a), path(b)), min(len(b.Models), 1)-min(len(a.Models), 1))
	}) {
		if last := len(groups) - 1; last >= 0 && path(groups[last][0]) == path(r) {
			groups[last] = append(groups[last], r)
		} else {
			groups = append(groups, routeGroup{r})
		}
	}
	for _, g := range groups {
		for _, r := range g {
			r.group = g
		}
	}
	return groups
}

// byModel reports whether the route depends on the request's model. It is false for a single route
// that takes every model.
func (g routeGroup) byModel() bool { return len(g[0].Models) > 0 }

// routeFor returns the first route that takes a model, or nil.
func (g routeGroup) routeFor(model string) *route {
	for _, r := range g {
		if len(r.Models) == 0 || r.NamesModel(model) {
			return r
		}
	}
	return nil
}

// forStorage returns the routes in the order in which to look for a stored object: the route
// without models, then those with a provider account, then the rest.
func (g routeGroup) forStorage() []*route {
	order := func(r *route) int {
		switch {
		case len(r.Models) == 0:
			return 0
		case r.SuppliesKey() || r.PassCredentials:
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(g), func(a, b *route) int { return order(a) - order(b) })
}
