// The list of topics as a tree of levels, which all views share. It is read in parts, and again after a pause that grows with its size.

import {askJson, events, mayList} from "./broker.js";
import {readValues} from "./messages.js";

export const TOPICS_MAX = 200000;
const PART = 10000, AGAIN_MS = 5000, AGAIN_MS_EACH = 1;

let round = 0, loading, loadedAt = -Infinity;

const newNode = (name, path, parent) => ({name, path, parent, children: [], messages: 0, topicCount: 0, own: 0, isTopic: false, round, lsn: 0});

/** A node is a level. `messages` and `topicCount` include its subtree. If `isTopic`, it has `own` messages, and the newest at `lsn`. */
export const root = newNode("", "", undefined);
export const topics = new Map(); // path -> node
const branches = new Map(); // path -> node, for the nodes with children
export let total = 0;

export const nodeAt = path => branches.get(path) ?? topics.get(path);

/** Creates a node, and the levels above it that are missing. */
function addNode(path) {
  const slash = path.lastIndexOf("/"), above = path.slice(0, slash), parent = slash < 0 ? root : nodeAt(above) ?? addNode(above);
  const node = newNode(path.slice(slash + 1), path, parent);
  if (parent.children.push(node) === 1 && parent !== root) branches.set(above, parent);
  parent.sorted = undefined;
  return node;
}

function add({topic, messages, newest_lsn: lsn}) {
  const node = nodeAt(topic) ?? addNode(topic);
  for (let up = node; up; up = up.parent) {
    up.messages += messages - node.own;
    if (!node.isTopic) up.topicCount += 1;
  }
  if (!node.isTopic) topics.set(topic, node);
  node.isTopic = true;
  node.round = round;
  node.own = messages;
  node.lsn = lsn;
}

function drop(node) {
  topics.delete(node.path);
  for (let up = node; up; up = up.parent) {
    up.messages -= node.own;
    up.topicCount -= 1;
  }
  Object.assign(node, {isTopic: false, own: 0});
}

/** Removes the levels that have no topic left. */
function prune(node) {
  if (node.children.every(child => child.topicCount > 0)) return;
  node.children = node.children.filter(child => child.topicCount > 0);
  node.sorted = undefined;
  if (node.children.length === 0) branches.delete(node.path);
}

async function read() {
  round += 1;
  for (let got = 0, after = ""; got < TOPICS_MAX && mayList(); got += PART) {
    const answer = await askJson(`topics?limit=${PART}&early=1${after && `&after=${encodeURIComponent(after)}`}`, {wait: 15});
    total = answer.total;
    answer.topics.forEach(add);
    if (answer.topics.length < PART) break;
    after = answer.topics.at(-1).topic;
  }
  for (const node of topics.values()) if (node.round !== round) drop(node);
  [root, ...branches.values()].forEach(prune);
  loadedAt = performance.now();
}

/** Reads the list unless it is recent. Returns a number that changes with each reading. */
export async function load() {
  if (performance.now() - loadedAt >= Math.max(AGAIN_MS, topics.size * AGAIN_MS_EACH)) await (loading ??= read().finally(() => { loading = undefined; }));
  return round;
}

/** Makes the next load() read the list. */
export function expire() {
  loadedAt = -Infinity;
}
events.addEventListener("removed", expire);

/**
 * Returns a text by which "room 9" sorts before "Room 10", and the broker's own topics last. Digits with a leading zero belong to an id,
 * such as 00a7, and sort as text. A collator would be too slow for 100,000 names.
 */
export const sortKey = name => name.toLowerCase().replace(/\d+/g, digits => digits[0] === "0" && digits[1] ? digits : digits.padStart(10, "0")).replace(/^\$/, "\uffff");

export function childrenOf(node) {
  return node.sorted ??= node.children.map(child => [sortKey(child.name), child])
    .sort((a, b) => a[0] < b[0] ? -1 : Number(a[0] > b[0])).map(pair => pair[1]);
}

/** Returns the filter for a topic and all topics below it. */
export const filterOf = topic => topics.get(topic)?.children.length > 0 ? `${topic}/#` : topic;

export const isFilter = text => /[+#]/.test(text);

export function fits(filter, topic) {
  if (topic[0] === "$" && /^[+#]/.test(filter)) return false;
  if (filter.endsWith("#") && topic.startsWith(filter.slice(0, -1))) return true; // splitting 100,000 topics is slow
  const want = filter.split("/"), has = topic.split("/");
  for (const [i, level] of want.entries()) {
    if (level === "#") return true;
    if (i >= has.length || (level !== "+" && level !== has[i])) return false;
  }
  return want.length === has.length;
}

/** Returns up to `most` of the topics for which `isWanted` holds: those that were used last. */
export const usedLast = (isWanted, most) => [...topics.values()].filter(isWanted).sort((a, b) => b.lsn - a.lsn).slice(0, most);

/** Returns the newest messages of the matching topics that were used last. */
export async function newestOf(filter, most) {
  await load();
  const nodes = usedLast(node => fits(filter, node.path), most);
  return [...(await readValues(nodes.map(node => node.path)).catch(() => new Map())).values()];
}
