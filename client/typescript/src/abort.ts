const listeners = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  listeners.get(this)?.forEach((listener) => listener());
}

/** All calls share one listener on a signal. Node scans a signal's listeners to add one, and warns from the eleventh. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (!signal) return;
  listeners.set(signal, (listeners.get(signal) ?? new Set<() => void>()).add(listener));
  signal.addEventListener('abort', notify);
}

export function offAbort(signal: AbortSignal | undefined, listener: () => void): void {
  const all = signal && listeners.get(signal);
  if (all?.delete(listener) && all.size === 0) signal!.removeEventListener('abort', notify);
}
