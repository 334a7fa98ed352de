import type { Rule } from './check';

/** A string, such as a UUID, or an integer. */
export type TenantId = string | number | bigint;

export const tenantId: Rule = { expected: 'a string or an integer', test: (v) => typeof v === 'string' || typeof v === 'bigint' || Number.isSafeInteger(v) };

/** Options whose tenant can also be an integer. */
export type WithTenantId<T> = Omit<T, 'tenant'> & { tenant: TenantId };

/** Turns an integer tenant into a string, and leaves anything else for the caller's checks. */
export function withTenantName<T extends { tenant: string }>(options: WithTenantId<T>): T {
  const isInteger = typeof options?.tenant !== 'string' && tenantId.test(options?.tenant);
  return (isInteger ? { ...options, tenant: String(options.tenant) } : options) as T;
}
