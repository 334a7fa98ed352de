// The first call, the end of a conflict and the process's exit. e2e/conformance has the other cases.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { AddressCheck } from '../dist/address-check.js';
import { run, start, startNode, until } from './servers.mjs';

test('two clusters are refused from the first call until one stops', async () => {
  const clusters = { 'a:1': 'one', 'b:1': 'two', 'released:1': '' };
  const check = new AddressCheck(Object.keys(clusters).map((address) => ({ address, cluster: async () => clusters[address] })));
  await check.prepare(Infinity);
  assert.throws(() => check.throwIfConflict(), /a:1 and b:1 belong to different clusters/);
  delete clusters['b:1'];
  await until(() => !check.conflict);
});

for (const [name, queued] of [['is frozen', 0], ['drops packets', 4]]) {
  test(`a program exits although a listed host ${name}`, async (t) => {
    const listen = 'const s = net.createServer().listen({ host: "127.0.0.1", port: 0, backlog: 2 }, () => console.log("%s", s.address().port))';
    const host = start(process.execPath, ['-e', listen], { stdio: ['ignore', 'pipe', 'inherit'] });
    t.after(() => host.kill('SIGKILL'));
    const port = Number(String(await once(host.stdout, 'data')));
    host.kill('SIGSTOP');
    for (let i = 0; i < queued; i++) connect(port, '127.0.0.1').on('error', () => {}); // a full backlog drops further connections
    const addresses = `${(await startNode()).address},127.0.0.1:${port}`;
    const code = 'new (require(process.argv[1]).Client)(process.argv[2]).take("email", { tenant: "acme" }).then(() => console.log("granted"))';
    const sdk = fileURLToPath(new URL('..', import.meta.url));
    assert.equal(await run(process.execPath, ['-e', code, sdk, addresses], { timeout: 30_000 }), 'granted\n');
  });
}
