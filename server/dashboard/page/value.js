// A key: its value, and what each of its versions changed.

import { link } from "/dashboard/address.js";
import { Refused, WITHOUT_VALUE, leaseOf, range } from "/dashboard/api.js";
import { decode, fromBase64, show, showBinary, showInvisible } from "/dashboard/bytes.js";
import { compare, unfold } from "/dashboard/diff.js";
import { count, el, size } from "/dashboard/dom.js";
import { withCode } from "/dashboard/health.js";
import { isRoutine, isSecret, kubernetesObject, kubernetesTitle } from "/dashboard/kubernetes.js";

const VERSIONS = 20, SHOWN_LENGTH_MAX = 200000, CONTEXT = 3;
const values = new WeakMap(), differences = new WeakMap(); // by version, because every refresh draws it again

function cached(cache, kv, compute) {
  if (!cache.has(kv)) cache.set(kv, compute());
  return cache.get(kv);
}

const valueOf = (kv) => cached(values, kv, () => {
  const bytes = fromBase64(kv.value), object = kubernetesObject(bytes), plain = decode(bytes);
  const text = object !== null ? JSON.stringify(object, null, 2) : plain === null ? showBinary(bytes) : unfold(plain);
  return { length: bytes.length, object, isBinary: object === null && plain === null, text };
});

function value(kv) {
  const { object, isBinary, text } = valueOf(kv), cut = text.length > SHOWN_LENGTH_MAX;
  return [
    object !== null && el("p", {}, el("strong", { id: "object" }, kubernetesTitle(object)), " ", el("small", {}, "type and metadata only")),
    (isBinary || cut) && el("p", { class: "note" }, isBinary && "Bytes that are not text are shown as \\xNN. ", cut && "Only the beginning is shown. For the whole value, run orlopctl get."),
    text === "" ? el("p", { class: "empty" }, "The value is empty.") : el("pre", { tabindex: 0, "aria-label": "Value" }, text.slice(0, SHOWN_LENGTH_MAX)),
  ];
}

/** The changed lines and those around them, with a line of the kind "gap" for the rest. null: too long. */
function difference(before, after) {
  const lines = compare(valueOf(before).text, valueOf(after).text);
  if (lines === null) return null;
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).some((l) => l.kind !== "same"));
  const shown = lines.flatMap((l, i) => (near[i] ? [l] : near[i - 1] || i === 0 ? [{ kind: "gap", text: "" }] : []));
  return shown.reduce((sum, l) => sum + l.text.length, 0) > 2 * SHOWN_LENGTH_MAX ? null : shown;
}

/** For a change that this view cannot show. With the key, `diff` also shows a change of a Lease or of the status alone. */
function elsewhere(s, why, before, after) {
  const key = fromBase64(after.key), operand = /^[\w/][\w./:@-]*$/.test(show(key)) ? ` ${show(key)}` : "";
  return el("p", { class: "empty" }, why, " ", withCode(`\`orlopctl diff ${before.mod_revision} ${after.mod_revision}${operand}\` shows what differs.`),
    s.managed && !isRoutine(key) && [" Under ", withCode("`orlopctl dashboard`"), ", ", link("changes", key, "Changes"), " lists its recent changes, except those of its status."]);
}

function changes(s, before, after) {
  if (before.value === after.value) return el("p", { class: "empty" }, "The value did not change.");
  const lines = cached(differences, after, () => difference(before, after));
  if (lines === null) return elsewhere(s, "These values are too long to compare here.", before, after);
  if (lines.every((l) => l.kind === "gap")) return elsewhere(s, "The value changed only in parts that are not shown here.", before, after);
  const words = { same: " ", old: "−", new: "+" }, spoken = { old: "removed: ", new: "added: " };
  return el("pre", { class: "diff", tabindex: 0, "aria-label": "What changed" }, lines.map((l) => (l.kind === "gap" ? el("span", { class: "gap" }, "⋯\n")
    : el("span", { class: l.kind }, el("span", { "aria-hidden": "true" }, words[l.kind], " "), spoken[l.kind] && el("span", { class: "hidden" }, spoken[l.kind]), `${l.kind === "same" ? l.text : showInvisible(l.text)}\n`))));
}

