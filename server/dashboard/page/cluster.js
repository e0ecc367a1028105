// The cluster at a glance: what is wrong, how much there is, how busy and quick it is.

import { chart } from "/dashboard/chart.js";
import { fromBase64, show, toPath } from "/dashboard/bytes.js";
import { clock, count, duration, el, meter, millis, rate, size } from "/dashboard/dom.js";

const MINUTE = 60, FAR_BEHIND = 5000, QUOTA_FULL = 0.8, BACKUP_OLD = 5 * MINUTE, DISK_LOW = 1e9;

/** What somebody should look at, and what helps; `bad`: at once. */
export function findings(s) {
  const found = [], say = (bad, what, help) => found.push({ bad, what, help });
  const nameOf = (id) => s.members.find((m) => m.id === id)?.name || id;

  if (!s.has_leader) say(true, "There is no leader.", "Nothing can be written until most members reach each other.");
  for (const alarm of s.alarms)
    if (alarm.type === "NOSPACE") say(true, `${nameOf(alarm.member)} has no space: writes are refused.`, "Compact, then orlopctl alarm disarm.");
    else if (alarm.type === "CORRUPT") say(true, `${nameOf(alarm.member)} has other data than the rest.`, "Remove it, add it again, then orlopctl alarm disarm.");
    else say(true, `${nameOf(alarm.member)} has raised an alarm.`, "orlopctl alarm list");
  if (s.disk_full) say(true, "The disk of this member is full.", "Writes wait until there is room.");
  else if (s.disk_free_bytes < DISK_LOW) say(false, `Only ${size(s.disk_free_bytes)} are free on this member's disk.`, "");
  for (const m of s.members) {
    if (m.connected === false) say(true, `${m.name || m.id} cannot be reached from here.`, "Is it running? Is the network fine?");
    else if (m.behind > FAR_BEHIND) say(false, `${m.name || m.id} is ${count(m.behind)} entries behind.`, "It catches up by itself if its disk is quick enough.");
  }
  if (!s.disk_full && s.quota_bytes > 0 && s.db_bytes > QUOTA_FULL * s.quota_bytes && !s.alarms.some((a) => a.type === "NOSPACE"))
    say(false, `The data takes ${Math.round((100 * s.db_bytes) / s.quota_bytes)} % of what the quota allows.`, "Compact, or raise --quota-backend-bytes.");
  if (s.backup?.failing) say(true, "The backup is failing.", "The leader's log says why.");
  else if (s.backup?.age_s > BACKUP_OLD) say(true, `The backup is ${duration(s.backup.age_s)} old.`, "The leader's log says why.");
  else if (s.backup !== undefined && s.backup.age_s === undefined) say(false, "No restorable backup is known.", "If this stays, read the leader's log.");
  if (s.slow_watchers > 0) say(false, `${count(s.slow_watchers)} of ${count(s.watchers)} watches are behind.`, "Their clients read slowly.");
  return found;
}

const tile = (name, value, more, extra) => el("div", { class: "tile" }, el("dt", {}, name), el("dd", {}, el("strong", {}, value), more && el("span", {}, more), extra));

function tiles(s) {
  const leader = s.members.find((m) => m.leader), full = s.quota_bytes > 0 ? s.db_bytes / s.quota_bytes : 0;

  return el("dl", { class: "tiles" },
    tile("Leader", leader?.name || "none", `term ${count(s.term)}`),
    tile("Revision", count(s.revision), s.compact_revision > 0 ? `history from ${count(s.compact_revision)}` : "with all of its history"),
    tile("Keys", count(s.keys), `${size(s.db_bytes_in_use)} in use`),
    tile("Data", size(s.db_bytes), s.quota_bytes > 0 ? `of ${size(s.quota_bytes)}` : "no quota", meter(full, QUOTA_FULL)),
    tile("Watches", count(s.watchers), `${count(s.leases)} lease${s.leases === 1 ? "" : "s"}`),
    s.backup === undefined ? tile("Backup", "off", "--backup-target")
      : tile("Backup", s.backup.age_s === undefined ? "unknown" : `${duration(s.backup.age_s)} old`, s.backup.failing ? "failing"
        : s.backup.verified > 0 ? `verified ${duration(s.now - s.backup.verified)} ago` : "not verified yet"));
}

const problems = (found) => found.length > 0 && el("section", { class: "card findings", "aria-labelledby": "findings" },
  el("h2", { id: "findings" }, "To look at"),
  el("ul", {}, found.map((f) => el("li", { class: f.bad ? "bad" : "warn" }, el("strong", {}, f.what), " ", f.help))));

/** Wide tables move inside of their card; a phone has room for the first columns. */
function table(id, title, note, columns, rows, empty) {
  return el("section", { class: "card", "aria-labelledby": id },
    el("h2", { id }, title), note && el("p", { class: "note" }, note),
    rows.length === 0 ? el("p", { class: "empty" }, empty) : el("div", { class: "scroll", tabindex: 0, role: "region", "aria-labelledby": id },
      el("table", {}, el("thead", {}, el("tr", {}, columns.map(([name, kind]) => el("th", { scope: "col", class: kind }, name)))),
        el("tbody", {}, rows.map((cells) => el("tr", {}, cells.map((cell, i) => (i === 0 ? el("th", { scope: "row" }, cell) : el("td", { class: columns[i][1] }, cell)))))))));
}

