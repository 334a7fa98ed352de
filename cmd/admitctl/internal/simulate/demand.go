package simulate

import (
	"math"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
)

// demand measures what is asked of one limit, whether or not it is granted.
//
// A rate or a window counts the costs that arrive in each of its periods, and forgets them at the period's end. A
// concurrency limit counts the requests that run or wait, and refused ones for their recorded duration.
//
// For example, 240 requests between 09:00 and 09:01 are
// "240 of 100 per 1m", however many of them a full bucket lets through.
type demand struct {
	ledger *ledger
	// bucket is the limit. If slots is set, it is a synthetic bucket that represents a max_active.
	bucket *admission.BucketPolicy
	slots  bool

	// counts are for the period that ends at until.
	counts map[holder]count
	until  admission.Instant
	peak   Peak
	varies bool
	// busiest is the tenant or key value that had the peak.
	busiest holder
	holders holderStats

	// level is the current highest ratio of demand to limit, and leader has it. drawn is the time up to which the chart
	// has been filled in.
	chart  *series
	level  float64
	leader holder
	drawn  admission.Instant
	// long is true if one period is more than a quarter of the run.
	long bool
}

type count struct{ asked, allowed int64 }

var windowNames = map[admission.Window]string{
	admission.WindowMinute: "minute", admission.WindowHour: "hour", admission.WindowDay: "day", admission.WindowWeek: "week", admission.WindowMonth: "month",
}

func newDemand(l *ledger, b *admission.BucketPolicy, line *timeline) *demand {
	d := &demand{ledger: l, bucket: b, chart: line.maxima(), peak: Peak{Limit: b.Name, Period: "in total", Money: admission.IsMoney(b.Meter)}}
	if b.Scope != admission.ScopePool {
		d.chart.holders = make([]holder, maxSteps)
	}
	if l.run.w.replay != nil && b.Scope != admission.ScopePool {
		d.holders = holderStats{}
	}
	switch {
	case b.Concurrent:
		d.peak.Period = "at once"
	case b.Period > 0:
		d.peak.Period = "per " + policy.Short(b.Period)
	case b.Calendar.Window != 0:
		d.peak.Period = "per " + windowNames[b.Calendar.Window]
	}
	return d
}

// asks returns the holder whose instance of the limit the job uses, and the amount that the job needs.
func (d *demand) asks(j *job) (h holder, n int64) {
	if d.bucket.Scope != admission.ScopePool {
		h.tenant = j.source.want.tenant.id
		h.key, _ = j.keys.Get(d.bucket.Key)
	}
	if d.bucket.AllTenants {
		h.tenant = ""
	}
	if d.slots && d.allowed(j) == 0 {
		return h, 0
	}
	_, n = j.usage().charge(d.bucket)
	return h, n
}

// allowed returns how much the job's instance of the limit allows in one period. If a plan has a different period, its
// rate is scaled to the bucket's period.
func (d *demand) allowed(j *job) int64 {
	r, b := d.ledger.run, d.bucket
	switch {
	case d.slots && b.Scope == admission.ScopePool:
		return d.ledger.policy.MaxActive
	case d.slots:
		return j.source.want.tenant.maxActive
	case b.AdaptiveMin > 0:
		return b.Capacity
	}
	return d.perPeriod(r.state.GrantLevels(r.now, j.acquire()))
}

func (d *demand) perPeriod(levels []admission.TakeLevel) int64 {
	for _, level := range levels {
		switch b := d.bucket; {
		case level.Bucket != b.Name:
		case level.Period > 0 && b.Period > 0:
			return int64(math.Ceil(min(float64(level.Refill)*float64(b.Period)/float64(level.Period), admission.MaxTokens)))
		default:
			return level.Capacity
		}
	}
	return 0
}

func (d *demand) arrived(j *job) {
	if j.take == nil {
		h, n := d.asks(j)
		d.add(j, h, n, func() int64 { return d.allowed(j) })
		return
	}
	if d.bucket.Concurrent {
		return
	}
	r := d.ledger.run
	for i := range j.take.Parts {
		part := &j.take.Parts[i]
		d.add(j, partHolder(part, d.bucket), partCharge(part, d.bucket), func() int64 {
			return d.perPeriod(r.state.TakeLevels(r.now, j.take)[i])
		})
	}
}

// add adds n to the holder's demand in the current period. It calls allowed only for a holder that has no count yet.
func (d *demand) add(j *job, h holder, n int64, allowed func() int64) {
	if n == 0 {
		return
	}
	d.advance()
	c, known := d.counts[h]
	if !known {
		c.allowed = allowed()
		d.varies = d.varies || (d.peak.Asked > 0 && c.allowed != d.peak.Allowed)
	}
	c.asked += min(n, math.MaxInt64-c.asked)
	d.counts[h] = c

	now := d.peak
	now.Asked, now.Allowed = c.asked, c.allowed
	if now.ratio() > d.peak.ratio() {
		d.peak, d.busiest = now, h
	}
	if d.bucket.Scope != admission.ScopePool && !d.bucket.AllTenants {
		j.source.want.tenant.peak.raise(now)
	}
	d.holders.add(h, c.asked, 0)
	if now.ratio() > d.level {
		d.level, d.leader = now.ratio(), h
	}
}

func (d *demand) ended(j *job) {
	if !d.bucket.Concurrent || j.take != nil {
		return
	}
	h, n := d.asks(j)
	if n == 0 {
		return
	}
	d.draw()
	c := d.counts[h]
	wasHighest := c.ratio() >= d.level
	c.asked -= n
	d.counts[h] = c
	if c.asked <= 0 {
		delete(d.counts, h)
	}
	if wasHighest { // another holder may now be higher; its next request corrects the level
		d.level, d.leader = c.ratio(), h
	}
}

// advance starts a new period if the current one has ended. The chart shows only the total of a short period, but shows
// the demand growing during a long one.
func (d *demand) advance() {
	r, b := d.ledger.run, d.bucket
	if r.now < d.until {
		if d.long {
			d.draw()
		}
		return
	}
	d.draw()
	length := time.Duration(math.MaxInt64)
	d.counts, d.level, d.until = map[holder]count{}, 0, never
	switch {
	case b.Period > 0:
		length = b.Period
		d.until = r.now.Add(b.Period - time.Duration(r.wall())%b.Period)
	case b.Calendar.Window != 0:
		end := windowEnd(b.Calendar, r.wall())
		length = windowEnd(b.Calendar, end).Sub(end)
		d.until = r.now.Add(end.Sub(r.wall()))
	}
	d.long = length > r.w.Duration/4
}

func (d *demand) draw() {
	now := d.ledger.run.now
	if d.level > 0 {
		d.chart.fill(d.drawn, min(now, d.until-1), d.level, d.leader)
	}
	d.drawn = now
}

func (c count) ratio() float64 { return float64(c.asked) / float64(max(c.allowed, 1)) }

func (p Peak) ratio() float64 { return count{p.Asked, p.Allowed}.ratio() }

func (p *Peak) raise(to Peak) {
	if to.ratio() > p.ratio() {
		*p = to
	}
}
