// The figures of a usage report.

import { compact, count, money, number, span } from "./words.js";

export const isMoney = (meter) => meter === "money" || meter === "money.budget";

const field = (id, name, format = count, tick = compact) => ({ id, name, format, tick, of: (row) => number(row[id]) });

const meter = (name) => ({
  id: "meters." + name, name, of: (row) => Object.hasOwn(row.meters ?? {}, name) ? number(row.meters[name]) : 0,
  format: isMoney(name) ? money : count, tick: (v) => compact(isMoney(name) ? v / 1e6 : v),
});

// measuresOf returns the measures that are nonzero in a total, and always grants. Money is first. `id` is the API's name.
export function measuresOf(total) {
  const meters = Object.keys(total.meters ?? {}).sort();
  return [
    ...meters.filter(isMoney).map(meter), field("grants", "grants"), field("cost", "cost"), ...meters.filter((m) => !isMoney(m)).map(meter),
    field("slot_seconds", "slot time", span, (v) => compact(v) + " s"),
  ].filter((m) => m.id === "grants" || m.of(total) !== 0);
}
