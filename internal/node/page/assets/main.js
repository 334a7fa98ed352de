import { readFirst, read, laneHistory, members, setToken, isStale } from "./api.js";
import { h, become } from "./dom.js";
import { span, count, number } from "./words.js";
import { remember, recall } from "./history.js";
import { view } from "./view.js";
import { periods } from "./traffic.js";
import { mostTenants } from "./shares.js";
import { readEvents } from "./events.js";
import { openTenant, refreshTenant } from "./tenant.js";

const beat = 1000; // how often the page asks, in ms
const slow = 3; // what changes slowly or costs more is asked for each so many beats
const cardsPerLook = 8; // other pools whose traffic one slow beat asks for

const seen = { pool: "", recalled: "", ...unseen(), members: null, traffic: new Map(), period: periods.minute, policies: null };
let nextCard = 0, policyRevision;
let beats = 0, failing = 0, heard = 0, locked = false, timer = 0, busy = false;

function unseen() {
  return { held: [], waiting: new Set(), tenants: null, permits: null, events: null, reason: "", find: "" };
}

// look asks for all that is shown, one after the other, and shows it.
async function look() {
  clearTimeout(timer);
  if (busy || locked || document.hidden) return;
  busy = true;
  try {
    seen.health = await readFirst("StatusService/QueueHealth");
    remember(seen.health, Date.now());
    const pools = seen.health.pools ?? [];
    if (!pools.some((p) => p.pool === seen.pool)) select(pools[0]?.pool ?? "");
    await lookCloser(beats++ % slow === 0 || isStale());
    failing = 0;
    heard = Date.now();
  } catch (failure) {
    trouble(failure);
  }
  busy = false;
  show();
  timer = setTimeout(look, beat);
}

async function lookCloser(closely) {
  const pool = seen.pool;
  if (!pool) return;
  if (seen.recalled !== pool) {
    recall(pool, (await laneHistory(pool)).samples ?? [], Date.now());
    seen.recalled = pool;
  }
  const request = { pool, n: mostTenants };
  const top = await read("StatusService/TopShed", { ...request, samples: true, long_window: seen.period === periods.long });
  // The reason filters the held tenants only, not the traffic.
  const held = seen.reason ? await read("StatusService/TopShed", { ...request, reason: seen.reason }) : top;
  seen.traffic.set(pool, top.traffic ?? null);
  if (pool === seen.pool) Object.assign(seen, { held: held.tenants ?? [], waiting: new Set(top.tenants?.map((t) => t.tenant)) });
  if (closely || !seen.tenants) {
    await readPolicy();
    const tenants = await read("StatusService/ListTenants", { pool, page_size: 1000 });
    const permits = await read("StatusService/ListPermits", { pool, page_size: 10 });
    const events = await readEvents(pool, seen.policies?.get(pool));
    if (pool === seen.pool) Object.assign(seen, { tenants, permits, events });
    seen.members = await members();
    await readCards();
  }
  await refreshTenant();
}

// readPolicy loads each revision once. The page works without it, for roles that may not read it.
async function readPolicy() {
  const revision = seen.health.policy_revision;
  if (revision === policyRevision) return;
  try {
    const { policy } = await read("PolicyService/GetPolicy");
    seen.policies = new Map(policy?.pools?.map((p) => [p.name, p]));
  } catch (failure) {
    if (failure.status !== 403) throw failure;
    seen.policies = null;
  }
  policyRevision = revision;
}

// readCards refreshes the traffic of the other pools in turn.
async function readCards() {
  const names = seen.health.pools.map((p) => p.pool), others = names.filter((name) => name !== seen.pool);
  for (const name of seen.traffic.keys()) if (!names.includes(name)) seen.traffic.delete(name);
  for (let i = 0; i < Math.min(others.length, cardsPerLook); i++) {
    const pool = others[nextCard++ % others.length];
    const top = await read("StatusService/TopShed", { pool, n: 1 }).catch(() => ({}));
    if (pool !== seen.pool) seen.traffic.set(pool, top.traffic ?? null);
  }
}

function trouble(failure) {
  // A token without access to QueueHealth can show nothing, so ask for another.
  const denied = failure.status === 403 && failure.fromAPI;
  if (failure.status === 401 || denied) {
    locked = true;
    policyRevision = undefined;
    if (denied) document.getElementById("login-error").textContent = "This token may not read whole pools. Use a reader token without a tenant scope.";
    document.getElementById("login").showModal();
    return;
  }
  failing ||= Date.now();
  seen.trouble = failure.status === undefined ? String(failure) : failure.message;
}

// select turns to a pool, and forgets what was of another.
function select(pool) {
  if (pool === seen.pool) return;
  Object.assign(seen, { pool, ...unseen() });
  if (pool && location.hash !== "#" + encodeURIComponent(pool)) history.replaceState(null, "", "#" + encodeURIComponent(pool));
}

const actions = {
  select(pool) { select(pool); show(); look(); },
  tenant: (name, lanes) => openTenant(seen.pool, name, lanes, seen.health, seen.policies?.get(seen.pool)),
  period(period) { seen.period = period; show(); look(); },
  onlyReason(name) { seen.reason = seen.reason === name ? "" : name; show(); look(); },
  find(text) { seen.find = text; show(); },
};

function show() {
  const alert = document.getElementById("trouble");
  const old = seen.health?.age;
  const told = failing ? `${seen.trouble} (failing for ${span((Date.now() - failing) / 1000)}). Showing stale data while retrying.`
    : isStale() ? `The cluster has no leader. Showing this node’s local state${old === undefined ? "" : ", last updated " + span(old) + " ago"}.` : "";
  alert.hidden = !told;
  if (alert.textContent !== told) alert.textContent = told;
  document.getElementById("now").replaceChildren(...now());
  if (seen.health) become(document.getElementById("main"), h("main", {}, view(seen, actions)));
}

// now is the line beside the name: which node answers, and how far the cluster is.
function now() {
  const health = seen.health ?? {};
  const live = !failing && !isStale() && heard > 0;
  const leader = seen.members?.leader_id, self = seen.members?.node_id;
  return [
    h("span", { class: "live " + (live ? "on" : "off") }, live ? "live" : "waiting"),
    self && h("span", {}, `node ${self}`, leader === self ? " (leader)" : ""),
    h("span", {}, `policy ${count(health.policy_revision)}`),
    h("span", { id: "index", "data-index": number(health.log_index) }, `log ${count(health.log_index)}`),
  ].filter(Boolean);
}

document.querySelector("#login form").onsubmit = () => {
  const field = document.getElementById("token");
  setToken(field.value);
  field.value = "";
  locked = false;
  document.getElementById("login-error").textContent = "The previous token was rejected.";
  look();
};
document.getElementById("login").oncancel = (event) => event.preventDefault();
document.onvisibilitychange = look;
onhashchange = () => actions.select(decodeURIComponent(location.hash.slice(1)));
seen.pool = decodeURIComponent(location.hash.slice(1));
look();
