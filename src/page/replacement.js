// The dialog that replaces a device. The user picks the new one, checks which of its values continues each old one, and
// sees what will move before anything does.

import {events, rights} from "./broker.js";
import {isFilter} from "./catalog.js";
import {devices, hashOfDevice, refresh} from "./directory.js";
import {toast} from "./pin.js";
import {quantityOf} from "./readings.js";
import {planReplacement} from "./replacement_plan.js";
import {showObstacle} from "./sections.js";
import {statesAtZeroAndOne} from "./values.js";
import {findAs, make, visible} from "./words.js";

/**
 * @typedef {import("./directory.js").Device} Device
 * @typedef {import("./directory.js").Value} Value
 * @typedef {import("./replacement_plan.js").Pair} Pair
 */

const part = (/** @type {string} */ id) => findAs(`replace-${id}`, HTMLElement);
const dialog = findAs("replace", HTMLDialogElement);
const choice = findAs("replace-device", HTMLSelectElement);
const confirmation = findAs("replace-go", HTMLButtonElement);

/** @type {Device} */
let old;
/** @type {Device[]} in the order of the menu */
let candidates = [];
/** @type {Pair[]} */
let pairs = [];
/** @type {import("./replacement_plan.js").Step[]} */
let steps = [];
let serial = 0; // of the newest plan, which alone may be shown

/** @param {Device} device may describe one field twice, as a speed and as a state */
const valuesOf = ({values}) =>
  values.filter(
    value =>
      !isFilter(value.topic) && value === values.find(one => one.topic === value.topic && one.field === value.field),
  );

/**
 * Returns whether the same number means the same for both. Otherwise, limits and the history would become wrong.
 * @type {(a: Value, b: Value) => boolean}
 */
function isCompatible(a, b) {
  const [first, second] = [a, b].map(value => statesAtZeroAndOne(value)?.[1].isOn);
  const isSameUnit = a.unit === b.unit || [a, b].some(value => ["", "°"].includes(value.unit));
  const [scaleA, scaleB] = [a, b].map(({scale}) => `${scale?.factor ?? 1} ${scale?.offset ?? 0}`);
  const isSameKind = first === second || ((first === undefined || second === undefined) && !a.unit && !b.unit);
  return isSameUnit && scaleA === scaleB && isSameKind;
}

/** @type {((value: Value) => string)[]} what two values may have in common, with the surest sign first */
const SIGNS = [
  value => `${value.topic.split("/").at(-1)}#${value.field}`,
  value => value.field,
  value => value.name.toLowerCase(),
  value => quantityOf(value.topic, value.field)?.name.replace("other", "") ?? "",
  value => (value.device.values.length === 1 ? "the only value" : ""),
];

/** @param {Device} next */
function guessPairs(next) {
  /** @type {Pair[]} */
  const guessed = valuesOf(old).map(from => ({from}));
  const free = new Set(valuesOf(next));
  for (const sign of SIGNS)
    for (const pair of guessed.filter(one => !one.to && sign(one.from))) {
      const fitting = [...free].filter(value => sign(value) === sign(pair.from) && isCompatible(pair.from, value));
      if (fitting.length === 1) free.delete((pair.to = fitting[0]));
    }
  return guessed;
}

function paintSteps() {
  /** @param {import("./replacement_plan.js").Step} step */
  const rowOf = ({what, problem}) =>
    make("li", "", visible(what), make("small", "note", visible(problem ? `${problem}.` : "")));
  part("moving").replaceChildren(...steps.filter(step => step.run).map(rowOf));
  part("staying").replaceChildren(...steps.filter(step => !step.run).map(rowOf));
  const isBlocked = steps.some(step => step.needsLogin) && showObstacle(part("obstacle"));
  part("obstacle").hidden = !isBlocked;
  confirmation.disabled = isBlocked || !steps.some(step => step.run);
}

async function showPlan() {
  const own = ++serial;
  const successors = pairs.flatMap(pair => pair.to ?? []);
  let [plan, problem] = [steps.slice(0, 0), ""];
  confirmation.disabled = true;
  try {
    if (new Set(successors).size < successors.length) problem = "Choose each new value only once.";
    else if (successors.length > 0) plan = await planReplacement(pairs);
    else if (pairs.length > 0) problem = "Choose which new value continues an old one.";
  } catch (failure) {
    problem = `The alarms and boards could not be searched. ${/** @type {Error} */ (failure).message}`;
  }
  if (own !== serial) return;
  steps = plan;
  part("problem").textContent = problem;
  paintSteps();
}

/** @type {(pair: Pair, values: Value[]) => HTMLElement} */
function pairRow(pair, values) {
  const options = values.map(value => {
    const disabled = !isCompatible(pair.from, value);
    return Object.assign(new Option(`${value.name}${disabled ? " (another unit or scale)" : ""}`), {disabled});
  });
  const menu = make("select", "", new Option("Nothing"), ...options);
  menu.selectedIndex = pair.to ? values.indexOf(pair.to) + 1 : 0;
  menu.addEventListener("change", () => {
    pair.to = values[menu.selectedIndex - 1];
    showPlan();
  });
  return make("label", "", make("span", "", pair.from.name), menu);
}

function showPairs() {
  const next = candidates[choice.selectedIndex - 1];
  const values = next ? valuesOf(next) : [];
  pairs = next ? guessPairs(next) : [];
  part("pairs").replaceChildren(...pairs.map(pair => pairRow(pair, values)));
  showPlan();
}

async function carryOut() {
  const [next, planned] = [candidates[choice.selectedIndex - 1], steps];
  confirmation.disabled = part("choices").inert = true;
  for (const {what, run} of planned) {
    try {
      await run?.();
    } catch (failure) {
      await showPlan();
      part("problem").textContent = `${what} could not be moved. ${/** @type {Error} */ (failure).message}`;
      if (!dialog.open) dialog.showModal();
      return;
    }
  }
  dialog.close();
  location.hash = hashOfDevice(next);
  toast(`Replaced “${old.name}”.`, ...planned.flatMap(step => (step.problem ? ` ${step.what} did not move.` : [])));
}

/** @param {Device} device */
async function open(device) {
  await refresh(); // the new device may have sent its first message a moment ago
  old = device;
  candidates = devices.filter(one => one.id !== old.id && one.values.length > 0);
  const options = candidates.map(one => new Option([one.name, one.area].filter(Boolean).join(", ")));
  choice.replaceChildren(new Option("Choose a device…"), ...options);
  part("title").textContent = `Replace “${old.name}”`;
  showPairs();
  if (!dialog.open) dialog.showModal();
}

/**
 * Shows the button to administrators, and lets it open the dialog.
 * @type {(button: HTMLElement, device: Device) => void}
 */
export function offerReplacement(button, device) {
  button.hidden = !rights.admin;
  button.onclick = () => open(device);
}

choice.addEventListener("change", showPairs);
events.addEventListener("rights", () => dialog.open && showPlan());
dialog.addEventListener("submit", event => {
  event.preventDefault();
  carryOut().finally(() => (part("choices").inert = false));
});
