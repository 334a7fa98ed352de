// One run of a job under its claim. It translates between BullMQ's signals and admit's outcomes.
import type { Job } from 'bullmq';
import { AdmitError, Dead, type LeaseLost, NothingFound, NotStarted, Snooze, Throttled } from '../errors';
import { GRACE_MS, Lease } from '../lease';
import { causedByAdmit, decidingError, Hung, membersOf, refusedPermanently, unlessError } from '../outcome';
import { now } from '../time';
import type { HandlerOptions } from '../work-options';
import type { Claim } from '../claim';
import type { Envelope } from './dispatch';
import type { Jobs } from './jobs';
import { retryDelayMs } from './retry';
import type { Payload, StoredJob } from './store';

// BullMQ recognizes its special errors by name or message too, so this file need not import their classes.
const isRateLimit = (error: unknown) => (error as Error | undefined)?.message === 'bullmq:rateLimitExceeded';
const isNamed = (error: unknown, ...names: string[]) => names.includes((error as Error | undefined)?.name ?? '');

/**
 * How long a job is delayed while it is being removed from BullMQ. If this worker stops before removing it, the worker that gets
 * the job after the delay removes it.
 */
const WITHDRAW_AGAIN_MS = 10_000;

/**
 * Runs a job. BullMQ sees only its success or its final failure. After any other outcome, the job is removed from BullMQ without
 * an event, and admit decides whether it runs again.
 */
export async function runJob<T>(
  jobs: Jobs, settings: HandlerOptions, job: Job, token: string | undefined, process: (claim: Claim) => T,
): Promise<Awaited<T> | undefined> {
  const { claim, ticket, dead, data }: Envelope = job.data ?? {};
  if (!claim?.token && !dead) throw new AdmitError(`job ${job.id} has no claim; add it with FairQueue.add`);
  job.data = data;
  if (!claim) throw new Dead(dead);
  const moveToDelayed = job.moveToDelayed.bind(job);
  const attempt = new Attempt(jobs, settings, job, claim);
  const running = attempt.run(ticket, process).catch((error) => {
    jobs.client.keeper.report(`attempt ${claim.attempt} of "${claim.key}" failed`, error);
    return undefined;
  });
  const end = await attempt.unlessHung(running);
  if (end && 'error' in end) {
    job.opts.attempts = 1; // or BullMQ would retry it without a claim
    throw end.error;
  }
  if (end) return end.value;
  // This fails if the job has stalled. It then belongs to another worker, which removes it.
  await moveToDelayed(Date.now() + WITHDRAW_AGAIN_MS, token).then(() => job.remove()).catch(() => {});
  throw Object.assign(new Error('admit has the job again'), { name: 'DelayedError' });
}

class Attempt {
  private readonly lease: Lease;
  private readonly claim: Claim & Pick<NonNullable<Envelope['claim']>, 'statedMaxAttempts'>;
  private payload?: Payload;
  /** Set when the processor has moved the job, to run again later. */
  private moved?: Snooze;
  private lastFailure?: { error: unknown };
  /** Releases the claim without waiting for the processor. */
  private giveUp?: (error: Hung) => void;

  constructor(private readonly jobs: Jobs, private readonly settings: HandlerOptions, private readonly job: Job, claim: NonNullable<Envelope['claim']>) {
    this.lease = new Lease(claim, now());
    this.claim = Object.assign(this.lease.permit, claim, this.lease.asClaim(), { dueAt: new Date(claim.dueAt) });
  }

  /** Returns the job's result or final failure, or undefined if there is nothing to report to BullMQ. */
  async run<T>(ticket: true | undefined, process: (claim: Claim) => T): Promise<{ value?: Awaited<T> } | { error: unknown } | undefined> {
    const { store, client: { keeper } } = this.jobs;
    await keeper.confirm([this.lease]);
    this.payload = await store.get(this.claim.key);
    // The claim has ended, or BullMQ found the job stalled after another worker had started it.
    if (!this.lease.usable || !this.payload || (ticket && !(await store.take(this.claim)))) return undefined;
    this.adaptJob();
    try {
      const { value, results } = await keeper.hold([this.lease], () => new Promise<Awaited<T> | undefined>((resolve, reject) => {
        this.giveUp = reject;
        this.work(process).then(resolve, reject);
      }));
      if (results[0] === 'CANCELLED' || this.lease.cancelled) return undefined;
      await this.settlePayload(results[0] !== undefined);
      return { value };
    } catch (error) {
      if (this.lastFailure || [Throttled, NotStarted, Snooze].some((type) => error instanceof type)) return this.lastFailure;
      throw error;
    }
  }

  /** Deletes the payload of a job that has succeeded, unless it has a next run. */
  private async settlePayload(released: boolean): Promise<void> {
    const { store, client: { keeper } } = this.jobs;
    const payload = this.payload!;
    const swap = (from: Payload, to?: Payload) => store.swap(from, to).catch((error) => keeper.report('a payload is left for the sweep', error));
    if (this.lease.nextRun) return void (await swap(payload, payload.with({ failures: 0 })));
    // If the release failed, mark the payload as done. The claim may then expire, and the mark keeps the job from running again
    // or being reported as failed.
    const left = released ? undefined : payload.with({ done: true });
    if (left) this.lease.onLateRelease = () => void swap(left);
    await swap(payload, left);
  }

