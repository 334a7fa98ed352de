import type { Rule } from './check';

/** A string, such as a UUID, or an integer. */
export type TenantId = string | number | bigint;

export const tenantId: Rule = { expected: 'a string or an integer', test: (v) => typeof v === 'string' || typeof v === 'bigint' || Number.isSafeInteger(v) };
