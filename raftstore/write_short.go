package raftstore

import "time"

// shortEntries decides when log entries are short, and how short. A call waits for the entry in flight and then for its
// own, so they are short while light callers are expected. Their rows should cost about as much as a commit's flushes and
// messages, which leaves a flood about half of its throughput. So a slower disk gets larger ones.
type shortEntries struct {
	// left is for how much commit time light callers are still expected.
	left time.Duration
	// lightCame is set if a light call has arrived since the last entry began.
	lightCame bool
	// overhead is what the smallest entries take. It falls at once and rises slowly. Larger entries do not count, or
	// on a busy machine each would justify a larger one.
	overhead time.Duration
	// began counts short entries. probing is set if the one in flight has the least size.
	began   int
	probing bool
}

const (
	// lightCallersStay is for how long after a light call others are expected.
	lightCallersStay = 100 * time.Millisecond
	// A short entry has a row of heavy calls for each timePerRow of overhead, within these bounds.
	timePerRow            = 100 * time.Microsecond
	leastShort, mostShort = 32, maxEntryRows / 4
	// probeEvery is how often a short entry has the least size, to measure the overhead.
	probeEvery = 16
)

func (s *shortEntries) wanted() bool { return s.lightCame || s.left > 0 }

func (s *shortEntries) rows() int { return min(max(int(s.overhead/timePerRow), leastShort), mostShort) }

// begin returns the rows that heavy calls have in the next entry, and whether it ends there.
func (s *shortEntries) begin() (rows int, short bool) {
	if s.lightCame {
		s.lightCame, s.left = false, lightCallersStay
	}
	if short = s.wanted(); short {
		s.began++
	}
	if s.probing = short && s.began%probeEvery == 0; s.probing {
		return leastShort, true
	}
	return s.rows(), short
}

// end records how long an entry took.
func (s *shortEntries) end(rows int, took time.Duration) {
	s.left = max(s.left-took, 0)
	if s.probing || rows <= leastShort {
		s.overhead = min(took, s.overhead+(took-s.overhead)/16)
	}
}
