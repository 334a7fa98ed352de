// The last fifteen minutes of lane and adaptive limit history, from the node's own history and from the UI's polls.

const longest = 900; // seconds
const step = 5; // seconds between stored samples
const most = 100; // the most pools to keep history for
const pools = new Map();

const numbers = (lanes) => Object.fromEntries((lanes ?? []).map((l) => [l.lane, { depth: Number(l.depth ?? 0), active: Number(l.active ?? 0), wait: parseFloat(l.oldest_age ?? 0) }]));
const limits = (all) => new Map((all ?? []).map((l) => [l.bucket, { limit: Number(l.limit), used: Number(l.used ?? 0) }]));
const limitSample = (b) => ({ bucket: b.bucket, limit: b.adaptive.limit, used: b.capacity - (b.level ?? 0) });

// remember stores one QueueHealth response as a sample for each of its first `most` pools. The newest sample is
// overwritten until the one before it is a step old.
export function remember(health, at) {
  for (const p of health.pools?.slice(0, most) ?? []) {
    const past = pools.get(p.pool) ?? [];
    if (past.length > 1 && at - past[past.length - 2].at < step * 1000) past.pop();
    past.push({ at, lanes: numbers(p.lanes), limits: limits(p.buckets?.filter((b) => b.adaptive).map(limitSample)) });
    while (past[0].at < at - longest * 1000) past.shift();
    pools.set(p.pool, past);
  }
  for (const name of pools.keys()) if (!health.pools?.some((p) => p.pool === name)) pools.delete(name);
}

// recall prepends the node's history of a pool to the samples that the UI has collected itself.
export function recall(pool, samples, now) {
  const seen = pools.get(pool) ?? [];
  const before = samples.map((s) => ({ at: now - parseFloat(s.ago) * 1000, lanes: numbers(s.lanes), limits: limits(s.limits) }));
  pools.set(pool, [...before.filter((s) => seen.length === 0 || s.at < seen[0].at), ...seen]);
}

// past returns one lane's samples of its last `seconds`, oldest first, with times in Unix seconds.
export const past = (pool, lane, seconds) => recent(pool, seconds, (s) => s.lanes[lane]);

// pastPermits is like past, but has only the number of permits, as `active`. Without a lane, it is that of the pool.
export const pastPermits = (pool, seconds, lane) => lane ? past(pool, lane, seconds)
  : recent(pool, seconds, (s) => ({ active: Object.values(s.lanes).reduce((n, l) => n + l.active, 0) }));

// pastLimits is like past, for the limit of an adaptive bucket.
export const pastLimits = (pool, bucket, seconds) => recent(pool, seconds, (s) => s.limits.get(bucket));

function recent(pool, seconds, pick) {
  const samples = pools.get(pool) ?? [];
  return samples.filter((s) => pick(s) && s.at >= samples.at(-1).at - seconds * 1000).map((s) => ({ time: s.at / 1000, ...pick(s) }));
}
