import { read } from "./api.js";
import { isCurrent } from "./fresh.js";
import { h, become, table } from "./dom.js";
import { count, number, reason, because, short } from "./words.js";
import { clears } from "./clears.js";
import { counts, periods } from "./traffic.js";
import { mainReason } from "./shares.js";
import { gauge } from "./quota.js";
import { go, here, inPool } from "./route.js";
import { ahead, limitTable, owed } from "./limits.js";
import { pauseButton } from "./actions.js";
import { deleteButton } from "./delete.js";
import { groupTable, readGroups } from "./groups.js";
import { creditButton, enrolButton, settingsPart } from "./settings.js";
import { text, withButtons } from "./rows.js";

const dialog = document.getElementById("tenant"), content = dialog.appendChild(h("div"));
let open = null;

// showTenant opens the dialog for the tenant that the URL names, or closes it. The dialog shows the tenant's settings and, for
// each lane that it can use, every limit that applies, what would clear it, and when.
export function showTenant({ show: name, show_lane: first }, pool, policy) {
  if (!name || !pool) {
    open = null;
    dialog.close();
  } else if (open?.pool === pool.pool && open.name === name) {
    open.policy = policy;
    show();
  } else {
    const lanes = (pool.lanes ?? []).map((l) => l.lane).sort((a, b) => (b === first) - (a === first));
    open = { pool: pool.pool, name, policy, lanes, status: null, whys: [], failure: "" };
    content.replaceChildren();
    show();
    dialog.showModal();
    refreshTenant();
  }
}

dialog.onclose = () => { if (open && !dialog.open) go(here({ show: "", show_lane: "" })); };
dialog.onclick = (event) => { if (event.target === dialog) dialog.close(); };

// refreshTenant reloads the tenant dialog, if it is open.
export async function refreshTenant() {
  const at = open;
  if (!at) return;
  try {
    const { pool, name: tenant } = at;
    const status = (await read("StatusService/GetTenant", { pool, tenant })).tenant;
    const { traffic, tenants: [{ held = [] } = {}] = [] } = await read("StatusService/TopShed", { pool, tenant, long_window: true });
    at.groups = await readGroups({ pool, tenant }, 10);
    // A user with a tenant scope cannot list the pool's lanes.
    Object.assign(at, { status, traffic, lanes: [...new Set([...at.lanes, ...held.map((row) => row.lane), status.share.lane])] });
    at.whys = (await Promise.all(at.lanes.map((lane) => explainLane(at, lane)))).flat();
    Object.assign(at, { failure: "", refused: false });
  } catch (failure) {
    Object.assign(at, { failure: failure.message, refused: failure.reason === "UNKNOWN_TENANT" });
  }
  if (open === at) show();
}

// explainLane explains each category of a lane that queues apart, and the rest of the lane, with the blocked ones first.
async function explainLane({ pool, name: tenant, policy, status }, lane) {
  const explain = async (category) => ({ ...(await read("StatusService/Explain", { pool, tenant, lane, category })).explanation, category });
  const rest = await explain(), apart = rest.categories ?? [];
  const used = rest.waiting || !policy || lane === status.share.lane || Object.entries(policy.categories ?? {}).some(([c, l]) => l === lane && !apart.includes(c));
  return [...used ? [rest] : [], ...await Promise.all(apart.map(explain))].sort((a, b) => Boolean(b.shed) - Boolean(a.shed));
}

function show() {
  become(content, h("div", {},
    h("div", { class: "dialog-head" }, h("h2", { id: "tenant-name" }, open.name, h("small", {}, " in " + open.pool)),
      h("button", { type: "button", class: "chip", "aria-label": "Close", onclick: () => dialog.close() }, "Close")),
    open.failure && h("p", { class: "trouble", role: "alert" }, open.failure),
    !open.status && !open.failure && h("p", { class: "none", role: "status", "data-key": "loading" }, "Loading…"),
    open.refused && h("div", { class: "buttons why", "data-key": "enrol" }, enrolButton(open.pool, open.name, open.policy), deleteButton(open.pool, open.name)),
    // Unless the pool refuses unknown tenants, GetTenant succeeds for an unknown ID, with the settings that a new tenant would get.
    open.status && !open.refused && (open.status.unknown && !open.traffic?.tenants ? unknown() : known())));
}

const settings = () => settingsPart(open.pool, open.status, open.policy, open.lanes);

const unknown = () => [
  h("p", { "data-key": "unknown" }, "This pool has no tenant with this ID, or has forgotten it while it was idle. It would start with the settings below. ",
    h("a", { class: "link", href: inPool("search", { key: open.name }) }, "Search for a job with this key")),
  h("div", { class: "buttons", "data-key": "pause" }, pauseButton(open.pool, { tenant: open.name }, false), deleteButton(open.pool, open.name)),
  settings(),
];

