import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { describe, test } from 'node:test';
import grpc from '@grpc/grpc-js';
import { Dialed } from '../dist/dialed.js';
import { freeze, startBalancer, startNode, until } from './servers.mjs';
import { connect, tenant, times } from './session-site.mjs';

const pools = [{ name: 'open' }];
const spare = await startNode(pools);

test('closing ends a handshake that gets no response', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  for (const credentials of [grpc.credentials.createInsecure(), grpc.credentials.createSsl()]) {
    const dialed = new Dialed(`127.0.0.1:${server.address().port}`, credentials);
    dialed.client.getChannel().getConnectivityState(true);
    const [socket] = await once(server, 'connection');
    t.after(() => socket.destroy());
    await once(socket, 'data');
    dialed.close();
    await until(() => socket.destroyed);
  }
});

describe('a frozen node behind one address', { concurrency: true }, () => {
  for (const [name, session, count, frozenConnection] of [['a session', true, 10, 0], ['a further connection', false, 70, 1]]) {
    test(`is left by the queued calls of ${name}`, async (t) => {
      const node = await startNode(pools);
      let frozen = false;
      const balancer = await startBalancer(t, (i) => (frozen || i < frozenConnection ? spare : node).address);
      const [holder, client] = [connect(t, node.address), connect(t, balancer.address, { session })];
      const lock = { tenant, lockKey: `lock${count}`, ttlMs: 600_000 };
      await client.take('open', { tenant });
      await holder.permit('open', lock, async () => {
        const waiters = times(count, () => client.permit('open', lock, () => {}));
        const channel = client.keeper.cluster.current.channels[frozenConnection];
        const old = channel.client;
        await until(() => node.metric('admit_acquires_open'));
        frozen = node.child.kill('SIGSTOP');
        await waiters.finally(() => node.child.kill('SIGCONT'));
        assert(channel.client !== old, 'a timeout or keepalive ended the calls');
      });
    });
  }

  test('keeps its connection if no other node is there', async (t) => {
    const node = await startNode(pools);
    const balancer = await startBalancer(t, () => node.address);
    const client = connect(t, balancer.address);
    await client.take('open', { tenant });
    await freeze(node);
    const call = client.take('open', { tenant });
    await until(() => balancer.sockets.length > 3).finally(() => node.child.kill('SIGCONT'));
    await call;
    await until(() => balancer.sockets.slice(1).every(({ destroyed }) => destroyed));
    assert(!balancer.sockets[0].destroyed);
  });
});
