// One change in the list of the changes view: what differs, and the command that undoes it.

import { link } from "/dashboard/address.js";
import { fromBase64, show } from "/dashboard/bytes.js";
import { clock, count, el, plural } from "/dashboard/dom.js";

const side = (tag, text) => (text === null ? el("span", { class: "soft" }, "(none)") : el(tag, {}, text));

const field = ({ path, before, after }) => el("li", {}, el("span", { class: "path" }, path), " ",
  el("span", {}, side("del", before), el("span", { class: "arrow", role: "img", "aria-label": "became" }, " → "), side("ins", after)));

function fields(change) {
  if (change.type !== "changed") return null;
  if (change.fields.length === 0) return el("p", { class: "note" }, "No field differs, or the value cannot be read, as when the API server encrypts it.");
  return el("ul", { class: "fields" }, change.fields.map(field), change.more_fields > 0 && el("li", { class: "soft" }, `and ${plural(change.more_fields, "more field")}`));
}

/** If the browser refuses the clipboard, the command is at least selected. */
async function copy(event) {
  const button = event.currentTarget, code = button.previousSibling;
  getSelection().selectAllChildren(code);
  button.textContent = await navigator.clipboard.writeText(code.textContent).then(() => "Copied", () => "Selected");
}

const commandLine = (label, command) => el("p", { class: "undo" }, el("span", { class: "soft" }, label), el("code", {}, command), el("button", { type: "button", onclick: copy }, "Copy"));

const undo = ({ command, undo_note, other_command }) =>
  [command && commandLine("Undo", command), undo_note && el("p", { class: "note" }, undo_note), other_command && commandLine("Or", other_command)];

export function changeItem(change, nowMs) {
  const date = new Date(change.unix_ms), key = fromBase64(change.key_base64), author = change.manager || change.user;
  return el("li", { class: "change", "data-key": `${change.revision} ${change.key}` },
    el("p", { class: "when" }, el("time", { datetime: date.toISOString() }, clock(change.unix_ms / 1000)),
      date.toDateString() !== new Date(nowMs).toDateString() && el("span", { class: "note" }, date.toLocaleDateString([], { month: "short", day: "numeric" })),
      el("span", { class: "note" }, `rev. ${count(change.revision)}`)),
    el("div", {},
      el("p", { class: "what" }, el("span", { class: `badge ${change.type}` }, change.expired ? "expired" : change.type), " ", link("key", key, change.object || show(key)), " ",
        author && el("span", { class: "soft author" }, change.manager ? "by " : "as user ", el("strong", {}, author))),
      fields(change), undo(change)));
}
