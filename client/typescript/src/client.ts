import { type PermitOptions, permitRules, type TakeOptions, takeRules } from './acquire';
import { check, checkOptions, either, is, required } from './check';
import type { Claim } from './claim';
import { type Claimed, claimOnce, type ClaimOptions } from './claim-once';
import { Cluster } from './cluster';
import { Credentials, type SecurityOptions } from './credentials';
import { PublishError, rejected, ScheduleError, ShedError } from './errors';
import { type AdmitEvent, type EventsOptions, type EventSpec, publish, Watch } from './events';
import { Gate } from './gate/gate';
import type { MiddlewareOptions } from './gate/options';
import { Refusals } from './gate/refusals';
import { Stacked } from './gate/stacked';
import type { Group, PublishResult, ScheduleResult, UsageRow } from './generated';
import { type CancelResult, getJob, type Job, type JobId, redrive, runNow, unschedule, waitForJob } from './job';
import {
  cancelJobs, type CancelJobsOptions, getGroup, type GroupId, type ListedJob, listJobs, type ListJobsOptions, redriveGroup, switchGroup,
} from './job-sets';
import { deleteTenant, type DeleteTenantOptions, type TenantData } from './delete-tenant';
import { Keeper } from './keeper';
import { type Grant, leaseOf, type Permit, stopCause } from './lease';
import { type BillingPeriod, getQuota, type Quota, type QuotaOptions, setBillingPeriod, setQuota } from './quota';
import { flushLogs } from './request-log';
import { type TenantId, type WithTenantId, withTenantName } from './tenant';
import { type Entry, schedule } from './schedule';
import { usage, type UsageOptions } from './usage';
import { Acquirer } from './wait/acquirer';
import { type BatchOptions, batchRules, type WorkOptions, workRules, type WorkSettings, workSettings } from './work-options';
import { Worker } from './worker';

export interface ClientOptions extends SecurityOptions {
  /** How long to retry transient failures, counted from the first consecutive failure. Default: 15 s. */
  retryForMs?: number;
  /** Whether `take` and `permit` calls, renewals and releases share a stream. Default: true. */
  session?: boolean;
  /** Receives errors that have no caller, such as those of handlers. Default: console.warn. */
  onError?: (error: Error) => void;
}

/** A connection to admit. One is enough for a process. */
export class Client {
  /** @internal */
  readonly keeper: Keeper;
  private readonly acquirer: Acquirer;
  private readonly refusals = new Refusals();
  private readonly stacked = new Stacked();
  private readonly workers = new Set<Worker>();
  private readonly watches = new Set<Watch>();

  /** @param addresses Nodes of one cluster as `host:port`, in an array or comma-separated, or a sidecar's `unix:PATH`. */
  constructor(addresses: string | string[] = process.env.ADMIT_ADDR || '127.0.0.1:7420', options: ClientOptions = {}) {
    check('addresses', addresses, either(is.string, is.strings));
    checkOptions(options, {
      caCert: is.string, cert: is.string, certKey: is.string, token: is.string, tokenFile: is.string,
      retryForMs: is.wait, session: is.boolean, onError: is.function,
    });
    const nodes = String(addresses).split(',').map((address) => address.trim());
    for (const node of nodes) {
      if (!/^(unix:.+|[^/\s]+:\d+)$/.test(node)) throw new TypeError(`invalid address "${node}"; use host:port or unix:PATH`);
    }
    const { onError = console.warn, retryForMs = 15_000, session = true } = options;
    this.keeper = new Keeper(new Cluster(nodes, new Credentials(options, onError), retryForMs, session), onError);
    this.acquirer = new Acquirer(this.keeper);
  }

