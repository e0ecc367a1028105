// Request rates, latencies and slow requests.

import { chart } from "/dashboard/chart.js";
import { link } from "/dashboard/address.js";
import { fromBase64, show } from "/dashboard/bytes.js";
import { choice, clock, el, millis, rate, size, table } from "/dashboard/dom.js";

const RANGES = [[300, "5 min"], [900, "15 min"], [3600, "1 hour"]];
let range = 900, chosenScope;

/** Cluster totals need a report from every running member, so a mixed cluster starts with this member's charts. */
export function charts(s, redraw) {
  const silent = s.members.filter((m) => m.up && !m.reports).map((m) => m.name || m.id).sort(), alone = s.members.length === 1;
  const scope = alone ? "member" : chosenScope ?? (silent.length > 0 ? "member" : "cluster"), whole = scope === "cluster";
  const line = (name, label) => ({ label, values: (whole ? s.cluster_hour : s.hour)[name] });
  const about = { every: s.hour_every_s, now: s.now, range, redraw };
  return el("div", { class: "charts" },
    el("div", { class: "controls" },
      !alone && choice("scope", "Scope", [["cluster", "Whole cluster"], ["member", "This member"]], scope, (value) => { chosenScope = value; redraw(); }),
      silent.length > 0 && el("p", { class: "note" }, `Cluster totals are unknown without a report from ${silent.join(", ")}.`),
      choice("range", "Time range", RANGES, range, (value) => { range = value; redraw(); })),
    el("div", { class: "pair" },
      chart({ ...about, id: "rates", title: "Requests", note: whole ? "whole cluster" : alone ? s.name : `${s.name} only; it applies all writes`, unit: "per second", show: rate,
        lines: [line("writes", "Writes"), line("reads", "Reads"), line("events", "Watch events")] }),
      chart({ ...about, id: "latency", title: "Latency (p99)", note: whole ? "slowest member" : alone ? s.name : `${s.name} only`, unit: "milliseconds", tick: (ms) => ms.toLocaleString("en"), show: millis,
        lines: [line("write_p99", "Writes"), line("read_p99", "Reads"), line("sync_p99", "WAL fsync")] })));
}

const soft = (text) => el("span", { class: "soft" }, text);

function keyOf(request) {
  if (request.key === undefined) return request.key_hidden ? soft("hidden") : null;
  const key = fromBase64(request.key);
  return link("keys", key, show(key), request.key_cut && "…");
}

function clientOf(request) {
  if (request.client_hidden) return soft("hidden");
  return [request.certificate !== undefined && `${show(fromBase64(request.certificate))} at `, request.client ?? soft("unknown")];
}

export const slowRequests = (s) => table({
  id: "slow", title: "Slow requests", note: `Served by ${s.name} and slower than --warning-unary-request-duration.`, stacks: true,
  columns: [["Method"], ["Key", "key"], ["Client", "client"], ["Duration", "number"], ["Size", "number"], ["Time", "number"]],
  keys: s.slow.map((c) => `${c.at} ${c.ms}`),
  rows: s.slow.slice(0, 10).map((c) => [c.method, keyOf(c), clientOf(c), millis(c.ms), size(c.bytes), clock(c.at)]), empty: "None since this member started.",
});
