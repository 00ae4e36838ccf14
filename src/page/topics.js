// The topics as a tree.  100,000 of them are read little by little, and only the rows that are open exist.

import {shorten, summaryOf} from "./body.js";
import {ask, events} from "./broker.js";
import {hasRetained, readLatest} from "./messages.js";
import {age, count, find, hashOf, make, many, pause, seen, visible} from "./words.js";

const FEW = 20, PART = 20000, MOST = 200000, ROWS = 300, NEWEST_BYTES = 2000, AGAIN_MS = 5000, AGAIN_MS_EACH = 1;

const tree = find("tree"), note = find("tree-note"), search = find("find-topic");
const root = {path: "", children: new Map(), messages: 0, topicCount: 0, lsn: 0, isOpen: true, level: 0};
const topics = new Map(); // path -> node
let picked = "", total = 0, round = 0, pick = () => {}, isFetching = false, watches = false, problem = "", loading;

export const onPick = callback => { pick = callback; };
/** Returns the filter for a topic and all topics below it. */
export const filterOf = topic => topics.get(topic)?.children.size > 0 ? `${topic}/#` : topic;

// ---- what there is ----

function add({topic, messages, newest_lsn: lsn}) {
  let node = topics.get(topic);
  if (!node) {
    node = root;
    let path = "";
    for (const [i, name] of topic.split("/").entries()) {
      path = i === 0 ? name : `${path}/${name}`;
      let child = node.children.get(name);
      if (!child) node.children.set(name, child = {name, path, parent: node, children: new Map(), messages: 0, topicCount: 0, own: 0, lsn: 0, isOpen: false, level: node.level + 1});
      node = child;
    }
    node.isTopic = true;
    for (let up = node; up; up = up.parent) up.topicCount += 1;
    topics.set(topic, node);
  }
  node.round = round;
  const more = messages - node.own;
  node.own = messages;
  node.ownLsn = lsn;
  for (let up = node; up; up = up.parent) {
    up.messages += more;
    up.lsn = Math.max(up.lsn, lsn);
  }
}

/** A topic that the broker has no more, with the levels that only it had. */
function drop(node) {
  topics.delete(node.path);
  for (let up = node; up; up = up.parent) {
    up.messages -= node.own;
    up.topicCount -= 1;
  }
  Object.assign(node, {isTopic: false, own: 0, newest: undefined, isRetained: false, fetched: undefined});
  while (node.parent && !node.isTopic && node.children.size === 0) {
    node.parent.children.delete(node.name);
    node = node.parent;
  }
}

/** All of them, in parts; one after another asks. */
const load = () => loading ??= read().finally(() => { loading = undefined; });

async function read() {
  let after = "";
  round += 1;
  for (let got = 0; got < MOST;) {
    const answer = await (await ask(`topics?limit=${PART}&early=1${after && `&after=${encodeURIComponent(after)}`}`)).json();
    total = answer.total;
    answer.topics.forEach(add);
    got += answer.topics.length;
    if (answer.topics.length < PART) break;
    after = answer.topics.at(-1).topic;
  }
  for (const node of topics.values()) if (node.round !== round) drop(node);
}

// ---- the newest message of a topic ----

function setNewest(node, message) {
  node.newest = message && {text: structuredClone(visible(summaryOf(shorten(message)).slice(0, 120))), time: message.time, lamport: Number(message.lamport)};
}

/** Shows a message that another part of the page has received, before the list of topics knows of it. */
export function noteMessage(message) {
  const node = topics.get(message.topic);
  if (!node?.row?.isConnected || message.lamport <= node.newest?.lamport) return;
  setNewest(node, message);
  if (message.retain) node.isRetained = message.body !== "";
  paintValue(node);
}

