import type { Job, Queue } from 'bullmq';
import { runJob } from './bullmq/attempt';
import { deliver, refuseDirectJobs } from './bullmq/dispatch';
import { Jobs, type NewJob } from './bullmq/jobs';
import { type JobOptions, split, unsupported } from './bullmq/options';
import { Payload, Store } from './bullmq/store';
import { KEEP_ORPHANS_MS, Sweeper } from './bullmq/sweep';
import { check, checkOptions, is, required } from './check';
import type { Client } from './client';
import { rejected, ScheduleError, ShedError } from './errors';
import type { ScheduleResult } from './generated';
import type { CancelResult } from './job';
import { checkEntry, sendInParts } from './schedule';
import { timeOrderedId } from './time';
import { claimRules, type HandlerOptions, handlerRules, type WorkOptions, workSettings } from './work-options';
import type { Claim } from './claim';

export type { JobOptions };

/** Some jobs were refused and the others were added. `keys` and `results` are in job order. */
export class AddBulkError extends ScheduleError {
  constructor(keys: string[], results: ScheduleResult[], options?: { cause?: unknown }) {
    super(results, keys, options);
  }
}

/**
 * Keeps the backlog of a BullMQ queue in admit, and feeds the queue in fair order. The queue's own `add`, `addBulk` and
 * `upsertJobScheduler` then fail, because they would bypass admit.
 */
export class FairQueue {
  private readonly jobs: Jobs;

  constructor(private readonly client: Client, private readonly pool: string, private readonly queue: Queue) {
    check('pool', pool, is.string);
    this.jobs = new Jobs(client, pool, new Store(queue));
    refuseDirectJobs(queue);
    for (const problem of unsupported(queue.defaultJobOptions ?? {})) {
      client.keeper.report(`ignoring a default of queue "${queue.name}": ${problem}`);
    }
  }

  /** Replaces `queue.add`. Returns the job's key in admit, which is also its BullMQ job ID. Throws ScheduleError if another tenant has that ID. */
  async add(name: string, data: unknown, options: JobOptions): Promise<string> {
    const job = this.prepare(name, data, options);
    const { results, shedding } = await this.jobs.add([job]);
    if (results[0].status === 'SHED') throw new ShedError(results[0], shedding);
    if (rejected(results[0])) throw new ScheduleError(results, [job.entry.key]);
    return job.entry.key;
  }

  /** Replaces `queue.addBulk`, with 1,000 jobs per call. Returns their keys, or throws AddBulkError. */
  async addBulk(jobs: { name: string; data: unknown; opts: JobOptions }[]): Promise<string[]> {
    check('jobs', jobs, { expected: 'an array', test: Array.isArray });
    const prepared = jobs.map(({ name, data, opts }) => this.prepare(name, data, opts));
    const { results, failure } = await sendInParts(prepared, (part) => this.jobs.add(part));
    const keys = prepared.map(({ entry }) => entry.key);
    if (results.some(rejected)) throw new AddBulkError(keys, results, failure).of(prepared.map(({ entry }) => entry));
    return keys;
  }

  /**
   * Replaces `queue.remove`. It removes a job in any state, with its payload, and aborts its claim's signal at the next renewal.
   * Throws for a dead letter that blocks later ordered jobs.
   */
  async remove(job: { tenant: string; key: string }): Promise<CancelResult> {
    checkOptions(job, { tenant: required(is.string), key: required(is.string) });
    return this.jobs.remove(job.tenant, job.key);
  }

  /** Removes the payloads of jobs that a sweep found missing from admit at least `olderThanMs` ago, and returns how many. */
  async sweep(options: { olderThanMs?: number } = {}): Promise<number> {
    checkOptions(options, { olderThanMs: is.ms });
    let total = 0;
    for await (const removed of new Sweeper(this.jobs, this.queue).removeOrphans(options.olderThanMs ?? KEEP_ORPHANS_MS)) total += removed;
    return total;
  }

  /** Moves due jobs to the queue, keeping at most `concurrency` queued or running. Stops like `Client.work`. */
  async dispatch(options: Omit<WorkOptions, 'drainTimeoutMs' | keyof HandlerOptions> | number): Promise<void> {
    const settings = workSettings(options, claimRules);
    const stop = new AbortController();
    const sweeping = new Sweeper(this.jobs, this.queue).run(stop.signal);
    try {
      await this.client.runWorker(this.pool, ([claim], stopping) => deliver(this.jobs, this.queue, claim, stopping), settings);
    } finally {
      stop.abort();
      await sweeping;
    }
  }

  /** Wraps a BullMQ processor, so that it runs under the job's claim and releases it. `signal` is for `worker.cancelJob`. */
  processor<Data, Result>(process: (job: Job<Data>, claim: Claim, signal?: AbortSignal) => Result, options: HandlerOptions = {}) {
    check('process', process, is.work);
    checkOptions(options, handlerRules);
    return (job: Job, token?: string, signal?: AbortSignal): Promise<Awaited<Result> | undefined> =>
      runJob(this.jobs, options, job, token ?? job.token, (claim) => process(job, claim, signal));
  }

  private prepare(name: string, data: unknown, options: JobOptions): NewJob {
    check('name', name, is.string);
    const { defaultJobOptions = {}, keys = {} } = this.queue;
    const { jobId: key = timeOrderedId(), sizeLimit, entry, passedOn } = split(options, defaultJobOptions, Object.keys(keys));
    const size = sizeLimit ? Buffer.byteLength(JSON.stringify(data) ?? '') : 0;
    if (sizeLimit && size > sizeLimit) throw new RangeError(`the data of job "${name}" has ${size} bytes, and sizeLimit is ${sizeLimit}`);
    checkEntry({ ...entry, key });
    return { entry: { ...entry, key }, payload: Payload.encode(key, { name, data, tenant: entry.tenant, opts: passedOn }) };
  }
}
