// The headline and the findings. The server decides them, so that every member's page agrees.

import { downtime } from "/dashboard/members.js";
import { el, plural } from "/dashboard/dom.js";

const SHOWN_ELSEWHERE = ["one_voter", "backup_off", "learner", "data_partial"];  // by the headline, a tile or the member table

export const quorumIsLost = (s) => s.health.voters_up < s.health.quorum;

/** A word or two, for the header. */
export function status(s) {
  if (quorumIsLost(s)) return "Quorum lost";
  if (s.health.findings.some((f) => f.code === "no_leader")) return "No leader";
  if (s.health.level === "warn") return s.members.every((m) => m.up) ? "Warning" : "Degraded";
  return { good: "Healthy", unknown: "Partly unknown", bad: "Needs attention" }[s.health.level];
}

function tolerance({ voters, voters_up, may_fail }) {
  if (voters === 1) return "one voting member, tolerates no failure";
  const more = voters_up < voters ? "more " : "";
  return may_fail === 0 ? `tolerates no ${more}failures` : `tolerates ${plural(may_fail, `${more}failure`)}`;
}

function finding(s, f) {
  const member = s.members.find((m) => m.id === f.member);
  const text = f.code === "member_down" ? `${member.name || member.id} ${member.name === "" ? "has" : "has been"} ${downtime(member, s.now)}.` : f.text;
  return el("li", { class: f.level }, el("strong", {}, text), " ", f.help);
}

export function headline(s) {
  const h = s.health, lost = quorumIsLost(s);
  const findings = [...h.findings.filter((f) => f.code !== "quorum_lost"), ...(h.level === "bad" ? [] : h.notes.filter((f) => !SHOWN_ELSEWHERE.includes(f.code)))];
  return el("section", { class: `card headline ${h.level}${lost ? " lost" : ""}`, "aria-labelledby": "headline" },
    el("h1", { id: "headline" }, lost ? "Quorum lost" : `${status(s)}: ${tolerance(h)}`),
    el("p", {}, `${h.voters_up} of ${plural(h.voters, "voting member")} ${lost ? `reachable from ${s.name}` : "up"}; quorum is ${h.quorum}. `,
      lost && h.findings.find((f) => f.code === "quorum_lost").help),
    findings.length > 0 && el("ul", {}, findings.map((f) => finding(s, f))));
}
