// The keys and folders directly below a prefix.

import { link } from "/dashboard/address.js";
import { WITHOUT_VALUE, leaseOf, range } from "/dashboard/api.js";
import { SLASH, endOf, fromBase64, join, show, startsWith } from "/dashboard/bytes.js";
import { count, el, plural, size } from "/dashboard/dom.js";
import { isSecret, kubernetesObject } from "/dashboard/kubernetes.js";
import { serial } from "/dashboard/serial.js";

const PAGE = 200, PARALLEL = 3;
const REST = 4; // times the duration of a listing, so that an open page does not keep the member busy
const ZERO = Uint8Array.of(0);

/** The first entries of a level. Folders are skipped as a whole, so one with a million keys costs no more than one with two. */
async function level(prefix, limit) {
  const entries = [], end = endOf(prefix);
  for (let from = prefix.length === 0 ? ZERO : prefix; entries.length < limit;) {
    const { kvs, more } = await range(from, end, { keys_only: true, limit: PAGE });
    let folder = null;
    for (const kv of kvs) {
      const key = fromBase64(kv.key);
      if (folder !== null && startsWith(key, folder)) continue;
      const slash = key.indexOf(SLASH, prefix.length + (key[prefix.length] === SLASH ? 1 : 0));
      folder = slash < 0 ? null : key.slice(0, slash + 1);
      const bytes = folder ?? key;
      entries.push({ id: show(bytes), bytes, name: show(bytes.slice(prefix.length)) || show(bytes), isFolder: folder !== null, revision: Number(kv.mod_revision) });
      from = folder === null ? join(key, ZERO) : endOf(folder);
    }
    if (!more) return { entries, more: false };
  }
  return { entries, more: true };
}

/** A list of keys has no sizes, so the value is read. That of a Secret is not. */
async function readDetails({ bytes, isFolder }) {
  if (isFolder) return { amount: plural((await range(bytes, endOf(bytes), { count_only: true })).count, "key") };
  const secret = isSecret(bytes), { kvs: [kv] } = await range(bytes, [], secret ? WITHOUT_VALUE : {});
  if (kv === undefined) return { amount: "deleted" };
  const value = fromBase64(kv.value);
  return { revision: Number(kv.mod_revision), amount: secret ? "not loaded" : size(value.length), lease: leaseOf(kv), kind: kubernetesObject(value)?.kind };
}

function row(entry, { amount = "…", lease, kind } = {}) {
  const cell = (label, text) => el("td", { class: "number", "data-label": label }, text);
  return el("tr", { "data-key": entry.id }, el("th", { scope: "row" }, link(entry.isFolder ? "keys" : "key", entry.bytes, entry.name), el("small", {}, kind)),
    cell("Size", amount), cell("Revision", !entry.isFolder && count(entry.revision)), cell("Lease", lease));
}

const heading = () => el("thead", {}, el("tr", {}, el("th", { scope: "col" }, "Name"), ["Size", "Revision", "Lease"].map((name) => el("th", { scope: "col", class: "number" }, name))));

/** Details are read only for the rows in view, a few at a time. Those of a key hold until its revision changes. */
export function folderPanel(prefix, { redraw, reload }) {
  const visible = new Set();
  let listing = null, details = new Map(), limit = PAGE;

  const isDue = (entry) => visible.has(entry.id) && !entry.asked && (entry.isFolder || details.get(entry.id)?.revision !== entry.revision);
  const fill = serial(async () => {
    for (let due; (due = listing.entries.filter(isDue).slice(0, PARALLEL)).length > 0; redraw()) {
      await Promise.all(due.map(async (entry) => {
        entry.asked = true;
        const found = await readDetails(entry).catch(() => ({ amount: "unknown" }));
        details.set(entry.id, found);
      }));
    }
  });
  const observer = new IntersectionObserver((changes) => {
    for (const { target, isIntersecting } of changes) visible[isIntersecting ? "add" : "delete"](target.dataset.key);
    fill();
  }, { rootMargin: "200px" });

  /** Rows exist once the page is updated. A row that is observed anew is reported at once, which fills it. */
  function observeRows() {
    observer.disconnect();
    visible.clear();
    for (const node of document.querySelectorAll(".folder tbody tr")) observer.observe(node);
  }

  function showMore() {
    limit = listing.entries.length + PAGE;
    reload();
  }

  return {
    async load(s) {
      const began = performance.now(), asked = limit;
      if (listing?.limit === limit && began < listing.restsUntil) return;
      const found = await level(prefix, asked), ended = performance.now();
      details = new Map(listing?.started === s.started ? found.entries.map(({ id }) => [id, details.get(id)]) : []);
      listing = { ...found, limit: asked, started: s.started, restsUntil: ended + REST * (ended - began) };
    },
    draw() {
      if (listing === null) return null;
      if (listing.entries.length === 0) return { content: el("p", { class: "empty" }, prefix.length === 0 ? "There are no keys yet." : "No key has this prefix.") };
      queueMicrotask(observeRows);
      return { content: [el("table", { class: "folder stacks" }, heading(), el("tbody", {}, listing.entries.map((entry) => row(entry, details.get(entry.id))))),
        listing.more && el("button", { type: "button", onclick: showMore }, "Show more")] };
    },
  };
}
