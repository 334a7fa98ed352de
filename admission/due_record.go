package admission

import (
	"encoding/binary"
	"time"

	"github.com/admitd/admit/admission/internal/slab"
)

// This file is the format of a job's record in jobStore. It exists only in memory, so it needs no feature level.
//
// A record begins with the job's name: the number of its jobKind, its key and its occurrence. A row's record goes on with a 0
// and the number of the row. A packed job's goes on with its queue's handle, its position, the number of its jobSettings and
// its jobNumbers, and then with its recurrence and its extra fields if it has them. Numbers are stored as differences from
// their usual value, so that most take no byte.

// jobNumbers has a packed job's fields that are numbers, by the constants below. The commonest come first.
type jobNumbers [jobNumberCount]int64

type jobNumber uint8

const (
	numFlags jobNumber = iota
	numDue
	numAttempts
	numGiven
	numMaxAttempts
	// numWaitsSince and numDeadline repeat what other fields imply, so that an index can sort by them.
	numWaitsSince
	numDeadline
	numDeadSince
	numGivenAttempts
	numUnstarted
	numThrottles
	numThrottled
	numThrottledEarlier
	jobNumberCount
)

// recordFlag is a bit of numFlags, or of the flags of a recurrence or of extra fields.
type recordFlag int64

const (
	flagDelayed recordFlag = 1 << iota
	flagExtra
	flagTried
	flagDead
	flagRecurs
	flagCostly
)

const (
	flagLatest recordFlag = 1 << iota
	flagRepeated
)

const (
	flagOrdered recordFlag = 1 << iota
	flagRedriven
	flagSentBack
	flagHurried
)

func (f recordFlag) when(set bool) int64 {
	if set {
		return int64(f)
	}
	return 0
}

func (f recordFlag) in(flags int64) bool { return flags&int64(f) != 0 }

func (e *dueJob) appendName(record []byte) []byte {
	return binary.AppendUvarint(slab.AppendText(binary.AppendUvarint(record, uint64(e.kind)), e.key), e.occurrence)
}

// recordName is the start of a record. key is a part of it.
type recordName struct {
	kind       uint32
	key        []byte
	occurrence uint64
}

func readName(r *slab.Reader) recordName {
	return recordName{uint32(r.Uvarint()), r.Text(), r.Uvarint()}
}

func readPlace(r *slab.Reader) place { return place{Wall(r.Uint64()), r.Uvarint()} }

// appendPacked appends what follows the name of a job that is not claimed. Only a claimed job has a claim or a rerun.
func (e *dueJob) appendPacked(record []byte, settings uint32, codes *slab.Shared[tenantCode]) []byte {
	queued := e.state == jobQueued
	n := jobNumbers{
		numFlags: flagDelayed.when(e.delayed) | flagExtra.when(e.extra != nil) | flagTried.when(queued && e.tried()) |
			flagDead.when(!queued) | flagRecurs.when(e.recur != nil) | flagCostly.when(e.terms().costly()),
		numDue: int64(e.due - e.first), numAttempts: int64(e.attempts), numGiven: e.given - e.usualGiven(),
		numMaxAttempts: int64(e.maxAttempts - e.retry.Attempts()), numGivenAttempts: int64(e.givenAttempts),
		numUnstarted: int64(e.unstarted), numThrottles: int64(e.throttles), numThrottled: int64(e.throttled),
		numThrottledEarlier: int64(e.throttledEarlier),
	}
	if e.extra != nil {
		n[numDeadSince] = int64(e.extra.deadSince)
	}
	if e.extra != nil && queued {
		n[numWaitsSince], n[numDeadline] = int64(e.retryPlace().first-e.first), int64(e.deadline())
	}
	record = binary.LittleEndian.AppendUint64(binary.AppendUvarint(record, uint64(e.queue.handle)), uint64(e.first))
	record = slab.AppendSparse(binary.AppendUvarint(binary.AppendUvarint(record, e.seq), uint64(settings)), n[:]...)
	if r := e.recur; r != nil {
		record = slab.AppendSparse(record, int64(r.every), flagLatest.when(r.latest)|flagRepeated.when(r.repeated), int64(r.misses), int64(r.behind), int64(r.resume))
	}
	if e.extra != nil {
		record = e.appendExtra(record, codes)
	}
	return record
}

func (e *dueJob) usualGiven() int64 {
	if e.relative {
		return 0
	}
	return int64(e.first)
}

