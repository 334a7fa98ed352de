// Pages of jobs, permits and tenants. A page can cost the server a scan of the pool, so it is read on demand,
// unless its reader marks the result as `live`, which refreshes it automatically.

import { may, read, readTime, tenantScope } from "./api.js";
import { h, part } from "./dom.js";
import { clock } from "./words.js";
import { go, here, inPool } from "./route.js";
import { redriveAllButtons } from "./actions.js";
import { finishedTable, notRecorded, reach, readFinished, scanFinished } from "./finished.js";
import { groupTable, readGroups } from "./groups.js";
import { jobTable, permitTable, stateOf } from "./rows.js";
import { planNames } from "./settings.js";
import { readTenants, tenantTable } from "./tenants.js";
import { readWorkers, workerTable } from "./workers.js";

const page_size = 50;
const previous = new Map(); // maps a page token to the previous page's, since the API pages forward only

const deadFilter = ({ tenant, lane, group, key, exact_key, code }) => ({ tenant, lane, group, key_prefix: key, exact_key, failure_code: code });
const readDead = (r) => read("DueWorkService/ListDead", { pool: r.pool, filter: deadFilter(r), page_size, page_token: r.page });
const readEntries = (r, state) => read("DueWorkService/ListEntries", {
  pool: r.pool, tenant: r.tenant, lane: r.lane, group: r.group, key_prefix: r.key, exact_key: r.exact_key, retrying: r.retrying ? true : undefined,
  failure_code: r.code, state, page_size, page_token: r.page,
});

async function readRunning(route) {
  const page = await readEntries(route, "ENTRY_STATE_CLAIMED");
  return { ...page, entries: page.entries?.map((e) => ({ ...e, seen_at: readTime() * 1000 })) };
}

const jobs = (...columns) => (pool, title, found, none) => jobTable(pool, title, columns, found.entries ?? [], none);

export const lists = new Map(Object.entries({
  tenants: {
    title: "Tenants", order: "by ID", filters: ["search", "plan"], read: (r, wanted) => readTenants(r, page_size, wanted),
    table: (_pool, _title, found, none, route) => tenantTable(found, route, none),
  },
  queued: {
    title: "Queued jobs", order: "by due time", filters: ["key", "tenant", "lane", "group", "retrying", "code"], read: (r) => readEntries(r, "ENTRY_STATE_QUEUED"),
    table: jobs("key", "tenant", "lane", "due", "attempts", "lock key", "failure code"),
  },
  running: {
    title: "Running jobs", order: "by due time", filters: ["key", "tenant", "lane", "group"], read: readRunning,
    table: jobs("key", "tenant", "lane", "due", "running for", "attempts", "lock key", "worker"),
  },
  dead: {
    title: "Dead jobs", order: "by tenant and key", filters: ["key", "tenant", "lane", "group", "code"], read: readDead,
    table: jobs("key", "tenant", "lane", "died", "outcome", "failure code", "worker"),
  },
  finished: {
    title: "Finished jobs", order: "newest first", filters: ["job", "key", "tenant"],
    read: (r, wanted) => scanFinished({ pool: r.pool, tenant: r.tenant, key: r.job, key_prefix: r.key, page_size, page_token: r.page }, wanted),
    table: (_, title, found, none, route) => !found.recorded ? h("p", { class: "none" }, notRecorded())
      : [finishedTable(title, found.jobs ?? [], none), route.tenant && route.job && !found.jobs?.length && h("p", { class: "note" }, reach(found))],
  },
  groups: {
    title: "Groups", order: "by name", filters: ["tenant", "group"], read: (r) => readGroups(r, page_size),
    table: (pool, _title, found, none, route) => groupTable(pool, route.tenant, found.groups ?? [], none),
  },
  workers: {
    title: "Workers", order: "by ID", filters: [], read: readWorkers,
    table: (_pool, _title, found, none) => workerTable(found, none),
  },
  permits: {
    title: "Permits", order: "oldest first", filters: ["tenant"],
    read: (r) => read("StatusService/ListPermits", { pool: r.pool, tenant: r.tenant, page_size, page_token: r.page }),
    table: (pool, title, found, none) => permitTable(pool, title, found.permits ?? [], none),
  },
  search: {
    title: "Jobs", order: "exact matches first", filters: ["key", "tenant"], read: searchScope,
    table: (pool, title, found, none, route) => [
      (found.entries.length > 0 || found.finished.length === 0) && jobTable(pool, title, ["key", "state", "tenant", "lane", "due", "attempts", "failure code"], found.entries, none),
      found.finished.length > 0 && [h("h4", {}, "Finished"), finishedTable("Finished jobs", found.finished)],
      found.entries.length + found.finished.length === 0 && found.records?.recorded && h("p", { class: "note" },
        route.tenant ? reach(found.records) : "The job may have ended and been forgotten. Name its tenant to see how far back the records go."),
    ],
  },
}));

