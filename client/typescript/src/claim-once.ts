// Claims due jobs once, for a dispatcher that runs on its own timer.
import { checkOptions, is, type Rules } from './check';
import { type Claim, leasesOf, processName, receiveClaims } from './claim';
import { NothingFound } from './errors';
import type { Shedding } from './generated';
import type { Keeper } from './keeper';
import { decidingError, unlessError } from './outcome';
import { batchRules, type WorkOptions } from './work-options';

export interface ClaimOptions extends Pick<WorkOptions, 'lanes' | 'categories' | 'tenant' | 'ttlMs' | 'maxHoldMs' | 'workerId'> {
  /** The most jobs to claim, 1 to 1000. Default: 100. */
  size?: number;
  /** How many tenants `shedding.held` may list, up to 1000. Default: 16. */
  heldRows?: number;
}

export interface Claimed {
  /** In fair order. Empty if no job can start. */
  claims: Claim[];
  /** The state of the lanes, and the tenants whose due jobs a limit holds back. */
  shedding: Shedding;
}

const rules: Rules<ClaimOptions> = {
  size: batchRules.batchSize, heldRows: batchRules.batchSize,
  lanes: is.strings, categories: is.strings, tenant: is.string, ttlMs: is.ms, maxHoldMs: is.ms, workerId: is.string,
};

export async function claimOnce(keeper: Keeper, pool: string, options: ClaimOptions, work: (claimed: Claimed) => unknown): Promise<void> {
  checkOptions(options, rules);
  const { size: maxItems = 100, workerId, ...filters } = options;
  const request = { ...filters, pool, maxItems, batch: true, workerId: workerId || processName(), requestId: keeper.cluster.retryId() };
  const [{ claims, shedding }, sent] = await keeper.cluster.call('NextDue', request);
  const received = (await receiveClaims(keeper, claims, shedding, sent)).flat();
  const ended = new Set(received.filter(({ lease }) => !lease.usable));
  const usable = received.filter((member) => !ended.has(member));
  const returning = Promise.all([...ended].map(({ lease }) => keeper.release(lease, { outcome: 'NOT_STARTED' })));
  let finished = false;
  try {
    await keeper.hold(leasesOf(usable), async () => {
      try {
        unlessError(await work({ claims: usable.map(({ claim }) => claim), shedding: shedding! }));
      } catch (error) {
        // As an outcome it would complete the jobs that the callback never reached.
        if (decidingError(error) instanceof NothingFound) throw new TypeError('NothingFound left a claim callback; pass it to failClaim for one job', { cause: error });
        throw error;
      }
      finished = true;
    });
  } catch (error) {
    if (!finished) throw error;
    keeper.report(`a claim of pool "${pool}" ended before its release`, error); // one lost job must not stop the dispatcher
  } finally {
    await returning;
  }
}
