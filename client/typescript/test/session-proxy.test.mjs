import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { dir, noNginx, run, slow, startNginx, startNode, until } from './servers.mjs';
import { burst, connect, sessionCalls, tenant, times, useSession } from './session-site.mjs';

const skip = slow('starts nginx') || noNginx;

const node = await startNode([{ name: 'open' }]);
// proxy_pass reads the whole request first, so a ping gets no response.
const buffering = `proxy_pass http://${node.address};`;

test('more than 1 MB of calls pass through nginx with default limits', { skip }, async (t) => {
  const nginx = await startNginx(node.address);
  const client = await useSession(connect(t, nginx.address, { retryForMs: 0 }), node);
  const keys = Object.fromEntries(Array.from({ length: 32 }, (_, i) => [`key${i}`, 'v'.repeat(100)]));
  const before = await sessionCalls(node);
  await times(1001, () => client.take('open', { tenant, keys }));
  assert.equal((await sessionCalls(node)) - before, 1001);
  await until(() => nginx.sessions().length >= 6);
  assert.deepEqual(new Set(nginx.sessions()), new Set(['200']));
});

for (const [name, directive] of [['is missing', 'return 404;'], ['is denied', 'return 403;'], ['is buffered', buffering]]) {
  test(`calls stay unary if the service ${name}`, { skip }, async (t) => {
    const nginx = await startNginx(node.address, directive);
    const client = connect(t, nginx.address, { retryForMs: 0 });
    for (let i = 0; i < 3; i++) await burst(client);
    await until(() => nginx.sessions().length > 0);
    for (let i = 0; i < 3; i++) await burst(client);
    await client.close();
    assert.equal(nginx.sessions().length, 1);
  });
}

for (const code of [404, 403]) {
  test(`the calls of a new stream that gets ${code} are sent as unary calls`, { skip }, async (t) => {
    const deny = join(dir, `deny-${code}`);
    const nginx = await startNginx(node.address, `if (-f ${deny}) { return ${code}; } grpc_pass ${node.address};`);
    const client = await useSession(connect(t, nginx.address, { retryForMs: 0 }), node);
    await until(async () => (await node.metric('admit_sessions_open')) === 0);
    writeFileSync(deny, '');
    await burst(client);
    assert.equal(nginx.sessions().at(-1), String(code));
  });
}

test('a process exits without close()', { skip }, async () => {
  const code = `
    const client = new (require('@admitd/client').Client)(process.argv[1]);
    const burst = () => Promise.all([1, 2, 3].map(() => client.take('open', { tenant: 'acme' })));
    burst().then(burst).then(burst).then(burst);`;
  const options = { cwd: fileURLToPath(new URL('..', import.meta.url)), timeout: 60_000 };
  const before = await sessionCalls(node);
  for (const { address } of [node, await startNginx(node.address, buffering)]) await run(process.execPath, ['-e', code, address], options);
  assert((await sessionCalls(node)) > before);
});
