// The parts of the fail-open rule that e2e/middleware cannot provoke, on a fake clock.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { RpcError } from '../dist/errors.js';
import { Breaker } from '../dist/gate/outage.js';
import { Refusals } from '../dist/gate/refusals.js';
import { Silence, SilenceWatch } from '../dist/gate/silence.js';
import { fakeClock } from './clock.mjs';

const refused = new RpcError('UNAVAILABLE', 'connection refused');
const overloaded = Object.assign(new RpcError('RESOURCE_EXHAUSTED', 'overloaded'), { reason: 'OVERLOADED' });
const forever = () => new Promise(() => {});

/** Returns how and when a request gives up. The event loop turns every `turnMs`, and `onTurn` can give signs of life. */
async function watch(t, { waitMs = 0, turnMs = 10, ask = forever, onTurn = () => {} }) {
  const clock = fakeClock(t);
  const cluster = { signsOfLife: 0, retryForMs: 15_000 };
  let error;
  new SilenceWatch(cluster, 250).run(waitMs, new AbortController().signal, (backOff) => ask(backOff, cluster)).catch((thrown) => (error = thrown));
  while (!error && clock.ms < 60_000) {
    onTurn(cluster, clock.ms);
    clock.advance(turnMs);
    await turn();
  }
  return [error instanceof Silence ? 'silence' : error?.reason || error?.code, clock.ms];
}

const failing = (error, delayMs) => async (backOff, cluster) => {
  for (;;) {
    if (error === overloaded) cluster.signsOfLife++;
    await backOff(error, delayMs);
  }
};

for (const [name, scenario, want] of [
  ['silence lasts the timeout', {}, ['silence', 250]],
  ['silence starts when the wait ends', { waitMs: 5000 }, ['silence', 5250]],
  ['errors end a wait early', { waitMs: 5000, ask: failing(refused, 100) }, ['silence', 250]],
  ['one error does not end a wait', { waitMs: 5000, ask: (backOff) => backOff(refused, 40).then(forever) }, ['silence', 5250]],
  ['silence starts at the last sign of life', { onTurn: (cluster, ms) => ms < 1000 && cluster.signsOfLife++ }, ['silence', 1250]],
  ['a blocked event loop hardly counts, but still notices an outage', { turnMs: 1000 }, ['silence', 25_000]],
  ['a busy admit is not silent', { onTurn: (cluster) => cluster.signsOfLife++ }, ['DEADLINE_EXCEEDED', 15_000]],
  ['backing off from OVERLOADED is not silence', { ask: failing(overloaded, 2000) }, ['OVERLOADED', 14_000]],
]) {
  test(name, async (t) => assert.deepEqual(await watch(t, scenario), want));
}

test('any sign of life closes the breaker and restarts its count', (t) => {
  fakeClock(t);
  const cluster = { signsOfLife: 0 };
  const breaker = new Breaker(cluster);
  const opensAfter = (failures) => Array.from({ length: failures }, () => (breaker.failed(refused, forever), !!breaker.cause));
  assert.deepEqual(opensAfter(2), [false, false]);
  cluster.signsOfLife++;
  assert.deepEqual(opensAfter(3), [false, false, true]);
  cluster.signsOfLife++;
  assert.equal(breaker.cause, undefined);
});

const shed = (retryAfterMs) => ({ reason: 'RATE', retryAfterMs, limits: [{ name: 'requests', retryAfterMs }] });

test('a refusal stands for its retry time, or a minute, or until a grant', (t) => {
  const [clock, refusals] = [fakeClock(t), new Refusals()];
  const [timed, untimed, granted] = ['a', 'b', 'c'].map((tenant) => ({ tenant, keys: { user: '1', ip: '2' } }));
  refusals.remember('api', timed, shed(5000));
  refusals.remember('api', untimed, shed());
  refusals.remember('api', granted, shed(5000));
  refusals.forget('api', granted);
  clock.advance(2000);
  assert.deepEqual(refusals.find('api', { tenant: 'a', keys: { ip: '2', user: '1' } }), shed(3000));
  for (const other of [granted, { ...timed, category: 'x' }, { tenant: 'a' }]) assert.equal(refusals.find('api', other), undefined);
  assert.equal(refusals.find('other', timed), undefined);
  clock.advance(3000);
  assert.deepEqual([refusals.find('api', timed), refusals.find('api', untimed).retryAfterMs], [undefined, 55_000]);
  clock.advance(55_000);
  assert.equal(refusals.find('api', untimed), undefined);
});

test('refusals are bounded, and one tenant cannot displace the others', () => {
  const refusals = new Refusals();
  const kept = (requests) => requests.filter((options) => refusals.find('api', options));
  const flood = Array.from({ length: 11_000 }, (_, i) => ({ tenant: 'flood', keys: { user: String(i) } }));
  for (const options of [{ tenant: 'first' }, ...flood]) refusals.remember('api', options, shed(1e6));
  assert.deepEqual(kept([{ tenant: 'first' }, ...flood]), [{ tenant: 'first' }, ...flood.slice(-16)]);
  const crowd = flood.map((_, i) => ({ tenant: String(i) }));
  for (const options of crowd) refusals.remember('api', options, shed(1e6));
  assert.deepEqual(kept([...flood, ...crowd]), crowd.slice(-10_000));
});
