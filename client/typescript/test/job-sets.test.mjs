import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Client, Dead } from '@admitd/client';
import { startNode } from './servers.mjs';

const node = await startNode([{ name: 'jobs' }]);
const client = new Client(node.address, { onError() {} });
after(() => client.close());

const schedule = (tenant, group, length) => client.schedule('jobs', Array.from({ length }, (_, i) => ({ tenant, key: `${group}/${i}`, group })));
const keys = (options) => Array.fromAsync(client.listJobs('jobs', options), (job) => job.key);

test('progress, and lists by state', async () => {
  const tenant = 7, june = { tenant, group: 'june' }, stop = new AbortController();
  await schedule(tenant, 'june', 3);
  let during;
  await client.work('jobs', async () => {
    during = [await client.group('jobs', june), await keys({ tenant, state: 'RUNNING' }), await keys({ ...june, state: 'QUEUED' })];
    stop.abort();
    throw new Dead();
  }, { tenant: '7', concurrency: 1, signal: stop.signal });
  assert.deepEqual(during, [{ name: 'june', queued: 2, running: 1, dead: 0, paused: false }, ['june/0'], ['june/1', 'june/2']]);
  await client.pauseGroup('jobs', june);
  assert.deepEqual(await client.group('jobs', june), { name: 'june', queued: 2, running: 0, dead: 1, paused: true });
  assert.deepEqual([await keys({ ...june, state: 'DEAD' }), await keys({ tenant, group: 'july', state: 'DEAD' })], [['june/0'], []]);
  await client.resumeGroup('jobs', june);
  assert.equal((await client.group('jobs', june)).paused, false);
});

test('lists and cancels through all pages', async () => {
  await schedule('acme', 'may', 1100);
  await schedule('globex', 'may', 1);
  assert.equal(new Set(await keys({ tenant: 'acme' })).size, 1100);
  assert.equal(await client.cancelJobs('jobs', { group: 'may', dryRun: true }), 1101);
  assert.equal(await client.cancelJobs('jobs', { tenant: 'acme', group: 'may' }), 1100);
  assert.deepEqual(await keys({ group: 'may' }), ['may/0']);
});

test('redrives one group through all pages', async () => {
  const tenant = 'bounce', stop = new AbortController();
  await schedule(tenant, 'march', 101);
  await schedule(tenant, 'other', 1);
  let died = 0;
  await client.work('jobs', () => {
    if (++died === 102) stop.abort();
    throw new Dead();
  }, { tenant, concurrency: 1, signal: stop.signal });
  await assert.rejects(client.redriveGroup('jobs', { tenant, group: '' }), { name: 'TypeError' });
  assert.equal(await client.redriveGroup('jobs', { tenant, group: 'march' }), 101);
  assert.deepEqual(await keys({ tenant, state: 'DEAD' }), ['other/0']);
});

test('a missing filter cancels nothing', async () => {
  await schedule('careful', 'april', 1);
  for (const slip of [{ group: '' }, { group: undefined }, { grup: 'x' }]) {
    await assert.rejects(client.cancelJobs('jobs', { tenant: 'careful', ...slip }), { name: 'TypeError', message: /gro?up/ });
  }
  await assert.rejects(client.cancelJobs('jobs', {}), { code: 'INVALID_ARGUMENT' });
  assert.deepEqual(await keys({ tenant: 'careful' }), ['april/0']);
});
