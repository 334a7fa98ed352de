package simulate

import (
	"time"

	"github.com/admitd/admit/admission"
)

// maxSteps limits a chart's points. The step is chosen so that the run's duration needs about a third of
// them at most, which leaves the rest for its drain time.
const maxSteps = 1080

// timeline divides a run into equal steps for its charts. If the run outgrows maxSteps, the length of a
// step doubles.
type timeline struct {
	step time.Duration
	all  []*series
}

func newTimeline(duration time.Duration) *timeline {
	t := &timeline{}
	for _, t.step = range []time.Duration{
		10 * time.Millisecond, 100 * time.Millisecond, time.Second, 10 * time.Second, time.Minute, 5 * time.Minute, time.Hour, 24 * time.Hour,
	} {
		if duration/t.step <= maxSteps/3 {
			break
		}
	}
	return t
}

// series has a value for each step.
type series struct {
	line    *timeline
	combine func(a, b float64) float64
	values  [maxSteps]float64
	// holders has whose value each one is. It is nil unless the series has the maxima of tenants or key values.
	holders []holder
}

func (t *timeline) sums() *series { return t.newSeries(func(a, b float64) float64 { return a + b }) }

func (t *timeline) maxima() *series {
	return t.newSeries(func(a, b float64) float64 { return max(a, b) })
}

func (t *timeline) newSeries(combine func(a, b float64) float64) *series {
	s := &series{line: t, combine: combine}
	t.all = append(t.all, s)
	return s
}

// reach returns the index of the step that contains at. It first doubles the step length, merging values,
// until at fits.
func (t *timeline) reach(at admission.Instant) int {
	for ; time.Duration(at)/t.step >= maxSteps; t.step *= 2 {
		for _, s := range t.all {
			for i := range maxSteps / 2 {
				if s.holders != nil {
					higher := 2 * i
					if s.values[higher+1] > s.values[higher] {
						higher++
					}
					s.holders[i] = s.holders[higher]
				}
				s.values[i] = s.combine(s.values[2*i], s.values[2*i+1])
			}
			clear(s.holders[len(s.holders)/2:])
			clear(s.values[maxSteps/2:])
		}
	}
	return int(time.Duration(at) / t.step)
}

func (s *series) add(at admission.Instant, value float64) { s.fill(at, at, value, holder{}) }

// fill combines h's value into every step from the one that contains from to the one that contains to.
func (s *series) fill(from, to admission.Instant, value float64, h holder) {
	last := s.line.reach(to)
	for i := s.line.reach(from); i <= last; i++ {
		if s.holders != nil && value > s.values[i] {
			s.holders[i] = h
		}
		s.values[i] = s.combine(s.values[i], value)
	}
}

// holderNames returns the names of the first steps' holders, or nil if the series has none.
func (s *series) holderNames(steps int) (names []string) {
	for _, h := range s.holders[:min(steps, len(s.holders))] {
		names = append(names, h.String())
	}
	return names
}
