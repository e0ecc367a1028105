// The cluster view: health, totals, members, requests and prefixes.

import { clients } from "/dashboard/api.js";
import { busiestClients } from "/dashboard/clients.js";
import { chart } from "/dashboard/chart.js";
import { count, duration, el, meter, sentence, size } from "/dashboard/dom.js";
import { headline, quorumIsLost } from "/dashboard/health.js";
import { members } from "/dashboard/members.js";
import { prefixes } from "/dashboard/prefixes.js";
import { charts, slowRequests } from "/dashboard/requests.js";

const QUOTA_FULL = 0.8;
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

const sizeChart = (s, redraw) => chart({ id: "size", redraw, title: "Database size", note: `${s.name}, last hour`, unit: "with history", tick: size, show: size, least: 1000,
  every: s.hour_every_s, now: s.now, range: 3600, lines: [{ label: "Size", values: s.hour_db_bytes }],
  limit: s.quota_bytes > 0 ? { label: "Quota", value: s.quota_bytes } : undefined });

export function clusterView(address, { redraw }) {
  let page;

  function clientTable(s, failure) {
    if (!s.shows_clients) return busiestClients(undefined, "Shown only to those who may read every key.", redraw);
    if (failure !== null) return busiestClients(undefined, sentence(failure.message), redraw);
    return busiestClients(page, el("span", { class: "loading" }, "Loading…"), redraw);
  }

  return {
    async load(s) {
      page = s.shows_clients ? await clients() : undefined;
    },
    draw: (s, failure) => [headline(s), tiles(s), members(s), charts(s, redraw), sizeChart(s, redraw), prefixes(s, redraw), clientTable(s, failure), slowRequests(s)],
  };
}
