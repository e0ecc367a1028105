// The largest and the busiest prefixes.

import { link } from "/dashboard/address.js";
import { fromBase64, show } from "/dashboard/bytes.js";
import { choice, count, el, meter, rate, size, table } from "/dashboard/dom.js";
import { withCode } from "/dashboard/health.js";

const ROWS = 15;
const RATE_S_MIN = 4; // the member's time comes in whole seconds
const FILLED = 0.5, FILLED_BYTES_WITHOUT_QUOTA = 1e9; // history matters from here on
const ESTIMATE_ERROR = 0.02; // of the database's size
const ORDERS = [["bytes", "Largest"], ["busy", "Busiest"]];
let order = "bytes";

/** Writes and reads per second, since the previous refresh. */
let before = { at: 0, rows: new Map() }, rates = new Map();

function prefixRates(s, all) {
  const rows = new Map(all.map((p) => [p.prefix, p]));
  if (s.now >= before.at + RATE_S_MIN || s.now < before.at) {
    const growth = (now = 0, old = 0) => Math.max(0, now - old) / (s.now - before.at);
    rates = new Map([...rows].map(([prefix, p]) => {
      const old = before.rows.get(prefix) ?? p;
      return [prefix, { writes: growth(p.writes, old.writes), reads: growth(p.reads, old.reads) }];
    }));
    before = { at: s.now, rows };
  }
  return (p) => rates.get(p.prefix) ?? { writes: 0, reads: 0 };
}

const historyBytes = (s) => Math.max(0, s.db_bytes - s.db_bytes_in_use);

function historyWarning(s) {
  const isFilled = s.db_bytes > (s.quota_bytes > 0 ? FILLED * s.quota_bytes : FILLED_BYTES_WITHOUT_QUOTA);
  return isFilled && historyBytes(s) > s.db_bytes_in_use && [
    el("strong", {}, "History fills the store."), ` Old versions of keys take ${size(historyBytes(s))} of ${size(s.db_bytes)}. `,
    withCode("`orlopctl du --history --depth 2` shows which keys wrote them.")];
}

const sum = (all, name) => all.reduce((total, p) => total + (p[name] ?? 0), 0);

const countedHistory = (s) => sum([...s.usage.prefixes, s.usage.others], "history_bytes");

/** The member takes a few seconds to notice a compaction. A busy prefix among the others has no known size. */
function withHistory(s) {
  const { prefixes: own, busy_others: busy } = s.usage, part = Math.min(1, historyBytes(s) / Math.max(1, countedHistory(s)));
  return [...own, ...busy].map((p) => ({ ...p, history: Math.round(part * p.history_bytes) })).map((p) => ({ ...p, total: (p.bytes ?? 0) + p.history }));
}

function rest(s, shown) {
  const all = [...s.usage.prefixes, s.usage.others], left = (name) => sum(all, name) - sum(shown, name);
  const history = Math.max(0, Math.min(historyBytes(s), countedHistory(s)) - sum(shown, "history"));
  return left("keys") > 0 ? [["all others", size(left("bytes") + history), size(history), count(left("keys")), "", ""]] : [];
}

/** The history from before the member's start, whose prefixes it does not know. */
function olderHistory(s) {
  const bytes = historyBytes(s) - countedHistory(s);
  return bytes > ESTIMATE_ERROR * s.db_bytes ? bytes : 0;
}

export function prefixes(s, redraw) {
  const about = { id: "prefixes", title: "Prefixes", warning: historyWarning(s) };
  if (!s.counts_usage) return table({ ...about, empty: "Start the members with --usage-prefix-depth 2 to see size and load by prefix." });
  if (s.usage === undefined) return table({ ...about, empty: "Prefixes are shown only to users who may read every key." });
  if (!s.usage.counted) return table({ ...about, empty: "The member is counting its keys. This takes a moment after a start." });
  const all = withHistory(s).filter((p) => p.keys > 0 || p.writes > 0 || p.reads > 0), speed = prefixRates(s, all);
  const busy = (p) => speed(p).writes + speed(p).reads, older = olderHistory(s), largest = Math.max(1, older, ...all.map((p) => p.total));
  const shown = all.toSorted((a, b) => (order === "busy" && busy(b) - busy(a)) || b.total - a.total).slice(0, ROWS);
  const rows = shown.map((p) => {
    const prefix = fromBase64(p.prefix), known = (text) => (p.keys === undefined ? "–" : text());
    return [prefix.length === 0 ? "(no prefix)" : link("keys", prefix, show(prefix)),
      [meter(p.total / largest, 1), el("span", { class: "size" }, p.keys === undefined && "≥ ", size(p.total))], size(p.history), known(() => count(p.keys)),
      rate(speed(p).writes), known(() => rate(speed(p).reads))];
  });
  const olderRow = older > 0 ? [["older history", [meter(older / largest, 1), el("span", { class: "size" }, size(older))], size(older), "", "", ""]] : [];
  return table({ ...about, rows: [...rows, ...rest(s, shown), ...olderRow], empty: "There are no keys yet.",
    control: choice("order", "Order", ORDERS, order, (value) => { order = value; redraw(); }),
    note: `History is estimated from the writes since ${s.name} started.${s.members.length > 1 ? " Reads are those that it served." : ""}`,
    columns: [["Prefix"], ["Size", "number scale"], ["Of that history", "number"], ["Keys", "number"], ["Writes/s", "number"], ["Reads/s", "number"]], stacks: true });
}