/** Newest first, up to VERSIONS; `end` says why there are no older ones. Those in `known` are not read again. */
async function versionsOf(key, newest, known, options) {
  const found = [newest];
  while (found.length < VERSIONS) {
    const last = found.at(-1);
    if (last.create_revision === last.mod_revision) return { found, end: "The oldest version shown created the key." };
    try {
      const older = known.find((kv) => kv.create_revision === last.create_revision && Number(kv.version) === Number(last.version) - 1)
        ?? (await range(key, [], { ...options, revision: String(Number(last.mod_revision) - 1) })).kvs[0];
      if (older === undefined) return { found, end: "" };
      found.push(older);
    } catch (error) {
      if (error instanceof Refused && /compacted/.test(error.message)) return { found, end: "Older versions were compacted." };
      throw error;
    }
  }
  return { found, end: "For older versions, run orlopctl get --history." };
}

/** `chosen` is a version with the one before it. It stays when newer ones push it off the list. Without it, the newest change is shown. */
function history(s, { found, end }, secret, chosen, choose) {
  const listed = found.map((kv, i) => ({ kv, before: found[i + 1] })), revision = chosen?.kv.mod_revision;
  const all = chosen === undefined || found.some((kv) => kv.mod_revision === revision) ? listed : [...listed, chosen];
  const shown = secret ? undefined : chosen ?? (found.length > 1 ? listed[0] : undefined);
  const button = (version) => el("button", { type: "button", "data-key": version.kv.mod_revision, "aria-pressed": String(version.kv.mod_revision === shown?.kv.mod_revision),
    disabled: secret, onclick: () => choose(version) },
  el("strong", {}, `Revision ${count(Number(version.kv.mod_revision))}`), ` version ${count(Number(version.kv.version))}`);
  return el("section", { class: "card", "aria-labelledby": "history" }, el("h2", { id: "history" }, "History"),
    el("p", { class: "note" }, found.length > 1 && !secret && "Each version shows what it changed. ", end),
    el("div", { class: "versions", role: "group", "aria-label": "Versions" }, all.map(button)),
    el("div", { "aria-live": "polite" }, chosen && el("p", { class: "note" }, `Revision ${count(Number(revision))}:`),
      shown && (shown.before ? changes(s, shown.before, shown.kv) : value(shown.kv))));
}

function facts(kv, secret) {
  const all = [["Version", count(Number(kv.version))], ["Modified at revision", count(Number(kv.mod_revision))], ["Created at revision", count(Number(kv.create_revision))],
    !secret && ["Size", size(valueOf(kv).length)], ["Lease", leaseOf(kv)]];
  return el("dl", { class: "facts" }, all.filter(Boolean).map(([name, text]) => el("div", {}, el("dt", {}, name), el("dd", {}, text))));
}

/** The value is read again only if its revision has changed, or the member has restarted, perhaps with other data. */
export function valuePanel(key, { redraw, reload }) {
  let loaded = null, revealed = false, chosen;

  async function newest(known, options) {
    if (known.length > 0 && (await range(key, [], WITHOUT_VALUE)).kvs[0]?.mod_revision === known[0].mod_revision) return known[0];
    return (await range(key, [], options)).kvs[0];
  }

  function reveal() {
    revealed = true;
    reload();
  }

  function choose(version) {
    chosen = version;
    redraw();
  }

  return {
    async load({ started }) {
      const secret = isSecret(key) && !revealed, options = secret ? WITHOUT_VALUE : {};
      const before = loaded?.secret === secret && loaded.started === started ? loaded.versions : undefined, known = before?.found ?? [];
      const kv = await newest(known, options);
      loaded = { secret, started, kv, versions: kv && before };
      if (kv === undefined || kv === known[0]) return;
      redraw(); // the older versions may take long
      loaded.versions = await versionsOf(key, kv, known, options);
    },
    draw(s) {
      if (loaded === null) return null;
      const { kv, secret, versions } = loaded;
      if (kv === undefined) return { content: [el("p", { class: "empty" }, "This key does not exist."), link("keys", key, "List keys with this prefix")] };
      const withheld = [el("p", {}, "This is a Kubernetes Secret. Its value has not been loaded."), el("button", { type: "button", onclick: reveal }, "Show the value")];
      return { content: [facts(kv, secret), secret ? withheld : value(kv)], below: versions && history(s, versions, secret, chosen, choose) };
    },
  };
}
