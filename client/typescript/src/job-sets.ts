// Calls about many jobs: listing and cancelling them by filter, and groups.

import { check, checkOptions, is, required, type Rule } from './check';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import type { DeadFilter, Group } from './generated';
import { fromEntry, type Job, type JobId } from './job';
import { type TenantId, withTenantName } from './tenant';

export interface GroupId {
  tenant: string;
  group: string;
}

/** Selects the jobs that match every field that is present. */
export interface JobFilter {
  tenant?: TenantId;
  group?: string;
  keyPrefix?: string;
}

export interface ListJobsOptions extends JobFilter {
  lane?: string;
  failureCode?: string;
  /** Default: queued and running jobs. */
  state?: 'QUEUED' | 'RUNNING' | 'DEAD';
}

export interface CancelJobsOptions extends JobFilter {
  category?: string;
  /** Only count the jobs. */
  dryRun?: boolean;
}

/** The timeout for one page of a list, which may wait for other lists, and scan the pool. */
const PAGE_MS = 30_000;
const name: Rule = { expected: 'a string that is not empty', test: (v) => typeof v === 'string' && v !== '' };
const listedState: Rule = { expected: 'QUEUED, RUNNING or DEAD', test: (v) => v === 'QUEUED' || v === 'RUNNING' || v === 'DEAD' };

/** Unlike other options, a filter must not be undefined: a lookup that found nothing would then select every job. */
function checkFilter<T extends JobFilter>(pool: string, options: T, rules: Record<string, Rule>): T & { tenant?: string } {
  check('pool', pool, is.string);
  const filter = withTenantName(options as GroupId) as T & { tenant?: string };
  const all: Record<string, Rule> = { tenant: name, group: name, keyPrefix: name, ...rules };
  checkOptions<Record<string, unknown>>(filter as Record<string, unknown>, all);
  for (const [field, value] of Object.entries(filter)) if (all[field] === name) check(field, value, name);
  return filter;
}

/** A job from `listJobs`. */
export interface ListedJob extends Job, JobId {
  /** Its values for KEY buckets, as scheduled. `listJobs` always sets it; it is optional so that a mock need not. */
  keys?: Record<string, string>;
}

export async function* listJobs(cluster: Cluster, pool: string, options: ListJobsOptions): AsyncGenerator<ListedJob> {
  const { state, group, ...filter } = checkFilter(pool, options, { lane: name, failureCode: name, state: listedState });
  const request = { pool, pageSize: 1000, pageToken: '' };
  do {
    const [page] = state === 'DEAD'
      ? await cluster.call('ListDead', { ...request, filter: { ...filter, group } as Partial<DeadFilter> as DeadFilter }, { attemptMs: PAGE_MS })
      : await cluster.call('ListEntries', { ...request, ...filter, group, state: state === 'RUNNING' ? 'CLAIMED' : state }, { attemptMs: PAGE_MS });
    for (const entry of page.entries) {
      // An older node ignores DeadFilter.group.
      if (!group || entry.group === group) yield { ...fromEntry(entry), tenant: entry.tenant, key: entry.key, keys: entry.keys };
    }
    request.pageToken = page.nextPageToken;
  } while (request.pageToken);
}

export async function cancelJobs(cluster: Cluster, pool: string, options: CancelJobsOptions): Promise<number> {
  const request = { pool, ...checkFilter(pool, options, { category: name, dryRun: is.boolean }), pageToken: '' };
  let cancelled = 0;
  do {
    const [page] = await cluster.call('CancelEntries', request);
    cancelled += page.cancelled;
    request.pageToken = page.nextPageToken;
  } while (request.pageToken);
  return cancelled;
}

function checkGroup(pool: string, id: GroupId): void {
  check('pool', pool, is.string);
  checkOptions(id, { tenant: required(name), group: required(name) });
}

export async function getGroup(cluster: Cluster, pool: string, id: GroupId): Promise<Group> {
  checkGroup(pool, id);
  const [{ groups }] = await cluster.call('ListGroups', { pool, ...id });
  return groups[0];
}

/** Below this feature level, a node may ignore DeadFilter.group and redrive all of the tenant's dead letters. */
const GROUP_FILTER_LEVEL = 11;

export async function redriveGroup(cluster: Cluster, pool: string, id: GroupId): Promise<number> {
  checkGroup(pool, id);
  const filter = id as Partial<DeadFilter> as DeadFilter;
  const [{ featureLevel = 0 }] = await cluster.call('ListDead', { pool, filter, pageSize: 1 }, { attemptMs: PAGE_MS });
  if (featureLevel < GROUP_FILTER_LEVEL) {
    const error = new RpcError('FAILED_PRECONDITION', `redriveGroup needs feature level ${GROUP_FILTER_LEVEL}; finish the cluster's upgrade`);
    error.reason = 'UPGRADE_REQUIRED';
    throw error;
  }
  let [redriven, pageToken] = [0, ''];
  do {
    const [page] = await cluster.call('Redrive', { pool, filter, pageToken });
    redriven += page.redriven;
    pageToken = page.nextPageToken;
  } while (pageToken);
  return redriven;
}

export async function switchGroup(cluster: Cluster, method: 'Pause' | 'Resume', pool: string, group: GroupId): Promise<void> {
  checkGroup(pool, group);
  await cluster.call(method, { pool, group }).catch((error: unknown) => {
    if (!(error instanceof RpcError && error.code === 'UNIMPLEMENTED')) throw error;
    throw new RpcError(error.code, "a sidecar cannot pause or resume a group; connect to the cluster's nodes");
  });
}
