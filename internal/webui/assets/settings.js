// A tenant's plan and limits: their values, where each comes from, and the buttons that change them.

import { may, write } from "./api.js";
import { h } from "./dom.js";
import { count, number, period } from "./words.js";
import { button, name } from "./actions.js";
import { amountField, choiceField, exactAmount, secondsField, textField } from "./fields.js";
import { isMoney } from "./measures.js";
import { withButtons } from "./rows.js";

const updating = "PolicyService/UpdateTenant";

export const planNames = (policy) => Object.keys(policy?.tenants?.plans ?? {}).sort();
export const ownTag = (...words) => h("span", { class: "tag own", title: "The tenant’s own setting, which wins over its plan" }, "own", words);

// entry looks up a key in a map from the API. It ignores inherited properties, since a key may be "constructor".
const entry = (map, key) => map && Object.hasOwn(map, key) ? map[key] : undefined;

// ownNumbers returns the names of the bucket fields that `layer`, a tenant's override or a plan, sets.
export const ownNumbers = (layer, bucket) => Object.keys(entry(layer?.buckets, bucket) ?? {});

// A setting has a `label`, a `value` to show, and `clear`, the name with which UpdateTenant reverts it. `setIn`
// says whether an override or a plan sets it. `fields` makes the inputs by API name, and `patch` turns their
// values into a Tenant.
const plain = (key, label, value, input) => ({
  label, value, clear: key, setIn: (layer) => layer?.[key] !== undefined, fields: () => ({ [key]: input() }), patch: (values) => values,
});

// The billing role may set a plan, but may not read the list of plans.
const plansHidden = () => !may("PolicyService/GetPolicy");
const mayHavePlans = (policy) => planNames(policy).length > 0 || plansHidden() && may(updating);

const planSetting = (policy, plan) => ({
  ...plain("plan", "plan", plan ?? "none", () => plansHidden() ? textField("Plan", plan) : choiceField("Plan", planNames(policy), plan)),
  setIn: (layer) => Boolean(plan) && layer?.plan === plan, // an override can name a plan that was removed
  effect: "It applies at once. The tenant keeps its usage and its own limits.",
});

const laneCap = (lane, cap) => ({
  label: `permit limit in lane ${lane} and below`, value: count(cap), clear: "lane_max_active", reverted: "every lane’s permit limit",
  setIn: (layer) => entry(layer?.lane_max_active, lane) !== undefined,
  fields: () => ({ [lane]: amountField("Permits", {}, cap) }), patch: (lane_max_active) => ({ lane_max_active }),
});

function bucketSetting(b, { share, own }, policy) {
  const now = share.buckets[b.bucket], kind = policy?.buckets?.find((k) => k.name === b.bucket) ?? {}, clear = "buckets." + b.bucket;
  return {
    label: "bucket " + b.bucket, value: bucketWords(b, now), clear, parts: ownNumbers(own, b.bucket), setIn: (layer) => ownNumbers(layer, b.bucket).length > 0,
    fields: () => ({
      capacity: amountField("Capacity", b, now.capacity),
      ...(kind.refill || kind.blocked) && { refill: amountField("Refill", b, now.refill) },
      ...(kind.period || kind.blocked) && { period: secondsField("Period", now.period) },
    }),
    patch: (numbers) => ({ buckets: { [b.bucket]: numbers } }),
    clearFirst: entry(own?.buckets, b.bucket)?.blocked && [clear],
    together: kind.blocked, // a blocked bucket has no values to inherit, so send every field
    effect: now.blocked && "This unblocks the bucket.",
  };
}

// keySettings returns the tenant's capacities in KEY buckets, named BUCKET or BUCKET/VALUE. They need the policy, because the
// tenant's status does not say whether such a bucket counts money.
function keySettings({ buckets = {} }, policy) {
  return Object.keys(buckets).sort().map((which) => {
    const kind = policy?.buckets?.find((k) => k.scope === "KEY" && k.name === which.split("/")[0]);
    const unit = { money: isMoney(kind?.meter) }, { capacity } = buckets[which];
    return kind && {
      label: "bucket " + which, value: exactAmount(unit, capacity) + (which === kind.name ? " for each " + kind.key : ""), clear: "buckets." + which,
      setIn: (layer) => ownNumbers(layer, which).length > 0,
      fields: () => ({ capacity: amountField("Capacity", unit, capacity) }), patch: (numbers) => ({ buckets: { [which]: numbers } }),
    };
  });
}

function bucketWords(b, { capacity, refill, period: every, blocked }) {
  if (blocked) return "blocked";
  const size = exactAmount(b, capacity);
  if (b.concurrent) return size + " at a time";
  if (b.window) return `${size} per ${b.window.toLowerCase()}`;
  if (!every) return size + " in total";
  return refill ? `${size}, refills ${exactAmount(b, refill)} every ${period(every)}` : `${size} in any ${period(every)}`;
}

