package admission

import (
	"cmp"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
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
	// flows counts the registered ones.
	flows int
}

func (tr *track) init(l *lane, category string) {
	tr.lane, tr.category = l, category
	for k := range classCount {
		c := &tr.classes[k]
		c.lane, c.kind = l, k
		c.Clear()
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
	named := policy.BucketCategories(cfg)
	for _, l := range p.lanes {
		l.tracks = slices.DeleteFunc(l.tracks, func(tr *track) bool {
			return tr.category != "" && tr.flows == 0 && (p.categories[tr.category] != l || !named.Has(tr.category))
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

// namedCategory returns the category if a bucket names it, and else "", which is charged the same.
func (p *pool) namedCategory(category string) string {
	if p.bucketCategories.Has(category) {
		return category
	}
	return ""
}

// oneItem is the usage of an entry of the track that has no costs.
func (tr *track) oneItem() *limit.Usage { return &limit.Usage{Cost: 1, Category: tr.category} }

// keepUp moves the lane's other tracks along after a class was served.
func (s *scheduler) keepUp(served *class) {
	l, k := served.lane, served.kind
	for _, tr := range l.tracks {
		if c := &tr.classes[k]; c != served {
			c.KeepUp(&served.Queue, l.clocks[k], s.polled)
		}
	}
}

// flowsIn yields the tenant's registered demands in a lane, one for each track.
func (t *tenant) flowsIn(l *lane) iter.Seq[*flow] {
	return func(yield func(*flow) bool) {
		for _, f := range t.flows {
			if f.lane == l && !yield(f) {
				return
			}
		}
	}
}

// addToTotal moves the tenant's total over all tracks of the lane, and returns it. A track's
// next turn is never before the total, so using more tracks gains a tenant nothing.
func (s *scheduler) addToTotal(f *flow, k classKind, step int64) int64 {
	total := f.lane.clocks[k]
	for own := range f.tenant.flowsIn(f.lane) {
		total = max(total, own.row.laneTags[k])
	}
	total = min(total+step, fairqueue.MaxTag)
	for own := range f.tenant.flowsIn(f.lane) {
		s.writeFlow(own).laneTags[k] = total
	}
	return total
}

func (tr *track) row() TrackRow {
	r := TrackRow{Lane: tr.lane.name, Category: tr.category}
	for k := range tr.classes {
		c := tr.classes[k].Row()
		r.Floors[k], r.Tops[k], r.Shifts[k], r.Offsets[k], r.Steps[k] = c.Floor, c.Top, c.Shift, c.Offset, c.Step
	}
	return r
}

func (tr *track) restore(r TrackRow) {
	for k := range tr.classes {
		tr.classes[k].Restore(fairqueue.Row{Floor: r.Floors[k], Top: r.Tops[k], Shift: r.Shifts[k], Offset: r.Offsets[k], Step: r.Steps[k]})
	}
}
