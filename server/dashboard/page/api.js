// Asking the member. The token of a log-in lives in this variable and nowhere else: it is gone when the page is.

import { toBase64 } from "/dashboard/bytes.js";

let token = null;

export class Refused extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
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
  let message = text;
  try {
    message = JSON.parse(text).message ?? text;
  } catch {
    // plain text
  }
  throw new Refused(answer.status, message.trim() || `status ${answer.status}`);
}

const post = (path, body) => ask(path, { method: "POST", body: JSON.stringify(body) });

export async function state() {
  const s = await ask("/dashboard.json");
  return { ...s, clients: s.shows_clients ? await ask("/orlop/clients") : null };
}

export async function logIn(name, password) {
  token = null;
  token = (await post("/v3/auth/authenticate", { name, password })).token;
}

export function logOut() {
  token = null;
}

export const loggedIn = () => token !== null;

/** Numbers come as texts, and what is 0 or empty is left out. */
export async function range(key, end, more) {
  const answer = await post("/v3/kv/range", { key: toBase64(key), range_end: toBase64(end), ...more });
  return { kvs: answer.kvs ?? [], count: Number(answer.count ?? 0), more: answer.more ?? false, revision: Number(answer.header.revision) };
}
