package admission

// endedRow is a released or expired permit, remembered so that a late call gets an accurate response.
type endedRow struct {
	token   Token
	pool    *pool
	tenant  string
	at      Instant
	seq     uint64
	expired bool
	loss    LossReason
	// settlement is zero if the permit takes no late cost.
	settlement Settlement
}

// endedItem is an ended permit's item in permitTable.ended.
type endedItem struct {
	permitKey
	row *endedRow
}

func endedLess(a, b endedItem) bool { return a.less(b.permitKey) }

// remember records a permit that has just ended, within limits.ended_permits. op is nil if it has expired.
func (pt *permitTable) remember(ref permitRef, category string, op *Release, why LossReason) {
	pt.seq++
	t := ref.permit.flow.tenant
	pool := t.pool
	pt.insertEnded(&endedRow{
		token: ref.token(), pool: pool, tenant: t.id, at: pt.t, seq: pt.seq,
		expired: op == nil, loss: why, settlement: pt.settlementOf(ref.permit, category, op),
	})
	for int64(pool.ended.Len()) > pool.limits.EndedPermits {
		if pt.featureLevel.has(settleLate) {
			pt.ended.Delete(endedItem{permitKey: pool.ended.PopFromLargest().token.key()})
		} else {
			pt.forgetEnded(pool)
		}
	}
}

func (pt *permitTable) insertEnded(e *endedRow) {
	stored := e.pool.ended.Push(e.tenant, *e)
	pt.ended.Set(endedItem{e.token.key(), stored})
}

func (pt *permitTable) forgetEnded(p *pool) {
	pt.ended.Delete(endedItem{permitKey: p.ended.Pop().token.key()})
}

// released returns the released permit that the token names, or nil.
func (pt *permitTable) released(t Token) *endedRow {
	if e := pt.endedPermit(t); e != nil && !e.expired {
		return e
	}
	return nil
}

// endedPermit returns the released or expired permit that the token names, or nil.
func (pt *permitTable) endedPermit(t Token) *endedRow {
	found, _ := pt.ended.Get(endedItem{permitKey: t.key()})
	if found.row == nil || found.row.token != t {
		return nil
	}
	return found.row
}
