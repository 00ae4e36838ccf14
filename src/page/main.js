// Which view is shown, who is signed in, and what is wrong with the cluster, in words.

import {events, isSignedIn, signIn, signOut} from "./broker.js";
import * as overview from "./overview.js";
import * as topic from "./topic.js";
import * as groups from "./groups.js";
import * as history from "./history.js";
import * as clients from "./clients.js";
import * as users from "./users.js";
import {find} from "./words.js";

const views = {overview, topic, history, groups, clients, users};
let shown;

/** Splits #view/subject?query. */
function parseHash() {
  const [, name, subject, query] = /^#?([^/?]*)\/?([^?]*)(.*)$/.exec(location.hash);
  const view = Object.hasOwn(views, name) ? name : "overview";
  try {
    return [view, decodeURIComponent(subject), new URLSearchParams(query)];
  } catch { // somebody has typed a topic with a plain %
    return [view, subject, new URLSearchParams(query)];
  }
}

function show() {
  const [next, subject, query] = parseHash(), before = shown;
  const tab = next === "topic" ? "overview" : next; // a topic appears beside the overview's tree
  if (before && next !== before) views[before].hide?.();
  shown = document.body.dataset.view = next;
  for (const view of Object.keys(views)) find(view).hidden = view !== next && view !== tab;
  for (const link of document.querySelectorAll("nav a"))
    link.hash === `#${tab}` ? link.setAttribute("aria-current", "page") : link.removeAttribute("aria-current");
  views[next].show(subject, query);
  document.title = next === "overview" ? "Hearsay" : `${find(next).querySelector("h1").textContent} – Hearsay`;
  if (!before || next === before) return;
  const staysInTree = find("tree").contains(document.activeElement) && find("tree").offsetParent;
  if (!staysInTree) find("main").focus({preventScroll: true});
  if (next === "topic") scrollTo(0, 0);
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
events.addEventListener("stranger", () => { find("sign").hidden = false; });
events.addEventListener("login", () => {
  find("sign").hidden = false;
  if (!wasAsked) askLogin("This broker shows that to its users alone.");
  wasAsked = true;
});
dialog.querySelector("form").addEventListener("submit", async event => {
  event.preventDefault();
  try {
    await signIn(find("login-user").value.trim(), find("login-secret").value, find("login-keep").checked);
    location.reload();
  } catch (problem) {
    find("login-why").textContent = problem.code === "login_refused" ? "There is no such user, or the password is another one." : problem.status ? problem.message : "The broker does not answer.";
    find("login-secret").select();
  }
});

find("sign").hidden = !isSignedIn();
find("sign").textContent = isSignedIn() ? "Sign out" : "Sign in";
users.mayList().then(may => { find("to-users").hidden = !may; });
window.addEventListener("hashchange", show);
show();
