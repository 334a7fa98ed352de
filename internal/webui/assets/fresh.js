// Decides whether the page's data is current, and marks the page if it is not.

import { span } from "./words.js";

const banner = document.getElementById("trouble");
let skew = 0; // the node's clock minus the browser's, in seconds
let asOf; // the node's time at which the data was last current, if known
let trouble = ""; // why the data is not current
let polled = false;

// nodeTime returns the node's time in Unix seconds.
export const nodeTime = () => Date.now() / 1000 + skew;

// setClock takes the Date header of a response.
export function setClock(date) {
  if (date) skew = (Date.parse(date) - Date.now()) / 1000;
}

// markCurrent is called at the end of a poll, when nothing on the page is stale any more.
export function markCurrent() {
  trouble = "";
  asOf = nodeTime();
  polled = true;
}

// markLeaderless takes the `age` of a stale read, which is missing if the node never heard from a leader.
export function markLeaderless(age) {
  trouble = "The cluster has no leader";
  asOf = age === undefined ? undefined : nodeTime() - parseFloat(age);
}

export function markFailed(why) {
  trouble = why;
}

export const isCurrent = () => !trouble;

export const liveness = () => !trouble && polled ? "live" : trouble && asOf ? "stale" : "waiting";

// showFreshness updates the banner. An open tenant dialog covers the page, so the banner moves into it.
export function showFreshness(hasData) {
  const told = !trouble ? "" : !hasData ? trouble + "." : `${trouble}. All data is stale${asOf ? `, from ${span(Math.max(1, Math.round(nodeTime() - asOf)))} ago` : ""}.`;
  const top = trouble && document.querySelector("#tenant[open] > div") || document.getElementById("main");
  if (banner.nextElementSibling !== top) top.before(banner);
  if (banner.textContent !== told) banner.textContent = told;
  banner.hidden = !trouble;
  document.body.classList.toggle("stale", Boolean(trouble));
}
