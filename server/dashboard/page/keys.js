// The keys as folders, and what a key is and was.

import { Refused, range } from "/dashboard/api.js";
import { decode, encode, endOf, fromBase64, fromPath, join, readable, show, startsWith, toPath } from "/dashboard/bytes.js";
import { compare, unfold } from "/dashboard/diff.js";
import { count, el, plural, size } from "/dashboard/dom.js";
import { kubernetesObject, kubernetesTitle } from "/dashboard/kubernetes.js";

const SLASH = 47, PAGE = 200, VERSIONS = 20, SHOWN_BYTES_MAX = 200000, CONTEXT = 3, PARALLEL = 3;
/** With keys_only the lease is left out, unless the result is sorted by value. */
const WITHOUT_VALUE = { keys_only: true, sort_order: "ASCEND", sort_target: "VALUE" };
const ZERO = Uint8Array.of(0);

/** Kubernetes keeps its Secrets there, whatever its own prefix is. */
const isSecret = (key) => /^\/[^/]+\/secrets\//.test(show(key));

let turn = 0; // who began before the address changed has nothing to say any more

const link = (kind, bytes, ...children) => el("a", { href: `#/${kind}/${toPath(bytes)}` }, ...children);

function crumbs(bytes, isKey) {
  const parts = [el("li", {}, link("keys", [], "All keys"))];
  let from = 0;
  for (let i = 1; i < bytes.length; i++)
    if (bytes[i] === SLASH) {
      parts.push(el("li", {}, link("keys", bytes.slice(0, i + 1), show(bytes.slice(from, i + 1)))));
      from = i + 1;
    }
  if (from < bytes.length) parts.push(el("li", { "aria-current": "page" }, show(bytes.slice(from)) + (isKey ? "" : "…")));
  return el("nav", { "aria-label": "Breadcrumbs" }, el("ol", { class: "crumbs" }, parts));
}

function finder(current) {
  const input = el("input", { type: "search", name: "key", value: show(current), placeholder: "/registry/pods/", autocapitalize: "none", autocomplete: "off", spellcheck: "false", "aria-label": "Key or prefix" });
  const go = async (event) => {
    event.preventDefault();
    const bytes = encode(input.value);
    const there = bytes.length > 0 && (await range(bytes, [], { count_only: true }).catch(() => ({ count: 0 }))).count > 0;
    location.hash = `#/${there ? "key" : "keys"}/${toPath(bytes)}`;
  };
  return el("form", { class: "finder", role: "search", onsubmit: go }, input, el("button", { type: "submit" }, "Go"));
}

function why(error) {
  if (!(error instanceof Refused)) throw error;
  return el("p", { class: "empty" }, error.status === 403 ? `You have no permission to read this. Enter a key or prefix that your roles allow.` : error.message);
}

/* --- folders */

/** The next entries of a level: folders are passed over as a whole, so one with a million keys costs no more than one with two. */
async function level(prefix, from) {
  const entries = [], end = endOf(prefix);
  while (entries.length < PAGE) {
    const { kvs, more } = await range(from, end, { keys_only: true, limit: PAGE });
    let folder = null;
    for (const kv of kvs) {
      const key = fromBase64(kv.key);
      if (folder !== null && startsWith(key, folder)) continue;
      const slash = key.indexOf(SLASH, prefix.length + (key[prefix.length] === SLASH ? 1 : 0));
      folder = slash < 0 ? null : key.slice(0, slash + 1);
      entries.push({ bytes: folder ?? key, folder: folder !== null, kv });
      from = folder === null ? join(key, ZERO) : endOf(folder);
    }
    if (!more) return { entries, from: null };
  }
  return { entries, from };
}

const leaseOf = (kv) => (kv.lease === undefined ? "none" : BigInt.asUintN(64, BigInt(kv.lease)).toString(16));

/** A list of keys has no sizes, so the value is read. That of a Secret is not. */
async function fillRow({ bytes, folder }, { kind, amount, revision, lease }) {
  if (folder) {
    amount.textContent = plural((await range(bytes, endOf(bytes), { count_only: true })).count, "key");
    return;
  }
  const secret = isSecret(bytes), { kvs: [kv] } = await range(bytes, [], secret ? WITHOUT_VALUE : {});
  if (kv === undefined) {
    amount.textContent = "deleted";
    return;
  }
  const value = fromBase64(kv.value);
  amount.textContent = secret ? "not loaded" : size(value.length);
  revision.textContent = count(Number(kv.mod_revision));
  lease.textContent = leaseOf(kv);
  kind.textContent = kubernetesObject(value)?.kind ?? "";
}