  /** Waits for a permit, renews it while `work` runs, and releases it. Work that returns is DONE, so work that stops early must throw. */
  async permit<T>(pool: string, options: PermitOptions, work: (permit: Permit) => T): Promise<Awaited<T>> {
    check('pool', pool, is.string);
    checkOptions(options, permitRules);
    check('work', work, is.work);
    const lease = await this.acquirer.acquire({ pool, settle: options.rateOnly, ...options });
    if (!lease.permit.token) return await work(lease.permit);
    return (await this.keeper.hold([lease], () => work(lease.permit))).value;
  }

  /**
   * Creates the Gate that decides a middleware's requests. A bundler or a hot reload can give an adapter another copy of the SDK's
   * classes, so a Gate made there would not recognize this client's errors.
   * @internal
   */
  gate(pool: string, settings: MiddlewareOptions): Gate {
    return new Gate(this.keeper, this.acquirer, this.refusals, this.stacked, pool, settings);
  }

  /** Waits for bucket tokens. There is nothing to release, so the cost is final. To report an actual cost, use `permit` with `rateOnly`. */
  async take(pool: string, options: TakeOptions): Promise<Grant> {
    check('pool', pool, is.string);
    checkOptions(options, takeRules);
    const request = Object.assign({ pool, rateOnly: true, releaseOptional: true }, options);
    const { tenant, lane, fence, shedding, limits } = (await this.acquirer.acquire(request)).permit;
    return { pool, tenant, lane, fence, shedding, limits };
  }

  /** Adds or updates a job. Throws ShedError if admit has no room to store it, or could never grant its cost. */
  schedule(pool: string, entry: WithTenantId<Entry>): Promise<ScheduleResult>;
  /** Adds or updates jobs, 1,000 per call. Throws ScheduleError if any is refused. */
  schedule(pool: string, entries: WithTenantId<Entry>[]): Promise<ScheduleResult[]>;
  async schedule(pool: string, entries: WithTenantId<Entry> | WithTenantId<Entry>[]): Promise<ScheduleResult | ScheduleResult[]> {
    check('pool', pool, is.string);
    const many = Array.isArray(entries);
    const jobs = (many ? entries : [entries]).map(withTenantName<Entry>);
    const { results, shedding, failure } = await schedule(this.keeper.cluster, pool, jobs);
    if (!many && results[0].status === 'SHED') throw new ShedError(results[0], shedding);
    if (results.some(rejected)) throw new ScheduleError(results, jobs.map(({ key }) => key), failure).of(jobs);
    return many ? results : results[0];
  }

  /** Cancels a job: removes it, if it exists, and cancels its claim. Throws for a dead letter that blocks later ordered jobs. */
  async unschedule(pool: string, entry: WithTenantId<JobId>): Promise<CancelResult> {
    check('pool', pool, is.string);
    const id = withTenantName<JobId>(entry);
    checkOptions(id, { tenant: required(is.string), key: required(is.string) });
    return unschedule(this.keeper.cluster, pool, id);
  }

  /** Returns the state of the latest job with this key. */
  job(pool: string, id: WithTenantId<JobId>): Promise<Job> {
    return getJob(this.keeper.cluster, pool, withTenantName<JobId>(id));
  }

  /** Polls a job, at least once a second, until it is neither QUEUED nor RUNNING. Throws the reason of a `signal` that aborts. */
  waitForJob(pool: string, id: WithTenantId<JobId>, options: { signal?: AbortSignal } = {}): Promise<Job> {
    return waitForJob(this.keeper.cluster, pool, withTenantName<JobId>(id), options);
  }

  /** Queues a dead letter again, and returns whether there was one. Needs the operator role. */
  redrive(pool: string, id: WithTenantId<JobId>): Promise<boolean> {
    return redrive(this.keeper.cluster, pool, withTenantName<JobId>(id));
  }

  /**
   * Makes a delayed, retrying or recurring job due at once. Returns QUEUED, or RUNNING if it was running already. Throws RpcError
   * with the reason ENTRY_NOT_FOUND if the job has finished, was cancelled or is dead.
   */
  runNow(pool: string, id: WithTenantId<JobId>): Promise<'QUEUED' | 'RUNNING'> {
    return runNow(this.keeper.cluster, pool, withTenantName<JobId>(id));
  }

