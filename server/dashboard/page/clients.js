// The busiest clients of the whole cluster: now with their busiest connections, or over the last minutes with their hosts.

import { choice, count, el, rate, size, table } from "/dashboard/dom.js";

const CLIENTS = 10, CONNECTIONS = 3;
const PERIODS = [["recent", "Last 5 minutes"], ["clients", "Now"]];
let period = "recent";

/** Watches and leases have no past, so `standing` has the present ones. It may be undefined. */
const figures = (row, standing) => [`${rate(row.work_us_per_second / 10000)} %`, rate(row.requests_per_second), size(Math.round(row.received_bytes_per_second)),
  size(Math.round(row.sent_bytes_per_second)), standing && count(standing.watches), standing && count(standing.leases_granted), rate(row.refusals_per_second)];

function connection(row) {
  const isNow = period === "clients";
  return [el("span", { class: "soft" }, `${row.address || "in process"}${isNow && row.connections === 0 ? " (closed)" : ""} on ${row.member}`),
    row.example, ...figures(row, isNow ? row : undefined)];
}

const rowsOf = (page, client) => [[client.name, null, ...figures(client, page.clients.find(({ name }) => name === client.name))],
  ...client.rows.filter((row) => row.member !== "").slice(0, CONNECTIONS).map(connection)];

/** `page` is /orlop/clients, or undefined, and then `absence` says why. */
export const busiestClients = (page, absence, redraw) => table({
  id: "clients", title: "Clients", stacks: true,
  note: [period === "clients" ? "The last two seconds." : "Averages.", "Work is a share of one CPU.", ...(page?.missing ?? []).map((m) => `Without ${m.member}: ${m.reason}.`)].join(" "),
  control: page && choice("period", "Period", PERIODS, period, (value) => { period = value; redraw(); }),
  columns: [["Client"], ["A recent request", "key"], ...["Work", "Requests/s", "In/s", "Out/s", "Watches", "Leases", "Refused/s"].map((name) => [name, "number"])],
  rows: (page?.[period] ?? []).slice(0, CLIENTS).flatMap((client) => rowsOf(page, client)),
  empty: page === undefined ? absence : period === "clients" ? "No client is connected." : "No client has made a request.",
});