/** Returns a function that registers a row. Rows are filled when they scroll into view, a few at a time. */
function rowFiller(mine) {
  const rows = new Map(), queue = [];
  let workers = 0;
  const work = async () => {
    for (workers++; queue.length > 0 && mine === turn;) {
      const [entry, cells] = queue.shift();
      await fillRow(entry, cells).catch(() => (cells.amount.textContent = "unknown"));
    }
    workers--;
  };
  const observer = new IntersectionObserver((changes) => {
    for (const { target } of changes.filter((change) => change.isIntersecting)) {
      observer.unobserve(target);
      queue.push(rows.get(target));
      if (workers < PARALLEL) work();
    }
  }, { rootMargin: "200px" });
  return (row, entry, cells) => {
    rows.set(row, [entry, cells]);
    observer.observe(row);
  };
}

async function addEntries(body, more, prefix, from, mine) {
  const found = await level(prefix, from), register = rowFiller(mine);
  if (mine !== turn) return 0;
  for (const entry of found.entries) {
    const cell = (label, text) => el("td", { class: "number", "data-label": label }, text);
    const cells = { kind: el("small"), amount: cell("Size", "…"), revision: cell("Revision", !entry.folder && count(Number(entry.kv.mod_revision))), lease: cell("Lease") };
    const row = el("tr", {}, el("th", { scope: "row" }, link(entry.folder ? "keys" : "key", entry.bytes, show(entry.bytes.slice(prefix.length)) || show(entry.bytes)), cells.kind),
      cells.amount, cells.revision, cells.lease);
    body.append(row);
    register(row, entry, cells);
  }
  more.hidden = found.from === null;
  more.onclick = async () => {
    more.disabled = true;
    await addEntries(body, more, prefix, found.from, mine);
    more.disabled = false;
  };
  return found.entries.length;
}

async function showFolder(place, prefix, mine) {
  const body = el("tbody"), more = el("button", { type: "button", hidden: true }, "Show more");
  try {
    const entries = await addEntries(body, more, prefix, prefix.length === 0 ? ZERO : prefix, mine);
    if (mine !== turn) return;
    place.replaceChildren(entries === 0 ? el("p", { class: "empty" }, prefix.length === 0 ? "There are no keys yet." : "No key has this prefix.")
      : el("table", { class: "folder stacks" }, el("thead", {}, el("tr", {}, el("th", { scope: "col" }, "Name"), 
        ["Size", "Revision", "Lease"].map((name) => el("th", { scope: "col", class: "number" }, name)))), body), more);
  } catch (error) {
    if (mine === turn) place.replaceChildren(why(error));
  }
}

/* --- a key */

function valueText(bytes) {
  const object = kubernetesObject(bytes), text = decode(bytes);
  if (object !== null) return JSON.stringify(object, null, 2);
  return text === null ? readable(bytes) : unfold(text);
}

function valueOf(bytes) {
  const object = kubernetesObject(bytes), binary = object === null && decode(bytes) === null, text = valueText(bytes), cut = text.length > SHOWN_BYTES_MAX;
  return [
    object !== null && el("p", {}, el("strong", { id: "object" }, kubernetesTitle(object)), " ", el("small", {}, "type and metadata only")),
    (binary || cut) && el("p", { class: "note" }, binary && "The value is binary. Only its printable parts are shown. ", cut && `Showing the first ${size(SHOWN_BYTES_MAX)} of ${size(bytes.length)}.`),
    text === "" ? el("p", { class: "empty" }, "The value is empty.") : el("pre", { tabindex: 0, "aria-label": "Value" }, cut ? text.slice(0, SHOWN_BYTES_MAX) : text),
  ];
}

/** Of long values only what surrounds a change. */
function changes(before, after) {
  if (before.length === after.length && startsWith(before, after)) return el("p", { class: "empty" }, "The value did not change.");
  const lines = compare(valueText(before), valueText(after));
  if (lines === null) return el("p", { class: "empty" }, "These values are too long to compare here. Use orlopctl diff.");
  if (lines.every((l) => l.kind === "same")) return el("p", { class: "empty" }, "The value changed only in parts that are not shown here.");
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).some((l) => l.kind !== "same"));
  const words = { same: " ", old: "−", new: "+" }, spoken = { old: "removed: ", new: "added: " };
  return el("pre", { class: "diff", tabindex: 0, "aria-label": "What changed" }, lines.map((l, i) => {
    if (!near[i]) return near[i - 1] || i === 0 ? el("span", { class: "gap" }, "⋯\n") : null;
    return el("span", { class: l.kind }, el("span", { "aria-hidden": "true" }, words[l.kind], " "), spoken[l.kind] && el("span", { class: "hidden" }, spoken[l.kind]), `${l.text}\n`);
  }));
}

