import { BatchError, type Claim, Client, Dead, Throttled } from '@admitd/client';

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
  const failed = new Map<string, Error>();
  for (const { key } of batch) {
    if (results[key] === 'invalid') failed.set(key, new Dead('invalid address'));
    else if (results[key] !== 'sent') failed.set(key, new Error(`not sent: ${results[key]}`));
  }
  if (failed.size > 0) throw new BatchError(failed); // the other jobs are DONE
}

const client = new Client();
process.once('SIGTERM', () => client.close());
await client.workBatches('email', send, { batchSize: 100, concurrency: 1000, resultDecides: true }); // 1,000 jobs at once
