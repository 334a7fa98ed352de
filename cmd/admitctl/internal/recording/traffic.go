package recording

import (
	"encoding/binary"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
)

// Traffic holds the requests read from a set of files. It is safe for concurrent use.
//
// Rows can come in any order, so all are kept in memory. Each row has a 16-byte entry, and the entries are sorted
// by time. The row's other values are packed as varints in a byte chunk: about 8 bytes for a plain rate check.
// Neither entries nor chunks contain pointers for the garbage collector to follow.
type Traffic struct {
	// Start is the time of the first request.
	Start   time.Time
	Files   []File
	Sources []Source
	// Meters and Keys are the meter and key names for which at least one request has a value.
	Meters, Keys []string
	HasDurations bool

	entries []entry
	chunks  [][]byte
	// rowMeters names the meters in row.amounts, and rowKeys the values in row.keys.
	rowMeters, rowKeys []string
	descriptors        descriptorList
	rowEntries         int
	served             servedCalls
}

// File tells the user how a file was read.
type File struct {
	// Name is the argument, or "stdin".
	Name        string
	Description []string
	// Doubts are the reasons why its requests may differ from the real ones.
	Doubts []string
	// WholeSeconds means that no time has a fraction of a second.
	WholeSeconds bool
	// MayLogEnds is true if the times are treated as request starts, but could be request ends.
	MayLogEnds bool
	// Span is the time from its first request to its last.
	Span time.Duration
}

// Source is one distinct combination of file, tenant and category. File indexes Traffic.Files, and Tenant is a valid
// ID.
type Source struct {
	File             int
	Tenant, Category string
}

// Request is one recorded request.
type Request struct {
	// At is the time since Traffic.Start.
	At           time.Duration
	Source, Line int
	// Cost is at least 1. ActualCost may be admission.Absent.
	Cost, ActualCost   int64
	Costs, ActualCosts admission.Amounts
	Keys               admission.Keys
	// Duration is admission.Absent for a rate check, which takes no slot.
	Duration time.Duration
	// Descriptors are those of Options.Descriptors for which the request has values.
	Descriptors [][]descriptor.Entry
}

const chunkSize = 64 << 10

type entry struct {
	unixNano int64
	// offset is the chunk's number times chunkSize, plus the position in it.
	offset, source uint32
}

// row is the packed part of a request. Its amounts and duration may be admission.Absent.
type row struct {
	line     int
	duration int64
	// unsent marks a call that the proxy never forwarded, such as a refused one. Its usage and duration are unknown.
	unsent bool
	// amounts has the cost, and then each meter.
	amounts []amount
	// keys has a value for each of Traffic.rowKeys, and entries one for each entry of the descriptors.
	keys, entries []string
}

type amount struct{ estimate, actual int64 }

func (t *Traffic) newRow() row {
	return row{amounts: make([]amount, 1+len(t.rowMeters)), keys: make([]string, len(t.rowKeys)), entries: make([]string, t.rowEntries)}
}

func (r *row) pack(b []byte) []byte {
	var unsent int64
	if r.unsent {
		unsent = 1
	}
	for _, n := range [...]int64{int64(r.line), r.duration, unsent} {
		b = binary.AppendVarint(b, n)
	}
	for _, a := range r.amounts {
		b = binary.AppendVarint(binary.AppendVarint(b, a.estimate), a.actual)
	}
	for _, texts := range [...][]string{r.keys, r.entries} {
		for _, text := range texts {
			b = append(binary.AppendVarint(b, int64(len(text))), text...)
		}
	}
	return b
}

func (r *row) unpack(b []byte) {
	next := func() int64 {
		n, size := binary.Varint(b)
		b = b[size:]
		return n
	}
	r.line, r.duration, r.unsent = int(next()), next(), next() == 1
	for i := range r.amounts {
		r.amounts[i] = amount{next(), next()}
	}
	for _, texts := range [...][]string{r.keys, r.entries} {
		for i := range texts {
			size := next()
			texts[i], b = string(b[:size]), b[size:]
		}
	}
}

// HasDescriptors reports whether the requests are for a pool's gateway rules.
func (t *Traffic) HasDescriptors() bool { return len(t.descriptors) > 0 }

// Len returns the number of requests.
func (t *Traffic) Len() int { return len(t.entries) }

// Request returns a request by its position in order of arrival. Ties are in the order of the input.
func (t *Traffic) Request(i int) Request {
	e, r := t.entries[i], t.newRow()
	r.unpack(t.chunks[e.offset/chunkSize][e.offset%chunkSize:])
	if r.unsent {
		t.served.estimate(t.Sources[e.source].Tenant, &r)
	}
	return Request{
		At: time.Duration(e.unixNano - t.entries[0].unixNano), Source: int(e.source), Line: r.line,
		Cost: max(r.amounts[0].estimate, 1), ActualCost: r.amounts[0].actual, Duration: time.Duration(r.duration),
		Costs:       packNamed(admission.NewAmounts, t.rowMeters, admission.Absent, func(i int) int64 { return r.amounts[1+i].estimate }),
		ActualCosts: packNamed(admission.NewAmounts, t.rowMeters, admission.Absent, func(i int) int64 { return r.amounts[1+i].actual }),
		Keys:        packNamed(admission.NewKeys, t.rowKeys, "", func(i int) string { return r.keys[i] }),
		Descriptors: t.descriptors.fill(r.entries),
	}
}

// packNamed puts the values that are not absent into the engine's form.
func packNamed[V comparable, P ~string](pack func(map[string]V) P, names []string, absent V, value func(i int) V) P {
	if len(names) == 0 {
		return ""
	}
	values := map[string]V{}
	for i, name := range names {
		if v := value(i); v != absent {
			values[name] = v
		}
	}
	return pack(values)
}
