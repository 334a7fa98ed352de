// A pool's newest events.

import { read } from "./api.js";
import { h, part } from "./dom.js";
import { moment } from "./words.js";
import { change } from "./adaptive.js";

const tones = new Map([["admit.entry.dead", "bad"], ["admit.permit.expired", "warn"], ["admit.provider.paused", "warn"], ["admit.lane.yielding", "warn"],
  ["admit.key.paused", "warn"], ["admit.budget.warning", "warn"], ["admit.budget.spent", "bad"],
  ["admit.key_budget.warning", "warn"], ["admit.key_budget.spent", "bad"]]);

// readEvents never fails: the rest of the page does not depend on it.
export async function readEvents(pool, policy) {
  if (policy && !policy.events) return { disabled: true };
  try {
    return await read("EventService/ListEvents", { pool, limit: 5 });
  } catch (failure) {
    return failure.reason === "EVENTS_DISABLED" ? { disabled: true } : { failure: failure.message };
  }
}

export const events = (list) => part("events", "Recent events", list?.events && "newest first", body(list));

function body(list) {
  const none = (...words) => h("p", { class: "none" }, words);
  if (!list) return none("Loading…");
  if (list.disabled) return none("Off. Add ", h("code", {}, "events: {}"), " to the pool’s policy.");
  if (list.failure) return none("Cannot read events: ", list.failure);
  if (!list.events) return none("No events.");
  return h("ul", {}, list.events.toReversed().map((e) => h("li", { "data-key": e.offset },
    h("span", { class: "type " + (tones.get(e.type) ?? "") }, e.type),
    h("time", { datetime: e.time, title: `${e.time}, offset ${e.offset}` }, moment(e.time)),
    h("small", { title: e.key }, e.tenant && [h("bdi", {}, e.tenant), e.key && " · "], e.type === "admit.policy.changed" && "revision ", h("bdi", {}, e.key),
      e.limit_change && [" ", h("bdi", {}, e.limit_change.key_value), " ", change(e.limit_change)]))));
}
