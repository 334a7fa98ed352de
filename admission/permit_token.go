package admission

import (
	"encoding/base64"
	"encoding/binary"
	"errors"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file defines permit tokens and resolves them to a permit or to one part of a batch permit.

// Token identifies a permit. Index and Position are where in the log it was granted. Nonce keeps it from being
// guessed. Epoch is the state's epoch, which nothing raises, not even a restore from backup; see State.Fork.
type Token struct {
	Epoch    uint16
	Index    uint64
	Position uint32
	Nonce    uint64
}

const (
	tokenVersion = 1
	tokenBytes   = 1 + 2 + 8 + 4 + 8
)

// String returns the printable form, 31 characters safe in URLs and shells.
func (t Token) String() string {
	var b [tokenBytes]byte
	b[0] = tokenVersion
	binary.BigEndian.PutUint16(b[1:], t.Epoch)
	binary.BigEndian.PutUint64(b[3:], t.Index)
	binary.BigEndian.PutUint32(b[11:], t.Position)
	binary.BigEndian.PutUint64(b[15:], t.Nonce)
	return base64.RawURLEncoding.EncodeToString(b[:])
}

var errToken = errors.New("not a permit's token")

// ParseToken parses the form that Token.String returns.
func ParseToken(s string) (Token, error) {
	if len(s) != base64.RawURLEncoding.EncodedLen(tokenBytes) {
		return Token{}, errToken
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil || len(b) != tokenBytes || b[0] != tokenVersion { // the decoder skips line breaks
		return Token{}, errToken
	}
	return Token{
		Epoch:    binary.BigEndian.Uint16(b[1:]),
		Index:    binary.BigEndian.Uint64(b[3:]),
		Position: binary.BigEndian.Uint32(b[11:]),
		Nonce:    binary.BigEndian.Uint64(b[15:]),
	}, nil
}

// partRow is one job's part of a batch permit.
type partRow struct {
	version   uint32
	cancelled bool
	receipt   bool // as in permitRow
	token     Token
	fence     int64
	permit    permitKey
	// job and occurrence identify the claimed job, as in permitRow.
	job        string
	occurrence uint64
}

// partItem is a part's item in permitTable.parts.
type partItem struct {
	permitKey
	row *partRow
}

func partLess(a, b partItem) bool { return a.less(b.permitKey) }

// part returns the live part, or nil.
func (pt *permitTable) part(k permitKey) *partRow {
	found, _ := pt.parts.Get(partItem{permitKey: k})
	return found.row
}

// firstPart returns the first part of a batch permit, or nil if none is left.
func (pt *permitTable) firstPart(p *permitRow) (first *partRow) {
	key := p.token.key()
	collection.Ascend(pt.parts, partItem{permitKey: key}, func(i partItem) bool {
		if i.row.permit == key {
			first = i.row
		}
		return false
	})
	return first
}

// isLast reports whether the permit ends with ref: it is no batch, or has no other live part.
func (pt *permitTable) isLast(ref permitRef) bool {
	if ref.part == nil {
		return true
	}
	last := true
	collection.Ascend(pt.parts, partItem{permitKey: ref.part.permit}, func(i partItem) bool {
		last = i.row == ref.part || i.row.permit != ref.part.permit
		return i.row == ref.part
	})
	return last
}

// permitRef is what a permit token refers to: a permit, or a part of a batch permit.
type permitRef struct {
	permit *permitRow // nil if no live permit matches
	part   *partRow   // nil unless the permit is a batch
}

// lookup resolves a permit token. A batch permit's own token is never given to a caller, and matches
// nothing.
func (pt *permitTable) lookup(t Token) permitRef {
	if p := pt.get(t.key()); p != nil && p.token == t && !p.batch {
		return permitRef{permit: p}
	}
	if part := pt.part(t.key()); part != nil && part.token == t {
		return permitRef{pt.get(part.permit), part}
	}
	return permitRef{}
}

func (ref permitRef) token() Token {
	if ref.part != nil {
		return ref.part.token
	}
	return ref.permit.token
}

func (ref permitRef) job() string {
	if ref.part != nil {
		return ref.part.job
	}
	return ref.permit.job
}

func (ref permitRef) occurrence() uint64 {
	if ref.part != nil {
		return ref.part.occurrence
	}
	return ref.permit.occurrence
}

func (ref permitRef) cancelled() bool {
	if ref.part != nil {
		return ref.part.cancelled
	}
	return ref.permit.cancelled
}

// leavesReceipt reports whether DONE leaves a receipt for this cancelled claim.
func (ref permitRef) leavesReceipt() bool {
	if ref.part != nil {
		return ref.part.receipt
	}
	return ref.permit.receipt
}

// cancel marks a claim whose job was removed. The claim keeps its slot. receipt is as in permitRow.
func (pt *permitTable) cancel(claim permitKey, receipt bool) {
	if p := pt.get(claim); p != nil {
		p = pt.writePermit(p)
		p.cancelled, p.receipt = true, receipt
		pt.indexStopping(p)
		return
	}
	if part := pt.part(claim); part != nil {
		row := *part
		row.version, row.cancelled, row.receipt = pt.version, true, receipt
		pt.parts.Set(partItem{claim, &row})
		pt.indexStopping(pt.get(row.permit))
	}
}

// claimOn returns the permit or part that has claimed the job.
func (pt *permitTable) claimOn(e *dueJob) permitRef {
	if part := pt.part(e.claim); part != nil {
		return permitRef{pt.get(part.permit), part}
	}
	return permitRef{permit: pt.get(e.claim)}
}

// unsettledCost returns the permit's cost. For a batch, that is the total cost of its live parts.
func (pt *permitTable) unsettledCost(p *permitRow) (cost int64) {
	if !p.batch {
		return p.Cost
	}
	key := p.token.key()
	collection.Ascend(pt.parts, partItem{permitKey: key}, func(i partItem) bool {
		if i.row.permit != key {
			return false
		}
		cost += p.Cost
		return true
	})
	return cost
}
