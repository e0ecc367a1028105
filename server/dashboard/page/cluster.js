// The cluster view: health, totals, members, requests and prefixes.

import { link } from "/dashboard/address.js";
import { clients } from "/dashboard/api.js";
import { fromBase64, show } from "/dashboard/bytes.js";
import { busiestClients } from "/dashboard/clients.js";
import { chart } from "/dashboard/chart.js";
import { choice, count, duration, el, meter, rate, size, table } from "/dashboard/dom.js";
import { headline, quorumIsLost, withCode } from "/dashboard/health.js";
import { members } from "/dashboard/members.js";
import { charts, slowRequests } from "/dashboard/requests.js";

const QUOTA_FULL = 0.8, HISTORY_BYTES_MIN = 100000;
const RATE_S_MIN = 4; // the member's time comes in whole seconds
const CONSISTENCY = { verified: ["verified", "equal on running members"], partial: ["partial", "only keys are compared"], unknown: ["unknown", "no recent result"],
  different: ["different", "members disagree"] };

const tile = (name, value, more, extra) => el("div", { class: "tile" }, el("dt", {}, name), el("dd", {}, el("strong", {}, value), more && el("span", {}, more), extra));

/** `complete`: every running member has reported. */
function backupTile({ health: { backup }, now }, complete) {
  if (backup === undefined) return complete ? tile("Backup", "off", "set --backup-target") : tile("Backup", "unknown", "off on reporting members");
  return tile("Backup", backup.age_s === undefined ? "unknown" : `${duration(backup.age_s)} old`,
    backup.failing ? "failing" : backup.verified > 0 ? `verified ${duration(now - backup.verified)} ago` : "not verified yet");
}

function tiles(s) {
  const leader = s.members.find((m) => m.leader && m.up), running = s.members.filter((m) => m.up), complete = running.every((m) => m.reports);
  const watchers = running.reduce((sum, m) => sum + (m.watchers ?? 0), 0), full = s.quota_bytes > 0 ? s.db_bytes / s.quota_bytes : 0;

  return el("dl", { class: "tiles" },
    tile("Leader", (!quorumIsLost(s) && leader?.name) || "none", `term ${count(s.term)}`),
    tile("Keys", s.keys === undefined ? "unknown" : count(s.keys), `${size(s.db_bytes_in_use)} of live data`),
    tile("Revision", count(s.revision), s.compact_revision > 0 ? `compacted at ${count(s.compact_revision)}` : "never compacted"),
    tile("Database", size(s.db_bytes), s.quota_bytes > 0 ? `of ${size(s.quota_bytes)} quota` : "no quota", meter(full, QUOTA_FULL)),
    tile("Watchers", `${complete ? "" : "≥ "}${count(watchers)}`, complete ? "on all members" : "on reporting members"),
    tile("Leases", count(s.leases), "active"),
    backupTile(s, complete),
    tile("Consistency check", ...(CONSISTENCY[s.health.consistency] ?? ["not needed", "single member"])));
}

const sizeChart = (s, redraw) => chart({ id: "size", redraw, title: "Database size", note: `${s.name}, last hour`, unit: "with history", tick: size, show: size,
  every: s.hour_every_s, now: s.now, range: 3600, lines: [{ label: "Size", values: s.hour_db_bytes }],
  limit: s.quota_bytes > 0 ? { label: "Quota", value: s.quota_bytes } : undefined });

/** Writes and reads per second, since the previous refresh. */
let before = { at: 0, rows: new Map() }, rates = new Map();

function prefixRates(s) {
  const rows = new Map(s.usage.prefixes.map((p) => [p.prefix, p]));
  if (s.now >= before.at + RATE_S_MIN || s.now < before.at) {
    const growth = (now, old) => Math.max(0, now - old) / (s.now - before.at);
    rates = new Map([...rows].map(([prefix, p]) => {
      const old = before.rows.get(prefix) ?? p;
      return [prefix, { writes: growth(p.writes, old.writes), reads: growth(p.reads, old.reads) }];
    }));
    before = { at: s.now, rows };
  }
  return (p) => rates.get(p.prefix) ?? { writes: 0, reads: 0 };
}

let order = "bytes";
const ORDERS = [["bytes", "Largest"], ["busy", "Busiest"]];

/** The sizes of prefixes count only current keys, so they mislead when most of the database is history. */
function historyWarning(s) {
  const history = s.db_bytes - s.db_bytes_in_use;
  return history > Math.max(s.db_bytes_in_use, HISTORY_BYTES_MIN) && [
    el("strong", {}, "History fills the store."), ` Old versions of keys take ${size(history)} of ${size(s.db_bytes)}, and the sizes of prefixes leave them out. `,
    withCode("`orlopctl du --history --depth 2` shows who wrote them.")];
}

function prefixes(s, redraw) {
  const about = { id: "prefixes", title: "Prefixes", warning: historyWarning(s) };
  if (!s.counts_usage) return table({ ...about, empty: "Start the members with --usage-prefix-depth 2 to see size and load by prefix." });
  if (s.usage === undefined) return table({ ...about, empty: "Prefixes are shown only to users who may read every key." });
  if (!s.usage.counted) return table({ ...about, empty: "The member is counting its keys. This takes a moment after a start." });
  const speed = prefixRates(s), all = s.usage.prefixes.filter((p) => p.keys > 0 || p.writes + p.reads > 0);
  const busy = (p) => speed(p).writes + speed(p).reads;
  const largest = Math.max(1, ...all.map((p) => p.bytes));
  all.sort((a, b) => (order === "busy" && busy(b) - busy(a)) || b.bytes - a.bytes);
  const rows = all.slice(0, 15).map((p) => {
    const prefix = fromBase64(p.prefix);
    return [prefix.length === 0 ? "(no prefix)" : link("keys", prefix, show(prefix)),
      [meter(p.bytes / largest, 1), el("span", { class: "size" }, size(p.bytes))], count(p.keys), rate(speed(p).writes), rate(speed(p).reads)];
  });
  const others = s.usage.others;
  if (all.length > 15 || others.keys > 0) {
    const rest = all.slice(15), sum = (name) => rest.reduce((total, p) => total + p[name], others[name]);
    rows.push([others.keys > 0 ? "all others" : `${count(rest.length)} more`, size(sum("bytes")), count(sum("keys")), "", ""]);
  }
  return table({ ...about, rows, empty: "There are no keys yet.", control: choice("order", "Order", ORDERS, order, (value) => { order = value; redraw(); }),
    note: s.members.length > 1 && `Reads are those served by ${s.name}.`,
    columns: [["Prefix"], ["Size", "number scale"], ["Keys", "number"], ["Writes/s", "number"], ["Reads/s", "number"]] });
}

export function clusterView({ redraw }) {
  let page;

  function clientTable(s, failure) {
    if (!s.shows_clients) return busiestClients(undefined, "Shown only to those who may read every key.");
    if (failure !== null) return busiestClients(undefined, failure.message);
    return busiestClients(page, el("span", { class: "loading" }, "Loading…"));
  }

  return {
    async load(s) {
      page = s.shows_clients ? await clients() : undefined;
    },
    draw: (s, failure) => [headline(s), tiles(s), members(s), charts(s, redraw), sizeChart(s, redraw), prefixes(s, redraw), clientTable(s, failure), slowRequests(s)],
  };
}
