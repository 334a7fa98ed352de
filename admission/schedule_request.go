package admission

import (
	"strconv"

	"github.com/admitd/admit/admission/internal/idempotency"
)

func (op *Schedule) requiredLevel() (FeatureLevel, string) {
	for i := range op.Entries {
		switch spec := &op.Entries[i]; {
		case spec.Dedupe:
			return Level2, "dedupe"
		case spec.Rerun:
			return Level2, "rerun"
		case spec.Cost != 0 || spec.Costs != "":
			return Level2, "an entry's cost"
		case spec.DeadlineAt != 0 || spec.DeadlineIn != 0:
			return Level2, "deadline"
		}
	}
	if op.RequestID != "" {
		return Level2, "request_id"
	}
	return Level1, ""
}

// Split divides a request into consecutive parts that can be logged separately. end
// returns the end of the part that starts at from. A retry may be split differently.
func (op *Schedule) Split(end func(entries []EntrySpec, from int) int) []*Schedule {
	var parts []*Schedule
	digest := op.digest()
	for from := 0; from < len(op.Entries); {
		to := end(op.Entries, from)
		part := &Schedule{Pool: op.Pool, Entries: op.Entries[from:to]}
		if op.RequestID != "" {
			part.RequestID, part.Offset, part.Digest = op.RequestID, uint16(from), digest
		}
		parts, from = append(parts, part), to
	}
	return parts
}

// digest identifies the entries of the whole request. It is 0 without a request ID.
func (op *Schedule) digest() uint64 {
	if op.RequestID == "" || op.Digest != 0 {
		return op.Digest
	}
	var sum uint64
	for i := range op.Entries {
		e := &op.Entries[i]
		sum = digestOf(
			strconv.FormatUint(sum, 16), e.Tenant, e.Key, e.Category, e.Route, e.Group,
			strconv.FormatBool(e.Relative), strconv.FormatInt(e.given(), 10), strconv.Itoa(int(e.MaxAttempts)),
			e.Every.String(), e.Cadence, strconv.FormatBool(e.Dedupe), strconv.FormatBool(e.Rerun),
		)
		if e.terms() != (terms{}) {
			sum = digestOf(
				strconv.FormatUint(sum, 16), strconv.FormatInt(e.Cost, 10), string(e.Costs),
				strconv.FormatInt(int64(e.DeadlineAt), 10), e.DeadlineIn.String(),
			)
		}
	}
	return max(sum, 1)
}

// scheduleOnce applies the entries that no earlier call with this request ID got accepted,
// and replays the status of the others.
func (s *State) scheduleOnce(p *pool, op *Schedule) *ScheduleResult {
	digest, before := op.digest(), ""
	if r := p.seen.Receipt("", op.RequestID, s.t); r != nil {
		if r.Digest != digest {
			return &ScheduleResult{Err: requestMismatch()}
		}
		before = r.Statuses
	}
	statuses := make([]byte, max(len(before), int(op.Offset)+len(op.Entries)))
	copy(statuses, before)
	part, accepted := statuses[op.Offset:], false
	res := &ScheduleResult{Entries: make([]ScheduledEntry, len(op.Entries))}
	for i := range op.Entries {
		if part[i] != 0 {
			res.Entries[i] = ScheduledEntry{Status: ScheduleStatus(part[i]), Replayed: true}
			continue
		}
		res.Entries[i] = s.scheduleOne(p, &op.Entries[i])
		if status := res.Entries[i].Status; status != ScheduleShed && status != ScheduleError {
			part[i], accepted = byte(status), true
		}
	}
	if accepted {
		s.issueReceipt(p, &idempotency.Receipt{Key: op.RequestID, Digest: digest, Statuses: string(statuses)})
		// Clients add IDs on their own, so a full table evicts instead of refusing work.
		p.seen.EvictScheduleIDs(int(p.limits.RequestIDs), forgetBatch)
	}
	return res
}
