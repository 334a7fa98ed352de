package billing

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// NoMeter is the key in Costs for a request's plain cost, which fairness and the buckets without a known meter
	// count.
	NoMeter = ""
	// BudgetSuffix makes a second meter for a quantity, so that a budget and a rate limit can reserve different amounts.
	BudgetSuffix = ".budget"
	// meterCacheRead is recorded only in the ledger. It is needed there because Anthropic's input meter excludes cached
	// tokens.
	meterCacheRead = "cache_read"
	// meterCacheWrite is the part of the input that was written to a cache, in a ledger that lists it.
	meterCacheWrite = "cache_write"
	// meterUnpriced counts unpriced calls, in a ledger that lists it.
	meterUnpriced = "unpriced"
)

// Quantities are what the proxy can count in a bucket.
var Quantities = []string{llm.MeterInput, llm.MeterOutput, llm.MeterTokens, llm.MeterTotal, llm.MeterMoney}

// Quantity returns what a meter counts.
func Quantity(meter string) string { return strings.TrimSuffix(meter, BudgetSuffix) }

// Format prints an amount of a meter, with money in currency units.
func Format(meter string, n int64) string {
	if Quantity(meter) == llm.MeterMoney {
		return strconv.FormatFloat(float64(n)/1e6, 'f', -1, 64)
	}
	return strconv.FormatInt(n, 10)
}

// MeterOf returns a bucket's meter if the proxy knows it, or else NoMeter.
func MeterOf(b *admitv1.Bucket) string {
	if slices.Contains(Quantities, Quantity(b.GetMeter())) {
		return b.GetMeter()
	}
	return NoMeter
}

// IsBudget reports whether a bucket is one_shot, or has a window of an hour or more.
func IsBudget(b *admitv1.Bucket) bool {
	return b.GetOneShot() || (b.GetWindow() != 0 && b.GetWindow() != admitv1.Bucket_MINUTE)
}

// IsCommon reports whether all tenants take from a bucket.
func IsCommon(b *admitv1.Bucket) bool {
	return b.GetScope() == admitv1.Bucket_POOL || b.GetAllTenants()
}

// Meters describes what the buckets of one category count, and what the pool's ledger records.
type Meters struct {
	// Budgets holds the buckets for which IsBudget is true, by name.
	Budgets map[string]*admitv1.Bucket

	uses   map[string]meterUse
	ledger []string
	// money means that some bucket counts money.
	money bool
}

// meterUse describes the buckets that count one meter.
type meterUse struct {
	// budget names one such bucket that is a budget, or is empty. With one, a call reserves its maximum usage instead of
	// its estimate.
	budget string
	// poolRate is the smallest capacity of the meter's POOL buckets, or 0. Budgets are left out, because requests can
	// wait for refunds.
	poolRate int64
}

// NewMeters describes a category's buckets, and a ledger that may be nil.
func NewMeters(buckets []*admitv1.Bucket, ledger *admitv1.UsageLedger) *Meters {
	m := &Meters{Budgets: map[string]*admitv1.Bucket{}, uses: map[string]meterUse{}}
	for _, b := range buckets {
		m.add(b)
	}
	if ledger != nil {
		m.ledger = append([]string{llm.MeterInput, llm.MeterOutput, meterCacheRead, llm.MeterMoney}, ledger.GetMeters()...)
	}
	return m
}

func (m *Meters) add(b *admitv1.Bucket) {
	use := m.uses[MeterOf(b)]
	if IsBudget(b) {
		m.Budgets[b.GetName()], use.budget = b, b.GetName()
	}
	if b.GetScope() == admitv1.Bucket_POOL && !IsBudget(b) {
		use.poolRate = min(cmp.Or(use.poolRate, b.GetCapacity()), b.GetCapacity())
	}
	if b.GetCharge() != admitv1.Bucket_PERMIT {
		m.uses[MeterOf(b)], m.money = use, m.money || Quantity(MeterOf(b)) == llm.MeterMoney
	}
}

// BudgetBeside returns a budget on b's meter, if b is a rate limit that all tenants take from, or else "". A request has
// one amount for each meter, so b would have to reserve a call's maximum too.
func (m *Meters) BudgetBeside(b *admitv1.Bucket) string {
	if !IsCommon(b) || IsBudget(b) || b.GetCharge() == admitv1.Bucket_PERMIT || b.GetCapacity() == 0 {
		return ""
	}
	return m.uses[MeterOf(b)].budget
}

// limitsSpending reports whether a bucket counts money, or a budget counts tokens.
func (m *Meters) limitsSpending() bool {
	for _, use := range m.uses {
		if use.budget != "" {
			return true
		}
	}
	return m.money
}

// Costs are amounts by meter, including NoMeter.
type Costs map[string]int64

// Split returns the amount for NoMeter, and the other amounts by meter.
func (c Costs) Split() (cost int64, meters map[string]int64) {
	meters = make(map[string]int64, len(c))
	for meter, n := range c {
		if meter != NoMeter {
			meters[meter] = n
		}
	}
	return c[NoMeter], meters
}
