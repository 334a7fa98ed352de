import type { Client } from '../client';
import { rejected, RpcError } from '../errors';
import type * as api from '../generated';
import { type Entry, send } from '../schedule';
import type { Payload, Store } from './store';

export interface NewJob {
  payload: Payload;
  entry: Entry;
}

const duplicate: api.ScheduleResult = { status: 'DUPLICATE', reason: 'UNSPECIFIED', replayed: false, dead: false };

/** Keeps a job in admit (its entry) consistent with its payload in Redis. */
export class Jobs {
  constructor(readonly client: Client, readonly pool: string, readonly store: Store) {}

  async entry(tenant: string, key: string): Promise<api.Entry | undefined> {
    try {
      return (await this.client.keeper.cluster.call('GetEntry', { pool: this.pool, tenant, key }))[0].entry;
    } catch (error) {
      if (error instanceof RpcError && error.reason === 'ENTRY_NOT_FOUND') return undefined;
      throw error;
    }
  }

  /** Stores and schedules up to 1,000 jobs. */
  async add(jobs: NewJob[]): Promise<{ results: api.ScheduleResult[]; shedding?: api.Shedding }> {
    const added = await this.store.add(jobs.map(({ payload }) => payload));
    const byKey = new Map<string, NewJob>();
    for (const [i, job] of jobs.entries()) {
      if (added[i] || (!byKey.has(job.entry.key) && (await this.takeOver(job.payload)))) byKey.set(job.entry.key, job);
    }
    const stored = [...byKey.values()];
    // Two producers of one job ID can both get here. A rerun would find the payload gone, and become a dead letter.
    const entries = stored.map(({ entry }) => ({ ...entry, rerun: false }));
    const { results, shedding } = await send(this.client.keeper.cluster, this.pool, entries).catch(async (error) => {
      const maybeScheduled = error instanceof RpcError && error.transient;
      if (!maybeScheduled) await Promise.all(stored.map(({ payload }) => this.store.swap(payload)));
      throw error;
    });
    await Promise.all(stored.map(async ({ payload }, i) => {
      const unused = rejected(results[i]) || (results[i].status === 'DUPLICATE' && !(await this.isScheduled(payload)));
      if (unused) await this.store.swap(payload);
    }));
    const resultOf = new Map(stored.map((job, i) => [job, results[i]]));
    return { results: jobs.map((job) => resultOf.get(job) ?? duplicate), shedding };
  }

  /** Queues the job to run again after the caller's current claim ends. An ordered job would lose its position. */
  async runAgain(entry: api.Entry, dueAt: Date): Promise<void> {
    const { tenant, key, category, route, group, cost, costs, deadlineAt, maxAttempts, lockKey, keys, maxHoldMs } = entry;
    const { status } = await this.client.schedule(this.pool, {
      tenant, key, category, route, group, cost: cost || undefined, costs, deadlineAt, maxAttempts, lockKey, keys, maxHoldMs, dueAt, rerun: true,
    });
    if (status === 'SCHEDULED') await this.client.unschedule(this.pool, { tenant, key }); // the job was cancelled meanwhile
  }

  async remove(tenant: string, key: string): Promise<void> {
    for (;;) {
      const payload = await this.store.get(key);
      await this.client.unschedule(this.pool, { tenant, key });
      if (!payload || (payload.job.tenant ?? tenant) !== tenant || (await this.store.swap(payload))) return;
    }
  }

  /** Replaces the payload of an earlier job with the same ID, unless that job still exists in admit. */
  private async takeOver(payload: Payload): Promise<boolean> {
    const old = await this.store.get(payload.key);
    if (!old) return (await this.store.add([payload]))[0];
    return !(await this.isScheduled(old)) && this.store.swap(old, payload);
  }

  /** A payload without a tenant cannot be looked up, and counts as scheduled. */
  async isScheduled({ key, job: { tenant } }: Payload): Promise<boolean> {
    return tenant === undefined || (await this.entry(tenant, key)) !== undefined;
  }
}
