// Whose limit refused a call: the tenant's own, or one that all tenants share.

import { number, reason } from "./words.js";

const sharedReasons = new Set(["POOL_RATE", "POOL_CAP", "RECLAIM_WAIT"]);

// sharedIn returns a function that reports whether other tenants' usage can have caused a refusal or a wait. EXHAUSTED and
// PROVIDER_PAUSED can come from a pool's bucket or a tenant's, so they are judged by the pool's buckets. A KEY reason counts as shared
// if every bucket that can give it has all_tenants.
export function sharedIn(pool, policy) {
  const oneShot = (scope) => policy?.buckets?.filter((b) => b.one_shot && b.scope === scope).map((b) => b.name);
  const spent = (b) => number(b.level) <= 0 && (oneShot("POOL")?.includes(b.bucket) ?? true);
  const keyed = policy?.buckets?.filter((b) => b.scope === "KEY") ?? [], allShared = (list) => list.length > 0 && list.every((b) => b.all_tenants);
  const rates = allShared(keyed.filter((b) => !b.concurrent)), caps = allShared(keyed.filter((b) => b.concurrent));
  const ambiguous = {
    EXHAUSTED: oneShot("TENANT")?.length === 0 || pool.buckets?.some(spent), PROVIDER_PAUSED: pool.buckets || allShared(keyed),
    KEY_RATE: rates, KEY_CAP: caps, KEY_PAUSED: caps,
  };
  return (refusal) => sharedReasons.has(reason(refusal.reason)) || Boolean(ambiguous[reason(refusal.reason)]);
}

const ownLimits = {
  EXHAUSTED: "its own spent quota", TENANT_RATE: "its own rate limit or quota",
  TENANT_CAP: "its own concurrency limit", LANE_CAP: "its own concurrency limit",
};

// ownCause describes the main reason for a tenant's refusals. Call it only if that reason is not a shared limit.
export function ownCause({ refusals: [main], status }) {
  const name = reason(main.reason);
  const spent = name === "TENANT_RATE" && status?.buckets?.find((b) => b.window && b.window !== "MINUTE" && number(b.level) <= 0);
  return spent ? `its own spent quota “${spent.bucket}”` : ownLimits[name] ?? name;
}
