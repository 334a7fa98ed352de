package admission

import (
	"slices"
	"time"

	"pgregory.net/rapid"
)

// This file runs the random histories of internal/history under the laws.

// Generator is the interface of history.Generator.
type Generator interface {
	Policy(t *rapid.T) Policy
	First(p Policy) Entry
	Next(t *rapid.T, s *State, most int) Entry
	Op(t *rapid.T, s *State, kind string) Op
	Observe(s *State, e Entry, results []Result)
}

// Package history imports this one, so generate_link_test.go fills these in.
var (
	newGenerator                       func(t *rapid.T, withLaws bool) Generator
	dice                               *rapid.Generator[int]
	describe                           func(Entry) string
	poolNames, tenantNames, groupNames []string
)

// LinkHistory passes in what the tests need of package history.
func LinkHistory(generator func(*rapid.T, bool) Generator, d *rapid.Generator[int], text func(Entry) string, pools, tenants, groups []string) {
	newGenerator, dice, describe, poolNames, tenantNames, groupNames = generator, d, text, pools, tenants, groups
}

// policies draws valid policies.
var policies = rapid.Custom(func(t *rapid.T) Policy { return newGenerator(t, true).Policy(t) })

// one draws one of a few values. It shrinks to the first.
func one[T any](t *rapid.T, label string, of ...T) T { return of[dice.Draw(t, label)%len(of)] }

// odds draws true once in n draws.
func odds(t *rapid.T, label string, n int) bool { return dice.Draw(t, label)%n == n-1 }

func number(t *rapid.T, label string, least, most int) int64 {
	return int64(least + dice.Draw(t, label)%(most-least+1))
}

// history applies generated log entries to a state and checks laws after each.
type history struct {
	*rapid.T
	*State
	generator Generator
	// highest is the latest wall time so far. Below it, what is due cannot be recounted.
	highest Wall
	laws    []law
	// waits are the queued waiters, and ends those whose wait the last log entry ended.
	waits, ends map[WaiterKey]*wait
	// grants are the permits that the last log entry granted, in order.
	grants []given
	// removed has the pools that the last log entry removed. It may have added one of the same name.
	removed map[string]bool
	tally   Tally
}

// law is a rule that must hold after every log entry of a history. It may keep state.
type law interface {
	see(h *history, e Entry, results []Result)
}

// begin starts a history with a policy in force.
func begin(t *rapid.T, n Tally, policy Policy, laws ...law) *history {
	h := &history{T: t, State: New(), generator: newGenerator(t, len(laws) > 0), laws: laws, tally: n}
	h.apply(h.generator.First(policy))
	return h
}

// apply applies the log entry and checks the laws.
func (h *history) apply(e Entry) []Result {
	before := slices.Clone(h.pools.list)
	results := h.Apply(e)
	h.removed = map[string]bool{}
	for _, p := range before {
		h.removed[p.name] = h.pools.byName(p.name) != p
	}
	h.highest = max(h.highest, h.w)
	for i, op := range e.Ops {
		h.tally.Count(op, results[i])
	}
	h.follow(e, results)
	h.generator.Observe(h.State, e, results)
	for _, end := range h.Ended() {
		h.tally.Ended(end)
	}
	for _, l := range h.laws {
		l.see(h, e, results)
	}
	return results
}

// next draws a log entry of up to most operations.
func (h *history) next(t *rapid.T, most int) Entry { return h.generator.Next(t, h.State, most) }

// later returns a log entry with these operations, d after the last one.
func (h *history) later(d time.Duration, ops ...Op) Entry {
	return Entry{Index: h.index + 1, T: h.t.Add(d), W: h.w.Add(d), Ops: ops}
}

func (h *history) draw(t *rapid.T, kind string) Op { return h.generator.Op(t, h.State, kind) }

func (h *history) drawAcquire(t *rapid.T) *Acquire  { return h.draw(t, "Acquire").(*Acquire) }
func (h *history) drawTake(t *rapid.T) *Take        { return h.draw(t, "Take").(*Take) }
func (h *history) drawLease(t *rapid.T) *LeaseShare { return h.draw(t, "LeaseShare").(*LeaseShare) }
func (h *history) drawPut(t *rapid.T) *PutTenants   { return h.draw(t, "PutTenants").(*PutTenants) }
