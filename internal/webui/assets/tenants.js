// The list of a pool's tenants, with each one's plan, limits, use and waiting work.

import { may, read, tenantScope } from "./api.js";
import { h, table } from "./dom.js";
import { count, number } from "./words.js";
import { here, inPool } from "./route.js";
import { permits, tenantLink } from "./shares.js";
import { pausedTag, usedOf } from "./quota.js";
import { ownNumbers, ownTag } from "./settings.js";

const mostBudgets = 1000; // the most budgets that ListBudgets returns
const callsAtOnce = 4;
const rankPrefix = "rank:"; // marks a page token that is a position among the ranked tenants

// rank returns the IDs of the tenants that are nearest to a quota, out of all tenants.
async function rank(pool) {
  const { budgets = [], total } = await read("UsageService/ListBudgets", { pool, limit: mostBudgets });
  const used = (b) => (number(b.spent) + number(b.reserved)) / number(b.capacity); // as the bars show it
  const ids = [...new Set(budgets.filter((b) => b.tenant).sort((a, b) => used(b) - used(a)).map((b) => b.tenant))];
  const which = number(total) > budgets.length ? `the ${count(ids.length)} nearest` : "nearest";
  return { ids, order: ids.length > 0 && which + " to a quota first, then by ID" };
}

async function readEach(pool, ids, wanted) {
  const readOne = (tenant) => read("StatusService/GetTenant", { pool, tenant }).catch((failure) => {
    if (failure.reason !== "UNKNOWN_TENANT") throw failure;
  });
  const responses = [];
  for (let i = 0; i < ids.length && wanted(); i += callsAtOnce) responses.push(...await Promise.all(ids.slice(i, i + callsAtOnce).map(readOne)));
  return responses.flatMap((r) => r?.tenant ?? []);
}

// readTenants fetches one page. Without a filter, the tenants nearest to a quota come first, and then the others by ID. A
// filtered call examines at most 10,000 tenants, so calls continue while `wanted` returns true. Ranking scans all tenants, so the
// result is `live` (refreshed automatically) only for a short list, or a page that took one call and no ranking.
export async function readTenants({ pool, search, plan, page = "" }, size, wanted) {
  if (tenantScope()) {
    const own = await readEach(pool, tenantScope().tenants.filter((id) => id.includes(search ?? "")).sort(), wanted);
    return { tenants: own.filter((t) => !plan || t.share.plan === plan), live: own.length <= size };
  }
  const ranks = !search && !plan && may("UsageService/ListBudgets");
  const { ids, order } = ranks ? await rank(pool) : { ids: [] };
  let page_token = page.startsWith(rankPrefix) ? "" : page, calls = 0;
  const from = page_token ? ids.length : number(page.slice(rankPrefix.length));
  const tenants = await readEach(pool, ids.slice(from, from + size), wanted);
  if (from + size <= ids.length) return { tenants, order, next_page_token: rankPrefix + (from + size) };
  do {
    // Ask for a full page: smaller calls would take too long to skip the ranked tenants. The page can then exceed `size`.
    const response = await read("StatusService/ListTenants", { pool, search, plan, page_size: ids.length ? size : size - tenants.length, page_token });
    tenants.push(...(response.tenants ?? []).filter((t) => !ids.includes(t.share.id)));
    page_token = response.next_page_token;
    calls++;
  } while (page_token && tenants.length < size && wanted());
  return { tenants, order, next_page_token: page_token, live: calls === 1 && !(ranks && (page || page_token)) };
}

export function tenantTable({ tenants }, { search, page }, none) {
  const shown = columns.filter((c) => !c.needs || tenants.some(c.needs));
  const rows = tenants.map((t) => ({ key: t.share.id, cells: shown.map((c) => c.cell(t)) }));
  return [
    h("div", { class: "tenants" }, table("Tenants", shown, rows, page ? "No more tenants." : none)),
    search && !tenants.some((t) => t.share.id === search) && h("p", { class: "note", "data-key": "exact" },
      "Idle tenants without settings of their own may not be listed. ", h("a", { class: "link", href: here({ show: search }) }, "Open “", h("bdi", {}, search), "”")),
  ];
}

const columns = [
  { name: "tenant", cell: (t) => h("span", {}, tenantLink(t.share.id), t.paused && h("span", { class: "tag bad" }, "paused"), otherOwn(t)) },
  { name: "plan", needs: (t) => t.share.plan, cell: (t) => t.share.plan ?? "–" },
  { name: "quota used", class: "quotas", needs: (t) => t.buckets, cell: (t) => h("ul", { class: "gauges" }, t.buckets.map((b) => used(b, t.own))) },
  { name: "permits", class: "n", cell: (t) => h("span", {}, permits(t), t.own?.max_active && [" ", ownTag()]) },
  { name: "callers waiting", class: "n", cell: (t) => h("span", { class: number(t.waiting) ? "warn" : null }, count(t.waiting)) },
  { name: "jobs", class: "n", cell: (t) => number(t.entries) ? h("a", { class: "link quiet", href: inPool("search", { tenant: t.share.id }) }, count(t.entries)) : "0" },
];

// otherOwn marks the tenant's own settings that have no column.
const otherOwn = ({ own }) => Object.entries({ weight: "weight", preferred_active: "entitlement", lane: "lane", lane_max_active: "lane limits" })
  .map(([key, label]) => own?.[key] !== undefined && ownTag(" " + label));

function used(b, own) {
  return h("li", { "data-key": b.bucket },
    h("span", {}, b.bucket, ownNumbers(own, b.bucket).length > 0 && ownTag(), pausedTag(b)),
    usedOf(b));
}
