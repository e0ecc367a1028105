// The busiest clients of the whole cluster, each with its busiest connections.

import { count, el, rate, size, table } from "/dashboard/dom.js";

const CLIENTS = 10, CONNECTIONS = 3;

const figures = (row) => [`${count(row.work_us_per_second / 10000)} %`, rate(row.requests_per_second), size(Math.round(row.received_bytes_per_second)),
  size(Math.round(row.sent_bytes_per_second)), count(row.watches), count(row.leases_granted), rate(row.refusals_per_second)];

const connection = (row) => [el("span", { class: "soft" }, `${row.address || "in process"}${row.connections === 0 ? " (closed)" : ""} on ${row.member}`),
  row.example, ...figures(row)];

/** `page` is /orlop/clients, or undefined, and then `absence` says why. */
export const busiestClients = (page, absence) => table({
  id: "clients", title: "Clients", stacks: true,
  note: ["The last two seconds. Work is a share of one CPU.", ...(page?.missing ?? []).map((m) => `Without ${m.member}: ${m.reason}.`)].join(" "),
  columns: [["Client"], ["A recent request", "key"], ...["Work", "Requests/s", "In/s", "Out/s", "Watches", "Leases", "Refused/s"].map((name) => [name, "number"])],
  rows: (page?.clients ?? []).slice(0, CLIENTS).flatMap((client) =>
    [[client.name, null, ...figures(client)], ...client.rows.filter((row) => row.member !== "").slice(0, CONNECTIONS).map(connection)]),
  empty: page === undefined ? absence : "No client is connected.",
});
