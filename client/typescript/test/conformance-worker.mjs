// The worker for e2e/conformance. Usage: conformance-worker.mjs POOL DIRECTORY
import { appendFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../dist/index.js';

const [pool, directory] = process.argv.slice(2);

async function handle({ key, signal, setDone }) {
  const note = (event) => appendFileSync(join(directory, 'books'), `${event} ${key}\n`);
  const style = key.split('.').at(-1);
  note('start');
  while (!existsSync(join(directory, key))) {
    await sleep(100);
    if (style !== 'ignores' && signal.aborted && style !== 'finishes') {
      note('stop');
      if (style === 'throws') throw signal.reason;
      return;
    }
  }
  if (style === 'finishes') setDone();
  note('done');
}

const stop = new AbortController();
process.once('SIGTERM', () => stop.abort());
const client = new Client();
await client.work(pool, handle, { concurrency: 32, drainTimeoutMs: 1000, signal: stop.signal });
await client.close();
