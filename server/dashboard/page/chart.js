// A line chart. Its legend shows the newest values, or those under the pointer.

import { clock, el, minute, svg } from "/dashboard/dom.js";

const WIDTH = 600, HEIGHT = 160, TICKS = 5, LIMIT_NEAR = 4;
const tickNumber = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** Rounds up to 1, 2 or 5 times a power of ten. */
function above(value) {
  const ten = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((n) => n * ten).find((n) => n >= value);
}

/** An unknown value leaves a gap, and an isolated one is a short line. */
function path(values, x, y) {
  const known = (i) => (values[i] ?? null) !== null;
  return values.map((value, i) => {
    if (!known(i)) return "";
    if (known(i - 1)) return `L${x(i).toFixed(1)} ${y(value).toFixed(1)}`;
    return known(i + 1) ? `M${x(i).toFixed(1)} ${y(value).toFixed(1)}` : `M${(x(i) - 4).toFixed(1)} ${y(value).toFixed(1)}h4`;
  }).join("");
}

let pointer = null; // the chart's `id`, and the `part` of its width that is right of the pointer

/** `every` and `range` are in seconds. The axis reaches at least `least`. `limit` has a `label` and a `value`, and is drawn
 * once the lines come near it: a distant one would flatten them. */
export function chart({ id, title, note, unit, tick = tickNumber.format, every, range, now, lines, least = 1, limit, show, redraw }) {
  const steps = range / every, series = lines.map((l) => l.values.slice(-steps - 1)), last = series[0].length - 1;
  const heading = el("div", { class: "title" }, el("h2", { id }, title), el("p", { class: "note" }, note));
  if (last < 0) return el("section", { class: "card", "aria-labelledby": id }, heading, el("p", { class: "empty" }, `The first sample takes ${every} seconds.`));

  const highest = Math.max(...series.flat(), least), isNear = limit !== undefined && limit.value <= LIMIT_NEAR * highest;
  const top = above(Math.max(highest, isNear ? limit.value : 0)), x = (i) => WIDTH - ((last - i) * WIDTH) / steps, y = (v) => HEIGHT - (v / top) * HEIGHT;
  const at = pointer?.id === id ? Math.min(last, Math.max(0, Math.round(last - pointer.part * steps))) : last;
  const numbers = series.map((values) => el("strong", {}, values[at] === null ? "–" : show(values[at])));
  const moment = el("li", { class: "moment" }, at !== last && clock(now - (last - at) * every));
  const cursor = svg("path", { class: "cursor", d: at !== last && `M${x(at)} 0V${HEIGHT}` });
  const point = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    pointer = event.type === "pointerleave" ? null : { id, part: (box.right - event.clientX) / box.width };
    redraw();
  };
  const drawing = svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}, ${unit}, last ${range / 60} minutes`, onpointermove: point, onpointerleave: point },
    [0, 0.5, 1].map((part) => svg("path", { class: "grid", d: `M0 ${y(part * top)}H${WIDTH}` })),
    isNear ? svg("path", { class: "line line-limit", d: `M0 ${y(limit.value)}H${WIDTH}` }) : [],
    series.map((values, n) => svg("path", { class: `line line-${n}`, d: path(values, x, y) })), cursor);
  return el("section", { class: "card chart", "aria-labelledby": id }, heading,
    el("ul", { class: "legend" }, lines.map((l, n) => el("li", { class: `line-${n}` }, l.label, " ", numbers[n])),
      limit && el("li", { class: isNear && "line-limit" }, limit.label, " ", el("strong", {}, show(limit.value))), moment),
    el("div", { class: "plot" },
      el("p", { class: "unit", "aria-hidden": "true" }, unit),
      el("p", { class: "y axis", "aria-hidden": "true" }, [1, 0.5, 0].map((part) => el("span", {}, tick(part * top)))),
      drawing,
      el("p", { class: "x axis", "aria-hidden": "true" }, Array.from({ length: TICKS + 1 }, (_, i) => el("span", {}, minute(now - range + (i * range) / TICKS))))));
}
