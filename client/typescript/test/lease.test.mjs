import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Lease } from '../dist/lease.js';

const granted = { token: 'a', fence: 1, pool: 'p', tenant: 't', lane: 'l' };

test('a permit is a plain object', () => {
  const { permit } = new Lease(granted, 0, { logIndex: 2 });
  assert.deepEqual({ ...permit }, permit);
  assert.deepEqual(JSON.parse(JSON.stringify(permit)), { ...granted, shedding: { logIndex: 2 }, limits: [], signal: {} });
  for (const copy of [{ ...permit }, Object.create(permit), new Proxy(permit, {})]) assert.equal(copy.signal, permit.signal);
});

test('a signal that is first read after the lease ended is aborted', () => {
  const [ended, live] = [new Lease(granted, 0), new Lease(granted, 0)];
  ended.checkClock();
  assert.deepEqual([ended.permit.signal.reason, live.permit.signal.aborted], [ended.stopped, false]);
});