const known = () => [
  standing(open.status),
  open.groups.groups && progress(open.groups),
  open.status.paused_groups && otherPausedGroups(open.status, open.groups.groups ?? []),
  open.status.buckets && h("section", { "data-key": "quota", class: "why" }, h("h3", {}, "Quota used", h("small", {}, "tokens or money")),
    h("ul", { class: "gauges" }, open.status.buckets.map((b) => gauge(b, open.policy, { tenant: open.status, button: creditButton(open.pool, open.name, b) })))),
  settings(),
  open.traffic && recent(open.traffic.tenants?.[0]),
  open.whys.map(explained),
];

function standing(t) {
  const s = t.share, source = { DEFAULT: "the policy’s defaults", POLICY: "the policy’s override", PUT: "a runtime override" };
  const cap = s.max_active === undefined ? "no cap" : "of " + count(s.max_active);
  return h("div", { "data-key": "standing", class: "standing" },
    h("dl", {},
      h("div", {}, h("dt", {}, "permits"), h("dd", { "data-field": "active" }, count(t.active), h("small", {}, " " + cap))),
      h("div", {}, h("dt", {}, "callers waiting"), h("dd", {}, count(t.waiting))),
      h("div", {}, h("dt", {}, "jobs"), h("dd", {}, count(t.entries))),
      number(t.debt) > 0 && h("div", {}, h("dt", {}, "over cap by"), h("dd", { class: "bad" }, count(t.debt)))),
    h("p", {}, t.paused && h("span", { class: "tag bad" }, "paused"), "Settings come from ", s.plan && ["plan ", h("b", {}, s.plan), " and "], source[short(t.source, "SOURCE_")] ?? "an unknown source", "."),
    h("div", { class: "buttons" }, number(t.entries) > 0 && h("a", { class: "chip", href: inPool("search", { tenant: open.name }) }, "See its jobs"),
      pauseButton(open.pool, { tenant: open.name }, t.paused), deleteButton(open.pool, open.name)));
}

const progress = ({ groups, next_page_token: more }) => h("section", { "data-key": "progress", class: "why" }, h("h3", {}, "Groups"),
  groupTable(open.pool, open.name, groups),
  more && h("p", { class: "note" }, h("a", { class: "link", href: inPool("groups", { tenant: open.name }) }, "All groups")));

// otherPausedGroups lists the paused groups that have no jobs, or come after the groups that are shown.
function otherPausedGroups({ paused_groups: groups, more_paused_groups: more }, shown) {
  const rows = groups.filter(({ group }) => !shown.some(({ name }) => name === group)).map(({ tenant, group, queued }) =>
    ({ key: group, cells: [text(group), count(queued)], buttons: [pauseButton(open.pool, { group: { tenant, group } }, true)] }));
  return (rows.length > 0 || more) && h("section", { "data-key": "groups", class: "why" }, h("h3", {}, shown.length > 0 ? "Other paused groups" : "Paused groups"),
    withButtons("Paused groups", [{ name: "group" }, { name: "queued jobs", class: "n" }], rows),
    more && h("p", { class: "note" }, `And ${count(more)} more. To see all, use admitctl group list.`));
}

function recent(traffic) {
  const rows = Object.values(periods).map((period) => {
    const c = counts(traffic, period), atLeast = c.maxError > 0 ? "≥ " : "";
    return { key: period.field, cells: ["last " + period.name, atLeast + count(c.granted), atLeast + count(c.refused), mainReason(c)] };
  });
  return h("section", { "data-key": "traffic", class: "why" }, h("h3", {}, "Traffic"),
    table("Traffic", [{ name: "period" }, { name: "granted", class: "n" }, { name: "refused", class: "n" }, { name: "main reason" }],
      traffic ? rows : [], "No recent calls are counted for this tenant."));
}

// explained shows which limits block the tenant's waiting work or, if it has none, one more request.
function explained(e) {
  const id = [e.lane, e.category].filter(Boolean).join(" "), subject = e.waiting ? "Its next waiting work" : "A new request of cost 1";
  const shed = e.shed, held = shed ? reason(shed.reason) : e.paused_group && "group paused";
  const free = !isCurrent() ? " was not blocked when this data was current." : e.waiting ? " is not blocked by any limit." : " would be admitted now.";
  return h("section", { "data-key": "why " + id, "data-why": id, class: "why" },
    h("h3", {}, "Lane ", e.lane, e.category ? ", category " + e.category : e.categories && ", other categories", held ? h("span", { class: "tag warn" }, held) : isCurrent() && h("span", { class: "tag good" }, "available")),
    e.paused_group && h("p", {}, "Due jobs of group ", h("b", {}, text(e.paused_group)), " wait until it is resumed."),
    h("p", {}, subject, shed ? ` is blocked. ${because(shed.reason)} ${clears(e)}` : free, " ", owed(e), ahead(e)),
    limitTable("Limits in lane " + id, e));
}
