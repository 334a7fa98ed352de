import { check, checkOptions, is } from './check';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import { type TenantId, tenantId } from './tenant';
import { sleep } from './time';

export interface DeleteTenantOptions {
  /** Also delete the tenant's rows of the usage ledger. */
  deleteUsage?: boolean;
  /** Only count the rows. */
  dryRun?: boolean;
  /** Waits until the deletion is finished. Never set it in one of the tenant's own jobs or requests, whose end it waits for. */
  wait?: boolean;
}

/** What one pool holds of a tenant. */
export interface TenantData {
  pool: string;
  /** By table, such as 'jobs' or 'events'. */
  rows: Record<string, number>;
  /** The live permits, whose end a deletion waits for. */
  running: number;
  /** The policy has an override for the tenant, which a deletion leaves. */
  inPolicy: boolean;
}

export async function deleteTenant(cluster: Cluster, pool: string, tenant: TenantId, options: DeleteTenantOptions): Promise<TenantData[]> {
  check('pool', pool, is.string);
  check('tenant', tenant, tenantId);
  checkOptions(options, { deleteUsage: is.boolean, dryRun: is.boolean, wait: is.boolean });
  const { deleteUsage, dryRun, wait } = options;
  const request = { pool: pool === '*' ? '' : pool, allPools: pool === '*', tenant: String(tenant), deleteUsage };
  const [first] = await cluster.call('DeleteTenant', { ...request, dryRun }).catch((error: unknown) => {
    if (!(error instanceof RpcError && error.code === 'UNIMPLEMENTED')) throw error;
    throw new RpcError(error.code, "a sidecar cannot delete a tenant; connect to the cluster's nodes");
  });
  for (let latest = first, pauseMs = 20; wait && !dryRun && latest.deleting; pauseMs = Math.min(2 * pauseMs, 1000)) {
    await sleep(pauseMs);
    [latest] = await cluster.call('DeleteTenant', { ...request, dryRun: true });
  }
  return first.pools.map(({ pool, rows, running, inPolicy }) => ({ pool, rows, running, inPolicy }));
}
