// Package finished is one pool's record of how its recent jobs ended. No admission decision reads it.
package finished

import (
	"cmp"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/policy"
)

// Outcome is how a job ended. Its values are stored, so they must not change.
type Outcome uint8

// The outcomes.
const (
	Done Outcome = iota + 1
	Dead
	Cancelled
)

// String returns the outcome's name in the API, without the OUTCOME_ prefix.
func (o Outcome) String() string {
	return map[Outcome]string{Done: "DONE", Dead: "DEAD", Cancelled: "CANCELLED"}[o]
}

// Job is the record of a key's latest finished job. It never changes, so readers may keep it.
type Job struct {
	Tenant, Key, Category string
	Outcome               Outcome
	Throttles             uint16 // its 429s, from feature level 10
	Attempts              int32
	// FailureCode is that of the last failed attempt. Below feature level 10, only a dead job has one.
	WorkerID, FailureCode string
	// StartedAt is 0 for a job that ended in the queue.
	DueAt, StartedAt, FinishedAt logtime.Wall
	// At is the cluster time from which the record's age is measured. A later record has a higher Seq.
	At  logtime.Instant
	Seq uint64
	// Lane is where the job ended. It is empty below feature level 10.
	Lane string
	// EarlierCode is that of the attempt before the engine gave up on a queued job, as for its deadline. It is empty
	// below feature level 10.
	EarlierCode string
}

// Waited returns the time from when the job was first due until its last attempt began, or until it ended in the queue.
func (j *Job) Waited() time.Duration { return max(cmp.Or(j.StartedAt, j.FinishedAt).Sub(j.DueAt), 0) }

type jobID struct{ tenant, key string }

// Log holds the records. The zero Log is switched off.
//
// Each lane keeps up to MaxCount records, and a full lane drops the oldest record of the tenant with the most in it. So a
// campaign displaces neither the login codes of a higher lane nor the records of a smaller tenant. One limit for the pool
// could not give both: if one tenant's login codes filled it, another tenant's newsletter would have to displace them or
// go unrecorded.
//
// A record stays in the lane in which its job ended, also if the policy then removes that lane.
type Log struct {
	policy policy.FinishedJobs
	byID   collection.Map[jobID, *record]
	// lanes is sorted by name. It may have empty lanes, which must not affect any result.
	lanes []*lane
}

// Configure applies p, which must have its defaults filled in. Switching the log off deletes it.
func (l *Log) Configure(p policy.FinishedJobs) {
	if !p.Enabled {
		*l = Log{}
	}
	l.policy = p
	l.lanes = slices.DeleteFunc(l.lanes, func(in *lane) bool { return in.all.Len() == 0 })
}

// Enabled reports whether the log keeps records. Only Configure and Restore may be called on a disabled log.
func (l *Log) Enabled() bool { return l.policy.Enabled }

// laneNamed returns the lane with that name, and adds it if there is none.
func (l *Log) laneNamed(name string) *lane {
	i, found := slices.BinarySearchFunc(l.lanes, name, func(in *lane, name string) int { return strings.Compare(in.name, name) })
	if !found {
		l.lanes = slices.Insert(l.lanes, i, &lane{name: name, all: collection.NewTree(newer)})
	}
	return l.lanes[i]
}

// Add records a job, in place of an earlier one with its tenant and key. It sets Seq.
func (l *Log) Add(j Job) {
	j.Seq = 1
	for _, in := range l.lanes {
		newest, _ := in.all.Min()
		j.Seq = max(j.Seq, newest.seq+1)
	}
	in, old := l.laneNamed(j.Lane), l.byID.Get(jobID{j.Tenant, j.Key})
	if old != nil {
		l.remove(old)
	}
	if grows := old == nil || old.Lane != j.Lane; grows && int64(in.all.Len()) >= l.policy.MaxCount {
		l.remove(in.nextToEvict())
	}
	l.insert(in, j)
}

// Evict frees memory. It picks the tenant with the most records among those that lead a lane, and drops a record of that
// tenant's lowest lane: the one with the highest rank. The log must not be empty.
func (l *Log) Evict(rank func(lane string) int) {
	var tenant string
	var most int64
	for _, in := range l.lanes {
		if leader, _ := in.counts.Largest(); l.RecordsOf(leader) > most {
			tenant, most = leader, l.RecordsOf(leader)
		}
	}
	var lowest *lane
	for _, in := range l.lanes {
		if in.counts.Held(tenant) > 0 && (lowest == nil || rank(in.name) > rank(lowest.name)) {
			lowest = in
		}
	}
	oldest, _ := lowest.all.Max()
	if l.RecordsOf(oldest.Tenant) < most {
		oldest.record = lowest.byTenant.oldest.Get(tenant)
	}
	l.remove(oldest.record)
}

