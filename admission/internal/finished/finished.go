// Package finished is one pool's record of how its recent jobs ended. No admission decision reads it.
package finished

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/slab"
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

// Job is the record of a key's latest finished job. The log stores it packed, and readers get a copy.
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

// Log holds the records. The zero Log is switched off.
//
// Each lane keeps up to MaxCount records, and a full lane drops the oldest record of the tenant with the most in it. So a
// campaign displaces neither the login codes of a higher lane nor the records of a smaller tenant. One limit for the pool
// could not give both: if one tenant's login codes filled it, another tenant's newsletter would have to displace them or
// go unrecorded.
//
// A record stays in the lane in which its job ended, also if the policy then removes that lane.
type Log struct {
	// stated is the policy without its defaults, which depend on packed.
	stated, policy policy.FinishedJobs
	packed         bool

	records slab.Heap
	tenants occupancy.Owners
	texts   sharedTexts
	byKey   keyIndex
	// lanes is sorted by name. It may have empty lanes, which must not affect any result.
	lanes []*lane
}

// Configure applies p, whose zero limits mean the defaults. Switching the log off deletes it.
func (l *Log) Configure(p policy.FinishedJobs) {
	if !p.Enabled {
		*l = Log{packed: l.packed}
	}
	l.stated, l.policy = p, p.WithDefaults(l.packed)
	l.lanes = slices.DeleteFunc(l.lanes, func(in *lane) bool { return in.all.Len() == 0 })
}

// ChargePacked selects the charges and the default size of feature level 11. Both sums are kept, so it visits no record.
func (l *Log) ChargePacked(packed bool) { l.packed, l.policy = packed, l.stated.WithDefaults(packed) }

// Enabled reports whether the log keeps records. Only Configure, ChargePacked and Restore may be called on a disabled log.
func (l *Log) Enabled() bool { return l.policy.Enabled }

// laneNamed returns the lane with that name, and adds it if there is none.
func (l *Log) laneNamed(name string) *lane {
	i, found := slices.BinarySearchFunc(l.lanes, name, func(in *lane, name string) int { return strings.Compare(in.name, name) })
	if !found {
		l.lanes = slices.Insert(l.lanes, i, &lane{name: name})
	}
	return l.lanes[i]
}

// Add records a job, in place of an earlier one with its tenant and key. It sets Seq.
func (l *Log) Add(j Job) {
	j.Seq = 1
	for _, in := range l.lanes {
		if newest := in.all.Last(); newest != 0 {
			j.Seq = max(j.Seq, l.record(newest).seq()+1)
		}
	}
	in := l.laneNamed(j.Lane)
	grows := true
	if old := l.find(j.Key, j.Tenant); old != 0 {
		grows = l.remove(old) != in
	}
	if grows && int64(in.all.Len()) >= l.policy.MaxCount {
		l.remove(l.nextToEvict(in))
	}
	l.insert(in, &j)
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
	oldest := lowest.all.First()
	if l.RecordsOf(l.tenantOf(oldest)) < most {
		oldest = l.oldestOf(lowest, tenant)
	}
	l.remove(oldest)
}

func (l *Log) record(ref slab.Ref) record { return l.records.At(ref) }

func (l *Log) tenantOf(ref slab.Ref) string { return l.tenants.Name(l.record(ref).tenant()) }

func (l *Log) unpack(ref slab.Ref) (Job, textNumbers) {
	return l.record(ref).unpack(&l.tenants.Names, &l.texts.Shared)
}

func (l *Log) insert(in *lane, j *Job) {
	tenant := l.tenants.Charge(j.Tenant, j.packedBytes())
	texts := textNumbers{l.texts.hold(j.Lane), l.texts.hold(j.Category), l.texts.hold(j.WorkerID)}
	ref := l.records.Add(pack(make([]byte, 0, 256), j, tenant, texts))
	l.addKey(j, ref)
	in.all.add(l.withSeq(j.Seq), ref)
	in.byTenant.add(l.withTenant(tenant, j.Seq), ref)
	in.counts.Charge(l.tenants.Name(tenant), 1, j.bytes())
}

