// The header cases that all SDKs share. client/testdata/README.md describes them.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { describeLimits } from '../dist/gate/headers.js';

const { headers, cases } = JSON.parse(readFileSync(new URL('../../testdata/headers.json', import.meta.url), 'utf8'));

for (const [name, { buckets, blocking, want }] of Object.entries(cases)) {
  test(name, () => {
    const got = describeLimits(buckets, blocking);
    assert.deepEqual(headers.map((header) => got?.[header] ?? ''), want);
  });
}
