// A usage report as a CSV file, with the columns and the quoting of `admitctl usage -o csv`.

import { read } from "./api.js";
import { h } from "./dom.js";
import { isMoney } from "./measures.js";

// `converted` matches text that a spreadsheet would turn into a number, a date or a boolean. `formula` matches text that it would
// run as a formula.
const converted = /^([-+\d.,:/%$() ]|e[-+]?\d|\d[ap]m|\dt\d|true|false|jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|(nov|dec)(ember)?)+$/i;
const formula = /(^|;)([\s"]*[-+=@'])/g;

function asText(name = "") {
  const visible = name.replace(/\p{Cc}/gu, (c) => JSON.stringify(c).slice(1, -1));
  const text = converted.test(visible) ? "'" + visible : visible.replace(formula, "$1'$2");
  return /^\s|[",]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

// decimal formats millionths as a decimal number, without rounding.
const decimal = (n) => String(n).padStart(7, "0").replace(/(\d\d)(\d{4})$/, (_, cents, rest) => `.${cents}${rest.replace(/0+$/, "")}`);

function columns(by, rows) {
  const meters = [...new Set(rows.flatMap((r) => Object.keys(r.meters ?? {})))].sort().sort((a, b) => isMoney(a) - isMoney(b));
  const field = (name) => [name, (r) => r[name] ?? 0];
  const amounts = (prefix) => meters.map((m) => [prefix + m, (r) => (isMoney(m) ? decimal : String)(r[prefix + "meters"]?.[m] ?? 0)]);
  return [
    ...by.map((name) => [name, (r) => name === "day" ? r.group.day : asText(r.group[name])]),
    ...["grants", "done", "failed", "throttled", "not_started", "expired"].map(field),
    ["slot_seconds", (r) => decimal(Math.round((r.slot_seconds ?? 0) * 1e6))], field("cost"), ...amounts(""), field("expired_cost"), ...amounts("expired_"),
    field("estimated_cost"), ...amounts("estimated_"),
  ];
}

// download saves every page of a report. `progress` gets the number of rows so far.
export async function download(request, progress) {
  const rows = [];
  let page = {};
  do {
    page = await read("UsageService/GetUsage", { ...request, page_size: 10000, page_token: page.next_page_token });
    progress(rows.push(...page.rows ?? []));
  } while (page.next_page_token);
  const all = columns(request.by, rows), line = (cell) => all.map(cell).join(",") + "\n";
  // Without the byte order mark, Excel does not read UTF-8.
  const file = new Blob(["\ufeff", line(([name]) => asText(name)), rows.map((r) => line(([, of]) => of(r))).join("")], { type: "text/csv" });
  const href = URL.createObjectURL(file);
  h("a", { href, download: `usage-${request.pool}-${page.from_date}-${page.to_date}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}
