// How the lanes stood in the last fifteen minutes, as far as the node remembers them,
// and since the page was opened.

const longest = 900; // seconds
const step = 5; // seconds between two looks that are kept
const most = 100; // pools that are remembered
const pools = new Map();

const numbers = (lanes) => Object.fromEntries((lanes ?? []).map((l) => [l.lane, { depth: Number(l.depth ?? 0), active: Number(l.active ?? 0), wait: parseFloat(l.oldest_age ?? 0) }]));
const limits = (all) => new Map((all ?? []).map((l) => [l.bucket, { limit: Number(l.limit), used: Number(l.used ?? 0) }]));
const limitSample = (b) => ({ bucket: b.bucket, limit: b.adaptive.limit, used: b.capacity - (b.level ?? 0) });

// remember keeps one picture of all pools. Of the looks within one step the last is kept.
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

// recall puts what the node remembers of a pool before what the page has seen itself.
export function recall(pool, samples, now) {
  const seen = pools.get(pool) ?? [];
  const before = samples.map((s) => ({ at: now - parseFloat(s.ago) * 1000, lanes: numbers(s.lanes), limits: limits(s.limits) }));
  pools.set(pool, [...before.filter((s) => seen.length === 0 || s.at < seen[0].at), ...seen]);
}

// past returns one lane's samples of its last `seconds`, oldest first, with times in Unix seconds.
export const past = (pool, lane, seconds) => recent(pool, seconds, (s) => s.lanes[lane]);

// pastLimits is past for an adaptive bucket.
export const pastLimits = (pool, bucket, seconds) => recent(pool, seconds, (s) => s.limits.get(bucket));

function recent(pool, seconds, pick) {
  const samples = pools.get(pool) ?? [];
  return samples.filter((s) => pick(s) && s.at >= samples.at(-1).at - seconds * 1000).map((s) => ({ time: s.at / 1000, ...pick(s) }));
}
