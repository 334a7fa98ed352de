// What the applications for e2e/middleware share. Its doc.go has the contract.
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXEMPT } from '@admitd/client';

export const settings = { failOpen: true, timeoutMs: Number(process.env.TIMEOUT_MS ?? 250), refundStatus: (status) => status === 503 };
export const address = { port: Number(process.env.PORT), host: '127.0.0.1', backlog: 4096 };

const conversions = { int: Number, float: Number, bool: Boolean, empty: () => '' };

/** `header` returns a request header by its name. */
export function describe(header) {
  if (!header('X-Tenant')) return EXEMPT;
  if (header('X-Tenant-Type') === 'none') return null;
  return {
    tenant: (conversions[header('X-Tenant-Type')] ?? String)(header('X-Tenant')),
    keys: header('X-User') ? { user: header('X-User') } : undefined,
    maxWaitMs: 1000 * Number(header('X-Wait') ?? 0),
  };
}

export const describeRate = (tenant, cost) => (tenant ? { tenant, cost, rateOnly: true } : EXEMPT);
export const explanation = ({ kind, limit, resetsInMs = 0 }) => `${kind} ${limit} ${Math.floor(resetsInMs / 1000)}`;
export const large = 'x'.repeat(256 << 10);

export async function* twoChunks() {
  yield Buffer.from('one');
  await sleep(1);
  yield Buffer.from('two');
}

/** Yields "." until the test ends the hold, and then "end". */
export async function* dots(id) {
  const file = `${process.env.HOLD_DIR}/${id}`;
  writeFileSync(file, '');
  for (; existsSync(file); await sleep(10)) yield Buffer.from('.');
  yield Buffer.from('end');
}

export async function hold(id) {
  for (const looks = dots(id); !(await looks.next()).done;);
}