// unpack overwrites e with the job of a packed record. key is a copy of v.key.
func (v *jobView) unpack(e *dueJob, key string) {
	n, r, settings := &v.numbers, v.rest, v.store.settings.At(v.settings)
	*e = dueJob{
		ref: v.ref, kind: v.kind, packed: true, state: v.state, key: key, occurrence: v.occurrence, category: v.category,
		queue: v.queue, first: v.at.first, seq: v.at.seq, due: v.due, delayed: flagDelayed.in(n[numFlags]),
		retry: settings.retry, dedupe: settings.dedupe, relative: settings.relative,
		attempts: int32(n[numAttempts]), maxAttempts: settings.retry.Attempts() + int32(n[numMaxAttempts]), givenAttempts: int16(n[numGivenAttempts]),
		unstarted: uint8(n[numUnstarted]), throttles: uint8(n[numThrottles]), throttled: uint16(n[numThrottled]),
		throttledEarlier: uint16(n[numThrottledEarlier]),
	}
	e.given = e.usualGiven() + n[numGiven]
	if flagRecurs.in(n[numFlags]) {
		var f [5]int64
		r.Sparse(f[:])
		e.recur = &recurrence{
			cadence: settings.cadence, every: time.Duration(f[0]), latest: flagLatest.in(f[1]), repeated: flagRepeated.in(f[1]),
			misses: int32(f[2]), behind: int32(f[3]), resume: Wall(f[4]),
		}
	}
	if flagExtra.in(n[numFlags]) {
		e.extra = readExtra(&r, e.first, &v.store.codes)
		e.extra.deadSince = Instant(n[numDeadSince])
	}
}

// appendExtra appends the extra fields other than deadSince. An attempt has only what differs from the one before.
func (e *dueJob) appendExtra(record []byte, codes *slab.Shared[tenantCode]) []byte {
	x, t := e.extra, &e.extra.terms
	flags := flagOrdered.when(t.ordered) | flagRedriven.when(x.redriven) | flagSentBack.when(x.sentBack) | flagHurried.when(x.hurried)
	record = slab.AppendSparse(record,
		int64(len(x.attempts)), flags, int64(len(t.lock)), int64(len(t.keys)), int64(t.deadlineIn), int64(x.diedAt), int64(x.orderSeq),
		int64(x.firstDue), int64(x.named), int64(x.delay), int64(t.deadlineAt), t.cost, int64(len(t.costs)), int64(t.maxHold),
	)
	record = append(append(append(record, t.lock...), t.keys...), t.costs...)
	last := Attempt{Outcome: OutcomeFailed, EndedAt: e.first}
	for _, a := range x.attempts {
		worker, code := changedText(a.WorkerID, last.WorkerID), int64(0)
		if a.FailureCode != last.FailureCode {
			code = int64(codes.Find(tenantCode{e.flow().tenant, a.FailureCode})) + 1 // the empty code has no number
		}
		record = slab.AppendSparse(record, int64(a.EndedAt-last.EndedAt), worker, code, int64(a.Outcome)-int64(last.Outcome), int64(a.Number-last.Number-1))
		record = append(record, a.WorkerID[:max(worker-1, 0)]...)
		last = a
	}
	return record
}

// changedText returns 0 if an attempt has the text of the one before, and otherwise its length plus 1.
func changedText(text, before string) int64 {
	if text == before {
		return 0
	}
	return int64(len(text)) + 1
}

func readExtra(r *slab.Reader, first Wall, codes *slab.Shared[tenantCode]) *jobExtra {
	var f [14]int64
	r.Sparse(f[:])
	x := &jobExtra{
		redriven: flagRedriven.in(f[1]), sentBack: flagSentBack.in(f[1]), hurried: flagHurried.in(f[1]),
		diedAt: Wall(f[5]), orderSeq: uint64(f[6]), firstDue: Wall(f[7]), named: namedBy(f[8]), delay: int32(f[9]),
		terms: terms{
			lock: r.String(f[2]), keys: Keys(r.String(f[3])), costs: Amounts(r.String(f[12])), ordered: flagOrdered.in(f[1]),
			deadlineIn: time.Duration(f[4]), deadlineAt: Wall(f[10]), cost: f[11], maxHold: time.Duration(f[13]),
		},
	}
	if f[0] > 0 {
		x.attempts = make([]Attempt, f[0])
	}
	a := Attempt{Outcome: OutcomeFailed, EndedAt: first}
	for i := range x.attempts {
		var d [5]int64
		r.Sparse(d[:])
		a.EndedAt, a.Outcome, a.Number = a.EndedAt+Wall(d[0]), Outcome(int64(a.Outcome)+d[3]), a.Number+1+int32(d[4])
		if d[1] > 0 {
			a.WorkerID = r.String(d[1] - 1)
		}
		if d[2] == 1 {
			a.FailureCode = ""
		} else if d[2] > 1 {
			a.FailureCode = codes.At(uint32(d[2] - 1)).code
		}
		x.attempts[i] = a
	}
	return x
}