func (l *Log) insert(in *lane, j Job) {
	r := &record{Job: j}
	r.Lane = in.name // restored records share one string
	l.byID.Set(jobID{j.Tenant, j.Key}, r)
	in.add(r)
}

func (l *Log) remove(r *record) {
	l.byID.Delete(jobID{r.Tenant, r.Key})
	l.laneNamed(r.Lane).remove(r)
}

// recordBytes estimates a record with its indexes, for the engine's memory account.
const recordBytes = 304

func (j *Job) bytes() int64 {
	return recordBytes + occupancy.TextBytes(j.Tenant, j.Key, j.Category, j.WorkerID, j.FailureCode, j.EarlierCode)
}

// Bytes returns the size of an owner's records. It also works on a disabled log.
func (l *Log) Bytes(of occupancy.Owner) (bytes int64) {
	for _, in := range l.lanes {
		bytes += in.counts.Size(of).Bytes
	}
	return bytes
}

func (l *Log) tooOld(r *record, now logtime.Instant) bool { return now.Sub(r.At) >= l.policy.MaxAge }

// Trim drops up to budget records that are too old or too many, and returns the unused budget.
func (l *Log) Trim(now logtime.Instant, budget int) int {
	for _, in := range l.lanes {
		for ; budget > 0; budget-- {
			if oldest, ok := in.all.Max(); ok && l.tooOld(oldest.record, now) {
				l.remove(oldest.record)
			} else if int64(in.all.Len()) > l.policy.MaxCount {
				l.remove(in.nextToEvict())
			} else {
				break
			}
		}
	}
	return budget
}

// DeletedBy counts the records that the next policy would delete at once. It visits at most limit records.
func (l *Log) DeletedBy(next policy.FinishedJobs, now logtime.Instant, limit int) (total int) {
	for _, in := range l.lanes {
		n := 0
		switch {
		case !next.Enabled:
			n = in.all.Len()
		case next.MaxAge < l.policy.MaxAge:
			n = in.countOlder(next.MaxAge, now, limit)
			limit -= n
		}
		if next.MaxCount < l.policy.MaxCount {
			n = max(n, in.all.Len()-int(next.MaxCount))
		}
		total += n
	}
	return total
}

// Filter selects records. Its zero fields select all.
type Filter struct {
	Tenant, Key string
	// Before is the Seq of the last record of the previous page.
	Before uint64
}

// List returns up to limit records, newest first. A search for a key alone reads every record, because it is too rare to
// pay for an index. A tenant's page walks the earlier pages again in each lane that lacks the record at Before.
func (l *Log) List(f Filter, limit int, now logtime.Instant) (jobs []*Job) {
	from, end := item{seq: cmp.Or(f.Before, math.MaxUint64)}, limit
	visit := func(r *record) bool {
		if len(jobs) == end || l.tooOld(r, now) {
			return false
		}
		if r.Seq < from.seq && (f.Key == "" || r.Key == f.Key) {
			jobs = append(jobs, &r.Job)
		}
		return true
	}
	if f.Tenant != "" && f.Key != "" {
		if r := l.byID.Get(jobID{f.Tenant, f.Key}); r != nil {
			visit(r)
		}
		return jobs
	}
	for _, in := range l.lanes {
		end = len(jobs) + limit // any one lane may have the whole page
		if f.Tenant == "" {
			collection.Ascend(in.all, from, func(it item) bool { return visit(it.record) })
		} else {
			last, _ := in.all.Get(from)
			in.byTenant.scan(f.Tenant, last.record, visit)
		}
	}
	slices.SortFunc(jobs, func(a, b *Job) int { return cmp.Compare(b.Seq, a.Seq) })
	return jobs[:min(limit, len(jobs))]
}

// Snapshot is an immutable copy of a log, which any goroutine may read.
type Snapshot struct{ lanes []collection.Tree[item] }

// Snapshot returns a point-in-time view of the log, without copying any record.
func (l *Log) Snapshot() *Snapshot {
	s := &Snapshot{}
	for _, in := range l.lanes {
		s.lanes = append(s.lanes, collection.Clone(in.all))
	}
	return s
}

// Len returns the number of records.
func (s *Snapshot) Len() (n int) {
	for _, jobs := range s.lanes {
		n += jobs.Len()
	}
	return n
}

// Jobs yields the records by lane, and each lane's newest first.
func (s *Snapshot) Jobs() iter.Seq[*Job] {
	return func(yield func(*Job) bool) {
		for _, jobs := range s.lanes {
			more := true
			collection.Scan(jobs, func(it item) bool {
				more = yield(&it.Job)
				return more
			})
			if !more {
				return
			}
		}
	}
}

// Restore adds a record of a snapshot. Call it in the order of Snapshot.Jobs.
func (l *Log) Restore(j Job) error {
	if !l.Enabled() {
		return errors.New("the policy keeps no finished jobs")
	}
	l.insert(l.laneNamed(j.Lane), j)
	return nil
}
