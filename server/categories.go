package server

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/rpc/trim"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/authz"
)

// This file adds the valid categories to UNKNOWN_CATEGORY errors. The node that the caller is connected to does
// that, because only it knows whether the caller may read them.

// validCategories returns the list of a pool's categories, as text to append to an error message, or "" if the
// caller may not read the pool's policy.
func (a *authorizer) validCategories(ctx context.Context, pool string) (text string) {
	p := identityOf(ctx).Permissions
	if authz.CheckMethod(p, false, admitv1.PolicyService_GetPool_FullMethodName) != nil || (p.Scoped() && !p.Pools.Allows(pool)) {
		return ""
	}
	var current admission.Policy
	_ = a.scopes.View(ctx, true, func(st *admission.State) { current, _, _ = st.Policy() }) // if it fails, none is listed
	for i := range current.Pools {
		if current.Pools[i].Name == pool {
			return input.ValidCategories(slices.Sorted(maps.Keys(current.Pools[i].Categories)))
		}
	}
	return ""
}

// listCategoriesInItems appends the valid categories to the UNKNOWN_CATEGORY errors of a batch's items.
func (a *authorizer) listCategoriesInItems(ctx context.Context, req, resp any) {
	var byPool map[string]string
	extend := func(e *admitv1.ItemError, pool string) {
		if e.GetReason() != string(admission.UnknownCategory) {
			return
		}
		if byPool == nil {
			byPool = map[string]string{}
		}
		if _, known := byPool[pool]; !known {
			byPool[pool] = a.validCategories(ctx, pool)
		}
		e.Message += byPool[pool]
	}
	switch r := resp.(type) {
	case *admitv1.ScheduleResponse:
		for _, row := range r.GetResults() {
			extend(row.GetError(), req.(*admitv1.ScheduleRequest).GetPool())
		}
	case *admitv1.BatchAcquireResponse:
		for i, row := range r.GetResults() {
			extend(row.GetError(), req.(*admitv1.BatchAcquireRequest).GetRequests()[i].GetPool())
		}
		if byPool != nil {
			trim.Response(r) // the longer messages may exceed the size limit
		}
	}
}

// mayHaveUnknownCategory reports whether the leader's response to a batch must be decoded for listCategoriesInItems.
func mayHaveUnknownCategory(req any, resp encoded) bool {
	switch req.(type) {
	case *admitv1.ScheduleRequest, *admitv1.BatchAcquireRequest:
		return bytes.Contains(resp, []byte(admission.UnknownCategory))
	}
	return false
}
