package limit

import (
	"github.com/admitd/admit/admission/internal/occupancy"
)

// This file estimates the heap that buckets take, for the engine's memory account. What depends on the policy is a
// factor that is applied when the account is read, so a policy edit need not visit any row.

const (
	stateBytes = 128
	keyBytes   = 144
	payerBytes = 64
	// logBytes is a sliding bucket's log without its records, and learnedBytes an adaptive.State with its index.
	logBytes, recordBytes = 112, 36
	learnedBytes          = 288
	// layerBytes is a refund layer, or a holder of a concurrent bucket. A key's has a name and a sum too.
	layerBytes, keyLayerBytes = 112, 320
	// rareBytes is a key's pause or excess.
	rareBytes = 96
)

// extraBytes returns the most that one state of the bucket keeps outside itself.
func (s *spec) extraBytes() (bytes int64) {
	if s.sliding {
		bytes += logBytes + recordBytes*min(s.capacity, maxRecords)
	}
	if s.adaptiveMin > 0 {
		bytes += learnedBytes
	}
	return bytes
}

// rowBytes returns the size of a key's row that counts for the tenant payer.
func rowBytes(name, payer string) int64 {
	bytes := keyBytes + occupancy.TextBytes(name)
	if payer != keyTenant(name) {
		bytes += payerBytes + occupancy.TextBytes(payer)
	}
	return bytes
}

// KeyBytes returns the size of the rows of all KEY buckets.
func (s *Set) KeyBytes(of occupancy.Owner) (bytes int64) {
	for _, b := range s.keyed {
		bytes += b.keys.counts.Size(of).With(b.extraBytes())
		if of.All {
			bytes += rareBytes * int64(b.keys.pauses.Len()+b.keys.excess.Len())
		}
	}
	return bytes
}

// NewKeyBytes returns what a charge would add to KeyBytes.
func (b *Bucket) NewKeyBytes() int64 {
	if _, isNew := b.NewKey(); !isNew {
		return 0
	}
	return rowBytes(b.key.name, b.key.user) + b.spec.extraBytes()
}

// AccountBytes returns the size of one tenant's Account.
func (s *Set) AccountBytes() int64 { return s.index.accountBytes }

// GrantBytes returns the most that the buckets keep for one grant until it is settled.
func (s *Set) GrantBytes() int64 { return s.index.grantBytes }

// measure fills in the sizes of an index that is otherwise complete.
func (x *index) measure(tenant []*spec) {
	for _, b := range tenant {
		x.accountBytes += stateBytes + b.extraBytes()
	}
	x.grantBytes = x.common.grantBytes()
	//unordered: it finds the maximum
	for _, sel := range x.byCategory {
		x.grantBytes = max(x.grantBytes, sel.grantBytes())
	}
}

func (sel *selection) grantBytes() int64 {
	return int64(layerBytes*(len(sel.pool)+len(sel.tenant)) + keyLayerBytes*len(sel.keyed))
}
