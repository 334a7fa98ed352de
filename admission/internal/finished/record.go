package finished

import (
	"encoding/binary"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/slab"
)

// This file packs a Job, and estimates its heap for the engine's memory account.

const (
	// recordBytes is what a record and its indexes are charged below feature level 11.
	recordBytes       = 304
	packedRecordBytes = 76
	// sharedTextBytes is what each distinct text takes beyond its own bytes.
	sharedTextBytes = 80
)

func (j *Job) bytes() int64 {
	return recordBytes + occupancy.TextBytes(j.Tenant, j.Key, j.Category, j.WorkerID, j.FailureCode, j.EarlierCode)
}

// packedBytes adds an eighth to the texts, because Go rounds up the size of a page.
func (j *Job) packedBytes() int64 {
	texts := int64(len(j.Key) + len(j.FailureCode) + len(j.EarlierCode))
	return packedRecordBytes + texts + texts/8
}

// sharedTexts stores each lane, category and worker ID once for all tenants. So they are charged to the pool, and not to a
// tenant. The empty text has the number 0.
type sharedTexts struct {
	slab.Shared[string]
	bytes int64
}

func (s *sharedTexts) hold(text string) uint32 {
	if text == "" {
		return 0
	}
	number, first := s.Hold(text)
	if first {
		s.bytes += sharedTextBytes + occupancy.TextBytes(text)
	}
	return number
}

func (s *sharedTexts) release(number uint32) {
	if text := textOf(&s.Shared, number); text != "" && s.Release(number) {
		s.bytes -= sharedTextBytes + occupancy.TextBytes(text)
	}
}

func textOf(texts *slab.Shared[string], number uint32) string {
	if number == 0 {
		return ""
	}
	return *texts.At(number)
}

// textNumbers has the numbers of a record's lane, category and worker ID.
type textNumbers [3]uint32

// record is a packed Job. It begins with the fields that the indexes compare.
type record []byte

func pack(to []byte, j *Job, tenant uint32, texts textNumbers) record {
	to = slab.AppendText(to, j.Key)
	to = binary.AppendUvarint(to, uint64(tenant))
	to = binary.AppendUvarint(to, j.Seq)
	to = binary.LittleEndian.AppendUint64(to, uint64(j.At))
	to = binary.LittleEndian.AppendUint64(to, uint64(j.FinishedAt))
	for _, number := range texts {
		to = binary.AppendUvarint(to, uint64(number))
	}
	to = slab.AppendSparse(to, int64(j.Outcome), int64(j.Attempts), int64(j.FinishedAt-j.DueAt), int64(j.FinishedAt-j.StartedAt), int64(j.Throttles))
	if j.FailureCode != "" || j.EarlierCode != "" {
		to = slab.AppendText(slab.AppendText(to, j.FailureCode), j.EarlierCode)
	}
	return to
}

// name returns the key and the tenant's number.
func (r record) name() (key []byte, tenant uint32, rest slab.Reader) {
	rest = slab.Reader(r)
	key, tenant = rest.Text(), uint32(rest.Uvarint())
	return key, tenant, rest
}

func (r record) hasKey(key string) bool {
	its, _, _ := r.name()
	return string(its) == key
}

func (r record) keyBegins(prefix string) bool {
	its, _, _ := r.name()
	return len(its) >= len(prefix) && string(its[:len(prefix)]) == prefix
}

func (r record) tenant() uint32 {
	_, tenant, _ := r.name()
	return tenant
}

func (r record) seq() uint64 {
	_, _, rest := r.name()
	return rest.Uvarint()
}

func (r record) at() logtime.Instant {
	_, _, rest := r.name()
	rest.Uvarint()
	return logtime.Instant(rest.Uint64())
}

func (r record) unpack(tenants *occupancy.Names, texts *slab.Shared[string]) (j Job, held textNumbers) {
	key, tenant, rest := r.name()
	j.Tenant, j.Key = tenants.Name(tenant), string(key)
	j.Seq, j.At, j.FinishedAt = rest.Uvarint(), logtime.Instant(rest.Uint64()), logtime.Wall(rest.Uint64())
	for i := range held {
		held[i] = uint32(rest.Uvarint())
	}
	j.Lane, j.Category, j.WorkerID = textOf(texts, held[0]), textOf(texts, held[1]), textOf(texts, held[2])
	var n [5]int64
	rest.Sparse(n[:])
	j.Outcome, j.Attempts, j.Throttles = Outcome(n[0]), int32(n[1]), uint16(n[4])
	j.DueAt, j.StartedAt = j.FinishedAt-logtime.Wall(n[2]), j.FinishedAt-logtime.Wall(n[3])
	if len(rest) > 0 {
		j.FailureCode, j.EarlierCode = string(rest.Text()), string(rest.Text())
	}
	return j, held
}
