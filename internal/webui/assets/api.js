// Calls the node's API as JSON over HTTP.

import { markLeaderless, nodeTime, setClock } from "./fresh.js";

const key = "admit-token";
let token = sessionStorage.getItem(key) ?? "";
// leaderless is true if the latest readFirst got a 503. Reads then return this node's local state.
let leaderless = false, age;
let permissions = {};

export const hasToken = () => token !== "";

export function setToken(text) {
  token = text.trim();
  permissions = {};
  sessionStorage.setItem(key, token);
}

// takeLinkToken signs in with the token of a link that ends in #token=TOKEN, and removes it from the address bar.
// It reports whether there was one.
export function takeLinkToken() {
  if (!location.hash.startsWith("#token=")) return false;
  setToken(new URLSearchParams(location.hash.slice(1)).get("token"));
  history.replaceState(null, "", location.pathname + location.search);
  return true;
}

// Failure is the error of a failed API call.
export class Failure extends Error {
  constructor(status, message, reason, fromAPI) {
    super(message);
    this.status = status;
    this.reason = reason;
    this.fromAPI = fromAPI; // true only for the API's own JSON errors, not for those of a proxy or the Host check
  }
}

const post = (method, request) => send("admit.v1." + method, request);

async function send(path, request) {
  const headers = { "Content-Type": "application/json" };
  const odd = /[^ -~]/u.exec(token); // fetch would refuse the header, in the same way as it fails on a network error
  if (odd) throw new Failure(401, `The token has the character ${odd[0]}, which no token has. Paste it without quotes.`, "ODD_TOKEN");
  if (token) headers.Authorization = "Bearer " + token;
  let response;
  try {
    response = await fetch("api/" + path, {
      method: "POST", headers, body: JSON.stringify(request), signal: AbortSignal.timeout(8000), cache: "no-store",
    });
  } catch {
    throw new Failure(0, "This node is not responding");
  }
  setClock(response.headers.get("Date"));
  const answer = await response.json().catch(() => ({}));
  if (response.ok) return answer;
  const reason = answer.details?.find((d) => d.reason)?.reason;
  throw new Failure(response.status, answer.message ?? response.statusText, reason, answer.code !== undefined);
}

// read fetches the current state or, while there is no leader, this node's stale copy.
export async function read(method, request = {}) {
  if (leaderless) return post(method, { ...request, stale: true });
  return post(method, request);
}

// readFirst is like read, but always tries a current read first, to learn whether the cluster has a leader.
export async function readFirst(method, request = {}) {
  try {
    const response = await post(method, request);
    leaderless = false;
    age = undefined;
    return response;
  } catch (failure) {
    if (failure.status !== 503) throw failure;
  }
  const response = await post(method, { ...request, stale: true });
  leaderless = true;
  ({ age } = response);
  markLeaderless(age);
  return response;
}

// write changes the cluster. It is never retried.
export const write = post;

// readPermissions fetches what this user may do.
export async function readPermissions() {
  permissions = await send("permissions", {});
}

// needsAdminToken reports whether the node has no credentials, and the user has not signed in with its admin token.
export const needsAdminToken = () => Boolean(permissions.needs_admin_token);

// may reports whether the user may call a method, for a job of `category` if one is given.
export const may = (method, category) => Boolean(permissions.methods?.includes("/admit.v1." + method)) &&
  (category === undefined || (permissions.categories?.includes(category) ?? true));

// tenantScope returns the `tenants` and `pools` of a user who may read only some tenants, or else undefined.
export const tenantScope = () => permissions.tenants && { tenants: permissions.tenants, pools: permissions.pools ?? [] };

export const isLeaderless = () => leaderless;

// readTime returns the node's time, in Unix seconds, of the state that a read returns now. It is undefined if that is unknown.
export const readTime = () => leaderless && age === undefined ? undefined : nodeTime() - parseFloat(age ?? 0);

// laneHistory fetches the node's local history, which needs no other node.
export const laneHistory = (pool) => post("StatusService/LaneHistory", { pool });

// members lists the cluster's members. The call has no stale variant.
export const members = () => post("ClusterService/ListMembers", {});
