import type { PermitOptions } from '../acquire';
import { NotStarted } from '../errors';
import type { EarlierGrant } from '../generated';
import type { Hold } from './hold';

/** The most that an Acquire may list. */
const MAX_EARLIER_GRANTS = 8;

/** A grant to a request, with the limit that made it. */
export type Granted = { limit: object; hold: Hold; options: PermitOptions };

export function toEarlierGrant({ options: { category = '', cost, costs = {}, keys = {}, rateOnly = false } }: Granted): EarlierGrant {
  return { category, cost, costs, keys, rateOnly };
}

/** The permits that requests got from several limits, on the way to their handlers. */
export class Stacked {
  private readonly holds = new WeakMap<object, Hold[]>();
  /** Unlike `holds`, these are kept after the request's work has begun. */
  private readonly grants = new WeakMap<object, Granted[]>();

  /**
   * Returns the grants that the request has for the same work in this pool and tenant, so that a shared bucket is charged once.
   * A grant pays towards one piece of work. So those before a grant that has ended, or before one of the same `limit`, are used
   * up, and no other limit gets any until `add` puts them back.
   */
  takeEarlier(request: object, limit: object, pool: string, tenant: string): Granted[] {
    const all = this.grants.get(request);
    if (!all) return [];
    const own = all.filter(({ hold }) => hold.permit.pool === pool && hold.permit.tenant === tenant);
    this.grants.set(request, all.filter((grant) => !own.includes(grant)));
    return own.slice(own.findLastIndex((grant) => !grant.hold.held || grant.limit === limit) + 1).slice(-MAX_EARLIER_GRANTS);
  }

  add(request: object, earlier: Granted[], grant: Granted): void {
    this.holds.set(request, [...(this.holds.get(request) ?? []), grant.hold]);
    this.grants.set(request, [...(this.grants.get(request) ?? []), ...earlier, grant]);
  }

  /** The request's work has begun, so its permits stay charged. */
  started(request: object): void {
    this.holds.delete(request);
  }

  /**
   * Refunds the request's permits for this pool and tenant, after a later limit has rejected it. Other permits stay charged,
   * because a limit of another pool or tenant may need to count refused requests.
   */
  refund(request: object, pool: string, tenant: string): void {
    for (const hold of this.holds.get(request) ?? []) {
      if (hold.permit.pool === pool && hold.permit.tenant === tenant) void hold.fail(new NotStarted());
    }
  }
}
