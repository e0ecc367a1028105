// The keys view: a search field and breadcrumbs, above a folder or a key.

import { link, navigate } from "/dashboard/address.js";
import { range } from "/dashboard/api.js";
import { SLASH, ZERO, endOf, fromBase64, fromShown, join, show, toBase64 } from "/dashboard/bytes.js";
import { el, sentence } from "/dashboard/dom.js";
import { folderPanel } from "/dashboard/folder.js";
import { quorumIsLost } from "/dashboard/health.js";
import { valuePanel } from "/dashboard/value.js";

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

/** If the member cannot say, the name decides, and that view shows the error and retries. */
const namesKey = (bytes) => range(bytes, [], { count_only: true, serializable: true }).then(({ count }) => count > 0, () => bytes.at(-1) !== SLASH);

async function go(event) {
  event.preventDefault();
  const bytes = fromShown(event.target.elements.key.value);
  navigate(bytes.length > 0 && (await namesKey(bytes)) ? "key" : "keys", bytes);
}

const finder = (current) => el("form", { class: "finder", role: "search", onsubmit: go },
  el("input", { type: "search", name: "key", value: show(current), placeholder: "/registry/pods/", autocapitalize: "none", autocomplete: "off", spellcheck: "false", "aria-label": "Key or prefix" }),
  el("button", { type: "submit" }, "Go"));

/** A key, a prefix, or any other range. */
function readable({ key, end }) {
  const from = fromBase64(key), name = show(from);
  if (end === toBase64(join(from, ZERO))) return link("key", from, name);
  if (end === toBase64(endOf(from))) return link("keys", from, name);
  return [`from ${name} `, end === "" ? "on" : `to before ${show(fromBase64(end))}`];
}

function forbidden({ readable: ranges = [] }) {
  if (ranges.length === 0) return el("p", { class: "empty" }, "You have no permission to read any key.");
  return [el("p", { class: "empty" }, "You have no permission to read this. Your roles allow:"),
    el("ul", { class: "readable" }, ranges.map((span) => el("li", {}, readable(span))))];
}

function why(s, failure) {
  if (failure.status === 403) return forbidden(s);
  return el("p", { class: "empty" }, el("strong", {}, quorumIsLost(s) ? "Keys cannot be read while the quorum is lost." : sentence(failure.message)), " Retrying every few seconds.");
}

const hiddenKeys = () => el("section", { class: "card" }, el("h1", {}, "Keys"),
  el("p", { class: "empty" }, "Keys are hidden, because clients need a certificate and this page does not. To show them, use https in every --listen-metrics-urls."));

/** A panel is a view whose draw() returns the `content` of the card and what comes `below` it, or null before its first load. */
export function keysView({ isKey, bytes }, page) {
  const panel = (isKey ? valuePanel : folderPanel)(bytes, page);
  return {
    async load(s) {
      if (s.shows_keys) await panel.load(s);
    },
    draw(s, failure) {
      if (!s.shows_keys) return hiddenKeys();
      const { content, below } = failure !== null ? { content: why(s, failure) }
        : panel.draw(s) ?? { content: el("p", { class: "loading" }, "Loading…") };
      return [el("h1", { class: "hidden" }, "Keys"), finder(bytes), el("section", { class: "card", "aria-label": isKey ? "Key" : "Folder" }, crumbs(bytes, isKey), content), below];
    },
  };
}
