import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';

/** Monotonic milliseconds. */
export const now = () => performance.now();

/** Resolves after `ms`, or as soon as the signal aborts. */
export const sleep = (ms: number, signal?: AbortSignal) => setTimeout(ms, undefined, { signal }).catch(() => {});

/** Time ordering keeps recent IDs close together in the cluster's index. */
export const timeOrderedId = () => `${Date.now().toString(36)}-${randomUUID()}`;
