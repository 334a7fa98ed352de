import { MAX_BATCH } from './claim-releases';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import { now, sleep } from './time';

const MAX_TASKS = 10_000;
const KEEP_FOR_MS = 3_600_000;
const [MIN_PAUSE_MS, MAX_PAUSE_MS] = [1000, 3000];

interface Task {
  run(): Promise<unknown>;
  until: number;
  together: boolean;
}

/**
 * Retries cleanup calls that failed because admit was unavailable. It runs one task or batch of tasks at a time, and its pauses do
 * not keep the process alive, so the process can exit between calls.
 */
export class Retries {
  private readonly tasks: Task[] = [];

  constructor(private readonly cluster: Pick<Cluster, 'closed'>, private readonly onError: (error: unknown) => void) {}

  get pending(): boolean {
    return this.tasks.length > 0 && !this.cluster.closed;
  }

  /**
   * Repeats `run` while admit is unavailable or rejects the credential, by default for up to an hour.
   * Returns false instead if `limit` tasks are waiting.
   * Consecutive tasks with `together` start at the same time, so that they share one batched call.
   */
  add(run: () => Promise<unknown>, { limit = MAX_TASKS, together = false, keepForMs = KEEP_FOR_MS } = {}): boolean {
    if (this.tasks.length >= limit) return false;
    const waiting = this.tasks.push({ run, until: now() + keepForMs, together });
    if (waiting === 1) void this.drain();
    return true;
  }

  private async drain(): Promise<void> {
    const { tasks, cluster } = this;
    while (tasks.length > 0 && !cluster.closed) {
      await sleep(MIN_PAUSE_MS + Math.random() * (MAX_PAUSE_MS - MIN_PAUSE_MS), undefined, { ref: false });
      for (let left = tasks.length; left > 0 && !cluster.closed;) {
        const group = this.nextGroup();
        const ended = await Promise.all(group.map((task) => this.attempt(task)));
        tasks.splice(0, group.length);
        tasks.push(...group.filter((_, i) => !ended[i])); // one that keeps failing must not block the others
        left = ended.includes(false) ? 0 : left - group.length;
      }
    }
  }

  private nextGroup(): Task[] {
    let size = 0;
    while (size < MAX_BATCH && this.tasks[size]?.together) size++;
    return this.tasks.slice(0, Math.max(size, 1));
  }

  /** Returns false if the task should be repeated. */
  private async attempt({ run, until }: Task): Promise<boolean> {
    try {
      if (now() < until) await run();
    } catch (error) {
      if (error instanceof RpcError && error.mayPass) return false;
      if (!this.cluster.closed) this.onError(error);
    }
    return true;
  }
}
