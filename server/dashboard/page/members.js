// The member table. On a phone each row becomes a block of labelled values.

import { count, duration, el, millis, minute, size, table } from "/dashboard/dom.js";

const COLUMNS = [["Name"], ["ID"], ["Status", "status"], ["Version"], ["Uptime", "number"], ["Memory", "number"], ["Database", "number"], ["Disk free", "number"],
  ["Lag (entries)", "number"], ["Round trip", "number"]];

export function downtime(m, now) {
  if (m.name === "") return "not started";
  return m.down_since === undefined ? `down since before ${minute(m.down_before + 59, now)}` : `down since ${minute(m.down_since, now)}`;
}

const known = (value, format) => (value === undefined ? el("span", { class: "soft" }, "unknown") : format(value));

const diskFree = (m) => [known(m.disk_free_bytes, size), m.wal_disk_free_bytes !== undefined && `, WAL ${size(m.wal_disk_free_bytes)}`];

function name(m) {
  const [kind, label] = !m.up ? ["bad", "down"] : m.reports ? ["good", "up"] : ["unknown", "up, no report"];
  return [el("span", { class: `dot ${kind}`, role: "img", "aria-label": label }), m.name || m.id, m.self && el("small", {}, "this member"),
    el("span", { class: "urls" }, m.client_urls.join(" "))];
}

function row(s, m) {
  if (!m.up) return [name(m), m.id, el("strong", { class: "down" }, downtime(m, s.now)), ...COLUMNS.slice(3).map(() => null)];
  return [name(m), m.id, m.leader ? "leader" : m.learner ? "learner" : s.has_leader ? "follower" : "no leader",
    m.etcd_version === undefined ? known(m.version, (v) => `orlop ${v}`) : `etcd ${m.etcd_version}`,
    known(m.uptime_s, duration), known(m.memory_bytes, size), known(m.db_bytes, size), diskFree(m),
    m.leader ? null : known(m.lag, count), m.self ? null : known(m.round_trip_us, (us) => millis(us / 1000))];
}

export function members(s) {
  const rows = s.members.toSorted((a, b) => a.name.localeCompare(b.name)).map((m) => row(s, m));
  return table({ id: "members", title: "Members", note: rows.length > 1 && `Round trips are measured from ${s.name}.`, columns: COLUMNS, rows, stacks: true });
}