function settingsOf(status, policy, lanes) {
  const s = status.share, whole = (key, label, least) =>
    plain(key, label.toLowerCase(), s[key] === undefined ? "none" : count(s[key]), () => amountField(label, {}, s[key], least));
  return [
    (s.plan || mayHavePlans(policy)) && planSetting(policy, s.plan),
    ...(status.buckets ?? []).map((b) => bucketSetting(b, status, policy)),
    ...keySettings(s, policy),
    whole("max_active", "Permit limit"),
    ...Object.entries(s.lane_max_active ?? {}).map(([lane, cap]) => laneCap(lane, cap)),
    whole("preferred_active", "Entitled permits", 0n),
    whole("weight", "Weight"),
    lanes.length > 1 && plain("lane", "default lane", s.lane, () => choiceField("Lane", lanes, s.lane)),
  ].filter(Boolean);
}

// settingsPart works without `policy`, for a role that may not read it.
export function settingsPart(pool, status, policy, lanes) {
  const { share: { id, plan }, own } = status;
  const source = (s) => s.setIn(own) ? ownTag(s.parts && " " + s.parts.join(", ").replace("blocked", "block"))
    : !policy?.tenants && plan && s.clear !== "plan" ? "plan or default" : s.setIn(entry(policy?.tenants?.plans, plan)) ? "plan" : "default";
  const rows = settingsOf(status, policy, lanes).map((s) => ({
    key: s.label, cells: [s.label, h("b", {}, s.value), source(s)], buttons: [policy && changeButton(pool, id, s), status.source === "SOURCE_PUT" && s.setIn(own) && revertButton(pool, id, s)],
  }));
  return h("section", { "data-key": "settings", class: "why settings" }, h("h3", {}, plan ? "Plan and limits" : "Limits"),
    withButtons("Settings", [{ name: "setting" }, { name: "value" }, { name: "source" }], rows));
}

// enrolButton assigns a plan to a tenant that the pool rejects as unknown, which adds the tenant to the pool.
export const enrolButton = (pool, id, policy) => mayHavePlans(policy) &&
  changeButton(pool, id, { ...planSetting(policy), effect: "The pool refuses unknown tenants. A plan admits this one." }, "Set the plan");

const whose = (pool, id) => [" of tenant ", name(id), " in pool ", name(pool)];

// changeButton sends only the edited fields, so that the others keep following the plan. With `together`, it sends them all.
function changeButton(pool, id, setting, label) {
  return button(updating, label ?? "Change", label ? "of " + id : `${setting.label} of ${id}`, () => {
    const fields = Object.entries(setting.fields());
    return {
      question: [["The ", setting.label, whose(pool, id), " is currently ", name(setting.value), "."],
        setting.effect || "What you change becomes the tenant’s own setting, and stays when its plan changes."],
      fields: fields.map(([, field]) => field),
      async run() {
        const edited = fields.filter(([, field]) => field.changed());
        if (edited.length === 0) throw new RangeError("Nothing was changed. Enter a new value, or go back.");
        const values = (setting.together ? fields : edited).map(([key, field]) => [key, field.read()]);
        await write(updating, { pool, tenant: { id, ...setting.patch(Object.fromEntries(values)) }, clear: setting.clearFirst });
        return `Changed the ${setting.label} of ${id}.`;
      },
    };
  });
}

const revertButton = (pool, id, { label, clear, reverted = "the " + label }) => button(updating, "Revert", `${label} of ${id}`, () => ({
  question: [["This reverts ", reverted, whose(pool, id), " to the value that the policy gives it."]],
  async run() {
    await write(updating, { pool, tenant: { id }, clear: [clear] });
    return `Reverted ${reverted} of ${id}.`;
  },
}));

// creditButton credits a tenant's bucket. A blocked bucket has no button, nor has a concurrent one, whose tokens return when
// permits end.
export function creditButton(pool, tenant, b) {
  const method = "PolicyService/CreditBucket";
  return !b.concurrent && !b.blocked && button(method, "Credit", `bucket ${b.bucket} of ${tenant}`, () => {
    const amount = amountField("Amount", b);
    return {
      question: [["Bucket ", name(b.bucket), whose(pool, tenant), ` has ${exactAmount(b, b.level)} of ${exactAmount(b, b.capacity)} left.`],
        "A credit gives back what was used, at most until the bucket is full. It cannot be undone."],
      fields: [amount],
      ifUnknown: "The credit may have been made, and another would count twice. Go back and check what is left before you try again.",
      async run() {
        const { returned, available, capacity } = await write(method, { pool, tenant, bucket: b.bucket, tokens: amount.read() });
        return number(returned) === 0 ? `Nothing was credited: bucket ${b.bucket} of ${tenant} is full.`
          : `Credited ${exactAmount(b, returned)} to ${tenant}. Bucket ${b.bucket} has ${exactAmount(b, available)} of ${exactAmount(b, capacity)} left.`;
      },
    };
  });
}
