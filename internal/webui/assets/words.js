// Formats numbers, times and shed reasons for display.

// number parses a 64-bit integer from the API's JSON. A missing one is 0.
export const number = (v) => Number(v ?? 0);

const grouped = new Intl.NumberFormat("en");
export const count = (v) => grouped.format(number(v));
export const noun = (v, word) => number(v) === 1 ? word : word + "s";
export const plural = (v, word) => `${count(v)} ${noun(v, word)}`;
export const howOften = (v) => number(v) === 1 ? "once" : count(v) + " times in a row";

const threeDigits = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
export const compact = (v) => threeDigits.format(v);

// money formats millionths in currency units: with two decimals, or with two significant digits below one cent.
const currency = new Intl.NumberFormat("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 });
export const money = (v) => number(v) === 0 || Math.abs(v) >= 10000 ? currency.format(number(v) / 1e6) : String(Number((v / 1e6).toPrecision(2)));

// amount formats a quantity of a bucket, a limit or a budget, as money or as a count.
export const amount = (of, v) => of.money ? money(v) : count(v);

// rate and percent never round a nonzero value to 0, and percent never rounds a fraction up to 100%.
export const rate = (v) => v >= 10 ? count(Math.round(v)) : String(Number(v.toPrecision(2)));

export function percent(v) {
  if (v > 0 && v < 0.01) return "<1%";
  return Math.min(Math.round(v * 100), v < 1 ? 99 : 100) + "%";
}

// clock formats Unix seconds as the local time of day.
export const clock = (time, withSeconds = true) => new Date(time * 1000).toTimeString().slice(0, withSeconds ? 8 : 5);

// moment formats a timestamp, with its date unless that is today.
export function moment(timestamp) {
  const date = new Date(timestamp), today = date.toDateString() === new Date().toDateString();
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
  return (today ? "" : date.toLocaleDateString("en", { month: "short", day: "numeric", year }) + " ") + clock(date / 1000, today);
}

// An Envoy descriptor may have no tenant.
export const tenantName = (id) => id || "(no tenant)";

// seconds reads a duration, or null if it is absent.
export const seconds = (v) => v === undefined || v === null ? null : parseFloat(v);

// span formats a duration in at most two units, such as "3 min 20 s".
export function span(v) {
  const s = typeof v === "number" ? v : seconds(v);
  if (s === null) return "";
  if (s < 1) return Math.round(s * 1000) + " ms";
  if (s < 10) return (Math.floor(s * 10) / 10) + " s";
  if (s < 60) return Math.floor(s) + " s";
  if (s < 3600) return Math.floor(s / 60) + " min " + Math.floor(s % 60) + " s";
  if (s < 86400) return Math.floor(s / 3600) + " h " + Math.floor(s % 3600 / 60) + " min";
  return Math.floor(s / 86400) + " d " + Math.floor(s % 86400 / 3600) + " h";
}

// period is a span without a trailing zero, as in "every 1 min".
export const period = (v) => span(v).replace(/ 0 \w+$/, "");

// short strips the common prefix from an enum value's name.
export const short = (name, prefix) => (name ?? "").replace(prefix, "");
export const reason = (name) => short(name, "REASON_");

const why = {
  NEVER_GRANTABLE: "The cost exceeds the most this lane can ever be granted.",
  DUPLICATE: "The same job is already running or done.",
  PAUSED: "Paused by an operator.",
  BLOCKED: "A bucket is blocked by the policy.",
  EXHAUSTED: "A one-shot bucket is used up.",
  QUEUE_FULL: "The queue is full.",
  CARDINALITY: "The pool has reached its limit on distinct names.",
  BATCH_ONLY: "The lane takes whole batches only.",
  TENANT_CAP: "The tenant has reached its concurrency limit.",
  LANE_CAP: "The tenant has reached its concurrency limit for this lane.",
  NODE_CAP: "The node has reached its part of the tenant’s concurrency limit.",
  LOCK_BUSY: "A lock is held, or an earlier job or run has not ended.",
  TENANT_RATE: "The tenant’s bucket has too few tokens.",
  LANE_YIELD: "The lane is yielding to higher lanes.",
  PROVIDER_PAUSED: "The provider returned 429, calls for this key keep failing, or an operator paused the bucket.",
  POOL_CAP: "A concurrency limit of the pool is reached, or the rest is reserved for other work.",
  POOL_RATE: "The pool’s bucket has too few tokens.",
  RECLAIM_WAIT: "Free slots are reserved for tenants below their entitlement.",
  CYCLE_CAP: "The per-call limit was reached.",
  BATCH_FULL: "The requested batch size was reached.",
  KEY_RATE: "The bucket for this key has too few tokens.",
  KEY_CAP: "This key has reached its concurrency limit.",
  KEY_PAUSED: "A key is paused, because its calls were throttled or failed.",
  WORKER_WAIT: "No limit holds these jobs. They wait for a worker to claim them.",
  FAIR_SHARE: "What is left is reserved for tenants that used less.",
};
export const because = (name) => why[reason(name)] ?? "";
