import { readFirst, read, readPermissions, laneHistory, members, setToken, takeLinkToken, hasToken, needsAdminToken, isLeaderless, may, tenantScope } from "./api.js";
import { h, become } from "./dom.js";
import { liveness, markCurrent, markFailed, showFreshness } from "./fresh.js";
import { readScope, routeInScope } from "./scope.js";
import { readTenants } from "./tenants.js";
import { count, number } from "./words.js";
import { remember, recall } from "./history.js";
import { view } from "./view.js";
import { periods } from "./traffic.js";
import { mostTenants } from "./shares.js";
import { readEvents } from "./events.js";
import { showTenant, refreshTenant } from "./tenant.js";
import { current, href } from "./route.js";
import { lists, readList } from "./lists.js";
import { readJob } from "./job.js";
import { readUsage } from "./usage.js";
import { explainHeld } from "./clears.js";
import { dismiss } from "./actions.js";
import { checkForFinishedJobs, readUnpolled } from "./workers.js";

const beat = 1000; // the pause between polls, in ms
const slow = 3; // while there is a leader, slowly changing or expensive data is fetched once in this many polls
const patience = 4000; // ms that a poll may take before the page counts as stale
const cardsPerLook = 8; // how many other pools' traffic is fetched on each such poll

const login = document.getElementById("login"), loginError = document.getElementById("login-error");
const seen = { route: {}, found: null, pool: "", recalled: "", ...unseen(), members: null, traffic: new Map(), unpolled: new Map(), period: periods.minute, policies: null };
let nextCard = 0, policyRevision, loaded = "", loads = 0, loading = false;
let beats = 0, loadedStale = false, locked = false, timer = 0, busy = false;

function unseen() {
  return { held: [], backlog: [], tenants: null, permits: null, events: null, find: "", matches: null };
}

// look is one poll: it fetches the data that is due for a refresh, renders it, and schedules the next poll.
async function look() {
  clearTimeout(timer);
  if (busy || locked || document.hidden) return;
  busy = true;
  const overdue = setTimeout(() => {
    if (liveness() === "live") markFailed("This node is slow to respond");
    show();
  }, patience);
  try {
    const first = !seen.health, closely = beats++ % slow === 0 || first || isLeaderless();
    if (closely) await readPermissions();
    seen.health = await (tenantScope() ? readScope() : readFirst("StatusService/QueueHealth"));
    remember(seen.health, Date.now());
    follow();
    if (first || isLeaderless()) show(); // render early: the details take a dozen more calls, which are slow on a busy node
    if (!loaded) load();
    else if (loadedStale !== isLeaderless()) await load();
    else if (!loading && (seen.route.view === "job" || closely && seen.found?.live)) await load(seen.found);
    await (tenantScope() ? refreshTenant() : lookCloser(closely));
    if (!isLeaderless()) markCurrent();
    loginError.textContent = hasToken() && needsAdminToken() ? "The previous token was rejected." : "";
  } catch (failure) {
    trouble(failure);
  }
  clearTimeout(overdue);
  busy = false;
  show();
  timer = setTimeout(look, beat);
}

// contentOf returns the part of a route that selects the list, report or job. It omits the tenant dialog.
const contentOf = (route) => href({ ...route, show: "", show_lane: "" });

// mayPass reports whether a failed read can succeed later without a change to the request.
const mayPass = ({ status }) => status === 0 || status === 429 || status >= 500;

// load reads the current list, report or job. Only the newest call shows its result.
async function load(before) {
  const { route } = seen, turn = ++loads, reader = route.view === "job" ? readJob : route.view === "usage" ? readUsage : lists.has(route.view) && readList;
  loaded = contentOf(route);
  loadedStale = isLeaderless();
  loading = Boolean(reader);
  if (!reader) return;
  const found = await reader(route, before, () => turn === loads)
    .catch((failure) => ({ failure: failure.message, deadRuns: before?.deadRuns, live: before?.live || mayPass(failure) }));
  if (turn !== loads) return;
  loading = false;
  seen.found = found;
  show();
}

const openPool = () => seen.health?.pools?.find((p) => p.pool === seen.pool);

async function lookCloser(closely) {
  const { pool, route: { reason } } = seen;
  if (!openPool()) return;
  if (seen.recalled !== pool) {
    recall(pool, (await laneHistory(pool)).samples ?? [], Date.now());
    seen.recalled = pool;
  }
  const request = { pool, n: mostTenants };
  const top = await read("StatusService/TopShed", { ...request, samples: true, long_window: seen.period === periods.long });
  // The route's shed reason filters only the list of held-back tenants, so the traffic comes from the unfiltered
  // call.
  const held = reason ? await read("StatusService/TopShed", { ...request, reason }) : top;
  await explainHeld(pool, held.tenants);
  seen.traffic.set(pool, top.traffic ?? null);
  if (pool === seen.pool) Object.assign(seen, { held: held.tenants ?? [], backlog: top.tenants ?? [] });
  if (closely || !seen.tenants) {
    if (seen.matches?.live) await findTenants();
    await readPolicy();
    const tenants = await read("StatusService/ListTenants", { pool, page_size: 1000 });
    const permits = await read("StatusService/ListPermits", { pool, page_size: 10 });
    const events = await readEvents(pool, seen.policies?.get(pool));
    if (openPool()) await checkForFinishedJobs(openPool());
    await checkWorkers(pool);
    if (pool === seen.pool) Object.assign(seen, { tenants, permits, events });
    seen.members = await members();
    await readCards();
  }
  await refreshTenant();
}

