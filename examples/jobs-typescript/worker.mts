import { setTimeout } from 'node:timers/promises';
import { type Claim, Client } from '@admitd/client';

async function handle(job: Claim): Promise<void> {
  await setTimeout(500); // load the payload by job.key, and do the work
  if (job.key.endsWith('/charge') && job.attempt === 1) {
    throw new Error('the payment provider is down');
  }
  console.log(`done: ${job.tenant} ${job.key} attempt ${job.attempt}`);
}

const client = new Client();
process.once('SIGTERM', () => client.close()); // lets running jobs finish
await client.work('jobs', handle, { concurrency: 8 });
