// What is shown: a view by the address, the log-in when the member asks for one, and whatever goes wrong.

import { Refused, logIn, logOut, loggedIn, state } from "/dashboard/api.js";
import { $, clock, el } from "/dashboard/dom.js";
import { showCluster } from "/dashboard/cluster.js";
import { status } from "/dashboard/health.js";
import { showKeys } from "/dashboard/keys.js";

const EVERY_MS = 5000;
let timer, latest, shown;
let session = 0; // a response for an earlier user is dropped

function showHealth(level, words) {
  $("health").hidden = false;
  $("health").className = `pill ${level}`;
  if ($("health").textContent !== words) $("health").textContent = words; // a screen reader announces every change
}

/** Old data stays visible, but must not look current. */
function complain(error) {
  $("notice").hidden = error === null;
  $("view").classList.toggle("stale", error !== null);
  if (error === null) return;
  $("notice").replaceChildren(el("strong", {}, error.message), " Retrying every few seconds.", latest === undefined ? "" : ` The data below is from ${clock(latest.now)}.`);
  showHealth("unknown", "Unknown");
  $("headline")?.replaceChildren("Status unknown");
}

function forgetUser() {
  session++;
  clearTimeout(timer);
  latest = shown = undefined;
  $("view").replaceChildren();
  $("views").hidden = $("health").hidden = $("user").hidden = $("logout").hidden = true;
}

function askWho(why) {
  forgetUser();
  $("login").hidden = false;
  const error = $("login").querySelector(".error");
  error.hidden = why === "";
  error.textContent = why;
  $("login").elements.name.focus();
}

/** The address says which view; `fresh`: it has just changed. */
function draw(fresh) {
  const hash = location.hash.slice(1) || "/";
  const view = hash.startsWith("/key") ? "keys" : "cluster";
  document.title = `${view === "keys" ? "Keys" : "Cluster"} · ${latest.name} · orlop`;
  for (const link of $("views").children) {
    if (link.dataset.view === view) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  $("view").setAttribute("aria-busy", "false");
  const reading = !fresh && !getSelection().isCollapsed; // what somebody is about to copy stays where it is
  if (view === "cluster" && !reading) showCluster($("view"), latest);
  else if (fresh) showKeys($("view"), latest, hash);
  shown = hash;
}

async function refresh() {
  const asked = session;
  clearTimeout(timer);
  try {
    const fresh = await state();
    if (asked !== session) return;
    latest = fresh;
    complain(null);
    $("login").hidden = true;
    $("views").hidden = false;
    $("user").hidden = $("logout").hidden = !latest.auth;
    $("user").lastChild.textContent = $("user").title = latest.user ?? "";
    $("logout").textContent = loggedIn() ? "Log out" : "Switch user"; // a certificate names the user
    $("footer").textContent = `Served by ${latest.name}, orlop ${latest.version}. Cluster ID ${latest.cluster}, cluster version ${latest.cluster_version || "unknown"}. This page is read-only.`;
    showHealth(latest.health.level, status(latest));
    draw(shown === undefined);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    if (asked !== session) return;
    if (error.status === 401) {
      askWho(loggedIn() ? "Your session has expired. Log in again." : "");
      logOut();
      return;
    }
    complain(error);
    if (latest === undefined) $("view").replaceChildren();
  }
  timer = setTimeout(refresh, document.hidden ? 6 * EVERY_MS : EVERY_MS);
}

$("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const form = event.target.elements, button = event.target.querySelector("button");
  button.disabled = true;
  try {
    await logIn(form.name.value, form.password.value);
    form.password.value = "";
    await refresh();
    $("main").focus();
  } catch (error) {
    askWho(error.status === 400 ? "The user name or password is wrong." : error.message);
  }
  button.disabled = false;
});
$("logout").addEventListener("click", () => {
  if (!loggedIn()) return askWho("");
  logOut();
  forgetUser();
  refresh();
});
addEventListener("hashchange", () => {
  if (latest === undefined || !location.hash.startsWith("#/")) return;
  draw(true);
  scrollTo(0, 0);
});
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && $("login").hidden) refresh();
});
refresh();
