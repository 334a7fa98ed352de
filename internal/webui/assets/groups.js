// The progress of a tenant's groups. The server keeps these counts, so they are cheap enough to refresh automatically.

import { read } from "./api.js";
import { h } from "./dom.js";
import { count, number } from "./words.js";
import { inPool } from "./route.js";
import { pauseButton } from "./actions.js";
import { text, withButtons } from "./rows.js";

export async function readGroups({ pool, tenant, group, page }, page_size) {
  if (!tenant) return { failure: "Enter a tenant to see its groups." };
  return { ...await read("DueWorkService/ListGroups", { pool, tenant, group, page_size, page_token: page }), live: true };
}

export function groupTable(pool, tenant, groups, none) {
  const jobs = (view, group, n) => number(n) > 0 ? h("a", { class: "link", href: inPool(view, { tenant, group }) }, count(n)) : "0";
  const rows = groups.map(({ name, queued, running, dead, paused }) => ({
    key: name,
    cells: [[text(name), paused && [" ", h("span", { class: "tag warn" }, "paused")]], jobs("queued", name, queued), jobs("running", name, running), jobs("dead", name, dead)],
    buttons: [pauseButton(pool, { group: { tenant, group: name } }, paused)],
  }));
  return withButtons("Groups", [{ name: "group" }, ...["queued", "running", "dead"].map((name) => ({ name, class: "n" }))], rows, none);
}
