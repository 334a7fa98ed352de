// Finds jobs that ended without a worker: dead letters to report, and payloads whose job is gone from admit.
import type { Queue } from 'bullmq';
import { RpcError } from '../errors';
import type { Entry } from '../generated';
import { sleep } from '../time';
import { clear, send, until } from './dispatch';
import type { Jobs } from './jobs';
import type { Payload } from './store';

/** How long to keep a payload whose job is missing from admit. This leaves time to restore a cluster that lost its data. */
export const KEEP_ORPHANS_MS = 3_600_000;
/** The most dead letters that are reported at once. Each report is a BullMQ job, so it delays other tenants' jobs. */
const MAX_REPORTS = 8;

const causes: Record<string, string> = {
  EXPIRED: 'its last claim expired: a process was killed, stalled or could not reach admit',
  NEVER_GRANTABLE: 'its cost no longer fits a bucket',
  DEADLINE_EXCEEDED: 'its deadline passed',
};
const losses = new Map([['admit.max_hold', 'its last claim reached its max_hold'], ['admit.revoked', 'its last claim was revoked']]);

export class Sweeper {
  constructor(private readonly jobs: Jobs, private readonly queue: Queue) {}

  /** Sweeps a page each second until the signal aborts. The search for orphans pauses for a minute after each pass. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.repeat(() => this.reportDead(signal), 0, signal),
      this.repeat(() => this.removeOrphans(KEEP_ORPHANS_MS), 60_000, signal),
    ]);
  }

  /** Removes payloads whose job has been missing for `olderThanMs`. Yields the number removed from each page. */
  async *removeOrphans(olderThanMs: number): AsyncGenerator<number> {
    const { store } = this.jobs;
    for await (const page of store.pages()) {
      const present = [];
      let removed = 0;
      for (const payload of page) {
        if (!(await this.isOrphan(payload))) present.push(payload.key);
        else if ((await store.markMissing(payload.key)) >= olderThanMs && (await store.swap(payload))) removed++;
      }
      await store.markPresent(present);
      yield removed;
    }
  }

  private async isOrphan(payload: Payload): Promise<boolean> {
    try {
      return !(await this.jobs.isScheduled(payload));
    } catch (error) {
      if (error instanceof RpcError && error.code === 'INVALID_ARGUMENT') return true; // its producer stopped before admit refused it
      if (error instanceof RpcError && error.code === 'PERMISSION_DENIED') return false; // another dispatcher's tenant
      throw error;
    }
  }

  /** Reports dead letters to BullMQ, yielding after each page. */
  private async *reportDead(signal: AbortSignal): AsyncGenerator<void> {
    const { pool, store, client } = this.jobs;
    let pageToken = '';
    do {
      const [page] = await client.keeper.cluster.call('ListDead', { pool, pageSize: 1000, pageToken }, { signal });
      const unreported = await store.unreported(page.entries.map(({ key }) => key));
      const left = page.entries.filter(({ key }) => unreported.has(key));
      while (left.length > 0 && !signal.aborted) await Promise.all(left.splice(0, MAX_REPORTS).map((entry) => this.report(entry, signal)));
      yield;
      pageToken = page.nextPageToken;
    } while (pageToken);
  }

  private async report({ tenant, key, category, lockKey, ordered, history }: Entry, signal: AbortSignal): Promise<void> {
    const { store, client, pool } = this.jobs;
    const payload = await store.get(key);
    if (!payload?.belongsTo(tenant) || (await this.jobs.entry(tenant, key))?.state !== 'DEAD') return;
    if (payload.job.done && ordered) {
      // A dead letter that blocks others cannot be unscheduled. Queue it in its place, for a dispatcher to remove.
      await client.schedule(pool, { tenant, key, category, lockKey, ordered, rerun: true });
      return;
    }
    if (payload.job.done) {
      await this.jobs.remove(tenant, key);
      return;
    }
    // While a worker still has the last attempt, the report is left for a later sweep.
    if ((await this.queue.getJobState(key)) === 'active' || !(await store.markReported(key))) return;
    await until(async () => signal.aborted || (await clear(store, this.queue, key)));
    const { outcome = 'DEAD', failureCode = '' } = history.at(-1) ?? {};
    if (payload.job.tenant === undefined && !causes[outcome]) return; // older workers reported their own failures, without markReported
    await send(this.queue, payload, { dead: losses.get(failureCode) ?? causes[outcome] ?? `it was dead-lettered as ${outcome}` });
    await until(async () => signal.aborted || !(await store.hasJob(key)));
  }

  private async repeat(scan: () => AsyncGenerator<unknown>, pauseMs: number, signal: AbortSignal): Promise<void> {
    for (await sleep(1000, signal); !signal.aborted; await sleep(pauseMs, signal)) {
      try {
        for (const pages = scan(); !signal.aborted && !(await pages.next()).done; ) await sleep(1000, signal);
      } catch (error) {
        if (!signal.aborted && !this.jobs.client.keeper.cluster.closed) this.jobs.client.keeper.report('sweeping ended jobs failed', error);
        await sleep(10_000, signal);
      }
    }
  }
}