function fits(filter, topic) {
  const want = filter.split("/"), has = topic.split("/");
  if (/^[+#]/.test(filter) && topic.startsWith("$")) return false;
  for (const [i, level] of want.entries()) {
    if (level === "#") return true;
    if (i >= has.length || (level !== "+" && level !== has[i])) return false;
  }
  return want.length === has.length;
}

/** The newest messages of the topics that were used last, oldest first. */
export async function newestOf(filter, most) {
  if (topics.size === 0) await load();
  const last = [];
  for (const node of topics.values()) {
    if (last.length === most && node.ownLsn <= last[0].ownLsn) continue;
    if (!fits(filter, node.path)) continue;
    last.push(node);
    last.sort((a, b) => a.ownLsn - b.ownLsn);
    if (last.length > most) last.shift();
  }
  const found = [];
  for (const node of last) {
    try {
      found.push(await readLatest(node.path, NEWEST_BYTES));
    } catch { /* it may have gone meanwhile */ }
  }
  return found;
}

const versionOf = node => `${node.ownLsn} ${node.own}`;

function isOutdatedInView({node, offsetTop}) {
  const margin = tree.clientHeight / 2;
  return node.isTopic && node.fetched !== versionOf(node) && offsetTop > tree.scrollTop - margin && offsetTop < tree.scrollTop + 3 * margin;
}

/** Fetches the values of the rows to which the tree is scrolled, one after another. */
async function fetchValues() {
  if (isFetching) return;
  isFetching = true;
  for (let row; (row = [...tree.children].find(isOutdatedInView));) {
    const {node} = row, before = node.newest;
    node.fetched = versionOf(node);
    const [latest, retained] = await Promise.allSettled([readLatest(node.path, NEWEST_BYTES), hasRetained(node.path)]);
    if (node.newest === before || latest.value?.lamport > node.newest?.lamport) setNewest(node, latest.value);
    node.isRetained = retained.value;
    paintValue(node);
  }
  isFetching = false;
}

// ---- rows ----

const collator = new Intl.Collator("en", {numeric: true});
/** The broker's own topics, such as $dead, come last. */
const byName = (a, b) => a.startsWith("$") - b.startsWith("$") || collator.compare(a, b);

function* open(node) {
  for (const child of [...node.children.values()].sort((a, b) => byName(a.name, b.name))) {
    yield child;
    if (child.isOpen) yield* open(child);
  }
}

function* matching(text) {
  for (const node of topics.values()) if (node.path.toLowerCase().includes(text)) yield node;
}

function paintValue(node) {
  const [, , retained, , newest, time] = node.row.children;
  retained.textContent = node.isRetained ? "retained" : "";
  newest.textContent = node.newest?.text ?? "";
  time.textContent = node.newest ? age(node.newest.time) : "";
}

function rowOf(node, isFound) {
  const row = node.row ??= make("div", "", ...["arrow", "level", "badge", "count", "newest", "age"].map(name => make("span", name)));
  const [, level, , messages] = row.children;
  row.className = node.isTopic ? "has-value" : "";
  row.node = node;
  row.setAttribute("role", "treeitem");
  row.setAttribute("aria-level", isFound ? 1 : node.level);
  row.setAttribute("aria-selected", node.path === picked);
  row.tabIndex = -1;
  if (node.children.size > 0 && !isFound) row.setAttribute("aria-expanded", node.isOpen);
  else row.removeAttribute("aria-expanded");
  row.style.paddingLeft = `${(isFound ? 0 : Math.min(node.level - 1, 10)) * 14}px`;
  level.textContent = level.title = (isFound ? node.path : node.name) || "(empty)";
  paintValue(node);
  messages.textContent = count(node.messages);
  messages.title = `${many(node.messages, "message")} in ${many(node.topicCount, "topic")}`;
  return row;
}

function paint() {
  const text = search.value.trim().toLowerCase(), rows = [];
  let left = 0;
  for (const node of text ? matching(text) : open(root)) rows.length < ROWS ? rows.push(node) : left++;
  const focused = document.activeElement?.node;
  const elements = rows.map(node => rowOf(node, text !== ""));
  if (elements.length !== tree.children.length || elements.some((e, i) => e !== tree.children[i])) {
    tree.replaceChildren(...elements);
    if (focused?.row?.isConnected) focused.row.focus({preventScroll: true});
  }
  tree.hidden = rows.length === 0; // a tree without branches is none for a screen reader
  (focused?.row?.isConnected ? focused.row : elements.find(e => e.node.path === picked) ?? elements[0] ?? {}).tabIndex = 0;
  note.textContent = problem || (left > 0 ? `${count(left)} more: type a part of the name.` : rows.length === 0 ? text ? "No topic has this in its name." : "No topics yet." : total > MOST ? `The first ${count(MOST)} of ${count(total)} topics.` : "");
  fetchValues();
}

function choose(node) {
  picked = node.path;
  paint();
  if (!node.isTopic) pick(`${node.path}/#`);
  if (node.isTopic || !find("topic").hidden) location.hash = node.isTopic ? hashOf("topic", node.path) : "#overview";
}

function toggle(node, isOpen = !node.isOpen) {
  if (node.children.size === 0 || node.isOpen === isOpen) return false;
  node.isOpen = isOpen;
  paint();
  return true;
}

function focus(row) {
  if (!row) return;
  for (const other of tree.children) other.tabIndex = -1;
  row.tabIndex = 0;
  row.focus();
}

tree.addEventListener("click", event => {
  const row = event.target.closest("[role=treeitem]");
  if (!row) return;
  const {node} = row;
  focus(row);
  const isBranch = row.hasAttribute("aria-expanded"), onlyToggles = isBranch && event.target.matches(".arrow");
  if (isBranch) toggle(node, (node.isTopic && !onlyToggles) || !node.isOpen);
  if (!onlyToggles) choose(node);
});

// As the ARIA Authoring Practices have it.
tree.addEventListener("keydown", event => {
  const row = event.target.closest("[role=treeitem]");
  if (!row || event.ctrlKey || event.altKey || event.metaKey) return;
  const {node} = row;
  const keys = {
    ArrowDown: () => focus(row.nextElementSibling),
    ArrowUp: () => focus(row.previousElementSibling),
    Home: () => focus(tree.firstElementChild),
    End: () => focus(tree.lastElementChild),
    ArrowRight: () => toggle(node, true) || (node.isOpen && focus(row.nextElementSibling)),
    ArrowLeft: () => toggle(node, false) || focus(node.parent?.row?.isConnected ? node.parent.row : null),
    Enter: () => choose(node),
    " ": () => choose(node),
  };
  if (!Object.hasOwn(keys, event.key)) return;
  event.preventDefault();
  keys[event.key]();
});
search.addEventListener("input", paint);
tree.addEventListener("scroll", fetchValues);

// ---- again and again ----

function reveal(node) {
  for (let up = node?.parent; up; up = up.parent) up.isOpen = true;
}

function scrollToPicked() {
  const row = topics.get(picked)?.row;
  if (row?.isConnected) tree.scrollTop = row.offsetTop - tree.clientHeight / 2;
}

async function refresh() {
  const isFirst = tree.children.length === 0 && !search.value;
  try {
    await load();
    if (isFirst && topics.size <= FEW) topics.forEach(reveal);
    if (isFirst) reveal(topics.get(picked));
    problem = "";
  } catch (e) {
    problem = e.message;
  }
  paint();
  if (isFirst) scrollToPicked();
}

async function watch() {
  for (;;) {
    await seen();
    if (!find("overview").hidden) await refresh();
    await pause(Math.max(AGAIN_MS, topics.size * AGAIN_MS_EACH));
  }
}

events.addEventListener("removed", () => {
  for (const node of topics.values()) node.fetched = node.newest = undefined;
  refresh();
});

/** `topic` is the one whose view is open, if any. */
export function show(topic) {
  const isFromLink = topic !== undefined && topic !== picked;
  if (isFromLink) {
    picked = topic;
    reveal(topics.get(topic));
  }
  if (watches) paint();
  else watch();
  watches = true;
  if (isFromLink) scrollToPicked();
}