function members(s) {
  const rows = s.members.toSorted((a, b) => a.name.localeCompare(b.name)).map((m) => [
    el("span", { class: "name" }, el("span", { class: `dot ${m.connected === false ? "bad" : "good"}`, role: "img", "aria-label": m.connected === false ? "not connected" : "connected" }), m.name || "(not started)",
      m.self && el("small", {}, "you are here")),
    m.leader ? "leader" : m.learner ? "learner" : "follower",
    m.behind === undefined ? "–" : count(m.behind),
    m.self ? "–" : m.round_trip_us === undefined ? "–" : millis(m.round_trip_us / 1000),
    m.client_urls.join(" "),
  ]);
  const leader = s.members.find((m) => m.leader), unknown = leader !== undefined && !leader.self && s.members.length > 1;
  return table("members", "Members", unknown && `How far the others are is known to ${leader.name || "the leader"}, which leads.`, [["Name"], ["Role"], ["Entries behind", "number"], ["Round trip", "number"], ["Clients", "wide"]], rows, "");
}

/** Writes and reads a second, from what the counters said before. */
let before = { at: 0, rows: new Map() }, rates = new Map();

function prefixRates(s) {
  const rows = new Map(s.usage.prefixes.map((p) => [p.prefix, p]));
  if (s.now > before.at) {
    const growth = (now, old) => Math.max(0, now - old) / (s.now - before.at);
    rates = new Map([...rows].map(([prefix, p]) => {
      const old = before.rows.get(prefix) ?? p;
      return [prefix, { writes: growth(p.writes, old.writes), reads: growth(p.reads, old.reads) }];
    }));
    before = { at: s.now, rows };
  }
  return rates;
}

let order = "bytes";
const ORDERS = [["bytes", "Largest"], ["busy", "Busiest"]];

function prefixes(s, again) {
  const title = "Prefixes";
  if (!s.counts_usage) return table("prefixes", title, null, [], [], "Start the members with --usage-prefix-depth 2 to see what fills the store and what keeps it busy.");
  if (s.usage === undefined) return table("prefixes", title, null, [], [], "These are shown to users who may read every key.");
  if (!s.usage.counted) return table("prefixes", title, null, [], [], "The member is counting its keys. This takes a moment after a start.");
  const speed = prefixRates(s), all = s.usage.prefixes.filter((p) => p.keys > 0 || p.writes + p.reads > 0);
  const busy = (p) => speed.get(p.prefix).writes + speed.get(p.prefix).reads;
  const largest = Math.max(1, ...all.map((p) => p.bytes));
  all.sort((a, b) => (order === "busy" && busy(b) - busy(a)) || b.bytes - a.bytes);
  const rows = all.slice(0, 15).map((p) => {
    const prefix = fromBase64(p.prefix);
    return [prefix.length === 0 ? "(no prefix)" : el("a", { href: `#/keys/${toPath(prefix)}` }, show(prefix)),
      [meter(p.bytes / largest, 1), el("span", { class: "size" }, size(p.bytes))], count(p.keys), rate(speed.get(p.prefix).writes), rate(speed.get(p.prefix).reads)];
  });
  const others = s.usage.others;
  if (all.length > 15 || others.keys > 0) {
    const rest = all.slice(15), sum = (name) => rest.reduce((total, p) => total + p[name], others[name]);
    rows.push([others.keys > 0 ? "all others" : `${count(rest.length)} more`, size(sum("bytes")), count(sum("keys")), "", ""]);
  }
  const section = table("prefixes", title, null, [["Below"], ["Size", "number scale"], ["Keys", "number"], ["Writes/s", "number"], ["Reads/s", "number"]], rows, "There are no keys yet.");
  section.querySelector("h2").after(el("div", { class: "choice", role: "group", "aria-label": "Order" }, ORDERS.map(([name, label]) =>
    el("button", { type: "button", id: `order-${name}`, "aria-pressed": String(order === name), onclick: () => { order = name; again(); } }, label))));
  return section;
}

const slow = (s) => table("slow", "Slow requests", "The last ones that the log has warned of.", [["Call"], ["Took", "number"], ["Request", "number"], ["At", "number"]],
  s.slow.slice(0, 10).map((c) => [c.method, millis(c.ms), size(c.bytes), clock(c.at)]), "None since the start. Good.");

function charts(s) {
  const line = (name, label) => ({ label, values: s.hour[name] });
  const about = { every: s.hour_every_s, now: s.now };
  return el("div", { class: "pair" },
    chart({ ...about, id: "busy", title: "Requests a second", show: rate, lines: [line("writes", "Writes"), line("reads", "Reads"), line("events", "Watch events")] }),
    chart({ ...about, id: "quick", title: "Time to answer", note: "99 of 100 were quicker", show: millis, lines: [line("write_p99", "Writes"), line("read_p99", "Reads"), line("sync_p99", "Disk sync")] }));
}

/** Who reads with a keyboard stays where he is. */
export function showCluster(view, s) {
  const focused = document.activeElement?.id, moved = new Map([...view.querySelectorAll(".scroll")].map((node) => [node.getAttribute("aria-labelledby"), node.scrollLeft]));
  const again = () => showCluster(view, s);
  view.replaceChildren(el("h1", { class: "hidden" }, "Cluster"), ...[problems(findings(s)), tiles(s), charts(s), members(s), el("div", { class: "pair uneven" }, prefixes(s, again), slow(s))].filter(Boolean));
  for (const node of view.querySelectorAll(".scroll")) node.scrollLeft = moved.get(node.getAttribute("aria-labelledby")) ?? 0;
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
}
