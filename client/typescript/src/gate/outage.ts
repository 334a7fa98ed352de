// What middleware does while admit is unavailable.
import type { Cluster } from '../cluster';

const FAILURES_TO_OPEN = 3;
const PROBE_INTERVAL_MS = 500;

/** The requests that got no decision. */
export interface Stats {
  /** How many were served because admit was unavailable. */
  failedOpen: number;
  /** How many were rejected because admit was unavailable or too busy. */
  failedClosed: number;
  /** Whether the circuit breaker is open, so that requests pass or fail without a call to admit. */
  breakerOpen: boolean;
}

/**
 * A circuit breaker that closes on any response that shows that admit is up. Its probes run in the background, so that no request
 * waits for one.
 */
export class Breaker {
  /** The current run of failures. It is over once the cluster's `signsOfLife` differs from the value stored here. */
  private run = { signsOfLife: 0, failures: 0, cause: undefined as Error | undefined };
  private probing = false;

  constructor(private readonly cluster: Pick<Cluster, 'signsOfLife'>) {}

  /** The error that opened the breaker, or undefined if it is closed. */
  get cause(): Error | undefined {
    return this.run.signsOfLife === this.cluster.signsOfLife ? this.run.cause : undefined;
  }

  /** Counts a failure. While the breaker is open, `probe` is repeated, and closes it by resolving to true. */
  failed(error: Error, probe: () => Promise<boolean>): void {
    if (this.run.signsOfLife !== this.cluster.signsOfLife) this.reset();
    if (++this.run.failures < FAILURES_TO_OPEN) return;
    this.run.cause ??= error;
    if (this.probing) return;
    this.probing = true;
    const timer = setTimeout(async () => {
      if (this.cause && (await probe())) this.reset();
      if (this.cause) timer.refresh();
      else this.probing = false;
    }, PROBE_INTERVAL_MS).unref();
  }

  private reset(): void {
    this.run = { signsOfLife: this.cluster.signsOfLife, failures: 0, cause: undefined };
  }
}
