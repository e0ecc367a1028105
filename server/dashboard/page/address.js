// The address after the #: "/" is the cluster, "/keys/PREFIX" a folder, "/key/KEY" a key, and "/changes/PREFIX" the changes.

import { fromPath, toPath } from "/dashboard/bytes.js";
import { el } from "/dashboard/dom.js";

const hashOf = (kind, bytes) => `#/${kind}/${toPath(bytes)}`;

export function currentAddress() {
  const [, kind, path = ""] = location.hash.match(/^#\/(keys?|changes)\/?(.*)/) ?? [];
  return { view: kind === "key" ? "keys" : kind ?? "cluster", isKey: kind === "key" && path !== "", bytes: fromPath(path) };
}

export const link = (kind, bytes, ...children) => el("a", { href: hashOf(kind, bytes) }, ...children);

/** The current address is opened again. */
export function navigate(kind, bytes) {
  if (location.hash === hashOf(kind, bytes)) dispatchEvent(new HashChangeEvent("hashchange"));
  else location.hash = hashOf(kind, bytes);
}
