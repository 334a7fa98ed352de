// The Usage tab: who used what. A report can scan a year of usage records, so it is read on demand.

import { read } from "./api.js";
import { bar, fact, h, part } from "./dom.js";
import { count, percent } from "./words.js";
import { go, here } from "./route.js";
import { chart } from "./chart.js";
import { budgetsPart, keyBudgetsPart } from "./budgets.js";
import { download } from "./csv.js";
import { measuresOf } from "./measures.js";

const other = "(other)", stacked = 6, ranked = 10, day = 86400, mostDays = 1000;
const ranges = [["", "This month"], ["previous", "Last month"], ["30", "30 days"], ["90", "90 days"], ["365", "365 days"]];
const secondsOf = (date) => Date.parse(date) / 1000, dateOf = (seconds) => new Date(seconds * 1000).toISOString().slice(0, 10);
const named = (value) => value || "(none)";
let downloading = "";

// datesOf converts the route's range to GetUsage dates. `today` must be the date in the usage report's time zone.
function datesOf({ range, from, to }, today) {
  if (range === "previous") return { to_date: dateOf(secondsOf(today.slice(0, 7)) - day) };
  return range > 0 ? { from_date: dateOf(secondsOf(today) - (range - 1) * day) } : { from_date: from, to_date: to };
}

export async function readUsage(route) {
  const { pool, tenant } = route, budgets = await read("UsageService/ListBudgets", { pool, tenant, limit: 15, include_keys: true });
  const get = (request) => read("UsageService/GetUsage", { pool, tenant, page_size: 10000, ...request });
  let all = await get().catch((failure) => failure.reason === "USAGE_DISABLED" ? null : Promise.reject(failure));
  if (!all) return { budgets };
  if (route.range || route.from || route.to) all = await get(datesOf(route, all.to_date));
  const { from_date, to_date, time_zone, keys = [], rows: [total = {}] = [] } = all, dates = { from_date, to_date };
  const measures = measuresOf(total), measure = measures.find((m) => m.id === route.measure) ?? measures[0];
  const gaps = { incomplete: all.incomplete_dates ?? [], folded: false };
  const top = async (by, top, range) => {
    const page = await get({ ...range, by, top, top_by: measure.id });
    gaps.folded ||= page.detail_folded;
    return page.rows ?? [];
  };
  const tops = new Map();
  for (const name of ["tenant", ...keys, "category"]) {
    const rows = await top([name], ranked, dates);
    if (name === "tenant" || rows.some((r) => r.group[name] && r.group[name] !== other)) tops.set(name, rows);
  }
  const by = tops.has(route.by) ? route.by : tenant && [...tops.keys()][1] || "tenant";
  const charted = { to_date, from_date: dateOf(Math.max(secondsOf(from_date), secondsOf(to_date) - mostDays * day)) }; // one page
  const model = chartModel(await top(["day", by], stacked, charted), by, measure, charted);
  return { budgets, dates, time_zone, keys, total, measures, measure, tops, by, model, gaps };
}

// inOrder sorts items by descending sum, with "(other)" last.
const inOrder = (items) => items.sort((a, b) => (a.name === other) - (b.name === other) || b.sum - a.sum);

function chartModel(rows, by, measure, { from_date, to_date }) {
  const first = secondsOf(from_date), series = new Map();
  const times = Array.from({ length: (secondsOf(to_date) - first) / day + 1 }, (_, i) => first + i * day);
  for (const row of rows) {
    const name = named(row.group[by]);
    if (!series.has(name)) series.set(name, { name, sum: 0, values: times.map(() => 0), format: measure.format });
    series.get(name).values[(secondsOf(row.group.day) - first) / day] += measure.of(row);
    series.get(name).sum += measure.of(row);
  }
  return { times, days: true, tick: measure.tick, series: inOrder([...series.values()]).map((s, i) => ({ ...s, color: s.name === other ? "rest" : "stack" + i })) };
}

