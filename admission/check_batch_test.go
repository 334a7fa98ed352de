package admission

import "github.com/admitd/admit/admission/internal/collection"

// holds says whether the claim on an entry is by a live permit, or a live part,
// that names it.
func (c *census) holds(e *dueEntry) bool {
	ref := permitRef{permit: c.permits.get(e.claim)}
	if part := c.permits.part(e.claim); part != nil {
		ref = permitRef{c.permits.get(part.permit), part}
	}
	return ref.permit != nil && !ref.cancelled() && ref.entry() == e.key && ref.occurrence() == e.occurrence && ref.permit.flow.tenant == e.flow().tenant
}

// checkParts checks that every part belongs to a batch, and counts the claims.
func (c *census) checkParts(fences map[int64]bool) (claimed int) {
	collection.Scan(c.permits.parts, func(i partItem) bool {
		part := i.row
		where := "part " + part.token.String()
		c.equal(where+" is keyed by its token", i.permitKey, part.token.key())
		p := c.permits.get(part.permit)
		c.equal(where+" is of a batch", p != nil && p.batch && p.entry == "", true)
		c.equal(where+" has a fence of its own", !fences[part.fence], true)
		fences[part.fence] = true
		if !part.cancelled {
			claimed++
			c.equal(where+" holds the claim of its entry", c.claims[i.permitKey] != nil, true)
		}
		return true
	})
	return claimed
}

// checkLingering checks which demands wait for a whole batch, and until when.
func (c *census) checkLingering() {
	lingering := map[*pool]int{}
	collection.Scan(c.fair.flows, func(i flowItem) bool {
		row := i.row
		if row.lingers == 0 {
			return true
		}
		f := row.flow
		where := "demand " + f.tenant.id + "/" + f.lane.name
		lingering[f.tenant.pool]++
		_, ok := f.tenant.pool.lingering.Get(lingerEnd{f.row.lingers, f})
		c.equal(where+" will stop waiting for a batch", ok, true)
		oldest, found := f.oldestDue()
		c.equal(where+" waits for its oldest", found && f.row.lingers == oldest.Add(f.lane.batch.Linger), true)
		c.equal(where+" has no whole batch", f.due < f.lane.batch.Size, true)
		return true
	})
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" lingering", p.lingering.Len(), lingering[p])
	}
}
