// The dialog that adds or changes an alarm. What it saves is always the form "All options". The few controls above that
// form only fill it in, and follow it for as long as it describes a simple rule (alarm_rule.js).

import {NO_DATA_WAITS} from "./alarm_pace.js";
import {Preview} from "./alarm_preview.js";
import {notificationOf, optionsOf, ruleOf, STATE_LIMIT, statesOf, waitInWords} from "./alarm_rule.js";
import {events, rights} from "./broker.js";
import {nameOf} from "./chart.js";
import {meaningOf} from "./directory.js";
import {findSeries} from "./finder.js";
import {choose, editPhone, gets, isSelective, listPhones, testerOf} from "./phones.js";
import {toast} from "./pin.js";
import {freeName, loadSections, OptionsForm, saveSection, showObstacle} from "./sections.js";
import {button, findAs, link, make, setText} from "./words.js";

/**
 * @typedef {import("./alarm_rule.js").Rule} Rule
 * @typedef {import("./alarm_rule.js").Source} Source
 * @typedef {import("./sections.js").Section} Section
 */

const WAITS = ["", "1m", "5m", "10m", "30m", "1h", "6h"];
const SILENCES = ["10m", "30m", "1h", "2h", "6h", "1d", "2d"];
const CHOICES_MAX = 8;
/** A cluster refuses these options while a member runs 0.4.0. */
const WITHOUT_NEW_OPTIONS = {"no-data": "", device: [], title: "", link: ""};

const part = (/** @type {string} */ id) => findAs(`alarm-${id}`, HTMLElement);
const [search, limit, release, name] = ["search", "limit", "release", "name"].map(id =>
  findAs(`alarm-${id}`, HTMLInputElement),
);
const [kind, wait, noData] = ["kind", "wait", "no-data"].map(id => findAs(`alarm-${id}`, HTMLSelectElement));
const dialog = findAs("alarm", HTMLDialogElement);
const details = findAs("alarm-details", HTMLDetailsElement);
const save = findAs("alarm-save", HTMLButtonElement);
const form = new OptionsForm("alarm", part("options"));

/** @type {Section | undefined} */
let edited;
/** @type {Rule | undefined} what the controls show; is undefined if the options are not a simple rule */
let rule;
/** @type {Preview | undefined} */
let preview;
/** @type {import("./alarm_pace.js").Advice | undefined} for the value of the preview, once it is known */
let advice;
/** @type {string | undefined} the `no-data` that the user has chosen, which wins over the advice */
let chosenWait;
/** @type {Map<string, {row: HTMLElement, box: HTMLInputElement}>} by the name of the phone */
const ticks = new Map();

// ---- a sensor that stops ----

function paintNoData() {
  const {"no-data": given, device = []} = form.read();
  const waits = new Set(["", ...NO_DATA_WAITS.map(one => one.text), String(given)]);
  part("watch").hidden = given === undefined || rule?.kind === "silent";
  noData.replaceChildren(...[...waits].map(one => new Option(one ? `after ${waitInWords(one)}` : "never", one)));
  noData.value = String(given);
  const scope = device.length > 0 ? "The alarm watches the whole device, so any message counts as data." : "";
  const effect = given ? scope : "You will not be notified if it stops.";
  setText(part("pace"), advice ? `${advice.reason} ${effect}` : "Finding the sensor’s usual pace…");
}

function fillNoData() {
  const next = rule?.kind === "silent" ? "" : (chosenWait ?? advice?.wait ?? "");
  const isKept = next !== "" && chosenWait !== undefined && form.read()["no-data"];
  form.change({"no-data": next, ...(!isKept && {device: (next && advice?.device) || []})});
  paintNoData();
}

/** @param {Preview} asked */
async function awaitAdvice(asked) {
  advice = undefined;
  noData.disabled = true;
  const answer = await asked.advice;
  if (asked !== preview) return;
  advice = answer;
  noData.disabled = false;
  fillNoData();
}

// ---- the rule ----

/** @param {Rule} shown */
const isState = shown => statesOf(shown) !== undefined && shown.limit === STATE_LIMIT;

