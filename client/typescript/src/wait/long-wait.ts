import type { Shed } from '../generated';
import { now } from '../time';

/** How long one call waits. Envoy's default route timeout of 15 s is the shortest in common use. */
export const CALL_MS = 10_000;
/** A shorter remainder is added to the call before, so that a wait does not end between two calls. */
const SHORTEST_CALL_MS = 2000;
const LONGEST_MS = 366 * 86_400_000;

export interface CallWait {
  maxWaitMs: number;
  totalWaitMs?: number;
}

/** Splits a wait into calls that are short enough for any load balancer. The request stays queued between them. */
export class LongWait {
  private last: CallWait = { maxWaitMs: 0 };

  constructor(readonly until: number) {}

  get leftMs(): number {
    return Math.max(Math.floor(this.until - now()), 0);
  }

  nextCall(): CallWait {
    const { leftMs } = this;
    this.last = leftMs <= CALL_MS + SHORTEST_CALL_MS ? { maxWaitMs: leftMs } : { maxWaitMs: CALL_MS, totalWaitMs: Math.min(leftMs, LONGEST_MS) };
    return this.last;
  }

  /**
   * Classifies the last call's denial: only that call timed out ('continues'), the whole wait did ('ended'), or the request was
   * not queued ('refused').
   */
  classify({ queued }: Partial<Shed>, tookMs: number): 'continues' | 'ended' | 'refused' {
    const { maxWaitMs, totalWaitMs } = this.last;
    if (!totalWaitMs) return tookMs >= maxWaitMs / 2 ? 'ended' : 'refused';
    return queued ? 'continues' : 'refused';
  }
}
