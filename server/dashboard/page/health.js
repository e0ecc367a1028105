// The headline and the findings. The server decides them, so that every member's page agrees.

import { downtime } from "/dashboard/members.js";
import { el, plural, sentence } from "/dashboard/dom.js";

const SHOWN_ELSEWHERE = ["one_voter", "backup_off", "learner", "data_partial"];  // by the headline, a tile or the member table

export const quorumIsLost = (s) => s.health.voters_up < s.health.quorum;

/** What each kind of finding means for the cluster, the worst first. Other kinds are named by their level. */
const TRUTHS = [
  ["Two clusters have the same ID", "two_histories"],
  ["The listed members are separate clusters", "separate_clusters"],
  ["Quorum lost", "quorum_lost"],
  ["No leader", "no_leader"],
  ["Writes are rejected", "alarm_nospace", "alarm_corrupt", "alarm"],
  ["Writes do not complete", "no_commit"],
  ["The members' data differs", "data_differs"],
  ["A member's disk is full", "disk_full"],
  ["A member's disk hangs", "disk_hangs"],
  ["Writes wait for a long request", "long_request"],
  ["A member's disk is failing", "disk_fails", "files_unavailable", "tables_damaged"],
  ["Writes to a full prefix are rejected", "prefix_quota_full"],
  ["A certificate has expired", "certificate_expired", "client_certificate_expired"],
  ["The backup is failing", "backup_failing", "backup_old", "backup_target"],
  ["A member cannot serve", "not_serving", "member_leaderless"],
  ["A link between members fails", "link_down", "link_loses_messages"],
  ["A restarted member may not return", "link_refuses_connections", "cannot_restart", "directory_moved"],
  ["Requests were delayed or refused", "recent_delays", "recent_refusals"],
  ["The audit log is losing lines", "audit_lines_lost"],
  ["Connections are near their limit", "connections_high"],
  ["Space is running out", "quota_high", "prefix_quota_high", "disk_low", "inodes_low"],
  ["A certificate expires soon", "certificate_expires", "client_certificate_expires"],
];

function worstTruth({ health: h }) {
  const noQuorumWithout = (code) => h.voters_up - h.findings.filter((f) => f.code === code).length < h.quorum;
  if (h.voters_up >= h.quorum && noQuorumWithout("disk_full")) return "Writes are rejected";
  if (h.voters_up >= h.quorum && noQuorumWithout("disk_hangs")) return "Writes do not complete";
  return TRUTHS.find(([, ...codes]) => h.findings.some((f) => codes.includes(f.code)))?.[0];
}

/** A few words, for the header. */
export function status(s) {
  const warning = s.members.every((m) => m.up) ? "Warning" : "Degraded";
  return worstTruth(s) ?? { good: "Healthy", unknown: "Partly unknown", warn: warning, bad: "Needs attention" }[s.health.level];
}

function tolerance({ voters, voters_up, may_fail }) {
  if (voters === 1) return "one voting member, tolerates no failure";
  const more = voters_up < voters ? "more " : "";
  return may_fail === 0 ? `tolerates no ${more}failures` : `tolerates ${plural(may_fail, `${more}failure`)}`;
}

/** Members of which the same is true share a sentence. */
function sentences(s, findings) {
  const names = new Map();
  for (const f of findings) {
    const member = s.members.find((m) => m.id === f.member), name = member && (member.name || member.id);
    if (f.code === "member_down") names.set(`${name} ${member.name === "" ? "has" : "has been"} ${downtime(member, s.now)}.`, []);
    else if (member === undefined) names.set(f.text, []);
    else names.set(f.text.slice(name.length), [...names.get(f.text.slice(name.length)) ?? [], name]);
  }
  return [...names].map(([text, who]) => who.sort().join(", ") + text).join(" ");
}

/** Findings quote commands in backticks. */
export const withCode = (text) => text.split(/`([^`]*)`/).map((part, i) => (i % 2 === 1 ? el("code", {}, part) : part));

/** One item for each kind of finding. */
function items(s, findings) {
  const alike = (a, b) => a.code === b.code && a.help === b.help;
  return findings.filter((f, i) => findings.findIndex((other) => alike(f, other)) === i).map((f) =>
    el("li", { class: f.level, "data-key": f.code }, el("strong", {}, withCode(sentences(s, findings.filter((other) => alike(f, other))))), " ", f.help && withCode(sentence(f.help))));
}

export function headline(s) {
  const h = s.health, lost = quorumIsLost(s);
  const findings = [...h.findings.filter((f) => f.code !== "quorum_lost"), ...(h.level === "bad" ? [] : h.notes.filter((f) => !SHOWN_ELSEWHERE.includes(f.code)))];
  const alone = worstTruth(s) !== undefined || h.findings.some((f) => f.code === "unproven");
  return el("section", { class: `card headline ${h.level}${lost ? " lost" : ""}`, "aria-labelledby": "headline" },
    el("h1", { id: "headline" }, s.stale ? "Status unknown" : alone ? status(s) : `${status(s)}: ${tolerance(h)}`),
    el("p", {}, `${h.voters_up} of ${plural(h.voters, "voting member")} ${lost ? `reachable from ${s.name}` : "up"}; quorum is ${h.quorum}. `,
      lost && withCode(h.findings.find((f) => f.code === "quorum_lost").help)),
    findings.length > 0 && el("ul", {}, items(s, findings)),
    !lost && el("p", { class: "note" }, withCode("These are the members' own checks. `orlopctl doctor` also checks the host that it runs on, such as its recovery file.")));
}
