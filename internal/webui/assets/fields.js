// Form fields of a confirmation. Amounts stay decimal text and BigInt, so that nothing is rounded.

import { h } from "./dom.js";

const most = 2n ** 53n, million = 1000000n;

// exact formats an amount for an input field. Money is in currency units, with at least two decimals and no rounding.
export function exact(of, v) {
  const n = BigInt(v ?? 0), size = n < 0n ? -n : n;
  if (!of.money) return String(n);
  return `${n < 0n ? "-" : ""}${size / million}.${String(size % million).padStart(6, "0").replace(/0{1,4}$/, "")}`;
}

// exactAmount is like exact, but for display, with thousands separators.
export const exactAmount = (of, v) => exact(of, v).replace(/\d+/, (whole) => BigInt(whole).toLocaleString("en"));

// field returns a form field: its `element`, `changed()`, and `read()`, which returns the value for the API or throws.
function field(label, control, parse) {
  const before = control.value, typed = () => control.value.trim();
  return {
    element: h("label", {}, label, control),
    changed: () => typed() !== before,
    read() {
      const { value, expected } = parse(typed());
      if (value === undefined) throw new RangeError(`${label}: expected ${expected}, got “${typed()}”.`);
      return value;
    },
  };
}

const input = (value) => h("input", { value, inputmode: "decimal", autocomplete: "off", spellcheck: "false" });

// amountField takes a whole number, or currency units if `of` counts money. A comma is refused: it could be a decimal mark.
export function amountField(label, of, value, least = 1n) {
  const form = of.money ? /^(\d+)(?:\.(\d{1,6}))?$/ : /^(\d+)$/;
  return field(label + (of.money ? " in currency units" : ""), input(value === undefined ? "" : exact(of, value)), (text) => {
    const [, whole, fraction = ""] = form.exec(text) ?? [];
    if (!whole) return { expected: of.money ? "an amount such as 12.50, with up to 6 decimals" : "a whole number such as 1500" };
    const n = BigInt(of.money ? whole + fraction.padEnd(6, "0") : whole);
    return n >= least && n <= most ? { value: String(n) } : { expected: `${exact(of, least)} to ${exact(of, most)}` };
  });
}

export const secondsField = (label, duration) => field(label + " in seconds", input(duration?.slice(0, -1)), (text) =>
  /^\d+(\.\d{1,9})?$/.test(text) && Number(text) > 0 ? { value: text + "s" } : { expected: "a number above 0, such as 60" });

export const textField = (label, text) => field(label, h("input", { value: text, autocomplete: "off", spellcheck: "false" }),
  (value) => value ? { value } : { expected: "a name" });

export const choiceField = (label, choices, chosen) => field(label,
  h("select", {}, !chosen && h("option", { value: "" }, "(none)"), choices.map((value) => h("option", { value, selected: value === chosen }, value))), (value) => ({ value }));