function paintRule() {
  const isOther = preview?.source.topic !== rule?.topic || preview?.source.field !== rule?.field;
  if (isOther) preview?.close();
  if (isOther) preview = rule && new Preview(rule);
  part("rule").hidden = !rule;
  part("title").textContent = rule ? `Alarm for ${nameOf(rule)}` : edited ? `Change “${edited.name}”` : "Add an alarm";
  if (!rule || !preview) return;
  const states = isState(rule) ? statesOf(rule) : undefined;
  const unit = meaningOf(rule.topic, rule.field)?.unit;
  const waits = new Set([...(rule.kind === "silent" ? SILENCES : WAITS), rule.wait]);
  kind.options[0].text = `is ${states?.[1].word.toLowerCase() ?? "above"}`;
  kind.options[1].text = `is ${states?.[0].word.toLowerCase() ?? "below"}`;
  kind.value = rule.kind;
  wait.replaceChildren(...[...waits].map(one => new Option(one ? waitInWords(one) : "a moment", one)));
  wait.value = rule.wait;
  limit.required = rule.kind !== "silent" && !states;
  part("limit-label").textContent = `Limit${unit ? ` in ${unit}` : ""}`;
  part("release-label").textContent = `Until it is ${rule.kind === "above" ? "below" : "above"}`;
  for (const [input, number] of /** @type {const} */ ([
    [limit, rule.limit],
    [release, rule.release],
  ])) {
    /** @type {HTMLElement} */ (input.parentElement).hidden = !limit.required;
    if (input !== document.activeElement) input.value = Number.isNaN(number) ? "" : String(number);
  }
  if (isOther) part("preview").append(preview.element);
  if (isOther) awaitAdvice(preview);
  preview.show(rule);
  paintNoData();
}

/**
 * Fills in the texts of the notification, except for those that the user has written.
 * @param {Rule} next
 */
function fillNotification(next) {
  const given = form.read();
  const generated = ["", ...Object.values(rule ? notificationOf(rule) : {})];
  const texts = Object.entries(notificationOf(next)).filter(([option]) => generated.includes(given[option]));
  form.change(Object.fromEntries(texts));
}

/** @param {Rule} next */
function setRule(next) {
  fillNotification(next);
  form.change(optionsOf(next));
  rule = next;
  paintRule();
  fillNoData();
}

function readControls() {
  if (!rule) return;
  const next = /** @type {Rule["kind"]} */ (kind.value);
  const isOtherWait = (next === "silent") !== (rule.kind === "silent");
  const numbers = {limit: limit.valueAsNumber, release: next === rule.kind ? release.valueAsNumber : NaN};
  if (isOtherWait && statesOf(rule)) numbers.limit = STATE_LIMIT;
  setRule({...rule, ...numbers, kind: next, wait: !isOtherWait ? wait.value : next === "silent" ? "2h" : ""});
}

/** @param {string} [changed] the option that the user has typed into */
function readOptions(changed = "") {
  const options = form.read();
  const next = ruleOf(options);
  if (["no-data", "device"].includes(changed)) chosenWait = String(options["no-data"]);
  if (next && ["topic", "when", "silent", "field"].includes(changed)) fillNotification(next);
  const isUnfinished = !options.when && !options.silent; // the options then do not name the field
  if (!isUnfinished) rule = next;
  else if (rule)
    rule = String(options.topic) === rule.topic && rule.kind !== "silent" ? {...rule, limit: NaN} : undefined;
  limit.required = false;
  paintRule();
  if (changed === "silent") fillNoData();
}

// ---- choosing a value ----

/** @param {boolean} isChoosing */
function setChoosing(isChoosing) {
  part("choice").hidden = !isChoosing;
  part("settings").hidden = save.hidden = isChoosing;
}

/** @param {Source} source */
function begin({topic, field}) {
  const states = statesOf({topic, field});
  const isLow = states ? states[0].isOn : meaningOf(topic, field)?.quantity === "battery";
  setChoosing(false);
  setRule({topic, field, kind: isLow ? "below" : "above", limit: states ? STATE_LIMIT : NaN, release: NaN, wait: ""});
  name.value = freeName("alarm", nameOf({topic, field}));
  (states ? kind : limit).focus();
}

/** @param {(Source & {remark?: string})[]} sources */
function offer(sources) {
  const rows = sources.map(source => {
    const choice = button(nameOf(source), () => begin(source));
    choice.append(make("span", "note", source.remark ?? ""));
    return make("li", "", choice);
  });
  part("found").replaceChildren(...(rows.length > 0 ? rows : [make("li", "note", "No values match your search.")]));
}

async function runSearch() {
  const words = search.value;
  const {sources} = await findSeries(words).catch(() => ({sources: []}));
  if (words === search.value) offer(sources.slice(0, CHOICES_MAX));
}

// ---- phones ----

