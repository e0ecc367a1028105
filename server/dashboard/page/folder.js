// The keys and folders directly below a prefix.

import { link } from "/dashboard/address.js";
import { WITHOUT_VALUE, leaseOf, range } from "/dashboard/api.js";
import { SLASH, ZERO, endOf, fromBase64, join, show, startsWith } from "/dashboard/bytes.js";
import { count, el, plural, size } from "/dashboard/dom.js";
import { isSecret, kubernetesObject } from "/dashboard/kubernetes.js";
import { serial } from "/dashboard/serial.js";

const PAGE = 200, PARALLEL = 3;
const GROWN_PAGE = 4 * PAGE; // a page that outgrows this becomes the last one
const REST = 4; // times the duration of a listing, so that an open page does not keep the member busy

/** The first entries of a level from `from` to `end`, and the key at which the `next` ones begin, or null. Folders are skipped as a
 * whole, so one with a million keys costs no more than one with two. */
async function level(prefix, from, end, limit) {
  const entries = [];
  while (entries.length < limit) {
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
    if (!more) return { entries, next: null };
  }
  return { entries, next: from };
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

let stamps = 0;

/** "Show more" adds a page, which is a range of keys. Only the pages in view are listed again, and only those that have changed are
 * drawn again, so the cost does not grow with their number. Details are read only for the rows in view, a few at a time. Those of a
 * key hold until its revision changes. */
export function folderPanel(prefix, { redraw, reload }) {
  const first = prefix.length === 0 ? ZERO : prefix, end = endOf(prefix);
  const pages = [{ from: first, details: new Map() }], visible = new Map(); // the page of each row in view, by its ID
  let total = null, started, restsUntil = 0;

  const listed = () => pages.filter((page) => page.entries !== undefined);
  const isDue = (page, entry) => visible.has(entry.id) && !entry.asked && (entry.isFolder || page.details.get(entry.id)?.revision !== entry.revision);
  const due = () => [...new Set(visible.values())].flatMap((page) => page?.entries?.filter((entry) => isDue(page, entry)).map((entry) => [page, entry]) ?? []);
  const fill = serial(async () => {
    for (let some; (some = due().slice(0, PARALLEL)).length > 0; redraw()) {
      await Promise.all(some.map(async ([page, entry]) => {
        entry.asked = true;
        const found = await readDetails(entry).catch(() => ({ amount: "unknown" }));
        page.details.set(entry.id, found);
        page.stamp = ++stamps;
      }));
    }
  });
  const observer = new IntersectionObserver((changes) => {
    for (const { target, isIntersecting } of changes) {
      if (isIntersecting && target.isConnected) visible.set(target.dataset.key, pages[target.parentNode.dataset.key]);
      else visible.delete(target.dataset.key);
    }
    fill();
  }, { rootMargin: "200px" });

  async function list(page) {
    const index = pages.indexOf(page), following = pages[index + 1];
    const { entries, next } = await level(prefix, page.from, following?.from ?? end, following ? GROWN_PAGE : PAGE);
    if (following && next !== null) pages.length = index + 1;
    Object.assign(page, { entries, next, stamp: ++stamps, details: new Map(entries.map(({ id }) => [id, page.details.get(id)])) });
  }

  function showMore() {
    if (pages.at(-1).next) pages.push({ from: pages.at(-1).next, details: new Map() });
    reload();
  }

  function body(page, index) {
    const selector = `.folder tbody[data-stamp="${page.stamp}"]`, isDrawn = document.querySelector(selector) !== null;
    if (!isDrawn) queueMicrotask(() => document.querySelector(selector)?.childNodes.forEach((node) => observer.observe(node)));
    return el("tbody", { "data-key": index, "data-stamp": page.stamp }, !isDrawn && page.entries.map((entry) => row(entry, page.details.get(entry.id))));
  }

  return {
    async load(s) {
      const began = performance.now(), isNew = pages.at(-1).entries === undefined, inView = new Set(visible.values());
      if (!isNew && began < restsUntil) return;
      if (s.started !== started) for (const page of pages) page.details.clear();
      started = s.started;
      for (const page of isNew ? pages.slice(-1) : pages) if (isNew || inView.has(page) || page.entries?.length === 0 || pages.length === 1) await list(page);
      total = (await range(first, end, { count_only: true })).count;
      restsUntil = performance.now() + REST * (performance.now() - began);
      fill();
    },
    draw() {
      if (total === null) return null;
      const shown = listed(), rows = shown.reduce((sum, page) => sum + page.entries.length, 0), more = shown.at(-1).next !== null;
      if (rows === 0) return { content: el("p", { class: "empty" }, prefix.length === 0 ? "There are no keys yet." : "No key has this prefix.") };
      return { content: [el("table", { class: "folder stacks" }, heading(), shown.map(body)), more && el("button", { type: "button", onclick: showMore }, "Show more"),
        el("span", { class: "note total" }, `${more ? "The first " : ""}${plural(rows, "row")}, of ${plural(total, "key")} in all`)] };
    },
  };
}
