// The address after the #: "/" is the cluster, "/keys/PREFIX" a folder, "/key/KEY" a key, and "/changes/PREFIX" the changes.
// That view keeps the rest of its state in a query.

import { fromPath, toPath } from "/dashboard/bytes.js";
import { el } from "/dashboard/dom.js";

const hashOf = (kind, bytes) => `#/${kind}/${toPath(bytes)}`;

export function currentAddress() {
  const [, kind, path = "", query] = location.hash.match(/^#\/(changes)\/?([^?]*)(.*)/) ?? location.hash.match(/^#\/(keys?)\/?(.*)/) ?? [];
  return { view: kind === "key" ? "keys" : kind ?? "cluster", isKey: kind === "key" && path !== "", bytes: fromPath(path), query: new URLSearchParams(query) };
}

/** Records the state of the open view, for a reload and for the way back. A value of `query` that is null is left out. */
export function replaceAddress(kind, bytes, query) {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== null)).toString();
  history.replaceState(null, "", hashOf(kind, bytes) + (text && `?${text}`));
}

export const link = (kind, bytes, ...children) => el("a", { href: hashOf(kind, bytes) }, ...children);

/** The current address is opened again. */
export function navigate(kind, bytes) {
  if (location.hash === hashOf(kind, bytes)) dispatchEvent(new HashChangeEvent("hashchange"));
  else location.hash = hashOf(kind, bytes);
}
