package admission

import (
	"cmp"

	"github.com/admitd/admit/admission/internal/occupancy"
)

// This file estimates the heap that the engine's own rows take, with their items in all indexes, and charges them to
// their tenant. The packages under internal do the same for theirs.
//
// Decisions depend on these numbers, so changing one needs a feature level. TestAccountCoversTheHeap compares them with
// the heap.
const (
	tenantRowBytes   = 448
	flowBytes        = 1024
	periodBytes      = 320
	pausedGroupBytes = 320

	overrideRowBytes     = 512
	overrideSettingBytes = 512

	extraBytes = 160
	rerunBytes = 320
	// A claimed job keeps its last queue and route in memory.
	lastQueueBytes = 352
	queueBytes     = 800
	routeBytes     = 224
	// queueBytes includes either a group's row or the index items of a lock or key. groupBytes is for a queue with both.
	groupBytes = 256
	// orderBytes is a job's item in pool.ordered.
	orderBytes = 128
	// valueLineBytes is a queue's or a waiter's part of the line for a value, of which it may be the only member.
	// valueShareBytes is for the line's valueShares, from shareValues on.
	valueLineBytes  = 1200
	valueShareBytes = 400

	permitRowBytes = 560
	partBytes      = 160
	lockBytes      = 640
	// callBytes is a shared call, which each tenant with a seat pays in full: it may be the only one.
	callBytes      = 1600
	dedupeKeyBytes = 320
	// A waiter's estimate includes the call that the leader keeps open for it, and so covers its later permit.
	waiterRowBytes, openCallBytes = 800, 5000
	endedRowBytes                 = 192
)

func textBytes(texts ...string) int64 { return occupancy.TextBytes(texts...) }

// newTenantBytes returns the size of a tenant without its name, flows and billing periods.
func (p *pool) newTenantBytes() int64 { return tenantRowBytes + p.buckets.AccountBytes() }

func (t *tenant) ownBytes() int64 { return textBytes(t.id) + int64(len(t.row.periods))*periodBytes }

// bytes is 0 for nil. It includes the settings that a registered tenant resolves from the override.
func (r *overrideRow) bytes() int64 {
	if r == nil {
		return 0
	}
	t := &r.tenant
	bytes := overrideRowBytes + textBytes(t.ID, t.Plan, t.Lane) + int64(min(len(t.LaneMaxActive), 1)+min(len(t.Buckets), 1))*overrideSettingBytes
	//unordered: it adds them up
	for name := range t.Buckets {
		bytes += overrideSettingBytes + 2*textBytes(name)
	}
	return bytes
}

func (p *permitRow) table() memoryTable {
	if p.job != "" || p.batch {
		return claimTable
	}
	return livePermitTable
}

// charge adds n to the count of the permit's table.
func (p *permitRow) charge(n int64) {
	t := p.flow.tenant
	bytes := permitBytes(&requestTerms{Usage: p.Usage, worker: p.worker, lockKey: p.lock, ifLost: p.ifLost}) + textBytes(p.job, p.node, string(p.ledgerKeys))
	if p.table() == claimTable {
		bytes += lastQueueBytes
		t.holdings.claims.Add(n, bytes)
		t.pool.holdings.claims.Add(n, bytes)
		return
	}
	t.holdings.permits.Add(n, bytes)
	t.pool.holdings.permits.Add(n, bytes)
}

// permitBytes returns the size of a permit with these terms. The keys count twice, because refund layers name them.
func permitBytes(r *requestTerms) int64 {
	bytes := permitRowBytes + textBytes(r.Category, string(r.Costs), string(r.Keys), string(r.Keys), string(r.Only), string(r.Prepaid), r.worker, string(r.ifLost.costs))
	if r.lockKey != "" {
		bytes += lockBytes + textBytes(r.lockKey)
	}
	return bytes
}

// chargePart adds n parts of a batch permit, for the job with that key, to the tenant's claims.
func (t *tenant) chargePart(job string, n int64) {
	t.chargeClaims(n * (partBytes + lastQueueBytes + textBytes(job)))
	t.chargeJobs(n*unpackedBytes, 0)
}

func (t *tenant) chargeClaims(bytes int64) {
	t.holdings.claims.Bytes += bytes
	t.pool.holdings.claims.Bytes += bytes
}

func waiterBytes(r *requestTerms, requestID string) int64 {
	return waiterRowBytes + openCallBytes + permitBytes(r) - permitRowBytes + textBytes(requestID)
}

func (w *waiter) charge(n int64) {
	w.flow.tenant.chargeWaiters(n * waiterBytes(&w.requestTerms, w.requestID))
}

func (t *tenant) chargeWaiters(bytes int64) {
	t.holdings.waiters += bytes
	t.pool.holdings.waiters += bytes
}

func (n dedupeName) bytes() int64 { return dedupeKeyBytes + textBytes(n.tenant, n.key) }

// charge adds n to the count of ended permits. The settlement counts twice: a late cost replaces it, and the pool's queue
// keeps the first.
func (e *endedRow) charge(n int64) {
	e.pool.ended.Charge(e.tenant, n*(endedRowBytes+2*textBytes(string(e.packed))))
	if e.openFence != 0 {
		e.pool.spentGrants.Add(e.tenant, n)
	}
}

// growth returns how much the renewal adds to a permit.
func (op *Renew) growth(p *permitRow) int64 {
	return textBytes(string(cmp.Or(op.CostsIfLost, p.ifLost.costs)), string(cmp.Or(op.LedgerKeys, p.ledgerKeys))) -
		textBytes(string(p.ifLost.costs), string(p.ledgerKeys))
}
