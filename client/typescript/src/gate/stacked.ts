import { NotStarted } from '../errors';
import type { Hold } from './hold';

/** The permits that requests got from several limits, on the way to their handlers. */
export class Stacked {
  private readonly holds = new WeakMap<object, Hold[]>();

  add(request: object, hold: Hold): void {
    this.holds.set(request, [...(this.holds.get(request) ?? []), hold]);
  }

  /** The request's work has begun, so its permits stay charged. */
  started(request: object): void {
    this.holds.delete(request);
  }

  /** Releases the permits as NOT_STARTED. A limit of another pool or tenant may need to count refusals. */
  refund(request: object, pool: string, tenant: string): void {
    for (const hold of this.holds.get(request) ?? []) {
      if (hold.permit.pool === pool && hold.permit.tenant === tenant) void hold.fail(new NotStarted());
    }
  }
}
