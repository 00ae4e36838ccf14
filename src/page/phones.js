// A *phone* is a hook that posts the states of alarms. It gets all alarms, also those that are added later, except for
// the ones that its `when` lists. So a forgotten tick never leaves an alarm without a phone.

import {STATES} from "./alarm_states.js";
import {askJson} from "./broker.js";
import {freeName, OptionsForm, saveSection, sections} from "./sections.js";
import {button, findAs, make, pause} from "./words.js";

/**
 * @typedef {import("./sections.js").Section} Section
 * @typedef {import("./sections.js").Options} Options
 */

const TEST_WAIT_S = 600; // the longest `timeout` of a hook
const START_TRIES = 20;
const START_PAUSE_MS = 100;

/**
 * The recipes of docs/reference/HOOKS.md. `adjust` completes the address that the user has pasted.
 * @type {Record<string, {help: string, example: string, options: Options, adjust?: (url: string) => string}>}
 */
const SERVICES = {
  ntfy: {
    help: "Install the ntfy app, and subscribe to a topic that nobody can guess. Enter your server and that topic here.",
    example: "ntfy.sh/your-secret-topic",
    options: {body: "text('message')", header: ["Priority: high"]},
    adjust: url => (url.includes("?") ? url : `${url}?title={2}`),
  },
  slack: {
    help: "Add an incoming webhook to a channel, and paste its address here.",
    example: "hooks.slack.com/services/…",
    options: {
      body: "json_object('text', replace(replace(replace(text('message'), '&', '&amp;'), '<', '&lt;'), '>', '&gt;'))",
    },
  },
  discord: {
    help: "Add a webhook in the settings of a channel, and paste its address here.",
    example: "discord.com/api/webhooks/…",
    options: {body: "json_object('content', text('message'), 'allowed_mentions', json_object('parse', json_array()))"},
    adjust: url => url.replace("/api/webhooks/", "/api/v10/webhooks/") + (url.includes("?") ? "" : "?wait=true"),
  },
  json: {
    help: "The broker posts each change of an alarm as JSON to this address, such as that of a webhook trigger.",
    example: "http://…:8123/api/webhook/…",
    options: {"content-type": "auto"},
  },
};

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

function applyService() {
  const {help, example, options, adjust = url => url} = SERVICES[service.value];
  const url = address.value.trim().replace(/^(?![a-z]+:\/\/)(?=.)/i, "https://");
  findAs("phone-help", HTMLElement).textContent = help;
  address.placeholder = example;
  form.change({body: "", header: [], "content-type": "", ...options, url: url && adjust(url)});
}

/** @param {Section} [phone] the phone to change; without it, the dialog adds one */
export async function editPhone(phone) {
  await form.load();
  edited = phone;
  findAs("phone-title", HTMLElement).textContent = phone ? `Change “${phone.name}”` : "Add a phone";
  findAs("phone-guide", HTMLElement).hidden = details.open = phone !== undefined;
  address.required = !phone;
  name.value = phone?.name ?? freeName("hook", "phone");
  address.value = problem.textContent = "";
  // A new hook begins a little earlier, so that it does not miss an alarm that is saved next, and fires at once.
  form.reset(phone?.options ?? {topic: [`${STATES}#`], start: "10s"});
  if (!phone) applyService();
  dialog.showModal();
}

service.addEventListener("change", applyService);
address.addEventListener("input", applyService);
dialog.addEventListener("submit", async event => {
  event.preventDefault();
  save.disabled = true;
  try {
    if (!edited && service.value === "ntfy" && !/^(\w+:\/\/)?[^/]+\/[^/]/.test(address.value.trim()))
      throw new Error(`Enter the server and the topic, as in ${SERVICES.ntfy.example}.`);
    await saveSection({kind: "hook", name: name.value.trim(), options: form.read(), version: edited?.version});
    dialog.close();
  } catch (refusal) {
    problem.textContent = `The phone was not saved. ${/** @type {Error} */ (refusal).message}`;
  }
  save.disabled = false;
});
