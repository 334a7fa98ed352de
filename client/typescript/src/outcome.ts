// The outcome that a release reports. docs/reference/permits.md has the rules.
import { AdmitError, Dead, LeaseLost, NothingFound, NotStarted, RpcError, ScheduleError, ShedError, Snooze, Throttled } from './errors';
import { typeName } from './failure';
import type { Lease, Outcome } from './lease';

/** With retryHung, the error with which a hung handler's claims are released, in place of the handler's result. */
export class Hung extends AdmitError {
  constructor() {
    super('the handler is hung, so retryHung gave up its claim');
  }
}

/** Flattens nested AggregateErrors into their members. Any other error, or an empty AggregateError, is its own only member. */
export function membersOf(error: unknown, seen = new Set<unknown>()): unknown[] {
  const isGroup = error instanceof AggregateError && Array.isArray(error.errors) && error.errors.length > 0;
  if (!isGroup || seen.has(error)) return [error];
  seen.add(error);
  return error.errors.flatMap((member) => membersOf(member, seen));
}

/**
 * Returns the member of an AggregateError that decides its outcome, or else the error itself. A snooze or a miss would hide a
 * failure, so they count only if there is none.
 */
export function decidingError(error: unknown): unknown {
  const members = membersOf(error);
  const find = (type: typeof Throttled | typeof AdmitError) => members.find((member) => member instanceof type);
  const failed = !members.every((member) => member instanceof Snooze || member instanceof NothingFound);
  return find(Throttled) ?? find(NotStarted) ?? find(Dead) ?? (failed ? error : (earliestSnooze(members) ?? members[0]));
}

function earliestSnooze(errors: unknown[]): Snooze | undefined {
  const now = Date.now();
  const end = ({ until, delayMs = 0 }: Snooze) => until?.getTime() ?? now + delayMs;
  const [first] = errors.filter((error) => error instanceof Snooze).sort((a, b) => end(a) - end(b));
  const usedNothing = errors.every((error) => error instanceof Snooze && error.refund);
  return first?.refund && !usedNothing ? new Snooze(first.until ? { until: first.until } : { delayMs: first.delayMs! }) : first;
}

/** Whether the error consists of refusals to schedule that a retry would meet again, after repeating other jobs. */
export function refusedPermanently(error: unknown): boolean {
  return membersOf(error).every((member) => member instanceof ScheduleError && member.permanent);
}

/** Whether the error consists of outages of admit and refusals that pass, and a retry would repeat no job. */
export function causedByAdmit(error: unknown): boolean {
  return membersOf(error).every((member) =>
    (member instanceof RpcError && member.mayPass) || (member instanceof LeaseLost && member.reason === 'EXPIRED') ||
    (member instanceof ShedError && member.passes) || (member instanceof ScheduleError && member.passes && !member.repeats));
}

/** Throws the result of some work if it is an error, which would otherwise count as DONE. */
export function unlessError<T>(result: T): T {
  if (result instanceof Error) throw result;
  return result;
}

/**
 * Returns the outcome of work that threw. `jobs` is how many jobs the error stands for, or 0 for an acquired permit. A refusal to
 * schedule, or a Dead within a group, does not say which of several is dead, so all are retried.
 */
export function outcomeOf(thrown: unknown, jobs = 0): Outcome {
  const deciding = decidingError(thrown);
  const error = jobs > 1 && deciding instanceof Dead ? thrown : deciding;
  const failureCode = typeName(error);
  if (error instanceof Throttled) return { outcome: 'THROTTLED', retryAfterMs: error.retryAfterMs, bucket: error.bucket, failureCode };
  if (error instanceof NotStarted) return { outcome: 'NOT_STARTED', failureCode };
  if (error instanceof Snooze) return { outcome: error.refund ? 'NOT_STARTED' : 'SNOOZED', nextRunInMs: error.delayMs, nextRunAt: error.until };
  if (error instanceof NothingFound) return { outcome: 'DONE', result: 'MISS', failureCode };
  if (error instanceof Hung) return { outcome: 'FAILED', stopReason: 'MAX_HOLD' };
  const dead = error instanceof Dead || (jobs === 1 && refusedPermanently(error));
  return { outcome: dead ? 'DEAD' : 'FAILED', failureCode };
}

/**
 * Returns the outcome of the leases' work that threw. If it threw only what some job's signal was aborted with, the other jobs were
 * interrupted, and spend no attempt.
 */
export function sharedOutcome(leases: Lease[], thrown: unknown): Outcome {
  const outcome = outcomeOf(thrown, leases.filter(({ claimed }) => claimed).length);
  const stops = new Set<unknown>(leases.flatMap(({ stopped }) => stopped ?? []));
  // Node's own APIs wrap the signal's reason in an AbortError.
  const isStop = (error: unknown) => stops.has(error) || (error instanceof Error && error.name === 'AbortError' && stops.has(error.cause));
  const interrupted = leases.length > 1 && outcome.outcome === 'FAILED' && membersOf(thrown).every(isStop);
  return interrupted ? { ...outcome, stopReason: 'CANCELLED' } : outcome;
}

/** Applies setDone, setNextRun and stop requests to the outcome that the work reported for a lease. */
export function finalOutcome(lease: Lease, reported: Outcome): Outcome {
  const { outcome, result, failureCode } = reported;
  if (lease.done || outcome === 'DONE') return { outcome: 'DONE', result, nextRunAt: lease.nextRun };
  const stopReason = lease.requestedStop;
  return outcome === 'FAILED' && stopReason ? { outcome, failureCode, stopReason } : reported;
}
