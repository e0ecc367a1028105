// Building the page. Text from the cluster only ever becomes text nodes and attributes of known meaning, so no key and no value can
// be markup.

const SVG = "http://www.w3.org/2000/svg";

/** The event handlers of each element. update() may move them to an older element, so they must not refer to nodes. */
export const handlers = new WeakMap();

export const present = (children) => children.flat(9).filter((child) => child != null && child !== false);

function fill(node, attributes, children) {
  handlers.set(node, {});
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith("on")) node[name] = handlers.get(node)[name] = value;
    else if (value === true) node.setAttribute(name, "");
    else if (value !== false && value != null) node.setAttribute(name, value);
  }
  node.append(...present(children));
  return node;
}

export const el = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);
/** A bar that is filled to this part. */
export const meter = (part, high) => svg("svg", { class: part > high ? "meter warn" : "meter", viewBox: "0 0 100 4", preserveAspectRatio: "none", "aria-hidden": "true" },
  svg("rect", { class: "ground", width: 100, height: 4 }), svg("rect", { width: part > 0 ? Math.max(1, Math.min(100, 100 * part)) : 0, height: 4 }));

export const $ = (id) => document.getElementById(id);

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

export const count = (n) => whole.format(n);

/** 0, 0.25, 3.1, 42, 1,234 */
export const rate = (n) => (n >= 100 ? whole.format(n) : short.format(n < 0.01 ? 0 : n));

export function size(bytes) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let unit = 0;
  for (; bytes >= 1000 && unit < units.length - 1; unit++) bytes /= 1000;
  return `${unit === 0 ? bytes : short.format(bytes)} ${units[unit]}`;
}

export function millis(ms) {
  if (ms == null) return "–";
  if (ms < 0.1) return "< 0.1 ms";
  return ms >= 1000 ? `${short.format(ms / 1000)} s` : `${short.format(ms)} ms`;
}

export function duration(seconds) {
  for (const [name, length] of [["day", 86400], ["hour", 3600], ["minute", 60]]) {
    const n = Math.floor(seconds / length);
    if (n > 0) return `${n} ${name}${n === 1 ? "" : "s"}`;
  }
  return `${Math.max(0, Math.round(seconds))} s`;
}

export const clock = (unix) => new Date(unix * 1000).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

/** "14:02", with the date if that differs from the date of `now`. */
export function minute(unix, now = unix) {
  const date = new Date(unix * 1000), today = date.toDateString() === new Date(now * 1000).toDateString();
  return date.toLocaleString([], { ...(today ? {} : { month: "short", day: "numeric" }), hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
}

/** A message of the member or of the proxy, which may lack its capital and its full stop. */
export const sentence = (text) => text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase()).replace(/(?<![.!?])$/, ".");

export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

/** Buttons of which one is pressed; `options` are [value, label]. */
export const choice = (id, label, options, current, choose) => el("div", { class: "choice", role: "group", "aria-label": label }, options.map(([value, text]) =>
  el("button", { type: "button", id: `${id}-${value}`, "aria-pressed": String(value === current), onclick: () => choose(value) }, text)));

/** A table in a card; `columns` are [name, class]. A narrow screen scrolls it, or with `stacks` shows each row as a block.
 * `keys` identify the rows from one update to the next; without them, the first cell does. */
export function table({ id, title, note, control, columns = [], rows = [], keys = [], warning, empty, stacks }) {
  const cell = (content, i) => (i === 0 ? el("th", { scope: "row" }, content) : el("td", { class: columns[i][1], "data-label": columns[i][0] }, content));
  const row = (cells, i) => el("tr", { "data-key": keys[i] ?? cells[0].textContent }, cells);
  return el("section", { class: "card", "aria-labelledby": id },
    el("div", { class: "title" }, el("h2", { id }, title), note && el("p", { class: "note" }, note), control),
    warning && el("p", { class: "warning" }, warning),
    rows.length === 0 ? el("p", { class: "empty" }, empty) : el("div", { class: "scroll", tabindex: 0, role: "region", "aria-labelledby": id },
      el("table", { class: stacks && "stacks" }, el("thead", {}, el("tr", {}, columns.map(([name, kind]) => el("th", { scope: "col", class: kind }, name)))),
        el("tbody", {}, rows.map((cells) => cells.map(cell)).map(row)))));
}