// remove deletes a record, and returns the lane that had it.
func (l *Log) remove(ref slab.Ref) *lane {
	j, texts := l.unpack(ref)
	in := l.laneNamed(j.Lane)
	l.removeKey(&j, ref)
	in.all.remove(l.withSeq(j.Seq))
	in.byTenant.remove(l.withTenant(l.record(ref).tenant(), j.Seq))
	in.counts.Charge(j.Tenant, -1, j.bytes())
	l.records.Remove(ref)
	l.tenants.Charge(j.Tenant, -j.packedBytes())
	for _, number := range texts {
		l.texts.release(number)
	}
	return in
}

// Bytes returns the size of an owner's records. It also works on a disabled log.
func (l *Log) Bytes(of occupancy.Owner) (bytes int64) {
	if !l.packed {
		for _, in := range l.lanes {
			bytes += in.counts.Size(of).Bytes
		}
		return bytes
	}
	for _, in := range l.lanes {
		bytes += in.counts.Overhead(of)
	}
	if of.All {
		bytes += l.texts.bytes
	}
	return bytes + l.tenants.Bytes(of)
}

func (l *Log) tooOld(ref slab.Ref, now logtime.Instant) bool {
	return now.Sub(l.record(ref).at()) >= l.policy.MaxAge
}

// Trim drops up to budget records that are too old or too many, and returns the unused budget.
func (l *Log) Trim(now logtime.Instant, budget int) int {
	for _, in := range l.lanes {
		for ; budget > 0; budget-- {
			if oldest := in.all.First(); oldest != 0 && l.tooOld(oldest, now) {
				l.remove(oldest)
			} else if int64(in.all.Len()) > l.policy.MaxCount {
				l.remove(l.nextToEvict(in))
			} else {
				break
			}
		}
	}
	return budget
}

// DeletedBy counts the records that the next policy would delete at once. It visits at most limit records.
func (l *Log) DeletedBy(next policy.FinishedJobs, now logtime.Instant, limit int) (total int) {
	next = next.WithDefaults(l.packed)
	for _, in := range l.lanes {
		n := 0
		switch {
		case !next.Enabled:
			n = in.all.Len()
		case next.MaxAge < l.policy.MaxAge:
			n = l.countOlder(in, next.MaxAge, now, limit)
			limit -= n
		}
		if next.MaxCount < l.policy.MaxCount {
			n = max(n, in.all.Len()-int(next.MaxCount))
		}
		total += n
	}
	return total
}

// Snapshot is an immutable copy of a log, which any goroutine may read.
type Snapshot struct {
	records slab.Heap
	tenants occupancy.Names
	texts   slab.Shared[string]
	lanes   []slab.Index
}

// Snapshot returns a point-in-time view of the log, without copying any record.
func (l *Log) Snapshot() *Snapshot {
	s := &Snapshot{records: l.records.Snapshot(), tenants: l.tenants.Snapshot(), texts: l.texts.Snapshot()}
	for _, in := range l.lanes {
		s.lanes = append(s.lanes, in.all.Snapshot())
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
func (s *Snapshot) Jobs() iter.Seq[Job] {
	return func(yield func(Job) bool) {
		for _, jobs := range s.lanes {
			var end slab.Cursor
			jobs.Seek(&end, func(slab.Ref) int { return -1 })
			for ref := range jobs.Before(end) {
				if j, _ := record(s.records.At(ref)).unpack(&s.tenants, &s.texts); !yield(j) {
					return
				}
			}
		}
	}
}

// Restore adds a record of a snapshot. It is fastest in the order of Snapshot.Jobs.
func (l *Log) Restore(j Job) error {
	if !l.Enabled() {
		return errors.New("the policy keeps no finished jobs")
	}
	in := l.laneNamed(j.Lane)
	if l.find(j.Key, j.Tenant) != 0 || in.all.Seek(&in.all.added, l.withSeq(j.Seq)) != 0 {
		return errors.New("two finished jobs have the same key or number")
	}
	l.insert(in, &j)
	return nil
}