  /** Yields the queued and running jobs that match every filter, by due time, or those in `state`. */
  listJobs(pool: string, options: ListJobsOptions = {}): AsyncGenerator<ListedJob> {
    return listJobs(this.keeper.cluster, pool, options);
  }

  /** Cancels the queued, running and dead jobs that match every filter, and returns how many. Needs a filter, and the producer or operator role. */
  cancelJobs(pool: string, options: CancelJobsOptions): Promise<number> {
    return cancelJobs(this.keeper.cluster, pool, options);
  }

  /** Counts a group's queued, running and dead jobs. Queued jobs include those that are not due yet, or wait for a retry. */
  group(pool: string, id: WithTenantId<GroupId>): Promise<Group> {
    return getGroup(this.keeper.cluster, pool, withTenantName<GroupId>(id));
  }

  /** Holds a group's current and future jobs. Running jobs continue. Needs the operator role. */
  pauseGroup(pool: string, id: WithTenantId<GroupId>): Promise<void> {
    return switchGroup(this.keeper.cluster, 'Pause', pool, withTenantName<GroupId>(id));
  }

  /** Undoes `pauseGroup`. Needs the operator role. */
  resumeGroup(pool: string, id: WithTenantId<GroupId>): Promise<void> {
    return switchGroup(this.keeper.cluster, 'Resume', pool, withTenantName<GroupId>(id));
  }

  /** Queues a group's dead letters again, and returns how many. Needs the operator role. */
  redriveGroup(pool: string, id: WithTenantId<GroupId>): Promise<number> {
    return redriveGroup(this.keeper.cluster, pool, withTenantName<GroupId>(id));
  }

  /** Returns a tenant's plan and limits, and what is left of them. It takes no tokens. */
  quota(pool: string, tenant: TenantId): Promise<Quota> {
    return getQuota(this.keeper.cluster, pool, tenant);
  }

  /** Atomically sets a tenant's plan or limit overrides, and keeps its other settings. Needs the billing or admin role. */
  setQuota(pool: string, tenant: TenantId, options: QuotaOptions): Promise<void> {
    return setQuota(this.keeper.cluster, pool, tenant, options);
  }

  /**
   * Refills a one_shot bucket if the period is new, and tops it up. A repeated or outdated call changes nothing. Needs the billing
   * or admin role.
   */
  setBillingPeriod(pool: string, tenant: TenantId, period: BillingPeriod): Promise<void> {
    return setBillingPeriod(this.keeper.cluster, pool, tenant, period);
  }

  /**
   * Deletes all that a pool holds of a tenant, and returns what it held. The pool '*' means every pool. Running work is asked to stop, and
   * the cluster then finishes the deletion. Needs the operator role.
   */
  deleteTenant(pool: string, tenant: TenantId, options: DeleteTenantOptions = {}): Promise<TenantData[]> {
    return deleteTenant(this.keeper.cluster, pool, tenant, options);
  }

  /**
   * Lowers the costs that a live permit has reserved. The difference is refunded to the buckets at once. It has no effect on claims
   * that share a batch's permit.
   */
  async lowerCosts(permit: Permit, to: { cost?: number; costs?: Record<string, number> }): Promise<void> {
    check('permit.token', permit?.token, is.string);
    checkOptions(to, { cost: is.cost, costs: is.costs });
    const cost = to.cost === undefined ? undefined : Math.max(to.cost, 1);
    const lease = leaseOf(permit);
    if (lease?.spent) { // a rate-only grant has no reservation to lower, so correct its cost instead
      if (cost !== undefined) permit.setActualCost(cost);
      if (to.costs) permit.setActualCosts(to.costs);
      return;
    }
    const request = { tokens: [permit.token], cost, costs: to.costs, untilReleased: true };
    const [{ results: [renewal] }] = await this.keeper.cluster.call('Renew', request, {});
    const cause = stopCause(renewal);
    if (!cause) return;
    lease?.stop(cause);
    throw cause;
  }

