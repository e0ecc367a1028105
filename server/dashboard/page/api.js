// Asking the member. The token of a log-in lives in this variable and nowhere else: it is gone when the page is.

import { toBase64 } from "/dashboard/bytes.js";

let token = null;

export class Refused extends Error {
  constructor(status, message, reason) {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

async function ask(path, options) {
  const headers = token === null ? {} : { Authorization: token };
  let answer, text;
  try {
    answer = await fetch(path, { ...options, headers, cache: "no-store", signal: AbortSignal.timeout(10000) });
    text = await answer.text();
  } catch {
    throw new Refused(0, "This member is not responding.");
  }
  if (answer.ok) return JSON.parse(text);
  let body = {};
  try {
    body = JSON.parse(text) ?? {};
  } catch {
    // plain text
  }
  throw new Refused(answer.status, (body.message ?? body.error ?? body.reason ?? text).trim() || `status ${answer.status}`, body.reason);
}

const post = (path, body) => ask(path, { method: "POST", body: JSON.stringify(body) });

/** `receivedAt` is of performance.now(). */
export const state = async () => ({ ...(await ask("/dashboard.json")), receivedAt: performance.now() });

export const clients = () => ask("/orlop/clients");

/** The values of `query` are encoded already. */
export const changes = (name, query) => ask(`/orlop/changes/${name}?${Object.entries(query).map((pair) => pair.join("=")).join("&")}`);

let cancelled = Promise.resolve(); // a read must not overtake the cancellation of the one before

export const readChanges = (sinceMs) => cancelled.then(() => post(`/orlop/changes/read?since_ms=${sinceMs}`, {}));

/** It outlives the page. If it fails, the read ends when nobody asks for its progress. */
export const cancelChanges = () => (cancelled = ask("/orlop/changes/cancel", { method: "POST", keepalive: true }).catch(() => {}));

/** Needs no login. */
export const lacksLeader = () => ask("/health?exclude=NOSPACE&exclude=CORRUPT").then(() => false, (error) => error.message === "RAFT NO LEADER");

export async function logIn(name, password) {
  token = null;
  token = (await post("/v3/auth/authenticate", { name, password })).token;
}

export function logOut() {
  token = null;
}

export const loggedIn = () => token !== null;

/** Options of range(). With keys_only the lease is left out, unless the result is sorted by value. */
export const WITHOUT_VALUE = { keys_only: true, sort_order: "ASCEND", sort_target: "VALUE" };

export const leaseOf = (kv) => (kv.lease === undefined ? "none" : BigInt.asUintN(64, BigInt(kv.lease)).toString(16));

/** Numbers come as texts, and what is 0 or empty is left out. */
export async function range(key, end, more) {
  const answer = await post("/v3/kv/range", { key: toBase64(key), range_end: toBase64(end), ...more });
  return { kvs: answer.kvs ?? [], count: Number(answer.count ?? 0), more: answer.more ?? false, revision: Number(answer.header.revision) };
}
