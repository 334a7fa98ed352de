// The limits and the queue position in an explanation.

import { h, table } from "./dom.js";
import { amount, count, number, short } from "./words.js";
import { frees, limitsOf } from "./clears.js";

export function limitTable(caption, explanation) {
  return table(caption, [{ name: "limit" }, { name: "used", class: "n" }, { name: "capacity", class: "n" }, { name: "reserved", class: "n" }, { name: "cleared by" }],
    limitsOf(explanation).map((l) => ({
      key: l.name + l.scope, class: l.blocks ? "blocks" : "",
      cells: [h("span", {}, l.blocks && h("span", { class: "dot", "aria-label": "blocks: " }), l.name, h("small", {}, " " + short(l.scope, "SCOPE_").toLowerCase().replace("_all_", ", all "))),
        amount(l, l.used), amount(l, l.capacity), number(l.reserve) ? amount(l, l.reserve) : "–", frees(l)],
    })), "No limits apply.");
}

// owed says so if work of a lower lane goes first because of its min_share. A user with a tenant scope may not see the lane.
export function owed({ reservation }) {
  if (!number(reservation?.min_share)) return "";
  return `${reservation.lane ? "Lane " + reservation.lane : "A lower lane"} goes first, because it is owed its minimum share of ${reservation.min_share}%. `;
}

export function ahead({ line }) {
  const tenants = number(line?.waiting) + number(line?.due);
  if (!tenants) return "";
  const first = (line.first ?? []).map((t) => t.tenant).join(", ");
  return `${count(tenants)} ahead in the fair queue${first ? ": " + first : ""}.`;
}
