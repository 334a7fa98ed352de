import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { RpcError } from '../dist/errors.js';
import { Keeper } from '../dist/keeper.js';
import { Lease } from '../dist/lease.js';
import { now } from '../dist/time.js';

test('a permit out of scope does not stop other renewals', async () => {
  const call = async (method, { tokens = [] }) => {
    if (tokens.includes('denied')) throw new RpcError('PERMISSION_DENIED', 'out of scope');
    return [{ results: tokens.map(() => ({ result: 'RENEWED', expiresInMs: 60_000 })) }, now()];
  };
  const keeper = new Keeper({ call }, assert.ifError);
  const leases = ['a', 'denied', 'b'].map((token) => new Lease({ token, expiresInMs: 30_000 }, now()));
  await keeper.hold(leases, () => keeper.renew(leases));
  assert.deepEqual(leases.map((lease) => lease.ttlMs), [60_000, 30_000, 60_000]);
});

test('a lease expires while its renewal hangs', async () => {
  const call = async (method) => (method === 'Renew' ? new Promise(() => {}) : [{ result: 'LEASE_LOST' }]);
  const lease = new Lease({ token: 'a', expiresInMs: 300 }, now());
  await assert.rejects(new Keeper({ call }, assert.ifError).hold([lease], () => once(lease.permit.signal, 'abort')), { reason: 'EXPIRED' });
});
