// Shows the view that the URL names, and signs users in and out.

import "./devices.js"; // first, so that the modules about devices are neighbours in the bundle, which then packs better
import "./board.js";
import * as alarms from "./alarms.js";
import * as attention from "./attention.js";
import "./badges.js";
import * as boards from "./boards.js";
import {events, isSignedIn, learnRights, mayList, rights, signIn, signOut} from "./broker.js";
import * as charts from "./charts.js";
import * as clients from "./clients.js";
import * as cluster from "./cluster.js";
import * as devices from "./device_list.js";
import * as device from "./device_page.js";
import * as directory from "./directory.js";
import * as groups from "./groups.js";
import * as history from "./history.js";
import * as overview from "./overview.js";
import * as system from "./system.js";
import * as tabs from "./tabs.js";
import * as topic from "./topic.js";
import * as topics from "./topics.js";
import * as users from "./users.js";
import {find} from "./words.js";

const views = {overview, boards, devices, device, alarms, charts, topics, topic, history, clients, groups, users, system};
let shown;

/** In a topic, a plus sign is the wildcard if it is a whole level, and otherwise a space. */
const withSpaces = topic => topic.split("/").map(level => level === "+" ? level : level.replaceAll("+", " ")).join("/");

/** Splits #view/subject?query. */
function parseHash() {
  const [, name, subject, query] = /^#?([^/?]*)\/?([^?]*)(.*)$/.exec(location.hash);
  const view = Object.hasOwn(views, name) ? name : "overview", pairs = [...new URLSearchParams(query.replaceAll("+", "%2B"))];
  const parameters = new URLSearchParams(pairs.map(([key, value]) => [key, key === "topic" ? withSpaces(value) : value]));
  try {
    return [view, decodeURIComponent(subject), parameters];
  } catch { // somebody has typed a topic with a plain %
    return [view, subject, parameters];
  }
}

function paintTitle() {
  document.title = shown === "overview" ? "Hearsay" : `${find(shown).querySelector("h1").textContent} – Hearsay`;
}

function show() {
  const [next, subject, query] = parseHash(), before = shown;
  const tab = next === "topic" ? "topics" : next === "device" ? "devices" : next;
  if (before && next !== before) views[before].hide?.();
  shown = document.body.dataset.view = next;
  for (const view of Object.keys(views)) find(view).hidden = view !== next && !(next === "topic" && view === tab); // a topic appears beside the tree
  tabs.select(tab);
  views[next].show(subject, query);
  paintTitle();
  if (!before || next === before) return;
  const staysInTree = find("tree").contains(document.activeElement) && find("tree").offsetParent;
  if (!staysInTree) find("main").focus({preventScroll: true});
  scrollTo(0, 0);
}

document.querySelector(".skip").addEventListener("click", event => {
  event.preventDefault(); // the hash names the view
  find("main").focus();
});
for (const button of document.querySelectorAll("dialog .close")) button.addEventListener("click", () => button.closest("dialog").close());

// ---- signing in ----

const dialog = find("login");
let wasAsked = false;

function askLogin(why) {
  find("login-why").textContent = why;
  if (!dialog.open) dialog.showModal();
}

find("sign").addEventListener("click", () => {
  if (!isSignedIn()) return askLogin("");
  signOut();
  location.reload();
});
function onLoginNeeded() {
  find("sign").hidden = false;
  if (!wasAsked) askLogin("This broker requires a login.");
  wasAsked = true;
}
events.addEventListener("login", onLoginNeeded);
events.addEventListener("sign-in", () => askLogin(""));
dialog.querySelector("form").addEventListener("submit", async event => {
  event.preventDefault();
  try {
    await signIn(find("login-user").value.trim(), find("login-secret").value, find("login-keep").checked);
    // At an open broker, an administrator gains only a name, and may be in the middle of a form.
    const wasAdmin = rights.admin;
    if (wasAdmin) await learnRights();
    if (!wasAdmin || !rights.admin) return location.reload();
    find("login-secret").value = "";
    dialog.close();
    paintRights();
    show();
    events.dispatchEvent(new Event("rights"));
  } catch (problem) {
    const isWrong = problem.code === "login_refused" && problem.message.startsWith("there is no such user");
    find("login-why").textContent = isWrong ? "The user name or the password is wrong." : problem.status ? problem.message : "The broker is not responding.";
    find("login-secret").select();
  }
});

function paintRights() {
  find("sign").hidden = rights.admin && !isSignedIn();
  find("sign").textContent = isSignedIn() ? "Sign out" : "Sign in";
  for (const link of document.querySelectorAll("[data-needs]")) link.hidden = !rights[link.dataset.needs];
  document.documentElement.classList.toggle("viewer", rights.viewer);
}

await learnRights();
paintRights();
if (!mayList() && !rights.monitor) onLoginNeeded();
cluster.watch();
tabs.watch();
await directory.watch();
window.addEventListener("hashchange", show);
events.addEventListener("announced", paintTitle);
show();
attention.watch();
