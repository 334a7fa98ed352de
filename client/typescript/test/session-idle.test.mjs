// A stream stays open between the calls of a quiet application.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SessionStream } from '../dist/session/stream.js';
import { fakeClock } from './clock.mjs';
import { admitctl, dir, run, startNode } from './servers.mjs';

test('a stream outlasts a pause of one second, but not of three', (t) => {
  const clock = fakeClock(t);
  const wire = Object.assign(new EventEmitter(), { end() {}, cancel() {} });
  const stream = new SessionStream({ track: () => wire, client: { makeBidiStreamRequest() {} } }, {}, {}, { onResponse() {} });
  wire.emit('data', { answers: [] });
  clock.advance(1000);
  assert.equal(stream.retired, false);
  clock.advance(2000);
  assert.equal(stream.retired, true);
});

test('calls keep the process alive, and an idle stream does not', async () => {
  await admitctl('certs', 'init', 'node=127.0.0.1');
  const caCert = `${dir}/certs/ca.crt`;
  const flags = ['--tls-cert', 'certs/node.crt', '--tls-key', 'certs/node.key'];
  const { address } = await startNode([{ name: 'open' }], { flags, ctlFlags: ['--ca-cert', caCert] });
  const code = `
    import { Client } from '@admitd/client';
    import { SessionStream } from './dist/session/stream.js';
    SessionStream.prototype.retire = () => {}; // so that the process cannot wait for the stream to close
    const client = new Client('${address}', { caCert: '${caCert}' });
    const take = () => client.take('open', { tenant: 'acme' });
    while (!client.keeper.cluster.hasSessions) await take();
    await take();
    await client.schedule('open', { tenant: 'acme', key: 'unary' });
    await take();
    console.log('finished');`;
  const options = { cwd: fileURLToPath(new URL('..', import.meta.url)), timeout: 120_000 };
  assert.equal(await run(process.execPath, ['--input-type=module', '-e', code], options), 'finished\n');
});
