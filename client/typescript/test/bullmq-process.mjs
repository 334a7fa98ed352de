// A dispatcher, or a worker whose jobs never end, for tests to kill.
import { Client } from '@admitd/client';
import { FairQueue } from '@admitd/client/bullmq';

const { Queue, Worker } = await import(process.env.BULLMQ ?? 'bullmq');
const [role, address, url, name] = process.argv.slice(2);
const connection = { url };
const fair = new FairQueue(new Client(address), name, new Queue(name, { connection }));
// On a busy machine it would find its own jobs stalled before it is killed.
const options = { connection, concurrency: 2, lockDuration: 1000, skipStalledCheck: true };
if (role === 'dispatcher') await fair.dispatch(4);
else new Worker(name, fair.processor(() => new Promise(() => console.log('started'))), options);
