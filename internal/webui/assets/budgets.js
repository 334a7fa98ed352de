// Budgets: what is spent, and when each runs out.

import { bar, h, part, table } from "./dom.js";
import { amount, count, number } from "./words.js";
import { here } from "./route.js";
import { time } from "./rows.js";

const columns = [{ name: "tenant" }, { name: "budget" }, { name: "used", class: "wide" }, { name: "spent", class: "n" }, { name: "runs out" }, { name: "resets" }];

const order = (shown, total) => number(total) > shown.length ? `the ${shown.length} most used of ${count(total)}` : "most used first";

export const budgetsPart = ({ budgets, total }, forecasts) => budgets && part("budgets", "Budgets", order(budgets, total),
  table("Budgets", columns, budgets.map((b) => row(b, forecasts))),
  forecasts && h("p", { class: "note" }, "The dates assume the pace of the last 7 days."));

export const keyBudgetsPart = ({ key_budgets, key_total }) => key_budgets && part("key-budgets", "Budgets by key", order(key_budgets, key_total),
  table("Budgets by key", [{ name: "key" }, ...columns], key_budgets.map(keyRow)));

function keyRow(b) {
  const { key, cells } = row(b, false);
  return { key: `${key} ${b.key_value}`, cells: [h("span", {}, h("small", {}, b.key + " "), h("bdi", {}, b.key_value)), ...cells] };
}

const reservedText = (b) => (b.reserved ? `, ${amount(b, b.reserved)} reserved` : "") + (b.waiting ? `, ${count(b.waiting)} waiting` : "");

function row(b, forecasts) {
  const used = Math.floor(100 * number(b.spent) / number(b.capacity));
  return {
    key: `${b.tenant} ${b.bucket}`,
    cells: [
      b.tenant ? h("a", { class: "link", href: here({ tenant: b.tenant, by: "" }) }, h("bdi", {}, b.tenant)) : "(whole pool)", b.bucket,
      h("span", { class: "with-bar" }, bar(used, 100, used + "% spent", undefined, used >= 100 ? "bad" : used >= 80 ? "over" : ""), h("b", {}, used + "%")),
      h("span", {}, amount(b, b.spent), h("small", {}, " of " + amount(b, b.capacity) + reservedText(b))),
      used >= 100 ? h("span", { class: "tag bad" }, "spent") : b.runs_out_at ? h("span", { class: "warn" }, time(b.runs_out_at)) : forecasts ? "not at this pace" : "–",
      b.resets_at ? time(b.resets_at) : "never",
    ],
  };
}
