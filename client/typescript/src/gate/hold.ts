import { offAbort, onAbort } from '../abort';
import { AdmitError } from '../errors';
import type { Keeper } from '../keeper';
import type { Lease, Permit } from '../lease';

/** How long a permit is kept for a response that nobody waits for. */
export const ABANDONED_MS = 60_000;

const failure = (name: string, message: string) => Object.assign(new AdmitError(message), { name });

/** The permit of one HTTP request, renewed until the first call of `end` or `fail`. */
export class Hold {
  readonly permit: Permit;
  private resolve!: () => void;
  private reject!: (error: unknown) => void;

  /** @param left Aborts when the caller leaves. A handler that never responds then loses the permit after ABANDONED_MS. */
  constructor(keeper: Keeper, lease: Lease, left: AbortSignal) {
    this.permit = lease.permit;
    const work = new Promise<void>((resolve, reject) => ([this.resolve, this.reject] = [resolve, reject]));
    let timer: NodeJS.Timeout | undefined;
    const abandon = () => {
      const error = failure('CALLER_LEFT', `the handler did not respond within ${ABANDONED_MS / 1000} s after its caller left`);
      lease.stop(error);
      this.fail(error);
    };
    const startTimer = () => (timer = setTimeout(abandon, ABANDONED_MS).unref());
    const stopTimer = () => {
      offAbort(left, startTimer);
      clearTimeout(timer);
    };
    onAbort(left, startTimer);
    work.then(stopTimer, stopTimer);
    // The response is on its way, so nobody is left to tell of a failure or a lost lease.
    if (lease.permit.token) keeper.hold([lease], () => work).catch(() => {});
  }

  /** Releases the permit, as FAILED for a 5xx status. */
  end(status: number): void {
    if (status >= 500) this.fail(failure(`HTTP_${status}`, 'the request failed'));
    else this.resolve();
  }

  /** Releases the permit with the outcome that the error selects. */
  fail(error: unknown): void {
    this.reject(error);
  }
}
