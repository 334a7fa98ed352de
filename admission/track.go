package admission

import (
	"cmp"
	"iter"
	"slices"
)

// A track is one fair order of a lane. Each category that a bucket names has its own, and
// all other work is in the lane's own, so work that lacks such a bucket is in nobody's way.
// Tracks compete by their tags plus an offset, which rises while a track is idle or blocked
// so that it earns no credit.
type track struct {
	lane     *lane
	category string
	// index is its place in pool.tracks.
	index   int
	classes [classCount]class
	// held counts the demands that are held for each reason, open those held by
	// nothing of their tenant's own, by class.
	held [reasonCount]heldCount
	open [classCount]openCount
	// demands counts the registered ones.
	demands int
}

func (tr *track) init(l *lane, category string) {
	tr.lane, tr.category = l, category
	for k := range classCount {
		c := &tr.classes[k]
		c.lane, c.kind = l, k
		for src := range c.orders {
			c.orders[src] = newTree(positionLess)
		}
	}
	i, _ := slices.BinarySearchFunc(l.tracks, category, func(o *track, name string) int { return cmp.Compare(o.category, name) })
	l.tracks = slices.Insert(l.tracks, i, tr)
}

// trackOf returns the category's track, or the lane's own if it has none.
func (l *lane) trackOf(category string) *track {
	for _, tr := range l.tracks[1:] {
		if tr.category == category {
			return tr
		}
	}
	return &l.track
}

// addTrack returns the category's track, made if need be.
func (l *lane) addTrack(category string) *track {
	tr := l.trackOf(category)
	if tr.category != category {
		tr = &track{}
		tr.init(l, category)
	}
	return tr
}

// configureTracks gives each category that a bucket names a track. One that is no longer
// named stays while it has demands.
func (p *pool) configureTracks(cfg *PoolPolicy) {
	named := cfg.bucketCategories()
	for _, l := range p.lanes {
		l.tracks = slices.DeleteFunc(l.tracks, func(tr *track) bool {
			return tr.category != "" && tr.demands == 0 && (p.categories[tr.category] != l || !named.Has(tr.category))
		})
	}
	for category := range named.All() {
		p.categories[category].addTrack(category)
	}
	p.bucketCategories = named
	p.indexTracks()
}

func (p *pool) indexTracks() {
	p.tracks = nil
	for _, l := range p.lanes {
		for _, tr := range l.tracks {
			tr.index, p.tracks = len(p.tracks), append(p.tracks, tr)
		}
	}
}

// bucketCategories returns the categories that any bucket names.
func (p *PoolPolicy) bucketCategories() Names {
	var all []string
	for i := range p.Buckets {
		all = slices.AppendSeq(all, p.Buckets[i].Categories.All())
	}
	return NewNames(all)
}

// namedCategory returns the category if a bucket names it, and else "", which is charged the same.
func (p *pool) namedCategory(category string) string {
	if p.bucketCategories.Has(category) {
		return category
	}
	return ""
}

// oneItem is the usage of an entry of the track that has no costs.
func (tr *track) oneItem() *usage { return &usage{cost: 1, category: tr.category} }

// keepUp moves the other tracks on with the lane's clock, after a class was
// served: one with a queue to the front, an idle one to the back, where arrivals belong.
func (s *State) keepUp(served *class) {
	l, k := served.lane, served.kind
	back := l.clocks[k] + min(served.top-served.floor, firstOf(served.step, unit))
	for _, tr := range l.tracks {
		c := &tr.classes[k]
		if c == served {
			continue
		}
		if lowest, waits := c.lowest(s.polled); waits {
			c.offset = max(c.offset, l.clocks[k]-lowest)
		} else {
			c.offset = max(c.offset, back-c.floor)
		}
	}
}

// demandsIn yields the tenant's registered demands in a lane, one for each track.
func (t *tenant) demandsIn(l *lane) iter.Seq[*demand] {
	return func(yield func(*demand) bool) {
		for _, d := range t.demands {
			if d.lane == l && !yield(d) {
				return
			}
		}
	}
}

// addToTotal moves the tenant's total over all tracks of the lane, and returns it. A track's
// next turn is never before the total, so using more tracks gains a tenant nothing.
func (s *State) addToTotal(d *demand, k classKind, step int64) int64 {
	total := d.lane.clocks[k]
	for own := range d.tenant.demandsIn(d.lane) {
		total = max(total, own.row.totals[k])
	}
	total = min(total+step, maxTag)
	for own := range d.tenant.demandsIn(d.lane) {
		s.writeDemand(own).totals[k] = total
	}
	return total
}

func (tr *track) row() TrackRow {
	r := TrackRow{Lane: tr.lane.name, Category: tr.category}
	for k, c := range tr.classes {
		r.Floors[k], r.Tops[k], r.Shifts[k], r.Offsets[k], r.Steps[k] = c.floor, c.top, c.shift, c.offset, c.step
	}
	return r
}

func (tr *track) restore(r TrackRow) {
	for k := range tr.classes {
		c := &tr.classes[k]
		c.floor, c.top, c.shift, c.offset, c.step = r.Floors[k], r.Tops[k], r.Shifts[k], r.Offsets[k], r.Steps[k]
	}
}
