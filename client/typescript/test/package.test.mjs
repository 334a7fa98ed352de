// Installs the tarball outside the checkout and runs the code in the docs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { dir, noRedis, run, slow, start, startNode, startRedis, until } from './servers.mjs';

const skip = slow('installs the package');
const source = fileURLToPath(new URL('..', import.meta.url));
if (!skip) await installWithExamples();
const node = await startNode();
process.env.ADMIT_ADDR = node.address;

async function installWithExamples() {
  const tarball = (await run('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', dir], { cwd: source })).trim();
  writeFileSync(join(dir, 'package.json'), '{}');
  await run('npm', ['install', '--prefer-offline', '--no-audit', '--ignore-scripts', `./${tarball}`]);
  for (const page of ['sdk', 'queues', 'testing']) {
    const text = readFileSync(join(source, `../../docs/guides/${page}.md`), 'utf8');
    for (const [, code, file] of text.matchAll(/```js\n(\/\/ (\w+\.mjs)\n.*?)```/gs)) writeFileSync(join(dir, file), code);
  }
}

async function startAndRead(file) {
  const child = start(process.execPath, [file], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output] = await once(child.stdout, 'data');
  child.stdout.unref();
  return { child, output: String(output) };
}

test('quick start', { skip }, async () => {
  assert.equal(await run(process.execPath, ['producer.mjs']), 'sending in lane marketing\n');
  const { child, output } = await startAndRead('worker.mjs');
  assert.equal(output, 'acme issue-42\n');
  child.kill('SIGTERM');
  await until(() => child.exitCode === 0);
  assert.deepEqual(await node.entries('email'), []);
});

test('the testing guide', { skip }, async () => {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }; // it would report to this runner instead
  assert.match(await run(process.execPath, ['--test-reporter=tap', 'mail_test.mjs'], { env }), /# pass 4/);
});

test('require and import share their classes', { skip }, async () => {
  const code = 'import("@admitd/client").then((esm) => console.log(new esm.Throttled() instanceof require("@admitd/client").Throttled))';
  assert.match(await run(process.execPath, ['-e', code]), /true/);
});

test('the types work from ESM and CommonJS', { skip }, async () => {
  const files = ['types.mts', 'types.cts'];
  for (const file of files) {
    writeFileSync(join(dir, file), `
      import { Client } from '@admitd/client';
      export const fence: Promise<number> = new Client().permit('p', { tenant: 't' }, async (permit) => permit.fence);
      // @ts-expect-error
      new Client().schedule('p', { tenant: 't', key: 'k', dueAt: 'tomorrow' });`);
  }
  const flags = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'nodenext', '--lib', 'es2025'];
  assert.equal(await run(join(source, 'node_modules/.bin/tsc'), [...flags, ...files]), '');
});

test('the subpaths have types under module: commonjs', { skip }, async () => {
  writeFileSync(join(dir, 'classic.ts'), ['bullmq', 'express', 'fetch', 'testing'].map((name) => `export * as ${name} from '@admitd/client/${name}';`).join('\n'));
  const flags = ['--strict', '--noEmit', '--skipLibCheck', '--module', 'commonjs', '--target', 'es2025'];
  assert.equal(await run(join(source, 'node_modules/.bin/tsc'), [...flags, 'classic.ts']), '');
});

for (const bullmq of ['bullmq', 'bullmq6']) {
  test(`BullMQ example with ${bullmq}`, { skip: skip || noRedis }, async () => {
    const link = join(dir, 'node_modules/bullmq');
    rmSync(link, { force: true });
    symlinkSync(join(source, 'node_modules', bullmq), link);
    process.env.REDIS_URL = await startRedis();
    process.env.ADMIT_ADDR = (await startNode()).address; // the other example's dispatcher still runs
    assert.equal((await startAndRead('mail.mjs')).output, 'acme welcome ada@example.com\n');
  });
}