// findTenants asks the server for the overview's search, because the overview has only the first page of tenants.
async function findTenants() {
  const { pool, find } = seen, wanted = () => pool === seen.pool && find === seen.find;
  const matches = find && await readTenants({ pool, search: find }, mostTenants, wanted).catch((failure) => ({ failure: failure.message, live: mayPass(failure) }));
  if (!wanted()) return;
  seen.matches = matches || null;
  show();
}

// readPolicy loads each revision once. Some roles may read only a pool's part without its plans, and the page also works with none.
async function readPolicy() {
  const { pool, health: { policy_revision: revision } } = seen;
  if (revision === policyRevision && seen.policies?.has(pool)) return;
  const pools = may("PolicyService/GetPolicy") ? (await read("PolicyService/GetPolicy")).policy?.pools
    : may("PolicyService/GetPool") && !openPool()?.draining && [(await read("PolicyService/GetPool", { pool })).pool];
  seen.policies = new Map([[pool, undefined], ...(pools || []).map((p) => [p.name, p])]); // a draining pool has no policy
  policyRevision = revision;
}

async function checkWorkers(name) {
  const pool = seen.health?.pools?.find((p) => p.pool === name);
  seen.unpolled.set(name, pool ? await readUnpolled(pool) : []);
}

// readCards refreshes the traffic and the missing workers of the other pools in turn.
async function readCards() {
  const names = seen.health.pools.map((p) => p.pool), others = names.filter((name) => name !== seen.pool);
  for (const known of [seen.traffic, seen.unpolled]) for (const name of known.keys()) if (!names.includes(name)) known.delete(name);
  for (let i = 0; i < Math.min(others.length, cardsPerLook); i++) {
    const pool = others[nextCard++ % others.length];
    const top = await read("StatusService/TopShed", { pool, n: 1 }).catch(() => ({}));
    if (pool !== seen.pool) seen.traffic.set(pool, top.traffic ?? null);
    await checkWorkers(pool);
  }
}

function trouble(failure) {
  // A bearer token without access to QueueHealth can show nothing, so ask for another.
  const denied = failure.status === 403 && failure.fromAPI;
  if (failure.status !== 401 && !denied) return markFailed(failure.status === undefined ? String(failure) : failure.message);
  locked = true;
  markFailed("You are not signed in");
  if (denied) loginError.textContent = "This token may not read pools. Use a reader token.";
  else if (hasToken()) loginError.textContent = failure.reason === "ODD_TOKEN" ? failure.message : "The previous token was rejected.";
  login.showModal();
}

// follow switches to the view that the URL names, and drops the data of the previous pool or view.
function follow() {
  const asked = current(), route = routeInScope({ ...asked, pool: asked.pool || (seen.health?.pools?.[0]?.pool ?? "") });
  if (href(route) !== href(asked)) history.replaceState(null, "", href(route));
  if (route.pool !== seen.pool) Object.assign(seen, { pool: route.pool, ...unseen() });
  Object.assign(seen, { route, period: route.period === "long" ? periods.long : periods.minute });
  document.title = [route.show ?? route.key, route.view, route.pool, "admit"].filter(Boolean).join(" · ");
  if (loaded && loaded !== contentOf(route)) {
    seen.found = null;
    load();
  }
}

const actions = {
  find(text) { Object.assign(seen, { find: text, matches: null }); show(); findTenants(); },
  reload: () => load(),
};

function show() {
  document.getElementById("now").replaceChildren(...now());
  document.getElementById("sign-out").hidden = !hasToken() || needsAdminToken();
  Object.assign(document.getElementById("sign-in"), { hidden: !locked && !needsAdminToken(), textContent: locked ? "Sign in" : "Sign in to make changes" });
  document.getElementById("login-help").hidden = !needsAdminToken();
  become(document.getElementById("main"), h("main", {}, seen.health && view(seen, actions)));
  if (!locked) showTenant(seen.route, openPool(), seen.policies?.get(seen.pool));
  showFreshness(Boolean(seen.health));
}

// now returns the status line in the header: liveness, the responding node, the policy revision and the log index.
function now() {
  const health = seen.health ?? {};
  const leader = seen.members?.leader_id, self = seen.members?.node_id;
  return [
    h("span", { class: "live " + (liveness() === "live" ? "on" : "off") }, liveness()),
    self && h("span", {}, `node ${self}`, leader === self ? " (leader)" : ""),
    health.policy_revision && h("span", {}, `policy ${count(health.policy_revision)}`),
    h("span", { id: "index", "data-index": number(health.log_index) }, `log ${count(health.log_index)}`),
  ].filter(Boolean);
}

// switchToken reloads the page, so that nothing remains of what the last token could see.
function switchToken(token) {
  setToken(token);
  location.reload();
}

document.querySelector("#login form").onsubmit = () => switchToken(document.getElementById("token").value);
document.getElementById("sign-in").onclick = () => login.showModal();
document.onvisibilitychange = look;
document.getElementById("sign-out").onclick = () => switchToken("");
document.querySelector(".skip").onclick = (event) => { // following the link would replace the route in the URL fragment
  event.preventDefault();
  document.getElementById("main").focus();
};
document.addEventListener("acted", () => { beats = 0; load(); look(); });
onhashchange = () => {
  if (takeLinkToken()) return location.reload();
  dismiss();
  follow();
  show();
  look();
};
takeLinkToken();
follow();
look();
