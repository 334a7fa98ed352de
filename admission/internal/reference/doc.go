// Package reference tests the accounting of package admission against a reference model. The naive* files keep the
// same accounts with plain lists and none of the engine's code: buckets, adaptive limits, refunds, pauses, permits, slots, locks,
// dedupe keys, request IDs, jobs, policies, overrides and deletions. The agree* files give both the same log entries and
// compare results, views and state.
//
// The model does not decide who goes next, or what is kept for waiting work; package laws tests those. It takes the
// engine's choices as given (naive_choice_test.go) and checks them against its accounts:
//
//   - A grant fits every limit.
//   - A refusal names every limit that blocks, with the right counts. It names no other, and has the exact times,
//     unless other work is queued, the pool has protect, or a bucket is paced.
//   - Without protect or pacing, a lone waiter is woken when it fits, and a poll claims if every due job fits, none
//     can wait for a full batch, and nobody else waits.
//   - The slots that are kept for reported demand are exact, unless a lane may be owed its min_share. Then they are
//     within what the orders of the lanes allow, and work that one of those orders refuses need not be served.
//   - Pacing only withholds tokens: without it, every level is the model's.
//
// The model does not cover these, and TestAgree's histories leave them out: the locks, keys and order of jobs (the
// laws and TestEntryKeysInAnyHistory have them), events, the usage ledger, pool moves, grants with an optional release, a
// min_share beside leave_tokens, policy
// validation, real calendars and time zones, a clock that steps back by more than a window or jumps by five minutes,
// feature levels below the latest, costs of 0 (except by meter) or above 2^32, sliding buckets with charges at more
// than 65 instants of one period, and a wall clock that steps back while jobs wait for a full batch. The engine
// spreads several kinds of work over more than one log entry; the model does so only for permit expiries.
package reference
