import type { Job, Queue } from 'bullmq';
import { check, checkOptions, is } from './check';
import type { Client } from './client';
import { AdmitError, Dead, NotStarted, RpcError } from './errors';
import { Lease } from './lease';
import { type Entry, jobRules } from './schedule';
import { now, sleep, timeOrderedId } from './time';
import type { Claim, WorkOptions } from './worker';

const MAX_POLL_MS = 250;

export type JobOptions = Pick<Entry, keyof typeof jobRules>;

/** The data of a dispatched BullMQ job. */
interface Envelope {
  claim?: Omit<Claim, 'signal' | 'setActualCost' | 'setActualCosts' | 'setObserved' | 'dueAt'> & { dueAt: string };
  data: unknown;
}

/** Keeps the backlog of a BullMQ queue in admit, and feeds the queue in fair order. */
export class FairQueue {
  /** A Redis hash from entry key to the job's name and data. */
  private readonly payloads: string;

  constructor(private readonly client: Client, private readonly pool: string, private readonly queue: Queue) {
    check('pool', pool, is.string);
    this.payloads = queue.toKey('admit:payloads');
  }

  /** Replaces `queue.add`. Returns the entry's key. */
  async add(name: string, data: unknown, options: JobOptions): Promise<string> {
    check('name', name, is.string);
    checkOptions(options, jobRules);
    const key = timeOrderedId();
    const redis = await this.redis();
    await redis.hset(this.payloads, { [key]: JSON.stringify({ name, data }) });
    try {
      await this.client.schedule(this.pool, { ...options, key });
    } catch (error) {
      const maybeScheduled = error instanceof RpcError && error.transient;
      if (!maybeScheduled) await redis.hdel(this.payloads, key);
      throw error;
    }
    return key;
  }

  /** Moves due jobs to the queue, keeping at most `concurrency` queued or running. Stops like `Client.work`. */
  dispatch(options: Omit<WorkOptions, 'drainTimeoutMs'> | number): Promise<void> {
    return this.client.runWorker(this.pool, ([claim], stopping) => this.deliver(claim, stopping), options);
  }

  /** Wraps a BullMQ processor, so that it runs under the job's claim and releases it. */
  processor<Data, Result>(process: (job: Job<Data>, claim: Claim) => Result) {
    check('process', process, is.work);
    const { keeper } = this.client;
    return async (job: Job): Promise<Awaited<Result> | undefined> => {
      const { claim, data }: Envelope = job.data;
      if (!claim?.token) throw new AdmitError(`job ${job.id} has no claim; add it with FairQueue.add`);
      const lease = new Lease(claim, now());
      await keeper.confirm([lease]);
      if (!lease.usable) return undefined; // a stale message: admit delivers the entry again
      job.data = data;
      const held = Object.assign(lease.permit, claim, { dueAt: new Date(claim.dueAt) });
      const { value, results } = await keeper.hold([lease], () => process(job, held));
      // Only a confirmed DONE means that no retry needs the payload.
      if (results[0] === 'RELEASED') await (await this.redis()).hdel(this.payloads, claim.key);
      return value;
    };
  }

  /** BullMQ 6 keeps the Redis client on the queue's backend, BullMQ 5 on the queue. */
  private redis(): Queue['client'] {
    const { backend } = this.queue as { backend?: Partial<Pick<Queue, 'client'>> };
    const client = (backend ?? this.queue).client;
    if (!client) throw new AdmitError(`queue ${this.queue.name} is not stored in Redis; use BullMQ's Redis backend`);
    return client;
  }

  private async deliver(claim: Claim, stopping: AbortSignal): Promise<never> {
    const redis = await this.redis();
    const payload = await redis.hget(this.payloads, claim.key);
    if (payload === null) throw new Dead(`no payload in ${this.payloads}; use one pool for each queue`);
    const { name, data } = JSON.parse(payload);
    const jobId = `${claim.key}-${claim.fence}`;
    const envelope = { claim: { ...claim, signal: undefined, shedding: undefined }, data };
    await this.queue.add(name, envelope, { jobId, attempts: 1, delay: 0, removeOnComplete: true, removeOnFail: true });
    // Unlike QueueEvents, polling cannot miss the end of a job.
    for (let pause = 5; (await redis.hget(this.queue.toKey(jobId), 'name')) !== null; pause = Math.min(pause * 1.5, MAX_POLL_MS)) {
      if (stopping.aborted || claim.signal.aborted) await this.queue.remove(jobId); // leaves a running job alone
      await sleep(pause);
    }
    // This has no effect if a worker released the claim. Otherwise it requeues the entry.
    throw new NotStarted();
  }
}
