// Runs empty BullMQ jobs, with every role in this process. queues.go describes the arguments.
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { FairQueue } from '../../client/typescript/dist/bullmq.js';
import { Client } from '../../client/typescript/dist/index.js';
import type * as BullMQ from '../../client/typescript/node_modules/bullmq/dist/esm/index.js';

const { Queue, Worker }: typeof BullMQ = createRequire(import.meta.url)('../../client/typescript/node_modules/bullmq');

const [redis, count, address] = process.argv.slice(2);
const connection = { url: `redis://${redis}` };
const queue = new Queue('sweep', { connection, defaultJobOptions: { removeOnComplete: true } });
const client = address ? new Client(address) : undefined;
const fair = client && new FairQueue(client, 'bullmq', queue);

let left = Number(count);
for (let i = 0; i < left; i++) await (fair ? fair.add('empty', i, { tenant: `t${i % 10}` }) : queue.add('empty', i));

const done = new AbortController();
const finished = once(done.signal, 'abort');
async function run(): Promise<void> {
  if (--left === 0) done.abort();
}

const worker = new Worker('sweep', fair ? fair.processor(run) : run, { connection, concurrency: 8 });
await (fair?.dispatch({ concurrency: 16, signal: done.signal }) ?? finished);
await worker.close();
await client?.close();
await queue.close();
