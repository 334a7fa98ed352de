// Divides a batch handler's error among its jobs. No part may be dropped, because a job that gets no error counts as DONE.
import type { Batch } from './claim';
import { AdmitError, BatchError } from './errors';
import { failClaim } from './fail-claim';
import { membersOf } from './outcome';

const isBatchError = (error: unknown): error is BatchError => error instanceof BatchError;

export const hasBatchError = (error: unknown) => membersOf(error).some(isBatchError);

/**
 * Fails each job with the BatchError entries for its key, unless it has already failed. Throws if some error belongs to no job of
 * the batch, which fails the remaining jobs. An unknown key also throws, because any job of the batch may be the one that failed.
 */
export function failByKey(batch: Batch, error: unknown): void {
  const members = membersOf(error);
  const byKey = members.filter(isBatchError).map(({ errors }) => errors);
  const unknown = new Set(byKey.flatMap((errors) => [...errors.keys()]));
  for (const { lease, claim } of batch) {
    unknown.delete(claim.key);
    const own = byKey.filter((errors) => errors.has(claim.key)).map((errors) => errors.get(claim.key));
    if (own.length > 0 && !lease.ownOutcome) failClaim(claim, own.length === 1 ? own[0] : new AggregateError(own));
  }
  if (!members.every(isBatchError)) throw error;
  const [key] = unknown;
  if (unknown.size > 0) throw new AdmitError(`a BatchError names "${key}", which is not in its batch; use the claim's key`);
}
