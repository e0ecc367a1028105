// The page: one refresh for the header and the current view, and the login when the member asks for one.
//
// A view has two functions. load(state) reads what it needs besides the member's state. draw(state, failure) returns its
// nodes, where `failure` is the error of its last load, or null. It does not change the page itself: it calls
// `redraw` or `reload`. It may also have close(), which is called when it is left.

import { currentAddress } from "/dashboard/address.js";
import { Refused, lacksLeader, logIn, logOut, loggedIn, state } from "/dashboard/api.js";
import { changesView } from "/dashboard/changes.js";
import { clusterView } from "/dashboard/cluster.js";
import { $, clock, el, sentence } from "/dashboard/dom.js";
import { status } from "/dashboard/health.js";
import { keysView } from "/dashboard/keys.js";
import { serial } from "/dashboard/serial.js";
import { update } from "/dashboard/update.js";

const EVERY_MS = 5000;
const VIEWS = { cluster: ["Cluster", clusterView], changes: ["Changes", changesView], keys: ["Keys", keysView] };
let latest = null; // the member's state; null before the first, and during the login
let trouble = null; // why the last refresh failed
let current = null; // the open view
let certified = null; // the user that a certificate names, to whom the page returns without a login
let timer, turn = 0; // the response to an earlier refresh, or for an earlier user, is dropped

function drawHeader() {
  $("views").hidden = latest === null;
  for (const link of $("views").children) link.ariaCurrent = link.dataset.view === current?.name ? "page" : null;
  $("health").hidden = latest === null && trouble === null;
  $("health").className = `pill ${trouble === null ? latest?.health.level : "unknown"}`;
  update($("health"), trouble === null ? latest && status(latest) : "Unknown");
  $("user").hidden = $("logout").hidden = !latest?.auth;
  $("user").title = latest?.user ?? "";
  update($("user").lastChild, latest?.user);
  update($("logout"), !loggedIn() ? "Switch user" : certified === null ? "Log out" : `Back to ${certified}`);
  document.title = latest === null ? "orlop" : `${VIEWS[current.name][0]} · ${latest.name} · orlop`;
}

/** After a failed refresh the old data stays visible, but must not look current. */
function draw() {
  drawHeader();
  $("notice").hidden = trouble === null;
  update($("notice"), trouble && [el("strong", {}, sentence(trouble.message)), " Retrying every few seconds.", latest && ` The data below is from ${clock(latest.now)}.`]);
  update($("footer"), latest && `Served by ${latest.name}, orlop ${latest.version}. Cluster ID ${latest.cluster}, cluster version ${latest.cluster_version || "unknown"}. This page is read-only.`);
  $("view").classList.toggle("stale", trouble !== null);
  $("view").ariaBusy = "false";
  update($("view"), current?.view.draw({ ...latest, stale: trouble !== null }, current.failure));
}

/** Resolves to null, or to the member's refusal. */
const failureOf = (request) => request.then(() => null, (error) => {
  if (!(error instanceof Refused)) throw error;
  return error;
});

/** The view of the current address. Once another has replaced it, it neither loads nor draws. */
function openView() {
  const address = currentAddress(), opened = { name: address.view, failure: null };
  const redraw = () => opened === current && draw();
  opened.reload = serial(async () => {
    if (opened !== current) return;
    opened.failure = await failureOf(opened.view.load(latest));
    redraw();
  });
  const page = { redraw, reload: opened.reload };
  opened.view = VIEWS[address.view][1](address, page);
  return opened;
}

const closeView = () => current?.view.close?.();

function forgetUser() {
  closeView();
  turn++;
  clearTimeout(timer);
  latest = trouble = current = null;
  draw();
}

function askWho(why) {
  forgetUser();
  $("login").hidden = false;
  $("cancel").hidden = certified === null;
  const error = $("login").querySelector(".error");
  error.hidden = why === "";
  error.textContent = why;
  $("login").elements.name.focus();
}

/** It does not wait for the view's load, which may hang just when the header matters most. */
async function refresh() {
  const mine = ++turn;
  clearTimeout(timer);
  const request = state(), failure = await failureOf(request), fresh = failure === null && (await request);
  if (mine !== turn) return;
  if (failure?.status === 401) {
    if (!loggedIn()) certified = null;
    askWho(loggedIn() ? "Your session has expired. Log in again." : "");
    logOut();
    return;
  }
  timer = setTimeout(refresh, document.hidden ? 6 * EVERY_MS : EVERY_MS);
  trouble = failure;
  if (failure === null) {
    latest = fresh;
    if (!loggedIn()) certified = fresh.user ?? null;
    $("login").hidden = true;
    current ??= openView();
    current.reload();
  }
  draw();
}

async function whyNoLogin(failure) {
  if (failure.status === 400) return "The user name or password is wrong.";
  if (!(await lacksLeader())) return sentence(failure.message);
  return "Quorum lost: this member cannot reach a majority of the cluster, and a login needs one. Start the missing members or repair the network (docs/troubleshooting/network.md).";
}

$("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const form = event.target.elements, button = event.target.querySelector("button");
  button.disabled = true;
  const failure = await failureOf(logIn(form.name.value, form.password.value));
  if (failure === null) {
    form.password.value = "";
    await refresh();
    $("main").focus();
  } else askWho(await whyNoLogin(failure));
  button.disabled = false;
});

function endLogin() {
  logOut();
  forgetUser();
  $("login").reset();
  refresh();
}

$("logout").addEventListener("click", () => (loggedIn() ? endLogin() : askWho("")));
$("cancel").addEventListener("click", endLogin);
$("skip").addEventListener("click", (event) => {
  event.preventDefault(); // the address names the view
  $("main").focus();
});
addEventListener("hashchange", () => {
  if (current === null) return;
  closeView();
  current = openView();
  draw();
  for (const form of $("view").querySelectorAll("form")) form.reset(); // what was typed belongs to the previous address
  scrollTo(0, 0);
  refresh();
});
addEventListener("pagehide", closeView);
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && $("login").hidden) refresh();
});
refresh();
