import { type Claim, Client, Dead, failClaim, Throttled } from '@admitd/client';

async function send(batch: Claim[]): Promise<void> {
  const response = await fetch(process.env.PROVIDER_URL!, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(batch.map((job) => job.key)), // load each message by job.tenant and job.key
    signal: AbortSignal.timeout(60_000),
  });
  if (response.status === 429) throw new Throttled({ retryAfterMs: 1000 * Number(response.headers.get('Retry-After')) });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  const results = (await response.json()) as Record<string, string>;
  for (const job of batch) {
    if (results[job.key] === 'invalid') failClaim(job, new Dead('invalid address'));
    else if (results[job.key] !== 'sent') failClaim(job, new Error(`not sent: ${results[job.key]}`));
  } // the other jobs are DONE
}

const client = new Client();
process.once('SIGTERM', () => client.close());
await client.workBatches('email', send, { batchSize: 100, concurrency: 1000 }); // 1,000 jobs at once
