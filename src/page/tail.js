// What is published now.  At most 50 messages a second are shown, the rest is counted by the broker and not sent.
// The cursor of the last answer says where to go on, also at another broker.

import {ask, events, inPath, keepTrying, rights} from "./broker.js";
import {newestOf} from "./catalog.js";
import {readAfter} from "./messages.js";
import {gapWords, newRow, showMessage, showNote} from "./rows.js";
import {addActions} from "./subtree.js";
import {count, find, many, pause, seen} from "./words.js";

const ROWS = 200, A_SECOND = 50, WAIT_S = 20, BREATH_MS = 200, FIRST = 10;

const body = find("tail").tBodies[0];
let isShown = false;
let run, place, filter = "#", isPaused = false, isBack = false, passed = 0; // place: the cursor to go on from; isBack: after a while

function add(show, ...what) {
  const row = body.rows.length < ROWS ? newRow() : body.lastElementChild;
  body.prepend(show(row, ...what));
}

function tellCount() {
  find("tail-count").textContent = passed > 0 ? `${many(passed, "message")} received` : "";
}

/** Before the first one comes: the newest of the topics that were used last, but not what came meanwhile.  Returns how many did. */
async function begin(signal) {
  const here = await readAfter(filter, "latest", 1, 0, signal);
  const old = await newestOf(filter, FIRST);
  const page = await readAfter(filter, here.cursor, A_SECOND, 0, signal);
  if (signal.aborted) return 0;
  const known = new Set([...page.messages, ...[...body.rows].map(row => row.message ?? {})].map(message => message.id));
  for (const message of old.sort((a, b) => new Date(a.time) - new Date(b.time))) if (!known.has(message.id)) add(showMessage, message);
  showPage(page);
  find("tail-note").textContent = body.rows.length > 0 ? "" : filter === "#" ? "Nothing has been published yet. New messages appear here as they arrive." : "These topics have no messages yet. New ones appear here as they arrive.";
  place = page.cursor;
  isBack = false;
  return page.messages.length;
}

function showPage(page) {
  find("tail-note").textContent = "";
  let gaps = page.gaps;
  page.messages.forEach((message, i) => {
    for (const gap of gaps) if (gap.at === i) add(showNote, "told", gapWords(gap));
    add(showMessage, message);
  });
  for (const gap of gaps) if (gap.at >= page.messages.length) add(showNote, "told", gapWords(gap));
  if (page.skipped > 0) add(showNote, "skipped", `${count(page.skipped)} more, too many to show`);
  passed += page.messages.length + page.skipped;
  tellCount();
}

async function read(signal) {
  const recent = []; // when, and how many, were shown within the last second
  if (!place) {
    const n = await begin(signal);
    recent.push([performance.now(), n]);
  }
  while (!signal.aborted) {
    if (document.hidden) isBack = true;
    await seen();
    const now = performance.now();
    while (recent.length > 0 && now - recent[0][0] >= 1000) recent.shift();
    const shown = recent.reduce((sum, [, n]) => sum + n, 0);
    if (shown >= A_SECOND) {
      await pause(recent[0][0] + 1000 - now);
      continue;
    }
    const page = await readAfter(filter, place, A_SECOND - shown, WAIT_S, signal);
    if (signal.aborted) return;
    if (isBack && page.skipped > 0) { // it would take long to count all of them
      add(showNote, "skipped", "Many more messages arrived meanwhile. History has them.");
      passed = 0;
      await begin(signal);
      continue;
    }
    isBack = false;
    place = page.cursor;
    if (page.messages.length + page.gaps.length + page.skipped === 0) continue;
    recent.push([performance.now(), page.messages.length]);
    showPage(page);
    await pause(BREATH_MS);
  }
}

/** Goes on where it ended. */
function start() {
  run?.abort();
  run = new AbortController();
  isBack = true;
  if (isShown && !rights.read && filter === "#") find("tail-note").textContent = "Sign in as a user who may read messages.";
  else if (isShown) keepTrying(read, run.signal, find("tail-note"));
}

export function follow(next) {
  filter = next;
  find("tail-filter").value = next;
  if (isShown && !/[+#]/.test(next)) find("publish-topic").value = next;
  setPaused(false);
  place = undefined;
  passed = 0;
  body.replaceChildren();
  tellCount();
  start();
}

function setPaused(paused) {
  isPaused = paused;
  find("tail-pause").textContent = paused ? "Resume" : "Pause";
}

find("follow").addEventListener("submit", event => {
  event.preventDefault();
  follow(find("tail-filter").value.trim() || "#");
});
find("tail-pause").addEventListener("click", () => {
  setPaused(!isPaused);
  isPaused ? run?.abort() : start();
});
addActions(find("tail-actions"), () => find("tail-filter").value.trim() || "#");
events.addEventListener("removed", () => follow(filter));

// ---- the publish box ----

find("publish").addEventListener("submit", async event => {
  event.preventDefault();
  const topic = find("publish-topic").value, said = find("publish-said");
  const headers = {"Content-Type": "text/plain; charset=utf-8"};
  if (find("publish-retain").checked) headers["Hearsay-Retain"] = "1";
  try {
    const answer = await ask(`topics/${inPath(topic)}`, {method: "POST", body: find("publish-body").value, headers, once: true});
    const receipt = await answer.json();
    said.textContent = receipt.stored === false ? "Delivered. This topic is not stored." : `Published, and stored at ${receipt.origin}.`;
    find("publish-body").value = "";
    find("publish-body").focus();
  } catch (problem) {
    said.textContent = `Not published: ${problem.message}`;
  }
});

export function show() {
  if (isShown) return;
  isShown = true;
  find("tail-publish").append(find("publish-box")); // the view of a topic borrows it
  if (!isPaused) start();
}
export function hide() {
  run?.abort();
  isShown = false;
}
