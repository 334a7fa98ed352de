// Uses one feature through the TypeScript SDK. driver.go describes the arguments.
import { Client, Snooze } from '../../client/typescript/dist/index.js';

const [address, feature, pool, tenant, count] = process.argv.slice(2);
const client = new Client(address);
const kept = { tenant, group: 'kept' };

async function work() {
  const stop = new AbortController();
  let left = Number(count);
  await client.work(pool, (claim) => {
    if (--left === 0) stop.abort();
    if (feature === 'snooze') throw new Snooze({ delayMs: 3_600_000 });
    if (feature === 'next-run') claim.setNextRun(new Date(Date.now() + 3_600_000));
  }, { concurrency: 32, signal: stop.signal });
}

const features = {
  async progress() {
    for (let i = 0; i < Number(count); i++) await client.group(pool, kept);
  },
  async list() {
    const jobs = client.listJobs(pool, kept);
    while (!(await jobs.next()).done);
  },
  async pause() {
    await client.pauseGroup(pool, kept);
    await client.resumeGroup(pool, kept);
  },
  cancel: () => client.cancelJobs(pool, { tenant, group: 'cancelled' }),
  delete: () => client.deleteTenant(pool, tenant, { wait: true }),
};

await (features[feature] ?? work)();
await client.close();
