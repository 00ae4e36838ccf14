// The dialog in which the owner names a device, its room and its values. An empty input keeps what the device says.

import {isFilter} from "./catalog.js";
import {NAME_MAX, UNIT_MAX} from "./description.js";
import {deviceAt, devices, meaningOf, namesAt, refresh, valuesAt} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {guessValue} from "./guesses.js";
import {readNames, writeNames} from "./names.js";
import {COUNTERS} from "./series.js";
import {findAs, make, many, setText, visible} from "./words.js";

/**
 * @typedef {import("./directory.js").Device} Device
 * @typedef {{topic: string, field: string}} Source
 * @typedef {Source & {element: HTMLElement, controls: HTMLInputElement[]}} Row
 */

const KINDS = [["", "Automatic"], ["none", "Not a counter"], ...COUNTERS];

/** @param {string} id */
const part = id => findAs(`naming-${id}`, HTMLElement);
const dialog = findAs("naming", HTMLDialogElement);
const [name, room] = ["naming-name", "naming-room"].map(id => findAs(id, HTMLInputElement));
const save = findAs("naming-save", HTMLButtonElement);
/** @type {Row[]} */
let rows = [];
/** @type {Map<HTMLInputElement, string>} the value of each control when the dialog opened */
let opened = new Map();

/**
 * A control that the user has left alone must not undo what somebody else has saved meanwhile.
 * @type {(control: HTMLInputElement, saved?: string) => string}
 */
const readControl = (control, saved) => (control.value === opened.get(control) && saved) || control.value.trim();

/**
 * @param {Source} source
 * @returns {Row}
 */
function rowOf({topic, field}) {
  const original = meaningOf(topic, field)?.original ?? guessValue(topic, field);
  const own = namesAt(topic)?.fields.get(field);
  const label = original.name || "Value";
  const control = (/** @type {"name" | "unit" | "counter"} */ key, /** @type {any} */ element, facts = {}) =>
    Object.assign(element, facts, {
      name: key,
      value: own?.[key] ?? "",
      ariaLabel: `${label}: ${key}`,
      title: visible(`${topic} ${field}`),
    });
  const controls = [control("name", make("input"), {placeholder: label, maxLength: NAME_MAX})];
  if (original.states.size === 0) {
    controls.push(
      control("unit", make("input"), {placeholder: original.unit, maxLength: UNIT_MAX, autocapitalize: "none"}),
    );
    controls.push(control("counter", make("select", "", ...KINDS.map(([kind, text]) => new Option(text, kind)))));
    controls[1].setAttribute("list", "naming-units");
  }
  return {topic, field, controls, element: make("div", "", ...controls)};
}

/**
 * @param {Device | undefined} device
 * @param {Source[]} first the values that the user is looking at, which the directory need not know
 */
export function editNames(device, first = []) {
  const sources = [...first, ...(device?.values ?? [])].filter(one => !isFilter(one.topic));
  rows = [...new Map(sources.map(one => [`${one.topic}#${one.field}`, one])).values()].map(rowOf);
  const minor = rows.slice(first.length).filter(row => meaningOf(row.topic, row.field)?.isMinor);
  const original = device?.original ?? {name: visible(sources[0].topic), area: ""};
  const isNamed = rows.some(row => namesAt(row.topic)?.name) || device?.name !== original.name;
  Object.assign(name, {placeholder: original.name, value: device && isNamed ? device.name : ""});
  Object.assign(room, {placeholder: original.area, value: device && device.area !== original.area ? device.area : ""});
  part("values").replaceChildren(...rows.filter(row => !minor.includes(row)).map(row => row.element));
  part("minor").replaceChildren(
    make("summary", "", many(minor.length, "more value")),
    ...minor.map(row => row.element),
  );
  part("minor").hidden = minor.length === 0;
  part("rooms").replaceChildren(
    ...[...new Set(devices.map(one => one.area))].filter(Boolean).map(one => new Option(one)),
  );
  setText(part("problem"), "");
  opened = new Map([name, room, ...rows.flatMap(row => row.controls)].map(control => [control, control.value]));
  dialog.showModal();
  name.select();
}

/**
 * Shows a button that opens the dialog, if the sources belong to one device.
 * @param {HTMLElement} element
 * @param {Source[]} sources
 */
export function offerNaming(element, sources) {
  const [{topic = "", field = ""} = {}] = sources;
  const owners = new Set(sources.map(one => deviceAt(one.topic) ?? one.topic));
  element.hidden = owners.size !== 1 || isFilter(topic) || isAnnouncement(topic);
  element.onclick = async () => {
    if (!deviceAt(topic)) await refresh(topic);
    editNames(meaningOf(topic, field)?.device ?? deviceAt(topic), sources);
  };
}

/** @param {object} object */
const withoutBlanks = object => Object.fromEntries(Object.entries(object).filter(([, content]) => content !== ""));

/** @param {string} topic */
async function saveTopic(topic) {
  const before = await readNames(topic);
  const [device, area] = [readControl(name, before.name), readControl(room, before.room)];
  const isShared = new Set(valuesAt(topic).map(value => value.device)).size > 1;
  const fields = new Map(Object.entries(before.fields ?? {}));
  for (const {field, controls} of rows.filter(row => row.topic === topic)) {
    /** @type {Record<string, string>} */
    const saved = {...fields.get(field)};
    const entered = Object.fromEntries(controls.map(one => [one.name, readControl(one, saved[one.name])]));
    const own = withoutBlanks({
      ...saved,
      ...entered,
      device: isShared ? device : "",
      room: isShared ? area : "",
    });
    const mayBeOnlySource = (device || area) && (fields.has(field) || !meaningOf(topic, field));
    if (Object.keys(own).length > 0 || mayBeOnlySource) fields.set(field, own);
    else fields.delete(field);
  }
  const after = withoutBlanks({
    ...before,
    ...(!isShared && {name: device, room: area}),
    fields: fields.size > 0 ? Object.fromEntries(fields) : "",
  });
  if (JSON.stringify(after) !== JSON.stringify(before)) await writeNames(topic, after);
}

dialog.addEventListener("submit", async event => {
  event.preventDefault();
  save.disabled = true;
  try {
    if (rows.length === 0) throw new Error("Wait for the first message of this device.");
    for (const topic of new Set(rows.map(row => row.topic))) await saveTopic(topic);
    await refresh();
    dialog.close();
  } catch (problem) {
    setText(part("problem"), `The names could not be saved: ${/** @type {Error} */ (problem).message}`);
  }
  save.disabled = false;
});
