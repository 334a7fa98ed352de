import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { freeze, slow, startCluster, startNode, until } from './servers.mjs';
import { concurrently, connect, sessionCalls, tenant, times, useSession } from './session-site.mjs';

describe('sessions and failed nodes', { concurrency: true, skip: slow('waits for deadlines and elections') }, () => {
  test('a call to a frozen node ends at its deadline, and sessions resume', async (t) => {
    const node = await startNode([{ name: 'open' }]);
    const client = await useSession(connect(t, node.address, { retryForMs: 0 }), node);
    await freeze(node);
    try {
      await assert.rejects(concurrently(client, () => client.take('open', { tenant, maxWaitMs: 0 })), { code: 'DEADLINE_EXCEEDED' });
    } finally {
      node.child.kill('SIGCONT');
    }
    await useSession(client, node);
  });

  test('calls that share a timer each end at their own deadline', async (t) => {
    const node = await startNode([{ name: 'open' }]);
    const client = await useSession(connect(t, node.address, { retryForMs: 0 }), node);
    const ended = [];
    const renew = (attemptMs) => client.keeper.cluster.call('Renew', { tokens: ['a'] }, { attemptMs }).catch(({ code }) => ended.push([attemptMs, code]));
    await freeze(node);
    try {
      concurrently(client, () => [3_600_000, 200, 400].forEach(renew));
      await until(() => ended.length === 3);
    } finally {
      node.child.kill('SIGCONT');
    }
    // The health checker ends the long one.
    assert.deepEqual(ended, [[200, 'DEADLINE_EXCEEDED'], [400, 'DEADLINE_EXCEEDED'], [3_600_000, 'CANCELLED']]);
  });

  for (const signal of ['SIGKILL', 'SIGSTOP']) {
    test(`no permit is lost or doubled when the leader gets ${signal}`, async (t) => {
      const total = 1_000_000;
      const buckets = [{ name: 'calls', scope: 'POOL', capacity: total, refill: 1, period: '86400s' }];
      const [leader, ...followers] = await startCluster([{ name: 'open' }, { name: 'counted', buckets }]);
      t.after(() => [leader, ...followers].forEach(({ child }) => child.kill('SIGKILL')));
      const errors = [];
      const client = connect(t, [...followers, leader].map(({ address }) => address), { onError: (error) => errors.push(error) });
      const fences = [];
      let running = true;
      const load = times(16, async () => {
        while (running) await client.permit('counted', { tenant }, ({ fence }) => fences.push(fence));
      });
      try {
        await until(async () => (await sessionCalls(leader)) > 200);
        const served = async () => (await sessionCalls(followers[0], 'grpc_code="OK"')) + (await sessionCalls(followers[1], 'grpc_code="OK"'));
        leader.child.kill(signal);
        const before = await served();
        await until(async () => (await served()) > before + 200);
      } finally {
        running = false;
        await load;
      }
      assert.deepEqual(errors, []);
      assert.equal(new Set(fences).size, fences.length);
      const { limits } = await client.take('counted', { tenant, reportLimits: true });
      assert.equal(total - limits[0].remaining, fences.length + 1);
      await until(async () => (await Promise.all(followers.map((follower) => follower.metric('admit_permits_active')))).every((n) => n === 0));
    });
  }
});
