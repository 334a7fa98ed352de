import assert from 'node:assert/strict';
import { test } from 'node:test';
import { now } from '../dist/time.js';
import { Limiter } from '../dist/wait/limiter.js';
import { LongWait } from '../dist/wait/long-wait.js';

const enter = (limiter, count, key = () => {}, onChange = () => {}) =>
  Array.from({ length: count }, (_, i) => limiter.enter({ group: 'p', tenant: 'a', limits: '', ...key(i) }, () => onChange(i)));
const placed = (tickets) => tickets.filter((ticket) => ticket.placed).length;

test('a tenant gets a third of the places, and a pool three quarters', () => {
  const limiter = new Limiter(() => 120);
  const all = [enter(limiter, 200), enter(limiter, 200, (i) => ({ tenant: `t${i}` })), enter(limiter, 200, () => ({ group: 'other' }))];
  assert.deepEqual(all.map(placed), [40, 50, 10]);
  all.flat().forEach((ticket) => limiter.leave(ticket));
  assert.deepEqual([limiter.held, limiter.groups.size, limiter.backlogged.size], [0, 0, 0]);
});

test('new places go to the tenant with the fewest, in order of arrival', () => {
  let limit = 0;
  const [limiter, order] = [new Limiter(() => limit), []];
  for (const tenant of 'ab') enter(limiter, 3, () => ({ tenant }), (i) => order.push(tenant + i));
  limit = 100;
  limiter.dispatch();
  assert.deepEqual(order, ['a0', 'b0', 'a1', 'b1', 'a2', 'b2']);
});

test('the next ticket of a key learns that it is first', () => {
  const [limiter, changed] = [new Limiter(() => 0), []];
  const tickets = enter(limiter, 4, (i) => ({ limits: `lock${i % 2}` }), (i) => changed.push(i));
  assert.deepEqual(tickets.map(({ first }) => first), [true, true, false, false]);
  limiter.leave(tickets[1]);
  assert.deepEqual([changed, tickets[3].first], [[3], true]);
});

test('a refused request is not overtaken', async () => {
  const limiter = new Limiter(() => 100);
  const backoff = limiter.whileRefused(enter(limiter, 1)[0], Promise.resolve());
  const later = enter(limiter, 2);
  assert.equal(placed(later), 0);
  await backoff;
  assert.equal(placed(later), 2);
});

test('calls last 10 s, and continue while the request is queued', () => {
  const wait = new LongWait(Infinity);
  assert.deepEqual(wait.nextCall(), { maxWaitMs: 10_000, totalWaitMs: 366 * 86_400_000 });
  const after = (shed, tookMs) => [wait.classify({ pollAfterMs: 100, ...shed }, tookMs), wait.nextCall().maxWaitMs];
  assert.deepEqual(after({}, 5), ['refused', 10_000]);
  assert.deepEqual(after({}, 10_000), ['refused', 10_000]);
  assert.deepEqual(after({ queued: true }, 10_000), ['continues', 10_000]);
  const short = new LongWait(now() + 12_000);
  assert.deepEqual([short.nextCall().totalWaitMs, short.classify({}, 12_000)], [undefined, 'ended']);
});