/** Existing rows stay, so that ticks and the results of tests survive a change of the list. */
function paintPhones() {
  const phones = listPhones();
  for (const phone of phones.filter(one => !ticks.has(one.name))) {
    const box = Object.assign(make("input"), {type: "checkbox", disabled: !isSelective(phone)});
    box.checked = gets(phone, edited?.name ?? "");
    const remark = box.disabled ? [make("span", "note", "(set in this phone’s options)")] : [];
    ticks.set(phone.name, {
      box,
      row: make("li", "", make("label", "check", box, phone.name, ...remark), ...testerOf(phone.name)),
    });
  }
  part("phones").replaceChildren(...phones.flatMap(phone => ticks.get(phone.name)?.row ?? []));
  part("no-phone").hidden = phones.length > 0;
  save.disabled = findAs("alarm-add-phone", HTMLButtonElement).disabled = showObstacle(part("obstacle"));
}

// ---- the dialog ----

/** @param {Section} [section] */
async function open(section) {
  await Promise.all([form.load(), loadSections()]);
  edited = section;
  rule = undefined;
  form.reset(section?.options ?? {});
  chosenWait = section?.options.when ? String(section.options["no-data"] ?? "") : undefined;
  readOptions();
  if (rule && !section?.options.title) fillNotification(rule);
  details.open = section !== undefined && !rule;
  name.value = section?.name ?? "";
  name.readOnly = section !== undefined;
  search.value = part("problem").textContent = "";
  part("found").replaceChildren();
  ticks.clear();
  paintPhones();
  setChoosing(!section);
  dialog.showModal();
}

/** @param {Error} problem */
const complain = problem => toast(`The form cannot be shown. ${problem.message}`);

/** @param {Section} section */
export const editAlarm = section => open(section).catch(complain);

/** @param {Source[]} sources the values from which the user chooses; without any, the user searches all values */
export const addAlarm = sources =>
  open().then(() => {
    if (sources.length === 1) return begin(sources[0]);
    search.focus();
    return sources.length > 0 ? offer(sources) : runSearch();
  }, complain);

/**
 * Shows the button to administrators, and lets it open the dialog.
 * @param {HTMLElement} element
 * @param {Source[]} sources
 */
export function offerAlarm(element, sources) {
  element.hidden = !rights.admin;
  element.onclick = () => addAlarm(sources);
}

/** The phones come first, since the alarm may fire as soon as it is saved. */
async function saveAll() {
  if (chosenWait === undefined && rule?.kind !== "silent") await preview?.advice;
  if (!dialog.open) return;
  const section = {kind: "alarm", name: name.value.trim(), options: form.read(), version: edited?.version};
  if (rule && (rule.kind === "above" ? rule.release > rule.limit : rule.release < rule.limit))
    throw new Error(`“${part("release-label").textContent}” must not be ${rule.kind} the limit.`);
  await loadSections();
  let remark = "";
  await saveSection(section, true).catch(problem => {
    const isTooNew = problem.code === "older_broker" || problem.message.includes("unknown option");
    if (!isTooNew || edited?.options["no-data"]) throw problem;
    if (section.options["no-data"]) remark = "It will not fire without data: upgrade all brokers, and then change it. ";
    Object.assign(section.options, WITHOUT_NEW_OPTIONS);
    return saveSection(section, true);
  });
  for (const phone of listPhones().filter(isSelective))
    await choose(phone, section.name, ticks.get(phone.name)?.box.checked ?? gets(phone, section.name));
  await saveSection(section);
  dialog.close();
  toast(
    `Saved the alarm “${section.name}”. ${remark}`,
    ...(document.body.dataset.view === "alarms" ? [] : [link("#alarms", "Show all alarms")]),
  );
}

part("controls").addEventListener("input", readControls);
part("options").addEventListener("input", event => readOptions(/** @type {HTMLInputElement} */ (event.target).name));
noData.addEventListener("change", () => {
  chosenWait = noData.value;
  fillNoData();
});
part("add-phone").addEventListener("click", () => editPhone().catch(complain));
part("own").addEventListener("click", () => {
  setChoosing(false);
  details.open = true;
  name.focus();
});
search.addEventListener("input", runSearch);
search.addEventListener("keydown", async event => {
  if (event.key !== "Enter") return;
  event.preventDefault();
  await runSearch();
  part("found").querySelector("button")?.click();
});
for (const type of ["sections", "rights"]) events.addEventListener(type, () => dialog.open && paintPhones());
dialog.addEventListener("close", () => {
  if (dialog.open) return;
  rule = undefined;
  paintRule();
});
dialog.addEventListener("submit", async event => {
  event.preventDefault();
  save.disabled = true;
  await saveAll().catch(problem => (part("problem").textContent = `The alarm was not saved. ${problem.message}`));
  save.disabled = false;
});
