// The topics as a tree.  100,000 of them are read little by little, and only the rows that are open exist.

import {ask} from "./broker.js";
import {bodyOf} from "./rows.js";
import {count, find, make, pause, seen} from "./words.js";

const FEW = 20, PART = 20000, MOST = 200000, ROWS = 300, NEWEST = 30, NEWEST_CHARACTERS = 2000, AGAIN_MS = 5000, AGAIN_MS_EACH = 1;

const tree = find("tree"), note = find("tree-note"), search = find("find-topic");
const root = {path: "", children: new Map(), messages: 0, lsn: 0, isOpen: true, level: 0};
const topics = new Map(); // path -> node
let picked = "", total = 0, round = 0, pick = () => {}, isShown = false, watches = false, problem = "", loading;

export const onPick = callback => { pick = callback; };

// ---- what there is ----

function add({topic, messages, newest_lsn: lsn}) {
  let node = topics.get(topic);
  if (!node) {
    node = root;
    let path = "";
    for (const [i, name] of topic.split("/").entries()) {
      path = i === 0 ? name : `${path}/${name}`;
      let child = node.children.get(name);
      if (!child) node.children.set(name, child = {name, path, parent: node, children: new Map(), messages: 0, own: 0, lsn: 0, isOpen: false, level: node.level + 1});
      node = child;
    }
    node.isTopic = true;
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
  for (let up = node; up; up = up.parent) up.messages -= node.own;
  Object.assign(node, {isTopic: false, own: 0, newest: "", shownLsn: undefined});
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

async function newest(path) {
  const answer = await ask(`latest/${path.split("/").map(encodeURIComponent).join("/")}?early=1`);
  const said = answer.headers, reader = answer.body.getReader(), decoder = new TextDecoder();
  let body = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    body += decoder.decode(part.value, {stream: true});
    if (body.length < NEWEST_CHARACTERS) continue;
    body = `${body.slice(0, NEWEST_CHARACTERS)}…`;
    reader.cancel();
    break;
  }
  return {topic: path, body, id: said.get("Hearsay-Id"), lamport: said.get("Hearsay-Lamport"), origin: said.get("Hearsay-Origin"), time: said.get("Hearsay-Time"), type: said.get("Content-Type")};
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
      found.push(await newest(node.path));
    } catch { /* it may have gone meanwhile */ }
  }
  return found;
}

async function fetchNewest(rows) {
  for (const node of rows.filter(n => n.isTopic && n.children.size === 0).slice(0, NEWEST)) {
    if (!isShown) return;
    if (node.shownLsn === node.ownLsn) continue;
    node.shownLsn = node.ownLsn;
    try {
      node.newest = bodyOf(await newest(node.path)).slice(0, 80);
    } catch {
      node.newest = "";
    }
    if (node.row?.isConnected) node.row.children[1].textContent = node.newest;
  }
}

// ---- rows ----

const byName = new Intl.Collator("en", {numeric: true}).compare;

function* open(node) {
  for (const child of [...node.children.values()].sort((a, b) => byName(a.name, b.name))) {
    yield child;
    if (child.isOpen) yield* open(child);
  }
}

function* matching(text) {
  for (const node of topics.values()) if (node.path.toLowerCase().includes(text)) yield node;
}

function rowOf(node, isFound) {
  const row = node.row ??= make("div", "", make("span", "level"), make("span", "newest"), make("span", "count"));
  const [level, last, messages] = row.children;
  row.node = node;
  row.setAttribute("role", "treeitem");
  row.setAttribute("aria-level", isFound ? 1 : node.level);
  row.setAttribute("aria-selected", node.path === picked);
  row.tabIndex = -1;
  if (node.children.size > 0 && !isFound) row.setAttribute("aria-expanded", node.isOpen);
  else row.removeAttribute("aria-expanded");
  row.style.paddingLeft = `${8 + (isFound ? 0 : node.level - 1) * 16}px`;
  level.textContent = (isFound ? node.path : node.name) || "(empty)";
  last.textContent = node.newest ?? "";
  messages.textContent = count(node.messages);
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
  fetchNewest(rows);
}

function choose(node) {
  picked = node.path;
  paint();
  pick(node.children.size > 0 ? `${node.path}/#` : node.path);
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
  if (node.children.size > 0 && !search.value.trim()) toggle(node);
  choose(node);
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

// ---- again and again ----

async function watch() {
  for (let isFirst = true;; isFirst = false) {
    await seen();
    if (isShown) {
      try {
        await load();
        if (isFirst && topics.size <= FEW) for (const node of topics.values()) for (let up = node.parent; up; up = up.parent) up.isOpen = true;
        problem = "";
      } catch (e) {
        problem = e.message;
      }
      paint();
    }
    await pause(Math.max(AGAIN_MS, topics.size * AGAIN_MS_EACH));
  }
}

export function show() {
  isShown = true;
  if (!watches) watch();
  watches = true;
}
export function hide() {
  isShown = false;
}
