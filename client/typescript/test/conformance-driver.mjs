// The driver for e2e/conformance. Usage: conformance-driver.mjs POOL
import { EventEmitter, once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import express from 'express';
import { admission } from '../dist/express.js';
import { Client, Dead, EventsExpired, failClaim, LeaseLost, NothingFound, ScheduleError, ShedError, Snooze, Throttled } from '../dist/index.js';

const [pool, tenant] = [process.argv[2], 'acme'];
const client = new Client(undefined, { session: !process.env.DRIVER_UNARY });
const stop = new AbortController();
const outcomes = new Map();
const permits = new Map();
const finishes = new EventEmitter();
const failed = new Error('failed');
const throttled = new Throttled({ retryAfterMs: 600_000 });
const nextRun = new Date('2100-01-01T00:00:00Z');
const errors = {
  failed,
  throttled,
  grouped: new AggregateError([failed, new Dead(), throttled]),
  nothing: new AggregateError([new NothingFound(), new NothingFound()]),
  snoozed: new Snooze({ delayMs: 3_600_000 }),
  snoozed_until: new Snooze({ until: nextRun }),
  refunded: new Snooze({ delayMs: 3_600_000, refund: true }),
};
const returned = { returns_snooze: errors.snoozed, returns_error: failed };

async function job(name, { signal }) {
  console.log(name, 'started');
  signal.onabort = () => console.log(name, 'interrupted');
  if (!outcomes.has(name)) await once(finishes, name);
  signal.onabort = null;
  const error = errors[outcomes.get(name)];
  if (error) throw error;
}

async function handle(claims) {
  const name = claims.map(({ key, attempt }) => `${key}#${attempt}`).sort().join('+');
  await job(name, claims[0]);
  if (outcomes.get(name) === 'again') for (const claim of claims) claim.setNextRun(nextRun);
  return returned[outcomes.get(name)];
}

function handleCall(claims) {
  for (const claim of claims) if (claim.tenant === 'acme') failClaim(claim, new Dead());
  return handle(claims);
}

async function watch(options) {
  for await (const { key, offset } of client.events(pool, options)) await job(`${key}@${offset}`, new AbortController());
}

const burst = ({ id, count, tenants, pool: other }) =>
  Promise.all(Array.from({ length: count }, (_, i) => client.permit(other || pool, { tenant: `${id}-${i % tenants}` }, () => sleep(1))));

function call(command) {
  const { op, id, ttl, wait, at, concurrency, type, from, consumer } = command;
  const [ttlMs, maxWaitMs] = [ttl && ttl * 1000, wait * 1000];
  const worker = { concurrency, ttlMs, signal: stop.signal };
  switch (op) {
    case 'take': return client.take(pool, { tenant, maxWaitMs, keys: command.key && { [command.key]: 'ann' } });
    case 'permit': return client.permit(pool, { tenant, maxWaitMs, ttlMs, dedupeKey: id }, (permit) => {
      permits.set(id, permit);
      return job(id, permit);
    });
    case 'reserve':
      return client.permit(pool, { tenant, workerId: id, cost: 800, costs: { output: 600 }, costIfLost: 50, costsIfLost: { output: 30 } }, (permit) => job(id, permit));
    case 'cost': return Promise.resolve(permits.get(id).setActualCost(command.count));
    case 'meter': return Promise.resolve(permits.get(id).setActualCosts(command.meter ? { [command.meter]: command.count } : {}));
    case 'burst': return burst(command);
    case 'schedule': return client.schedule(pool, { tenant, key: id, dueAt: new Date(at * 1000), rerun: command.rerun });
    case 'bulk': return client.schedule(pool, Array.from({ length: command.count }, (_, i) => ({ tenant, key: id + i })));
    case 'run_now': return client.runNow(pool, { tenant, key: id }).then((state) => console.log(id, state));
    case 'delete': return client.deleteTenant(pool, tenant);
    case 'fan_out': {
      const jobs = [{ tenant: 'globex', key: id, dueInMs: 3_600_000, dedupe: command.dedupe }, { tenant: 'globex', key: 'bad', category: 'typo' }];
      return client.work(pool, () => client.schedule(pool, jobs), worker);
    }
    case 'work': return client.work(pool, (claim) => handle([claim]), worker);
    case 'batch': return client.workBatches(pool, handle, worker);
    case 'calls': return client.workBatches(pool, handleCall, { ...worker, concurrency: 3, batchSize: 3 });
    case 'publish': return client.publish(pool, { type, tenant, key: id });
    case 'watch': return watch({ types: [type], tenant, fromOffset: from, consumer, signal: stop.signal });
  }
}

function describe(error) {
  if (error instanceof ShedError) {
    const hours = Math.round(error.retryAfterMs / 3_600_000);
    return `shed ${error.reason} limit=${error.limits[0].name} retry=${hours}h lanes=${error.shedding.lanes.length}`;
  }
  if (error instanceof ScheduleError) return `${error.results.map(({ status }) => status).join(' ')}: ${error.message}`;
  if (error instanceof EventsExpired) return `expired offset=${error.offset} first=${error.firstOffset}`;
  if (error instanceof LeaseLost) return 'lost';
  if (error instanceof Throttled) return 'throttled';
  if (error.code === 'INVALID_ARGUMENT') return 'invalid';
  return error === failed ? 'failed' : `error ${error}`;
}

let web;

function useMiddleware({ fail_open: failOpen, timeout, ttl }) {
  const limit = admission(client, pool, () => ({ tenant, ttlMs: ttl && ttl * 1000 }), { failOpen, timeoutMs: timeout * 1000 });
  const server = express().use(limit).use(async ({ path }, response) => {
    if (path !== '/') await job(path.slice(1), new AbortController()); // Express cannot interrupt a handler
    response.end();
  }).listen(0, '127.0.0.1');
  web = { stats: limit.stats, server, listening: once(server, 'listening') };
}

async function request({ id, hold }) {
  await web.listening;
  const { status, headers } = await fetch(`http://127.0.0.1:${web.server.address().port}/${hold ? id : ''}`);
  const state = headers.get('RateLimit')?.replace(/\d+$/, (seconds) => `${Math.round(seconds / 3600)}h`);
  console.log(id, [status, headers.get('RateLimit-Policy'), state].join(' ').trim());
}

async function stats({ id, wait }) {
  while (wait && web.stats.breakerOpen) await sleep(20);
  const { failedOpen, failedClosed, breakerOpen } = web.stats;
  console.log(id, `failed_open=${failedOpen} failed_closed=${failedClosed} breaker=${breakerOpen ? 'open' : 'closed'}`);
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const webOp = { middleware: useMiddleware, request, stats }[command.op];
  if (webOp) {
    void webOp(command);
  } else if (command.op === 'finish') {
    outcomes.set(command.id, command.outcome);
    finishes.emit(command.id);
  } else if (command.op === 'stop') {
    stop.abort();
    console.log('stopping');
  } else {
    call(command).then(() => 'ok', describe).then((result) => console.log(command.id, result));
  }
}
web?.server.close().closeAllConnections();
await client.close();
