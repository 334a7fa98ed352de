import type { Claim } from './claim';

/** The key of the function that receives a claim's failure. It is no member of Claim, which applications implement too. */
export const onFail = Symbol('onFail');

/**
 * Gives a job the outcome of `error`, whatever its handler returns or throws, and does not affect the rest of its batch.
 * `setDone` overrides it.
 */
export function failClaim(claim: Claim, error: unknown): void {
  const fail = (claim as { [onFail]?: (error: unknown) => void } | undefined)?.[onFail];
  if (!fail) throw new TypeError('failClaim needs a claim from work, workBatches or makeClaim; for any other job, throw the error');
  fail(error);
}
