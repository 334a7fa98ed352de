import { check, checkOptions, is, required, type Rule } from './check';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import type { BucketHealth, BucketOverride, Tenant } from './generated';
import { type TenantId, tenantId } from './tenant';

/** One of a tenant's own buckets. With `money`, the amounts are millionths of a currency unit. */
export interface BucketQuota {
  /** The limit. */
  capacity: number;
  /** Never negative. */
  remaining: number;
  /** The end of the window, or when the bucket is full. Null if it is blocked, or time does not refill it. */
  resetsAt: Date | null;
  /** The calendar window, if it has one. */
  window: 'MINUTE' | 'HOUR' | 'DAY' | 'WEEK' | 'MONTH' | null;
  /** Tokens added in each period. */
  refill: number | null;
  /** The refill period or, without `refill`, the span of a sliding bucket. */
  periodMs: number | null;
  blocked: boolean;
  money: boolean;
}

/** A tenant's limits in force, and what is left of them. */
export interface Quota {
  plan: string | null;
  /** Null if there is no cap. */
  maxActive: number | null;
  /** The tenant's live permits that hold a slot. */
  active: number;
  paused: boolean;
  /** The pool's TENANT buckets by name. */
  buckets: Record<string, BucketQuota>;
}

/** A tenant's overrides for a bucket, named as in the policy. For an amount of money, use `money()`. */
export interface BucketSettings {
  capacity?: number;
  refill?: number;
  periodMs?: number;
  /** Only `clear` lifts a block. */
  blocked?: boolean;
}

export interface QuotaOptions {
  /** One of the pool's plans. */
  plan?: string;
  maxActive?: number;
  buckets?: Record<string, BucketSettings>;
  /** Settings to remove first. */
  clear?: ('plan' | 'maxActive' | `buckets.${string}`)[];
}

/** A tenant's billing period in a one_shot TENANT bucket. */
export interface BillingPeriod {
  bucket: string;
  /** When the period began, exactly the same in every call for it. */
  start: Date;
  /** The total of the period's top-ups. For an amount of money, use `money()`. */
  topUp?: number;
  /** The part of `topUp` that you have refunded, as a total. */
  refunded?: number;
}

const planName: Rule = { expected: "a plan's name; for the default plan, pass clear: ['plan']", test: (v) => typeof v === 'string' && v !== '' };
const settingNames: Rule = {
  expected: "an array of 'plan', 'maxActive' or 'buckets.NAME'",
  test: (v) => is.strings.test(v) && (v as string[]).every((name) => /^(plan|maxActive|buckets\..+)$/.test(name)),
};

export async function getQuota(cluster: Cluster, pool: string, tenant: TenantId): Promise<Quota> {
  check('pool', pool, is.string);
  check('tenant', tenant, tenantId);
  const [response] = await cluster.call('GetTenant', { pool, tenant: String(tenant) });
  const { share, active, paused, buckets } = response.tenant!;
  return {
    plan: share!.plan || null, maxActive: share!.maxActive ?? null, active, paused,
    buckets: Object.fromEntries(buckets.map((health) => [health.bucket, toBucket(health, share!.buckets[health.bucket])])),
  };
}

function toBucket({ capacity, level, resetsAt, window, blocked, money }: BucketHealth, settings?: BucketOverride): BucketQuota {
  return {
    capacity, remaining: blocked ? 0 : Math.max(level, 0), resetsAt: resetsAt ?? null, window: window === 'UNSPECIFIED' ? null : window,
    refill: settings?.refill || null, periodMs: settings?.periodMs || null, blocked, money,
  };
}

export async function setQuota(cluster: Cluster, pool: string, tenant: TenantId, options: QuotaOptions): Promise<void> {
  check('pool', pool, is.string);
  check('tenant', tenant, tenantId);
  checkOptions(options, { plan: planName, maxActive: is.cost, buckets: is.object, clear: settingNames });
  const { plan, maxActive, buckets = {} } = options;
  for (const [name, settings] of Object.entries(buckets)) checkBucket(name, settings);
  const clear: string[] = options.clear?.map((name) => (name === 'maxActive' ? 'max_active' : name)) ?? [];
  const settings = { id: String(tenant), plan, maxActive, buckets } as Tenant;
  await cluster.call('UpdateTenant', { pool, tenant: settings, clear }).catch(explainSidecar('set a quota'));
}

export async function setBillingPeriod(cluster: Cluster, pool: string, tenant: TenantId, period: BillingPeriod): Promise<void> {
  check('pool', pool, is.string);
  check('tenant', tenant, tenantId);
  checkOptions(period, { bucket: required(is.string), start: required(is.date), topUp: is.cost, refunded: is.cost });
  await cluster.call('SetBillingPeriod', { pool, tenant: String(tenant), ...period }).catch(explainSidecar('set a billing period'));
}

function checkBucket(name: string, settings: BucketSettings): void {
  check(`buckets.${name}`, settings, is.object);
  checkOptions(settings, { capacity: is.cost, refill: is.cost, periodMs: is.ms, blocked: is.boolean });
  if (Object.values(settings).every((value) => value === undefined || value === false)) {
    throw new TypeError(`buckets.${name} sets nothing; to unblock or reset it, pass clear: ['buckets.${name}']`);
  }
}

/** Returns an error handler that explains UNIMPLEMENTED, which comes from a sidecar. */
function explainSidecar(action: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof RpcError && error.code === 'UNIMPLEMENTED')) throw error;
    throw new RpcError(error.code, `a sidecar cannot ${action}; connect to the cluster's nodes`);
  };
}
