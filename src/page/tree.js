// The tree of topics, with the newest value of each. All rows have one height, and only those in view exist as elements.

import {events} from "./broker.js";
import * as catalog from "./catalog.js";
import {readValues} from "./messages.js";
import {headlineOf} from "./readings.js";
import {age, count, find, hashOf, make, many, repeat, visible} from "./words.js";

const FEW = 20, SPARE_ROWS = 8, VALUES_MS = 2000, SCROLLING_MS = 60;
const LARGE_BYTES = 8000; // a larger message is read again only when the list of topics shows a newer one

const tree = find("tree"), note = find("tree-note"), search = find("find-topic");
const opened = new Set(); // paths
let rows = []; // {node, label, depth, isBranch}
let elements = new Map(), values = new Map(); // by path, for the rows in view
let picked, active = 0, round, problem = "", run, scrolling, pick = () => {};

export function onPick(callback) { pick = callback; }

// ---- the list of rows ----

/** A level with a single child shares its row with that child, as in "plug_7/SENSOR". */
function addOpenRows(parent, depth) {
  for (let node of catalog.childrenOf(parent)) {
    let label = node.name;
    while (!node.isTopic && node.children.length === 1) {
      [node] = node.children;
      label += `/${node.name}`;
    }
    rows.push({node, label, depth, isBranch: node.children.length > 0});
    if (opened.has(node.path)) addOpenRows(node, depth + 1);
  }
}

function addMatchingRows(parent, words) {
  for (const node of catalog.childrenOf(parent)) {
    if (node.isTopic && words.every(word => node.path.toLowerCase().includes(word))) rows.push({node, label: node.path, depth: 0, isBranch: false});
    if (node.children.length > 0) addMatchingRows(node, words);
  }
}

const indexOf = path => rows.findIndex(row => row.node.path === path);

function rebuild() {
  const text = search.value.trim().toLowerCase(), before = rows[active]?.node.path;
  rows = [];
  if (text) addMatchingRows(catalog.root, text.split(/\s+/));
  else addOpenRows(catalog.root, 0);
  active = Math.max(0, indexOf(before));
  tree.hidden = rows.length === 0; // a screen reader objects to a tree without items
  tree.style.setProperty("--rows", rows.length);
  const all = catalog.total > catalog.TOPICS_MAX ? `the first ${count(catalog.TOPICS_MAX)} of ${count(catalog.total)} topics` : many(catalog.topics.size, "topic");
  note.textContent = problem || (round === undefined ? "" : text ? `${count(rows.length)} of ${all}` : all);
  paint();
}

// ---- the rows in view ----

const rowHeight = () => parseFloat(getComputedStyle(tree).getPropertyValue("--row"));

function indexesInView() {
  const height = rowHeight(), first = Math.max(0, Math.floor(tree.scrollTop / height) - SPARE_ROWS);
  const end = Math.min(rows.length, Math.ceil((tree.scrollTop + tree.clientHeight) / height) + SPARE_ROWS);
  return Array.from({length: Math.max(0, end - first)}, (_, i) => first + i);
}

function elementOf(index) {
  const {node, label, depth, isBranch} = rows[index], value = node.isTopic ? values.get(node.path) : undefined;
  const element = elements.get(node.path) ?? make("div", "", ...["arrow", "level", "newest", "badge", "age"].map(name => make("span", name)));
  const texts = ["", visible(label) || "(empty)", node.isTopic ? value?.headline : many(node.topicCount, "topic"), value?.hasRetained && "retained", value && age(value.time)];
  texts.forEach((text, i) => { if (element.children[i].textContent !== (text || "")) element.children[i].textContent = text || ""; });
  Object.assign(element, {index, id: `row-${index}`, role: "treeitem", ariaLevel: depth + 1, ariaSelected: node.path === picked,
    ariaExpanded: isBranch ? opened.has(node.path) : null, title: `${node.path}: ${many(node.messages, "stored message")}`,
    className: `${node.isTopic ? "has-value" : ""} ${index === active ? "active" : ""}`});
  element.style.setProperty("--index", index);
  element.style.setProperty("--depth", Math.min(depth, 8));
  return element;
}

function paint() {
  const indexes = [...new Set([...indexesInView(), ...rows[active] ? [active] : []])].sort((a, b) => a - b);
  elements = new Map(indexes.map(index => [rows[index].node.path, elementOf(index)]));
  const wanted = [...elements.values()];
  if (wanted.length !== tree.children.length || wanted.some((element, i) => element !== tree.children[i])) tree.replaceChildren(...wanted);
  tree.setAttribute("aria-activedescendant", `row-${active}`);
}

