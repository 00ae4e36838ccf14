// The view Devices: a card for each device, with those first that need attention. #devices/WORDS searches.

import {alarmCheck} from "./attention.js";
import {events, mayList} from "./broker.js";
import {Card} from "./device_card.js";
import {devices, rejected, shortfall} from "./directory.js";
import {Snapshot} from "./snapshot.js";
import {arrange, count, fill, findAs, hashOf, link, make, many, repeat, setText, visible} from "./words.js";

const LOOK_MS = 2000;
const LOOK_MS_EACH_DEVICE = 10;
const CARDS_SHOWN = 600;
const REJECTED_SHOWN = 50;

const search = findAs("find-device", HTMLInputElement);
const onlyTrouble = findAs("devices-trouble", HTMLButtonElement);
const list = findAs("device-cards", HTMLElement);
const note = findAs("devices-note", HTMLElement);
const snapshot = new Snapshot();
/** @type {Card[]} */
let cards = [];
/** @type {AbortController | undefined} */
let run;

function paintList() {
  for (const card of cards) card.judge(alarmCheck.on);
  const words = search.value.toLowerCase().split(/\s+/);
  const troubled = cards.filter(card => card.trouble > 0);
  if (troubled.length === 0) onlyTrouble.ariaPressed = "false";
  const shown = (onlyTrouble.ariaPressed === "true" ? troubled : cards)
    .filter(card => words.every(word => !word || card.matches(word)))
    .sort((a, b) => b.trouble - a.trouble);
  arrange(
    list,
    shown.slice(0, CARDS_SHOWN).map(card => card.paint()),
  );
  onlyTrouble.hidden = troubled.length === 0;
  setText(findAs("devices-count", HTMLElement), cards.length > 0 ? count(cards.length) : "");
  const excess = shown.length > CARDS_SHOWN && `Only ${CARDS_SHOWN} devices are shown. Search to find the others.`;
  const lack = cards.length > 0 && shown.length === 0 && "No devices match your search.";
  setText(note, [shortfall, excess, lack].filter(Boolean).join(" "));
  search.hidden = cards.length === 0;
  findAs("devices-help", HTMLElement).hidden = cards.length > 0 || shortfall !== "";
}

function paintRejected() {
  const fold = findAs("devices-rejected", HTMLElement);
  fold.hidden = rejected.length === 0;
  setText(fold.children[0], `${many(rejected.length, "announcement")} cannot be used`);
  const rows = rejected
    .slice(0, REJECTED_SHOWN)
    .map(({topic, problem}) =>
      make("li", "", link(hashOf("topic", topic), visible(topic)), make("span", "note", problem)),
    );
  fill(fold.children[1], rows);
}

/** @param {AbortSignal} signal */
async function look(signal) {
  const listed = devices;
  const sources = listed.flatMap(device => [...device.values, ...device.availability]);
  const update = snapshot.update(sources, signal);
  // New cards are built while the broker answers.
  const isSame = listed.length === cards.length && listed.every((device, i) => device === cards[i].device);
  const next = isSame ? cards : listed.map(device => new Card(device, snapshot));
  for (const card of next.slice(0, CARDS_SHOWN)) card.build();
  try {
    await update;
  } catch (problem) {
    if (!signal.aborted) setText(note, `The values could not be read. ${/** @type {Error} */ (problem).message}`);
    return LOOK_MS;
  }
  if (signal.aborted) return 0;
  cards = next;
  paintList();
  paintRejected();
  return LOOK_MS + LOOK_MS_EACH_DEVICE * cards.length;
}

function start() {
  hide();
  const {signal} = (run = new AbortController());
  if (mayList()) repeat(() => look(signal), LOOK_MS, signal);
  else setText(note, "Sign in to see the devices.");
}

search.addEventListener("input", () => {
  history.replaceState(null, "", hashOf("devices", search.value.toWellFormed()));
  paintList();
});
onlyTrouble.addEventListener("click", () => {
  onlyTrouble.ariaPressed = String(onlyTrouble.ariaPressed !== "true");
  paintList();
});
events.addEventListener("troubles", () => run && cards.length > 0 && paintList());
events.addEventListener("announced", () => run && start());

/** @param {string} words */
export function show(words) {
  search.value = words;
  start();
}

export function hide() {
  run?.abort();
  run = undefined;
}
