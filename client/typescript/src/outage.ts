// What middleware does while admit is unavailable.
import { now } from './time';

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

/** A circuit breaker whose probes run in the background, so that no request waits for one. */
export class Breaker {
  /** The error that opened it, while it is open. */
  cause?: Error;
  private failures = 0;

  constructor(private readonly stats: Stats) {}

  succeeded(): void {
    this.failures = 0;
  }

  /** Counts a failure. If that opens the breaker, it stays open until `probe` resolves to true. */
  failed(error: Error, probe: () => Promise<boolean>): void {
    if (++this.failures < FAILURES_TO_OPEN || this.cause) return;
    [this.cause, this.stats.breakerOpen] = [error, true];
    const timer = setTimeout(async () => {
      if (await probe()) [this.cause, this.stats.breakerOpen, this.failures] = [undefined, false, 0];
      else timer.refresh();
    }, PROBE_INTERVAL_MS).unref();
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
