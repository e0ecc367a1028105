// The timeline of the changes view: a bar for each period, which selects it.

import { count, el, minute, svg } from "/dashboard/dom.js";

export const TYPES = [["changed", "Changed"], ["created", "Created"], ["deleted", "Deleted"]];
const HEIGHT = 100, SEGMENT_MIN = 4; // a single change stays visible beside hundreds

const totalOf = (bar) => TYPES.reduce((sum, [type]) => sum + bar[type], 0);
const time = (ms, nowMs) => minute(ms / 1000, nowMs / 1000);

export const periodName = ({ from_ms, to_ms }, nowMs) => `${time(from_ms, nowMs)} to ${time(to_ms, from_ms)}`;

/** The index has only a part of this period, or none of it. What follows the index's end is still to be asked for. */
export const isUnread = (index, period) => index.to_ms === 0 || period.from_ms < index.from_ms || period.from_ms >= index.to_ms;

/** After a whole read, what is left lies outside the backup, or beyond what the index holds. */
const absence = (index) => (index.state === "done" ? "No data" : "Not read");

function segments(bar, highest) {
  let top = HEIGHT;
  return TYPES.filter(([type]) => bar[type] > 0).map(([type]) => {
    const height = Math.max(SEGMENT_MIN, ((HEIGHT - 2 * SEGMENT_MIN) * bar[type]) / highest);
    return svg("rect", { class: type, width: 1, height, y: (top -= height) });
  });
}

function column(index, bar, highest, selected, select) {
  const counts = TYPES.filter(([type]) => bar[type] > 0).map(([type]) => `${count(bar[type])} ${type}`), unread = isUnread(index, bar);
  const label = `${periodName(bar, index.now_ms)}: ${[...counts, unread && (counts.length > 0 ? "incomplete" : absence(index).toLowerCase())].filter(Boolean).join(", ") || "no changes"}`;
  const isSelected = selected !== null && bar.from_ms >= selected.from_ms && bar.to_ms <= selected.to_ms;
  return el("button", { type: "button", class: unread && "unread", "data-key": bar.from_ms, title: label, "aria-label": label, "aria-pressed": String(isSelected),
    disabled: counts.length === 0, onclick: (event) => select(bar, event.shiftKey) },
  svg("svg", { viewBox: `0 0 1 ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" }, segments(bar, highest)));
}

/** `index` is the response of the timeline, and the axis has `steps` steps. select(bar, extends) is called for a click. */
export function timeline(index, steps, selected, select) {
  const { bars } = index, highest = Math.max(1, ...bars.map(totalOf)), from = bars[0].from_ms, length = bars.at(-1).to_ms - from;
  return [
    el("ul", { class: "legend" }, TYPES.map(([type, label]) => el("li", { class: `swatch ${type}` }, label, " ", el("strong", {}, count(bars.reduce((sum, bar) => sum + bar[type], 0))))),
      bars.some((bar) => isUnread(index, bar)) && el("li", { class: "swatch unread" }, absence(index)),
      el("li", { class: "moment" }, "Select a bar. Shift extends the period.")),
    el("div", { class: "timeline" },
      el("p", { class: "y axis", "aria-hidden": "true" }, el("span", {}, count(highest)), el("span", {}, "0")),
      el("div", { class: "bars", role: "group", "aria-label": "Periods" }, bars.map((bar) => column(index, bar, highest, selected, select))),
      el("p", { class: "x axis", "aria-hidden": "true" }, Array.from({ length: steps + 1 }, (_, i) => el("span", {}, time(from + (i * length) / steps, index.now_ms))))),
  ];
}
