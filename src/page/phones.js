// A *phone* is a hook that posts the states of alarms. It gets all alarms, also those that are added later, except for
// the ones that its `when` lists. So a forgotten tick never leaves an alarm without a phone.

import {STATES} from "./alarm_states.js";
import {askJson} from "./broker.js";
import {forOlderBrokers, optionsOfService, SERVICE_OPTIONS, serviceOf, SERVICES} from "./phone_services.js";
import {toast} from "./pin.js";
import {freeName, OptionsForm, saveSection, sections} from "./sections.js";
import {button, findAs, make, pause} from "./words.js";

/** @typedef {import("./sections.js").Section} Section */

const TEST_WAIT_S = 600; // the longest `timeout` of a hook
const START_TRIES = 20;
const START_PAUSE_MS = 100;

const dialog = findAs("phone", HTMLDialogElement);
const name = findAs("phone-name", HTMLInputElement);
const service = findAs("phone-service", HTMLSelectElement);
const address = findAs("phone-address", HTMLInputElement);
const details = findAs("phone-details", HTMLDetailsElement);
const problem = findAs("phone-problem", HTMLElement);
const save = findAs("phone-save", HTMLButtonElement);
const form = new OptionsForm("hook", findAs("phone-options", HTMLElement));
/** @type {Section | undefined} */
let edited;

/** @param {Section} hook */
const filtersOf = hook => [hook.options.topic ?? []].flat().filter(filter => filter.startsWith(STATES));

export const listPhones = () => sections.filter(one => one.kind === "hook" && filtersOf(one).length > 0);

/**
 * Returns the alarms that a phone leaves out, or undefined if its `when` is another condition.
 * @param {Section} phone
 */
function exceptionsOf(phone) {
  const list = /^(?:text\('alarm'\) NOT IN \(('[\w.-]+'(?:, '[\w.-]+')*)\))?$/.exec(String(phone.options.when ?? ""));
  return list ? [...((list[1] ?? "").match(/[\w.-]+/g) ?? [])] : undefined;
}

/**
 * @param {Section} phone
 * @param {string} alarm
 */
export const gets = (phone, alarm) =>
  filtersOf(phone).some(filter => ["#", "+", alarm].includes(filter.split("/")[1])) &&
  !exceptionsOf(phone)?.includes(alarm);

/**
 * Returns whether the web UI can choose the alarms of this phone.
 * @param {Section} phone
 */
export const isSelective = phone =>
  phone.source === "cluster" && filtersOf(phone).includes(`${STATES}#`) && exceptionsOf(phone) !== undefined;

/**
 * @param {Section} phone one for which isSelective() holds
 * @param {string} alarm
 * @param {boolean} isWanted
 */
export async function choose(phone, alarm, isWanted) {
  if (gets(phone, alarm) === isWanted) return;
  const names = [...(exceptionsOf(phone) ?? []).filter(one => one !== alarm), ...(isWanted ? [] : [alarm])];
  const when = names.length > 0 ? `text('alarm') NOT IN (${names.map(one => `'${one}'`).join(", ")})` : "";
  await saveSection({...phone, options: {...phone.options, when}});
}

/** @param {string} phone */
async function sendTest(phone) {
  for (let tries = 1; ; tries++) {
    try {
      return await askJson(`hooks/${phone}/test`, {method: "POST", once: true, wait: TEST_WAIT_S});
    } catch (refusal) {
      // The broker starts a new hook a moment after it has saved the section.
      if (/** @type {{status?: number}} */ (refusal).status !== 404 || tries === START_TRIES) throw refusal;
      await pause(START_PAUSE_MS);
    }
  }
}

/**
 * Returns a button that tests a phone, and the element that shows the result.
 * @param {string} phone
 * @returns {[HTMLButtonElement, HTMLElement]}
 */
export function testerOf(phone) {
  const result = Object.assign(make("p", "note"), {role: "status"});
  const say = (/** @type {string} */ className, /** @type {string} */ textContent) =>
    Object.assign(result, {className, textContent});
  const test = () => {
    say("note", "Sending…");
    sendTest(phone).then(
      () => say("note", "The service accepted the test. Check your phone."),
      refusal => say("warning", `The test failed: ${refusal.message}`),
    );
  };
  return [button("Send a test", test, `Send a test to ${phone}`), result];
}

/** While the address is empty, a saved phone keeps its options. */
function applyService() {
  const {help, example} = SERVICES[service.value];
  const typed = address.value.trim();
  const saved = edited?.options ?? {};
  const options = typed
    ? optionsOfService(service.value, typed, `${location.origin}${location.pathname}#alarms`)
    : saved;
  findAs("phone-help", HTMLElement).textContent = help;
  address.placeholder = example;
  address.required = !edited || service.value !== serviceOf(saved);
  form.change(Object.fromEntries(SERVICE_OPTIONS.map(option => [option, options[option] ?? ""])));
  if (edited && !saved.merge && !["batch", "wait", "parallel", "ordered-by"].some(option => saved[option]))
    form.change({merge: typed && "yes"});
  // Without `query`, the web UI has given an ntfy phone one header, for its priority. Other headers are the user's.
  const hasPriority = serviceOf(saved) === "ntfy" && !saved.query && saved.header?.length === 1;
  if (hasPriority && ["", String(saved.header)].includes(String(form.read().header)))
    form.change({header: typed ? [] : saved.header});
}

/** @param {Section} [phone] the phone to change; without it, the dialog adds one */
export async function editPhone(phone) {
  await form.load();
  edited = phone;
  findAs("phone-title", HTMLElement).textContent = phone ? `Change “${phone.name}”` : "Add a phone";
  findAs("phone-new", HTMLElement).hidden = phone !== undefined;
  findAs("phone-kept", HTMLElement).hidden = !phone;
  findAs("phone-header", HTMLElement).hidden = !phone?.options.header?.length;
  details.open = false;
  if (phone) service.value = serviceOf(phone.options);
  name.value = phone?.name ?? freeName("hook", "phone");
  address.value = problem.textContent = "";
  // A new hook begins a little earlier, so that it does not miss an alarm that is saved next, and fires at once.
  form.reset(phone?.options ?? {topic: [`${STATES}#`], start: "10s", merge: "yes"});
  applyService();
  dialog.showModal();
}

async function savePhone() {
  const typed = address.value.trim();
  const phone = {kind: "hook", name: name.value.trim(), options: form.read(), version: edited?.version};
  if (typed && service.value === "ntfy" && !/^(\w+:\/\/)?[^/]+\/[^/]/.test(typed))
    throw new Error(`Enter the server and the topic, as in ${SERVICES.ntfy.example}.`);
  try {
    await saveSection(phone);
  } catch (refusal) {
    const {code} = /** @type {{code?: string}} */ (refusal);
    details.open ||= code === "bad_section";
    if (code !== "older_broker" || !typed) throw refusal;
    await saveSection({...phone, options: forOlderBrokers(service.value, phone.options)});
    toast(
      "A broker runs an older release, so this phone gets each notification separately. After the upgrade, enter its address again.",
    );
  }
}

service.addEventListener("change", applyService);
address.addEventListener("input", applyService);
dialog.addEventListener("submit", async event => {
  event.preventDefault();
  save.disabled = true;
  try {
    await savePhone();
    dialog.close();
  } catch (refusal) {
    problem.textContent = `The phone was not saved. ${/** @type {Error} */ (refusal).message}`;
  }
  save.disabled = false;
});
