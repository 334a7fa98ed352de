import type { Client } from '../client';
import { rejected, RpcError } from '../errors';
import type * as api from '../generated';
import type { CancelResult } from '../job';
import { type Entry, send } from '../schedule';
import type { Payload, Store } from './store';

export interface NewJob {
  payload: Payload;
  entry: Entry;
}

const duplicate: api.ScheduleResult = { status: 'DUPLICATE', reason: 'UNSPECIFIED', replayed: false, dead: false };

function idInUse(key: string): api.ScheduleResult {
  const message = `jobId "${key}" belongs to another tenant's job; make IDs unique across tenants, for example with the tenant as a prefix`;
  return { ...duplicate, status: 'ERROR', error: { reason: 'INVALID_FIELD', field: 'jobId', message } };
}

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
    const resultOf = new Map<NewJob, api.ScheduleResult>();
    for (const [i, job] of jobs.entries()) {
      const { key, tenant } = job.entry;
      const holder = added[i] ? undefined : (byKey.get(key)?.payload ?? (await this.takeOver(job.payload)));
      if (holder) resultOf.set(job, holder.belongsTo(tenant) ? duplicate : idInUse(key));
      else byKey.set(key, job);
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
    stored.forEach((job, i) => resultOf.set(job, results[i]));
    return { results: jobs.map((job) => resultOf.get(job)!), shedding };
  }

  async remove(tenant: string, key: string): Promise<CancelResult> {
    let first: CancelResult | undefined; // a later pass finds the job already cancelled
    for (;;) {
      const payload = await this.store.get(key);
      const result = await this.client.unschedule(this.pool, { tenant, key });
      first ??= result;
      if (!payload || !payload.belongsTo(tenant) || (await this.store.swap(payload))) return first;
    }
  }

  /**
   * Replaces the payload of the tenant's earlier job with the same ID, unless that job still exists in admit. Otherwise returns the payload
   * that keeps the ID. Another tenant's always does, because its producer may be about to schedule it.
   */
  private async takeOver(payload: Payload): Promise<Payload | undefined> {
    for (;;) {
      const old = await this.store.get(payload.key);
      if (old && (!old.belongsTo(payload.job.tenant!) || (await this.isScheduled(old)))) return old;
      if (old ? await this.store.swap(old, payload) : (await this.store.add([payload]))[0]) return undefined;
    }
  }

  /** A payload without a tenant cannot be looked up, and counts as scheduled. */
  async isScheduled({ key, job: { tenant } }: Payload): Promise<boolean> {
    return tenant === undefined || (await this.entry(tenant, key)) !== undefined;
  }
}
