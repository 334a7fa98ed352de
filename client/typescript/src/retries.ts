import type { Cluster } from './cluster';
import { RpcError } from './errors';
import { now, sleep } from './time';

const MAX_TASKS = 10_000;
const KEEP_FOR_MS = 3_600_000;
const [MIN_PAUSE_MS, MAX_PAUSE_MS] = [1000, 3000];

/** Repeats the cleanup that admit was unavailable for. It makes one call at a time, so the process can exit in any pause. */
export class Retries {
  private readonly tasks: { run(): Promise<unknown>; until: number }[] = [];

  constructor(private readonly cluster: Pick<Cluster, 'closed'>, private readonly onError: (error: unknown) => void) {}

  get pending(): boolean {
    return this.tasks.length > 0 && !this.cluster.closed;
  }

  /** Repeats `run` while it throws transient errors. Returns false instead if `limit` tasks are waiting. */
  add(run: () => Promise<unknown>, limit = MAX_TASKS): boolean {
    if (this.tasks.length >= limit) return false;
    if (this.tasks.push({ run, until: now() + KEEP_FOR_MS }) === 1) void this.drain();
    return true;
  }

  private async drain(): Promise<void> {
    const { tasks, cluster } = this;
    while (tasks.length > 0 && !cluster.closed) {
      await sleep(MIN_PAUSE_MS + Math.random() * (MAX_PAUSE_MS - MIN_PAUSE_MS), undefined, { ref: false });
      for (let left = tasks.length; left > 0 && !cluster.closed; left--) {
        try {
          if (now() < tasks[0].until) await tasks[0].run();
        } catch (error) {
          if (error instanceof RpcError && error.transient) {
            tasks.push(tasks.shift()!); // one that keeps failing must not block the others
            break;
          }
          if (!cluster.closed) this.onError(error);
        }
        tasks.shift();
      }
    }
  }
}
