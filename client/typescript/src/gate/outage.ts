// What middleware does while admit is unavailable.
import type { Cluster } from '../cluster';
import { now } from '../time';

const FAILURES_TO_OPEN = 3;
const PROBE_INTERVAL_MS = 500;
const LOG_INTERVAL_MS = 10_000;

/** The requests that got no decision because admit was unavailable. */
export interface Stats {
  /** How many were served. */
  failedOpen: number;
  /** How many were rejected. */
  failedClosed: number;
  /** Requests pass or fail without a call to admit. */
  breakerOpen: boolean;
}

/** A circuit breaker that any sign of life closes. Its probes run in the background, so that no request waits for one. */
export class Breaker {
  /** The failures since the cluster had this many signs of life. */
  private run = { signsOfLife: 0, failures: 0, cause: undefined as Error | undefined };
  private probing = false;

  constructor(private readonly cluster: Pick<Cluster, 'signsOfLife'>) {}

  /** The error that opened it, while it is open. */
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

/** Limits the log to one line in ten seconds. */
export class OutageLog {
  private logAt = 0;
  private requests = 0;

  /** Counts a request. If a line is due, returns the number of requests since the last one, and otherwise 0. */
  due(): number {
    const requests = ++this.requests;
    if (now() < this.logAt) return 0;
    [this.logAt, this.requests] = [now() + LOG_INTERVAL_MS, 0];
    return requests;
  }
}
