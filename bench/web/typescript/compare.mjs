// Prints the latency that admit and rate-limiter-flexible add to an Express route, for one request at a time.
// It starts one node, a Redis without persistence, one with fsync, and the application. In the repository root:
//
//   make build && ADMIT_BIN_DIR=$PWD/bin npm start --prefix bench/web/typescript
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { start, startNode, startRedis } from '../../../client/typescript/test/servers.mjs';

const WARM_UP_MS = 15_000;
/** A quiet application shows what a busy one hides, such as a stream that is closed between requests. */
const loads = {
  'back to back': { forMs: 20_000, perTurn: 50, intervalMs: 0 },
  '8 requests/s': { forMs: 50_000, perTurn: 10, intervalMs: 125 },
};
/** Each route, and those that it is compared with. */
const routes = {
  'none': [], 'redis': [], 'redis-fsync': [], 'admit-rate': ['redis', 'redis-fsync'], 'admit-slot': ['redis', 'redis-fsync'],
  'redis-denied': [], 'admit-denied': ['redis-denied'],
};

const node = await startNode(Object.entries({ api: 1e9, one: 1 }).map(([name, capacity]) =>
  ({ name, buckets: [{ name: 'requests', scope: 'TENANT', capacity, refill: capacity, period: '1h' }] })));
const stores = [await startRedis(), await startRedis('--appendonly', 'yes', '--appendfsync', 'always')];
const args = [...process.execArgv, fileURLToPath(new URL('app.mjs', import.meta.url)), node.address, ...stores];
const app = start(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
const [port] = await once(app, 'message');
const agent = new Agent({ keepAlive: true, maxSockets: 1 });

/** @type {(route: string) => Promise<number>} Returns the status. */
const request = (route) => new Promise((resolve, reject) => {
  const options = { agent, host: '127.0.0.1', port, path: `/${route}`, headers: { 'X-Tenant': 'acme' } };
  get(options, (response) => response.resume().on('end', () => resolve(response.statusCode))).on('error', reject);
});

/**
 * Lets the routes take turns, so that a change in the machine's load affects them alike.
 * @param {{forMs: number, perTurn: number, intervalMs: number}} load
 * @returns {Promise<Record<string, number>>} Each route's median, in milliseconds.
 */
async function medians({ forMs, perTurn, intervalMs }) {
  const samples = Object.keys(routes).map((route) => ({ route, times: [] }));
  for (const end = performance.now() + forMs; performance.now() < end;) {
    for (const { route, times } of samples) {
      for (let i = 0; i < perTurn; i++) {
        const began = performance.now();
        const status = await request(route);
        times.push(performance.now() - began);
        assert.equal(status, route.endsWith('denied') ? 429 : 200, route);
        if (intervalMs) await sleep(Math.max(intervalMs - times.at(-1), 0));
      }
    }
  }
  return Object.fromEntries(samples.map(({ route, times }) => [route, times.sort((a, b) => a - b)[times.length >> 1]]));
}

for (const route of Object.keys(routes)) await request(route); // uses up the limits of one request
await medians({ ...loads['back to back'], forMs: WARM_UP_MS });
console.log('| Load | Route | Median, ms | Added, ms | Ratio to Redis | Ratio to Redis with fsync |\n|---|---|---|---|---|---|');
for (const [name, load] of Object.entries(loads)) {
  const median = await medians(load);
  const added = (route) => median[route] - median.none;
  for (const [route, peers] of Object.entries(routes)) {
    const [toRedis = '', toFsync = ''] = peers.map((peer) => (added(route) / added(peer)).toFixed(1));
    console.log(`| ${name} | ${route} | ${median[route].toFixed(2)} | ${added(route).toFixed(2)} | ${toRedis} | ${toFsync} |`);
  }
}
app.ref();
app.disconnect();
await once(app, 'exit');