export function usageView(_, { route, found }, act) {
  if (!found) return part("usage", "Usage", "", h("p", { class: "none" }, "Loading…"));
  if (found.failure) return part("usage", "Usage", "", toolbar(route, found, act), h("p", { class: "trouble", role: "alert" }, found.failure));
  const { dates, total, measure, model, by } = found;
  if (!total) return [part("usage", "Usage", "", h("p", { class: "none" }, "Off. Add ", h("code", {}, "usage: {}"), " to the pool’s policy.")),
    budgetsPart(found.budgets, false), keyBudgetsPart(found.budgets)];
  const used = model.series.length > 0;
  return [
    part("usage", "Usage", `${dates.from_date} to ${dates.to_date}, ${found.time_zone}; refusals do not count`, toolbar(route, found, act),
      notes(found).map((text) => h("p", { class: "note" }, text)),
      !used ? h("p", { class: "none" }, "Nothing was used on these days. A permit counts when it ends.") : [
        h("dl", { class: "standing" }, found.measures.map((m) => fact(m.name, m.format(m.of(total)), m.id))),
        h("div", { class: "toolbar" },
          choices("Show", found.measures.map((m) => [m.name, m === measure, { measure: m.id }])),
          choices("Stack by", [...found.tops.keys()].map((name) => [name, name === by, { by: name }]))),
        // A plot cannot change its set of series, so the key forces a new element when the series change.
        h("div", { "data-key": [measure.id, model.series.map((s) => s.color)] }, chart(`Daily ${measure.name} by ${by}`, model)),
        h("p", { class: "legend" }, model.series.map((s) => h("span", { class: "key " + s.color }, h("bdi", {}, s.name)))),
      ]),
    used && h("div", { class: "tops", "data-key": "tops" }, [...found.tops].map(([name, rows]) => topPart(name, rows, measure, total))),
    budgetsPart(found.budgets, true),
    keyBudgetsPart(found.budgets),
  ];
}

// notes returns the caveats that apply to the report's figures.
function notes({ total, measure, gaps }) {
  const estimated = measure.id === "cost" ? total.estimated_cost : measure.id.startsWith("meters.") && measure.of({ meters: total.estimated_meters });
  return [
    estimated && `${measure.format(Number(estimated))} of the ${measure.name} is estimated.`,
    total.meters?.unpriced > 0 && `Unpriced calls: ${count(Number(total.meters.unpriced))}. The money does not include what they cost.`,
    gaps.folded && "Some detail was folded into (other), because a day reached usage.rows_per_day.",
    gaps.incomplete.length && `The ledger was full on ${gaps.incomplete.join(", ")}, so some usage is in the tenant (other).`,
  ].filter(Boolean);
}

const choices = (label, options) => h("div", { class: "buttons", role: "group", "aria-label": label }, h("small", {}, label),
  options.map(([name, chosen, changes]) => h("button", { type: "button", class: "chip", "aria-pressed": String(chosen), onclick: () => go(here(changes)) }, name)));

function toolbar(route, found, act) {
  const chosen = route.from || route.to ? null : route.range ?? "";
  const field = (label, name, type, value = route[name] ?? "") => h("label", {}, label, h("input", { name, type, value, autocomplete: "off", spellcheck: "false" }));
  const onsubmit = (event) => {
    event.preventDefault();
    const { tenant, from, to } = Object.fromEntries(new FormData(event.target));
    const same = from === found.dates?.from_date && to === found.dates.to_date;
    go(here({ tenant: tenant.trim(), ...(same ? {} : { from, to, range: "" }) }));
  };
  return h("div", { class: "toolbar", "data-key": "filters" },
    h("form", { class: "filters", onsubmit }, field("Tenant", "tenant", "text"), field("From", "from", "date", found.dates?.from_date),
      field("To", "to", "date", found.dates?.to_date), h("button", { type: "submit", class: "chip" }, "Filter")),
    h("span", { class: "buttons" },
      found.total && h("button", { type: "button", class: "chip", disabled: Boolean(downloading), onclick: () => save(route, found) }, downloading || "Download CSV"),
      h("button", { type: "button", class: "chip", onclick: act.reload }, "Refresh")),
    choices("Period", ranges.map(([range, label]) => [label, range === chosen, { range, from: "", to: "" }])));
}

async function save({ pool, tenant }, { dates, keys }) {
  if (downloading) return;
  downloading = "Reading…";
  try {
    await download({ pool, tenant, ...dates, by: ["day", "tenant", "category", ...keys] }, (rows) => { downloading = `Read ${count(rows)} rows…`; });
  } catch (failure) {
    document.getElementById("notice").textContent = "The download failed: " + failure.message;
  }
  downloading = "";
}

function topPart(dimension, rows, measure, total) {
  const items = inOrder(rows.map((r) => ({ name: r.group[dimension], sum: measure.of(r) }))), whole = measure.of(total) || 1;
  const label = (name) => dimension === "tenant" && name && name !== other
    ? h("a", { class: "link", href: here({ tenant: name, by: "" }) }, h("bdi", {}, name)) : h("bdi", {}, named(name));
  return part("top-" + dimension, "By " + dimension, measure.name, h("ul", { class: "gauges" }, items.map(({ name, sum }) => h("li", {},
    h("span", {}, label(name)), h("span", { class: "n" }, h("b", {}, measure.format(sum)), h("small", {}, " " + percent(sum / whole))),
    name !== other && bar(sum, items[0].sum, percent(sum / whole))))));
}