/** Reads the values of the rows in view with one request. */
async function readValuesInView() {
  const nodes = indexesInView().map(index => rows[index].node).filter(node => node.isTopic), known = values;
  const isCurrent = node => known.get(node.path)?.isLarge && known.get(node.path).lsn === node.lsn;
  const found = await readValues(nodes.filter(node => !isCurrent(node)).map(node => node.path)).catch(() => undefined);
  if (!found) return;
  for (const node of nodes.filter(one => !isCurrent(one))) {
    const message = found.get(node.path);
    values.delete(node.path);
    if (message) values.set(node.path, {headline: structuredClone(headlineOf(message)), time: message.time, hasRetained: message.hasRetained,
      lsn: node.lsn, isLarge: (message.body ?? message.body_base64).length > LARGE_BYTES});
  }
  paint();
  values = new Map([...values].filter(([path]) => elements.has(path)));
}

function readValuesSoon() {
  clearTimeout(scrolling);
  scrolling = setTimeout(readValuesInView, SCROLLING_MS);
}

// ---- the mouse and the keyboard ----

function activate(index) {
  if (!rows[index]) return;
  active = index;
  const top = index * rowHeight();
  tree.scrollTop = Math.min(Math.max(tree.scrollTop, top + rowHeight() - tree.clientHeight), top);
  paint();
}

/** Returns false if the row was like that already. */
function setOpen({node, isBranch}, isOpen) {
  if (!isBranch || opened.has(node.path) === isOpen) return false;
  if (isOpen) opened.add(node.path);
  else opened.delete(node.path);
  rebuild();
  readValuesSoon();
  return true;
}

function choose({node}) {
  picked = node.path;
  paint();
  if (!node.isTopic) pick(`${node.path}/#`);
  location.hash = node.isTopic ? hashOf("topic", node.path) : "#topics";
}

tree.addEventListener("click", event => {
  const element = event.target.closest("[role=treeitem]");
  if (!element) return;
  const row = rows[element.index], onlyToggles = row.isBranch && event.target.matches(".arrow");
  active = element.index;
  setOpen(row, (row.node.isTopic && !onlyToggles) || !opened.has(row.node.path));
  if (!onlyToggles) choose(row);
});

// The keys are those of the ARIA Authoring Practices.
tree.addEventListener("keydown", event => {
  const row = rows[active], page = Math.floor(tree.clientHeight / rowHeight());
  const keys = {
    ArrowDown: () => activate(active + 1),
    ArrowUp: () => activate(active - 1),
    PageDown: () => activate(Math.min(active + page, rows.length - 1)),
    PageUp: () => activate(Math.max(active - page, 0)),
    Home: () => activate(0),
    End: () => activate(rows.length - 1),
    ArrowRight: () => setOpen(row, true) || (row.isBranch && activate(active + 1)),
    ArrowLeft: () => setOpen(row, false) || activate(rows.findLastIndex((other, i) => i < active && other.depth < row.depth)),
    Enter: () => choose(row),
    " ": () => choose(row),
  };
  if (!row || event.ctrlKey || event.altKey || event.metaKey || !Object.hasOwn(keys, event.key)) return;
  event.preventDefault();
  keys[event.key]();
});
search.addEventListener("input", () => {
  tree.scrollTop = 0;
  rebuild();
  readValuesSoon();
});
function onViewChange() {
  paint();
  readValuesSoon();
}
tree.addEventListener("scroll", onViewChange);
new ResizeObserver(() => run && onViewChange()).observe(tree);

// ---- refreshing ----

function openAbove(node) {
  for (let up = node?.parent; up?.parent; up = up.parent) opened.add(up.path);
}

function revealPicked() {
  openAbove(catalog.topics.get(picked));
  rebuild();
  const index = indexOf(picked);
  if (index >= 0 && !indexesInView().slice(0, -SPARE_ROWS).includes(index)) tree.scrollTop = index * rowHeight() - tree.clientHeight / 2;
  activate(index);
}

async function refresh() {
  const before = round, isFirst = rows.length === 0 && !search.value;
  try {
    round = await catalog.load();
    problem = "";
  } catch (error) {
    problem = error.message;
  }
  if (isFirst && catalog.topics.size <= FEW) catalog.topics.forEach(openAbove);
  if (isFirst) revealPicked();
  else if (round !== before || problem) rebuild();
  await readValuesInView();
}

events.addEventListener("removed", () => {
  values.clear();
  if (run) refresh();
});

/** `topic` is the one whose view is open, if any. */
export function show(topic) {
  if (!run) repeat(refresh, VALUES_MS, (run = new AbortController()).signal);
  if (topic === undefined || topic === picked) return;
  picked = topic;
  revealPicked();
}

export function hide() {
  run?.abort();
  run = undefined;
}
