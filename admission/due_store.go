package admission

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"strings"

	"github.com/admitd/admit/admission/internal/slab"
)

// jobStore holds the jobs of all pools, by tenant and key.
//
// A queued or dead job is packed into a record without pointers (due_record.go), and each lookup returns a new copy of it. A
// job that is claimed, or is being changed, is a row: a dueJob that its record points to. dueIndex.writeJob makes a job a row,
// and queueing or dead-lettering packs it again. A change after that is lost.
type jobStore struct {
	records slab.Heap
	byKey   slab.Index
	// These have what records point to.
	rows     slab.Table[*dueJob]
	queues   slab.Table[*queue]
	kinds    slab.Shared[jobKind]
	settings slab.Shared[jobSettings]
	codes    slab.Shared[tenantCode]
	// last is where Apply last looked in byKey. It usually goes on to write there.
	last slab.Cursor
	// draft is room for the record that is being written.
	draft []byte
	// stop ends the scans of a reader that has given up; see Image.Until. It is nil otherwise.
	stop func() bool
}

// jobKind is what a job keeps for its whole life, and has in common with others of its tenant.
type jobKind struct {
	tenant   *tenant
	category string
}

// jobSettings is what packed jobs of any tenant have in common. Each policy adds only a few.
type jobSettings struct {
	retry            *RetryPolicy
	cadence          *CadencePolicy
	dedupe, relative bool
}

// jobName is the key of a job in the store.
type jobName struct {
	tenant     uint64
	key        string
	occurrence uint64
}

func (e *dueJob) storedAs() jobName { return jobName{e.flow().tenant.num, e.key, e.occurrence} }

func (s *jobStore) snapshot() *jobStore {
	return &jobStore{
		records: s.records.Snapshot(), byKey: s.byKey.Snapshot(), rows: s.rows.Snapshot(), queues: s.queues.Snapshot(),
		kinds: s.kinds.Snapshot(), settings: s.settings.Snapshot(), codes: s.codes.Snapshot(),
	}
}

// Len returns the number of jobs.
func (s *jobStore) Len() int { return s.byKey.Len() }

func (s *jobStore) compareName(ref slab.Ref, to *jobName) int {
	r := slab.Reader(s.records.At(ref))
	if tenant := s.kinds.At(uint32(r.Uvarint())).tenant.num; tenant != to.tenant {
		return cmp.Compare(tenant, to.tenant)
	}
	if order := slab.CompareText(r.Text(), to.key); order != 0 {
		return order
	}
	return cmp.Compare(r.Uvarint(), to.occurrence)
}

func (s *jobStore) compareNames(a, b slab.Ref) int {
	x, y := readName(new(slab.Reader(s.records.At(a)))), readName(new(slab.Reader(s.records.At(b))))
	return cmp.Or(cmp.Compare(s.kinds.At(x.kind).tenant.num, s.kinds.At(y.kind).tenant.num), bytes.Compare(x.key, y.key), cmp.Compare(x.occurrence, y.occurrence))
}

// seek moves c to a name, and returns the job that has it, or 0.
func (s *jobStore) seek(c *slab.Cursor, name jobName) slab.Ref {
	return s.byKey.Seek(c, func(ref slab.Ref) int { return s.compareName(ref, &name) })
}

// job returns a job's row, or a copy of its record. It returns nil for the zero Ref.
func (s *jobStore) job(ref slab.Ref) *dueJob {
	if ref == 0 {
		return nil
	}
	var v jobView
	s.view(ref, &v)
	return v.job()
}

// from yields the jobs from a name on. Each view overwrites the one before, and the loop must not change the store.
func (s *jobStore) from(name jobName) iter.Seq[*jobView] {
	return func(yield func(*jobView) bool) {
		var v jobView
		c := s.last
		s.seek(&c, name)
		for ref := range s.byKey.From(c) {
			s.view(ref, &v)
			if (s.stop != nil && s.stop()) || !yield(&v) {
				return
			}
		}
	}
}

const keyChunkBytes = 8 << 10

// all yields every job, for a caller that keeps none.
func (s *jobStore) all(yield func(*dueJob) bool) {
	var room dueJob
	var keys strings.Builder // one allocation serves many keys
	for v := range s.from(jobName{}) {
		e := v.row
		if e == nil {
			if keys.Len()+len(v.key) > keys.Cap() {
				keys.Reset()
				keys.Grow(keyChunkBytes)
			}
			keys.Write(v.key)
			e = &room
			v.unpack(e, keys.String()[keys.Len()-len(v.key):])
		}
		if !yield(e) {
			return
		}
	}
}

// putRow stores a job as a row.
func (s *jobStore) putRow(e *dueJob) {
	e.packed = false
	s.put(e, binary.AppendUvarint(append(e.appendName(s.draft[:0]), 0), uint64(s.rows.Add(e))))
}

// pack stores a queued or dead job as a record.
func (s *jobStore) pack(e *dueJob) {
	q, settings := e.queue, jobSettings{retry: e.retry, dedupe: e.dedupe, relative: e.relative}
	if q.records++; q.records == 1 {
		q.handle = s.queues.Add(q)
	}
	if e.recur != nil {
		settings.cadence = e.recur.cadence
	}
	id, _ := s.settings.Hold(settings)
	e.packed = true
	s.put(e, e.appendPacked(e.appendName(s.draft[:0]), id, &s.codes))
}

// put replaces a job's record, or adds it if the job is new.
func (s *jobStore) put(e *dueJob, record []byte) {
	s.draft = record
	if e.ref != 0 {
		s.release(e.ref)
		s.records.Replace(e.ref, record)
		return
	}
	s.seek(&s.last, e.storedAs())
	e.ref = s.records.Add(record)
	s.byKey.Insert(s.last, e.ref)
}

// remove deletes a job, which must be in no jobTree.
func (s *jobStore) remove(e *dueJob) {
	name := e.storedAs()
	ref := s.byKey.Remove(&s.last, func(ref slab.Ref) int { return s.compareName(ref, &name) })
	s.release(ref)
	s.records.Remove(ref)
}

// release frees the row that a record points to, or its part in a queue and in settings.
func (s *jobStore) release(ref slab.Ref) {
	r := slab.Reader(s.records.At(ref))
	readName(&r)
	handle := uint32(r.Uvarint())
	if handle == 0 {
		s.rows.Remove(uint32(r.Uvarint()))
		return
	}
	q := *s.queues.At(handle)
	if q.records--; q.records == 0 {
		s.queues.Remove(handle)
		q.handle = 0
	}
	readPlace(&r)
	s.settings.Release(uint32(r.Uvarint()))
}