  /** Overrides the BullMQ job's state-changing methods, so that they go through admit. */
  private adaptJob(): void {
    const { job, claim } = this;
    const { opts: { attempts } = {}, failures = 0 } = this.payload!.job;
    job.attemptsMade = attempts === undefined ? claim.attempt - 1 : failures;
    job.opts.attempts = attempts ?? (claim.statedMaxAttempts || 1);
    job.moveToDelayed = async (timestamp) => {
      this.moved = new Snooze({ until: new Date(Math.max(timestamp, Date.now())) });
    };
    job.moveToWait = async () => {
      this.moved = new Snooze({ delayMs: 0 });
      return 0;
    };
    job.moveToWaitingChildren = () => Promise.reject(new Dead('flows are not supported; add the next job from the processor'));
    job.updateData = async (data) => {
      await this.update({ data });
      job.data = data;
    };
  }

  private async update(changes: Partial<StoredJob>): Promise<void> {
    const next = this.payload!.with({ ...changes, tenant: this.claim.tenant });
    if (!(await this.jobs.store.swap(this.payload!, next))) throw new AdmitError(`job "${next.key}" was removed or has run again`);
    this.payload = next;
  }

  /** Runs the processor. If it fails, throws the error that selects the claim's outcome. */
  private async work<T>(process: (claim: Claim) => T): Promise<Awaited<T> | undefined> {
    let value;
    try {
      value = unlessError(await process(this.claim));
    } catch (error) {
      const expected = (this.moved && isNamed(error, 'DelayedError', 'WaitingError')) || decidingError(error) instanceof NothingFound;
      if (!expected && !this.lease.done) throw await this.outcomeOf(error);
      if (!expected) this.jobs.client.keeper.report(`"${this.claim.key}" threw after setDone`, error);
    }
    if (this.moved && !this.lease.done) throw this.moved;
    return value;
  }

  /**
   * Stops waiting for a hung processor, which frees its place in BullMQ. Without retryHung, its claim is still renewed.
   * A claim that has ended gets no grace period, because the next attempt has the same job ID, and so cannot enter BullMQ while
   * this one runs.
   */
  unlessHung<T>(running: Promise<T>): Promise<T | undefined> {
    const { lease, claim, jobs } = this;
    let timer: NodeJS.Timeout | undefined;
    const hung = new Promise<undefined>((resolve) => {
      const abandon = (cause: LeaseLost) => {
        if (lease.released) return;
        jobs.client.keeper.report(`attempt ${claim.attempt} of "${claim.key}" still runs after a request to stop (${cause.reason})`, cause);
        if (this.settings.retryHung) this.giveUp?.(new Hung());
        resolve(undefined);
      };
      lease.onGrace = (cause) => (timer = setTimeout(abandon, lease.state === 'lost' ? 0 : GRACE_MS, cause));
    });
    return Promise.race([running, hung]).finally(() => clearTimeout(timer));
  }

  private async outcomeOf(thrown: unknown): Promise<unknown> {
    const members = membersOf(thrown);
    let error = decidingError(thrown);
    if (error instanceof Throttled) return error;
    if (members.some(isRateLimit)) return new Throttled({ retryAfterMs: await this.jobs.store.rateLimitMs() });
    if (error instanceof NotStarted || error instanceof Snooze) return error;
    error = members.find((member) => isNamed(member, 'UnrecoverableError')) ?? error;
    if (isNamed(error, 'DelayedError', 'WaitingError', 'WaitingChildrenError')) {
      error = new Dead(`the processor threw ${(error as Error).name} without calling job.moveToDelayed or job.moveToWait`);
    }
    const permanent = error instanceof Dead || refusedPermanently(error) || isNamed(error, 'UnrecoverableError') || Reflect.get(this.job, 'discarded');
    const next = permanent ? 'dead' : await this.retryOf(error);
    if (next instanceof Snooze) return next;
    // When in doubt, do not report the failure as final. The dispatcher's sweeper also reports dead letters.
    if (await this.mustReport(next === 'dead').catch(() => false)) this.lastFailure = { error };
    const cause = (isNamed(error, 'UnrecoverableError') && (error as Error).cause) || error;
    return next === 'dead' ? new Dead('the job has failed', { cause }) : error;
  }

  /**
   * Decides what an ordinary error does. BullMQ's retry is a snooze, because a failure cannot name its delay. admit retries a job that it
   * asked to stop, one that failed because of admit, and one that has a stated max_attempts in place of `attempts`.
   */
  private async retryOf(error: unknown): Promise<Snooze | 'dead' | 'left to admit'> {
    const { keeper } = this.jobs.client;
    const { key, statedMaxAttempts } = this.claim;
    const { opts = {}, failures: earlier = 0 } = this.payload!.job;
    if (this.lease.stopped || causedByAdmit(error) || (opts.attempts === undefined && statedMaxAttempts > 0)) return 'left to admit';
    const failures = earlier + 1;
    const delayMs = await retryDelayMs(this.job, opts, failures, error).catch((cause) => void keeper.report(`the backoff of "${key}" failed`, cause));
    if (delayMs === undefined) return 'dead';
    keeper.report(`attempt ${failures} of "${key}" failed`, error);
    await this.update({ failures });
    return new Snooze({ delayMs });
  }

  private async mustReport(dead: boolean): Promise<boolean> {
    const entry = this.lease.usable && (await this.jobs.entry(this.claim.tenant, this.claim.key));
    return !!entry && (dead || entry.attempts >= entry.maxAttempts) && this.jobs.store.markReported(entry.key);
  }
}
