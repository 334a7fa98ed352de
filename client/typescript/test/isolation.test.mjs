// A job's request to stop, or a refusal of what it schedules, concerns only that job.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { failClaim, LeaseLost, RpcError, ScheduleError, ShedError, Snooze } from '@admitd/client';
import { Keeper } from '../dist/keeper.js';
import { causedByAdmit } from '../dist/outcome.js';
import { sendInParts } from '../dist/schedule.js';
import { workOnce } from './fake-cluster.mjs';

/** Handles the batch of a and b. Returns each job's stop reason, or else its outcome. */
async function releases(t, handler) {
  const seen = [];
  const respond = ({ token, outcome, stopReason }) => {
    seen.push(`${token}:${stopReason ?? outcome}`);
    return 'RELEASED';
  };
  await workOnce(t, { method: 'workBatches', options: { batchSize: 2 }, keys: ['a', 'b'], handler, respond });
  return seen.sort().join(' ');
}

const down = new Error('HTTP 503');
const group = (...errors) => new AggregateError(errors);

for (const [name, step, other] of [
  ['is passed to failClaim', (job) => failClaim(job, job.signal.reason), 'DONE'],
  ['is thrown', ({ signal }) => signal.throwIfAborted(), 'CANCELLED'],
  ['aborts a call', ({ signal }) => sleep(60_000, null, { signal }), 'CANCELLED'],
  ['is thrown with an error', ({ signal }) => Promise.reject(group(signal.reason, down)), 'FAILED'],
]) {
  test(`one job's stop ${name}`, async (t) => {
    const track = t.mock.method(Keeper.prototype, 'track');
    const got = await releases(t, ([a]) => {
      track.mock.calls[0].arguments[0].stop(new LeaseLost(false, 'MAX_HOLD'));
      return step(a);
    });
    assert.equal(got, `a:MAX_HOLD b:${other}`);
  });
}

for (const [other, outcome] of [[true, 'NOT_STARTED'], [false, 'SNOOZED']]) {
  test(`a returned group of snoozes is ${outcome} if its later one has refund: ${other}`, async (t) => {
    const got = await releases(t, () => group(new Snooze({ delayMs: 1, refund: true }), new Snooze({ delayMs: 9000, refund: other })));
    assert.equal(got, `a:${outcome} b:${outcome}`);
  });
}

const shed = (reason) => ({ status: 'SHED', reason });
const rejected = (reason) => ({ status: 'ERROR', error: { reason } });
const bulk = (...results) => new ScheduleError([{ status: 'SCHEDULED' }, ...results]).of([{}]);
const oversized = shed('NEVER_GRANTABLE');

for (const [name, error, outcome] of [
  ['one oversized job', new ShedError(oversized), 'FAILED'],
  ['an oversized job beside jobs with dedupe', bulk(oversized).of([{ dedupe: true }, {}]), 'FAILED'],
  ['invalid jobs', bulk(...['INVALID_FIELD', 'UNKNOWN_CATEGORY', 'UNKNOWN_TENANT'].map(rejected)), 'DEAD'],
  ['oversized jobs in two calls', group(bulk(oversized), bulk(oversized)), 'DEAD'],
  ['one job in a full queue', new ShedError(shed('QUEUE_FULL')), 'FAILED'],
  ['an oversized job and a full queue', bulk(oversized, shed('QUEUE_FULL')), 'FAILED'],
  ['a part in an outage', bulk(rejected('UNAVAILABLE')), 'FAILED'],
  ['an oversized job beside an error', group(bulk(oversized), down), 'FAILED'],
  ['an oversized permit', new ShedError({ reason: 'NEVER_GRANTABLE' }), 'FAILED'],
]) {
  test(`the refusal of ${name} is ${outcome}, unless it stands for a whole batch`, async (t) => {
    const got = await releases(t, ([a]) => {
      failClaim(a, error);
      throw error;
    });
    assert.equal(got, `a:${outcome} b:FAILED`);
  });
}

test('admit causes only the refusals that pass', async () => {
  const [full, oversized] = ['QUEUE_FULL', 'NEVER_GRANTABLE'].map((reason) => ({ status: 'SHED', reason }));
  const unknown = { status: 'ERROR', error: { reason: 'UNKNOWN_TENANT', message: 'no such tenant' } };
  /** The first part has one refused job, and the second fails as a whole. */
  async function inParts(first, code) {
    const jobs = Array(1001).fill({ entry: {} });
    const { results, failure } = await sendInParts(jobs, async (part) => {
      if (part.length === 1) throw new RpcError(code, 'failed');
      return { results: part.map((_, i) => (i ? { status: 'SCHEDULED' } : first)) };
    });
    return new ScheduleError(results, [], failure);
  }
  const passing = [new ShedError(full), new ScheduleError([full]), await inParts(full, 'UNAVAILABLE')];
  const lasting = [
    new ShedError(oversized), new ScheduleError([full, oversized]), new ScheduleError([unknown]),
    await inParts(oversized, 'UNAVAILABLE'), await inParts(full, 'NOT_FOUND'),
  ];
  assert.deepEqual([passing.map(causedByAdmit), lasting.map(causedByAdmit)], [Array(3).fill(true), Array(5).fill(false)]);
});