// search finds jobs in any state by key prefix. "job-1" can be pages behind "job-100", so if there is more than one page, it also
// searches for the exact key.
async function search({ pool, tenant, key }, wanted) {
  const find = async (exact_key) => [await readEntries({ pool, tenant, key, exact_key }), await readDead({ pool, tenant, key, exact_key })];
  const entriesOf = (pages) => pages.flatMap((p) => p.entries ?? []);
  const pages = await find(), paged = pages.some((p) => p.next_page_token);
  const exact = entriesOf(paged && key ? await find(true) : pages).filter((e) => e.key === key);
  const records = key ? await readFinished({ pool, tenant, key }) : {};
  const ended = key ? await scanFinished({ pool, tenant, key_prefix: key, page_size }, wanted) : {};
  const entries = [...exact, ...entriesOf(pages).filter((e) => e.key !== key)];
  // A dead letter has a record too, and so has the previous run of a job that is queued again.
  const finished = [...records.jobs ?? [], ...(ended.jobs ?? []).filter((j) => j.key !== key)]
    .filter((j) => !entries.some((e) => e.tenant === j.tenant && e.key === j.key));
  // `more` names the lists to page through. It has only those that are known to have a match.
  const states = new Set(entries.map(stateOf));
  const views = { queued: states.has("QUEUED"), running: states.has("CLAIMED"), dead: states.has("DEAD"), finished: ended.jobs?.length > 0 };
  const more = (paged || ended.next_page_token) && Object.keys(views).filter((view) => views[view]);
  return { entries, more, finished, records };
}

// searchScope searches each of the user's tenants, if the route names none. `tenant` is the first that has more matches.
async function searchScope(route, wanted) {
  const results = [];
  for (const tenant of !route.tenant && tenantScope()?.tenants || [route.tenant]) {
    if (wanted()) results.push({ ...await search({ ...route, tenant }, wanted), tenant });
  }
  const entries = results.flatMap((r) => r.entries).sort((a, b) => (b.key === route.key) - (a.key === route.key));
  return { ...results.find((r) => r.more), entries, finished: results.flatMap((r) => r.finished), records: results[0]?.records };
}

export async function readList(route, _before, wanted) {
  const found = await lists.get(route.view).read(route, wanted);
  if (found.next_page_token) previous.set(found.next_page_token, route.page ?? "");
  return { ...found, at: readTime() };
}

export function listView(pool, { route, found, policies }, act) {
  const list = lists.get(route.view), filtered = list.filters.some((name) => route[name]);
  const none = route.page ? "This page is empty now." : `No ${list.title.toLowerCase()}${filtered ? " match" : ""}.`;
  return part("list", list.title, found?.at && `${found.order || list.order}, as of ${clock(found.at)}`,
    h("div", { class: "toolbar" }, list.filters.length > 0 && filters(pool, policies?.get(pool.pool), route, list.filters, act),
      h("span", { class: "buttons" }, route.view === "dead" && found?.entries && redriveAllButtons(pool.pool, deadFilter(route), found.entries, Boolean(route.page || found.next_page_token)),
        h("button", { type: "button", class: "chip", "data-key": "refresh", onclick: act.reload }, "Refresh"))),
    !found ? h("p", { class: "none" }, "Loading…") : found.failure ? h("p", { class: "trouble", role: "alert" }, found.failure) : list.table(pool.pool, list.title, found, none, route),
    found?.more && h("p", { class: "note" }, "More jobs match. Page through the ",
      found.more.map((view, i, all) => [i > 0 && (i < all.length - 1 ? ", " : " or "), h("a", { class: "link", href: inPool(view, { key: route.key, tenant: found.tenant }) }, view)]), " jobs."),
    pager(route.page, found?.next_page_token));
}

const labels = { job: "Key", key: "Key starts with", tenant: "Tenant", lane: "Lane", group: "Group", code: "Failure code", search: "ID contains", plan: "Plan", retrying: "Retrying" };

function filters(pool, policy, route, names, act) {
  // A user who may not read the policy gets a text field for the plan instead of a list.
  const choices = { retrying: ["yes"], lane: (pool.lanes ?? []).map((l) => l.lane), plan: may("PolicyService/GetPolicy") ? planNames(policy) : undefined };
  const field = (name, value = route[name] ?? "") => !choices[name] ? h("input", { name, value, autocomplete: "off", spellcheck: "false" })
    : h("select", { name, value }, [...new Set(["", ...choices[name], value])].map((choice) =>
      h("option", { "data-key": choice, value: choice, selected: choice === value }, choice || "all")));
  const onsubmit = (event) => {
    event.preventDefault();
    const url = inPool(route.view, Object.fromEntries([...new FormData(event.target)].map(([name, value]) => [name, value.trim()])));
    if (url === here()) act.reload();
    else go(url);
  };
  return h("form", { class: "filters", "data-key": `${pool.pool} ${route.view}`, onsubmit },
    names.filter((name) => route[name] || choices[name]?.length !== 0).map((name) => h("label", { "data-key": name }, labels[name], field(name))),
    h("button", { type: "submit", class: "chip", "data-key": "submit" }, "Filter"));
}

function pager(page, next) {
  const link = (label, token) => h("a", { class: "chip", "data-key": label, href: here({ page: token }) }, label);
  return h("nav", { class: "buttons pager", "data-key": "pager", "aria-label": "Pages" },
    page && link("First page", ""), previous.has(page) && link("Previous", previous.get(page)), next && link("Next", next));
}
