// Prints the latency that admit and rate-limiter-flexible add to an Express route, for one request at a time.
// It starts one node, Redis without persistence, and the application. In the repository root:
//
//   make build && ADMIT_BIN_DIR=$PWD/bin npm start --prefix bench/web/typescript
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, get } from 'node:http';
import { fileURLToPath } from 'node:url';
import { start, startNode, startRedis } from '../../../client/typescript/test/servers.mjs';

const [WARM_UP_MS, MEASURE_MS] = [15_000, 20_000];
const REQUESTS_PER_TURN = 50;
/** Each route, and the one that it is compared with. */
const routes = { 'none': '', 'redis': '', 'admit-rate': 'redis', 'admit-slot': 'redis', 'redis-denied': '', 'admit-denied': 'redis-denied' };

const node = await startNode(Object.entries({ api: 1e9, one: 1 }).map(([name, capacity]) =>
  ({ name, buckets: [{ name: 'requests', scope: 'TENANT', capacity, refill: capacity, period: '1h' }] })));
const args = [...process.execArgv, fileURLToPath(new URL('app.mjs', import.meta.url)), node.address, await startRedis()];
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
 * @param {number} forMs
 * @returns {Promise<Record<string, number>>} Each route's median, in milliseconds.
 */
async function medians(forMs) {
  const samples = Object.keys(routes).map((route) => ({ route, times: [] }));
  for (const end = performance.now() + forMs; performance.now() < end;) {
    for (const { route, times } of samples) {
      for (let i = 0; i < REQUESTS_PER_TURN; i++) {
        const began = performance.now();
        const status = await request(route);
        times.push(performance.now() - began);
        assert.equal(status, route.endsWith('denied') ? 429 : 200, route);
      }
    }
  }
  return Object.fromEntries(samples.map(({ route, times }) => [route, times.sort((a, b) => a - b)[times.length >> 1]]));
}

for (const route of Object.keys(routes)) await request(route); // uses up the limits of one request
await medians(WARM_UP_MS);
const median = await medians(MEASURE_MS);
console.log('| Route | Median, ms | Added, ms | Ratio to Redis |\n|---|---|---|---|');
for (const [route, peer] of Object.entries(routes)) {
  const added = median[route] - median.none;
  console.log(`| ${route} | ${median[route].toFixed(2)} | ${added.toFixed(2)} | ${peer && (added / (median[peer] - median.none)).toFixed(1)} |`);
}
app.ref();
app.disconnect();
await once(app, 'exit');
