// What differs for a user who may read only some tenants, and so nothing about a whole pool.

import { readFirst, tenantScope } from "./api.js";

const ownViews = new Set(["tenants", "queued", "running", "dead", "finished", "groups", "permits", "usage", "job", "search"]);

export const mayView = (view) => !tenantScope() || ownViews.has(view);

// readScope takes the place of QueueHealth. Its pools have only a name.
export async function readScope() {
  const { pools, tenants: [tenant] } = tenantScope();
  const { log_index } = pools.length > 0 ? await readFirst("StatusService/TopShed", { pool: pools[0], tenant, n: 1 }) : {};
  return { log_index, pools: pools.map((pool) => ({ pool })) };
}

// routeInScope replaces a view that the user may not read. With several tenants in scope, the API needs one to be named,
// so a list starts with the first. A search asks for each in turn.
export function routeInScope(route) {
  if (!mayView(route.view)) return { ...route, view: "tenants" };
  const tenants = tenantScope()?.tenants ?? [];
  return tenants.length > 1 && !["tenants", "search"].includes(route.view) && !route.tenant ? { ...route, tenant: tenants[0] } : route;
}
