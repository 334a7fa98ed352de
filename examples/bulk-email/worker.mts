import { type Claim, Client, Dead, failClaim, Throttled } from '@admitd/client';

async function send(batch: Claim[]): Promise<void> {
  const messages = batch.map((job) => `${job.tenant}/${job.key}`); // load each message by its tenant and key
  const response = await fetch(process.env.PROVIDER_URL!, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(messages),
    signal: AbortSignal.timeout(batch[0].category === 'login-code' ? 5_000 : 60_000),
  });
  if (response.status === 429) throw new Throttled({ retryAfterMs: 1000 * Number(response.headers.get('Retry-After')) });
  if (!response.ok) {
    for (const job of batch) job.setFailureCode(`http.${response.status}`);
    throw new Error(`HTTP ${response.status}`);
  }
  const results = (await response.json()) as Record<string, string>;
  batch.forEach((job, i) => {
    const result = results[messages[i]];
    if (result === 'invalid') failClaim(job, new Dead('invalid address'));
    else if (result !== 'sent') failClaim(job, new Error(`not sent: ${result}`));
  });
}

await fetch('data:,'); // loads fetch now, which would otherwise delay the first calls
const client = new Client();
process.once('SIGTERM', () => client.close());
await client.workBatches('email', send, { batchSize: 100, concurrency: 1000 }); // 1,000 jobs at once
