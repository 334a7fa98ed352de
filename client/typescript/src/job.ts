import { check, checkOptions, is, required } from './check';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import type { DeadFilter, Entry, FinishedJob } from './generated';
import { sleep } from './time';

const FIRST_POLL_MS = 50;
const LONGEST_POLL_MS = 1000;

export interface JobId {
  tenant: string;
  key: string;
}

/** The latest job with a key. */
export interface Job {
  /** UNKNOWN means that it was never scheduled, or has ended and left no record. */
  state: 'QUEUED' | 'RUNNING' | 'DONE' | 'DEAD' | 'CANCELLED' | 'UNKNOWN';
  /** Attempts spent, including one that is running. A redrive or a new occurrence resets it. */
  attempts: number;
  /** The worker that runs it, or ended it. */
  workerId: string;
  /** The code of the last failed attempt. Empty once the job is DONE or CANCELLED. */
  failureCode: string;
  /** The key of the dead letter that this ordered job waits for, or empty. */
  stoppedBy: string;
  /** If it is QUEUED, when it can next start. */
  dueAt: Date | null;
  finishedAt: Date | null;
  /**
   * The time from when it was first due until its last attempt began, or until it ended in the queue. This field and the next two are
   * absent until the job has ended, if it left no record, and in a list of jobs.
   */
  waitedMs?: number;
  /** Its 429s, which use no attempt. */
  throttles?: number;
  /** Like `failureCode`, but kept if the job then ends as DONE or CANCELLED. */
  lastFailureCode?: string;
  /** If it is UNKNOWN, how far back the tenant's records go, in each lane that has any. The job may have ended earlier, or in another lane. */
  recordsSince?: Record<string, Date>;
}

/**
 * What a cancel found. RUNNING means that a worker has the job and may still finish it. For a job that had already ended, it is how:
 * DONE, DEAD or CANCELLED, or UNKNOWN if there is no record.
 */
export type CancelResult = 'CANCELLED' | 'RUNNING' | 'DONE' | 'DEAD' | 'UNKNOWN';

const unknown: Job = { state: 'UNKNOWN', attempts: 0, workerId: '', failureCode: '', stoppedBy: '', dueAt: null, finishedAt: null };
const states = { UNSPECIFIED: 'UNKNOWN', QUEUED: 'QUEUED', CLAIMED: 'RUNNING', DEAD: 'DEAD' } as const;
// In a filter, an empty name would match every job.
const name = required({ expected: 'a string that is not empty', test: (v) => typeof v === 'string' && v !== '' });

function checkJob(pool: string, id: JobId): void {
  check('pool', pool, is.string);
  checkOptions(id, { tenant: name, key: name });
}

export async function getJob(cluster: Cluster, pool: string, id: JobId, signal?: AbortSignal): Promise<Job> {
  checkJob(pool, id);
  // Look for a stored job first. If the key was scheduled again, its finished record describes the earlier run.
  let dead: Job | undefined;
  try {
    const [{ entry }] = await cluster.call('GetEntry', { pool, ...id }, { signal });
    if (entry!.state !== 'DEAD') return fromEntry(entry!);
    dead = fromEntry(entry!);
  } catch (error) {
    if (!(error instanceof RpcError && error.reason === 'ENTRY_NOT_FOUND')) throw error;
  }
  const [{ jobs, horizons }] = await cluster.call('ListFinished', { pool, ...id }, { signal });
  const record = jobs.at(0);
  const job = dead ?? (record ? fromRecord(record) : { ...unknown, recordsSince: Object.fromEntries(horizons.map((h) => [h.lane, h.since!])) });
  if (record?.waitedMs === undefined || record.outcome !== job.state) return job;
  return { ...job, waitedMs: record.waitedMs, throttles: record.throttles, lastFailureCode: record.lastFailureCode };
}

export async function unschedule(cluster: Cluster, pool: string, id: JobId): Promise<CancelResult> {
  try {
    const [{ wasClaimed }] = await cluster.call('Unschedule', { pool, ...id });
    return wasClaimed ? 'RUNNING' : 'CANCELLED';
  } catch (error) {
    if (!(error instanceof RpcError && error.reason === 'ENTRY_NOT_FOUND')) throw error;
    return (['DONE', 'DEAD', 'CANCELLED'] as const).find((outcome) => outcome === error.metadata.outcome) ?? 'UNKNOWN';
  }
}

export async function waitForJob(cluster: Cluster, pool: string, id: JobId, options: { signal?: AbortSignal }): Promise<Job> {
  checkOptions(options, { signal: is.signal });
  for (let pause = FIRST_POLL_MS; ; pause = Math.min(pause * 2, LONGEST_POLL_MS)) {
    const job = await getJob(cluster, pool, id, options.signal);
    if (job.state !== 'QUEUED' && job.state !== 'RUNNING') return job;
    await sleep(pause, options.signal);
  }
}

export async function redrive(cluster: Cluster, pool: string, id: JobId): Promise<boolean> {
  checkJob(pool, id);
  const filter = { tenant: id.tenant, keyPrefix: id.key, exactKey: true } as DeadFilter;
  let [redriven, pageToken] = [0, ''];
  do {
    const [page] = await cluster.call('Redrive', { pool, filter, pageToken });
    redriven += page.redriven;
    pageToken = page.nextPageToken;
  } while (pageToken);
  return redriven > 0;
}

export async function runNow(cluster: Cluster, pool: string, id: JobId): Promise<'QUEUED' | 'RUNNING'> {
  checkJob(pool, id);
  const [{ running }] = await cluster.call('RunNow', { pool, ...id }, { repeatable: false });
  return running ? 'RUNNING' : 'QUEUED';
}

export function fromEntry({ state, attempts, workerId, history, stoppedBy, dueAt, diedAt }: Entry): Job {
  const last = history.at(-1);
  return {
    state: states[state], attempts, workerId: state === 'DEAD' ? (last?.workerId ?? '') : workerId, failureCode: last?.failureCode ?? '',
    stoppedBy, dueAt: state === 'QUEUED' ? dueAt! : null, finishedAt: diedAt ?? null,
  };
}

function fromRecord({ outcome, attempts, workerId, failureCode, finishedAt }: FinishedJob): Job {
  return { ...unknown, state: outcome === 'UNSPECIFIED' ? 'UNKNOWN' : outcome, attempts, workerId, failureCode, finishedAt: finishedAt! };
}