  /** Adds up the pool's usage ledger, by default for this month. A row's `money` is a decimal in currency units. */
  usage(pool: string, options: UsageOptions = {}): Promise<UsageRow[]> {
    return usage(this.keeper.cluster, pool, options);
  }

  /** Appends an event to the pool's stream. Throws PublishError if its ID was used for another event. */
  publish(pool: string, event: EventSpec): Promise<PublishResult>;
  /** Appends events in order, 1,000 per call. Throws PublishError if any is rejected. */
  publish(pool: string, events: EventSpec[]): Promise<PublishResult[]>;
  async publish(pool: string, events: EventSpec | EventSpec[]): Promise<PublishResult | PublishResult[]> {
    check('pool', pool, is.string);
    const many = Array.isArray(events);
    const results = await publish(this.keeper.cluster, pool, many ? events : [events]);
    if (results.some(({ error }) => error)) throw new PublishError(results);
    return many ? results : results[0];
  }

  /**
   * Yields events in order until `signal` aborts or the client closes, reconnecting as needed. Can throw EventsExpired.
   * With a `consumer`, an event counts as processed when the loop asks for the next one.
   */
  events(pool: string, options: EventsOptions = {}): AsyncGenerator<AdmitEvent, void, undefined> {
    check('pool', pool, is.string);
    return new Watch(this.keeper.cluster, pool, options).run(this.watches);
  }

  /**
   * Handles due jobs until `signal` aborts or the client closes. A number is the concurrency. A job is DONE if its handler returns,
   * so a handler that stops early must throw.
   */
  async work(pool: string, handler: (claim: Claim) => unknown, options: WorkOptions | number = {}): Promise<void> {
    check('handler', handler, is.work);
    await this.runWorker(pool, ([claim]) => handler(claim), workSettings(options, workRules));
  }

  /** Like `work`, for lanes with `batch`. `setDone` and `failClaim` give a job its own outcome. In a shared batch, keys can repeat. */
  async workBatches(pool: string, handler: (claims: Claim[]) => unknown, options: BatchOptions | number): Promise<void> {
    check('handler', handler, is.work);
    await this.runWorker(pool, (claims) => handler(claims), { ...workSettings(options, batchRules), batch: true });
  }

  /**
   * Claims due jobs without waiting, and holds them while `work` runs. Each job is DONE when `work` returns, unless `failClaim` gave it
   * another outcome. An error is the outcome of every job that has neither that nor `setDone`.
   */
  async claim(pool: string, options: ClaimOptions, work: (claimed: Claimed) => unknown): Promise<void> {
    check('pool', pool, is.string);
    check('work', work, is.work);
    await claimOnce(this.keeper, pool, options, work);
  }

  /** @internal */
  async runWorker(pool: string, handler: (claims: Claim[], stopping: AbortSignal) => unknown, settings: WorkSettings) {
    check('pool', pool, is.string);
    const worker = new Worker(this.keeper, { ...settings, pool }, handler);
    this.workers.add(worker);
    await worker.done.finally(() => this.workers.delete(worker));
  }

  /**
   * Stops workers and `events` loops, waits for the workers' handlers unless they are hung, cancels waits and disconnects. Running
   * `permit` calls lose their leases.
   */
  async close(): Promise<void> {
    this.workers.forEach((worker) => worker.stop());
    await Promise.allSettled([...this.workers].map((worker) => worker.done));
    await Promise.all([...this.watches].map((watch) => watch.close()));
    await Promise.all([this.acquirer.close(), this.keeper.lateCosts.flush()]);
    this.keeper.close();
    flushLogs(this.keeper);
  }
}
