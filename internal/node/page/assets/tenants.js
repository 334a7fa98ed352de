// The list of a pool's tenants, with each one's plan, limits, use and waiting work.

import { read } from "./api.js";
import { bar, h, table } from "./dom.js";
import { amount, count, number } from "./words.js";
import { here, inPool } from "./route.js";
import { permits, tenantLink } from "./shares.js";
import { pausedTag } from "./quota.js";
import { ownNumbers, ownTag } from "./settings.js";

// readTenants fills a page. A filtered call examines 10,000 tenants at most, so this goes on while the search is `wanted`.
// A page that took one call is cheap enough to be `live`.
export async function readTenants({ pool, search, plan, page }, size, wanted) {
  const tenants = [];
  let page_token = page, calls = 0;
  do {
    const response = await read("StatusService/ListTenants", { pool, search, plan, page_size: size - tenants.length, page_token });
    tenants.push(...response.tenants ?? []);
    page_token = response.next_page_token;
    calls++;
  } while (page_token && tenants.length < size && wanted());
  return { tenants, next_page_token: page_token, live: calls === 1 };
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
  { name: "jobs", class: "n", cell: (t) => number(t.entries) ? h("a", { class: "link quiet", href: inPool("queued", { tenant: t.share.id }) }, count(t.entries)) : "0" },
];

// otherOwn marks the tenant's own settings that have no column.
const otherOwn = ({ own }) => Object.entries({ weight: "weight", preferred_active: "entitlement", lane: "lane", lane_max_active: "lane limits" })
  .map(([key, label]) => own?.[key] !== undefined && ownTag(" " + label));

function used(b, own) {
  const capacity = number(b.capacity), spent = capacity - number(b.level), words = [amount(b, spent), " of " + amount(b, capacity)];
  return h("li", { "data-key": b.bucket },
    h("span", {}, b.bucket, ownNumbers(own, b.bucket).length > 0 && ownTag(), pausedTag(b)),
    !b.blocked && [h("span", { class: "n" }, words[0], h("small", {}, words[1])),
      bar(spent, capacity, words.join("") + " used", undefined, spent >= capacity ? "bad" : spent >= capacity * 0.8 ? "over" : "")]);
}