/** Newest first, up to VERSIONS; `end` says why there are no older ones. */
async function versionsOf(key, newest, options) {
  const found = [newest];
  while (found.length < VERSIONS) {
    const last = found.at(-1);
    if (last.create_revision === last.mod_revision) return { found, end: "The oldest version shown created the key." };
    try {
      const { kvs } = await range(key, [], { ...options, revision: String(Number(last.mod_revision) - 1) });
      if (kvs.length === 0) return { found, end: "" };
      found.push(kvs[0]);
    } catch (error) {
      if (error instanceof Refused && /compacted/.test(error.message)) return { found, end: "Older versions were compacted." };
      throw error;
    }
  }
  return { found, end: "For older versions, run orlopctl get --history." };
}

function history({ found, end }, secret) {
  const details = el("div", { "aria-live": "polite" });
  const buttons = found.map((kv, i) => el("button", { type: "button", "aria-pressed": "false", disabled: secret, onclick: (event) => {
    for (const button of buttons) button.setAttribute("aria-pressed", String(button === event.currentTarget));
    details.replaceChildren(...(i + 1 < found.length ? [changes(fromBase64(found[i + 1].value), fromBase64(kv.value))] : valueOf(fromBase64(kv.value)).filter(Boolean)));
  } }, el("strong", {}, `Revision ${count(Number(kv.mod_revision))}`), ` version ${count(Number(kv.version))}`));
  if (!secret && found.length > 1) queueMicrotask(() => buttons[0].click());
  return el("section", { class: "card", "aria-labelledby": "history" }, el("h2", { id: "history" }, "History"),
    el("p", { class: "note" }, found.length > 1 && !secret && "Each version shows what it changed. ", end),
    el("div", { class: "versions", role: "group", "aria-label": "Versions" }, buttons), details);
}

async function showKey(place, key, mine, asked) {
  const secret = isSecret(key) && !asked, options = secret ? WITHOUT_VALUE : {};
  try {
    const { kvs: [kv] } = await range(key, [], options);
    if (mine !== turn) return;
    if (kv === undefined) {
      place.replaceChildren(el("p", { class: "empty" }, "This key does not exist."), link("keys", key, "List keys with this prefix"));
      return;
    }
    const facts = [["Version", count(Number(kv.version))], ["Modified at revision", count(Number(kv.mod_revision))], ["Created at revision", count(Number(kv.create_revision))],
      !secret && ["Size", size(fromBase64(kv.value).length)], ["Lease", leaseOf(kv)]].filter(Boolean);
    const ask = el("button", { type: "button", onclick: () => showKey(place, key, mine, true) }, "Show the value");
    place.replaceChildren(
      el("dl", { class: "facts" }, facts.map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value)))),
      ...(secret ? [el("p", {}, "This is a Kubernetes Secret. Its value has not been loaded."), ask] : valueOf(fromBase64(kv.value)).filter(Boolean)));
    const versions = await versionsOf(key, kv, options);
    if (mine !== turn) return;
    place.parentNode.nextElementSibling?.remove(); // of the same key, before somebody asked for its value
    place.parentNode.after(history(versions, secret));
  } catch (error) {
    if (mine === turn) place.replaceChildren(why(error));
  }
}

export function showKeys(view, s, hash) {
  const mine = ++turn, isKey = hash.startsWith("/key/"), bytes = fromPath(hash.replace(/^\/keys?\/?/, ""));
  const place = el("div", {}, el("p", { class: "loading" }, "Loading…"));

  if (!s.shows_keys) {
    view.replaceChildren(el("section", { class: "card" }, el("h1", {}, "Keys"),
      el("p", { class: "empty" }, "Keys are hidden, because clients need a certificate and this page does not. To show them, use https in every --listen-metrics-urls.")));
    return;
  }
  view.replaceChildren(el("h1", { class: "hidden" }, "Keys"), finder(bytes), el("section", { class: "card", "aria-label": isKey ? "Key" : "Folder" }, crumbs(bytes, isKey), place));
  if (isKey) showKey(place, bytes, mine, false);
  else showFolder(place, bytes, mine);
}
