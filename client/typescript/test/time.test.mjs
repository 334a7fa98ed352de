import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timeOrderedId } from '../dist/time.js';

test('IDs are unique and start with the time', (t) => {
  const clock = [35, 35, 36];
  t.mock.method(Date, 'now', () => clock.shift(), { times: 3 });
  const ids = Array.from({ length: 3 }, timeOrderedId);
  assert.deepEqual(ids.map((id) => id.split('-')[0]), ['z', 'z', '10']);
  assert.notEqual(ids[0], ids[1]);
});
