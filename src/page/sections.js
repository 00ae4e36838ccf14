// Reads and changes shared sections (docs/reference/SECTIONS.md), and builds their forms from the broker's table of options.

import {askJson, events, rights} from "./broker.js";
import {button, fill, link, make} from "./words.js";

/**
 * @typedef {Record<string, string | string[]>} Options
 * @typedef {object} Section
 * @property {string} kind
 * @property {string} name
 * @property {"file" | "cluster"} source
 * @property {string} status
 * @property {string} [error]
 * @property {string} [version]
 * @property {Options} options
 * @typedef {{name: string, type: string, repeated: boolean, help?: string, default?: string}} Option
 */

/** @type {Section[]} those that this broker uses; only an administrator gets any */
export let sections = [];
let notSharing = "";

export async function loadSections() {
  /** @type {{sections: Section[], not_sharing?: string}} */
  const answer = rights.admin ? await askJson("sections") : {sections: []};
  sections = answer.sections.filter(one => one.status !== "overridden");
  notSharing = answer.not_sharing ?? "";
}

/**
 * Lets an element say what keeps this administrator from changing sections, and returns whether anything does.
 * @param {HTMLElement} element
 */
export function showObstacle(element) {
  const signIn = button("Sign in", () => events.dispatchEvent(new Event("sign-in")));
  const users = link("#users", "Users");
  users.onclick = () => element.closest("dialog")?.close();
  const login = rights.user ? [] : ["Sign in as an administrator. No account yet? Add one under ", users, "."];
  const restart =
    "Restart the broker with “--shared-sections yes” added to its command, or “shared-sections = yes” in its configuration file. ";
  const words = /^$|shared-sections/.test(notSharing)
    ? ["To change alarms and phones: ", notSharing && restart, ...login]
    : [`On this broker, alarms and phones can only be set up in the configuration file: ${notSharing}.`];
  element.hidden = !rights.admin || (!notSharing && rights.user !== "");
  fill(element, [make("span", "", ...words), ...(notSharing ? [] : [signIn])]);
  return !element.hidden;
}

/**
 * Returns a name of a section that no other section of this kind has.
 * @param {string} kind
 * @param {string} words
 */
export function freeName(kind, words) {
  const letters = words.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
  const base = (letters.match(/[a-z\d]+/g) ?? [kind]).join("-").slice(0, 44);
  for (let n = 1; ; n++) {
    const name = n === 1 ? base : `${base}-${n}`;
    if (!sections.some(one => one.kind === kind && one.name === name)) return name;
  }
}

/**
 * Adds a section, or replaces it if it has a version. The broker refuses if somebody else has changed it meanwhile.
 * @param {Pick<Section, "kind" | "name" | "options" | "version">} section
 * @param {boolean} isDry only checks the options
 */
export async function saveSection({kind, name, options, version}, isDry = false) {
  if (!/^(?!\.+$)[\w.-]{1,48}$/.test(name))
    throw new Error("Enter a name of up to 48 letters, digits, “-”, “_” or “.”, without spaces.");
  if (!version && sections.some(one => one.kind === kind && one.name === name))
    throw new Error(`The name “${name}” is taken. Choose another one.`);
  await askJson(`sections/${kind}/${name}${isDry ? "?dry-run=1" : ""}`, {
    method: "PUT",
    once: true,
    headers: {"Content-Type": "application/json", ...(version ? {"If-Match": `"${version}"`} : {"If-None-Match": "*"})},
    body: JSON.stringify(Object.fromEntries(Object.entries(options).filter(([, content]) => content.length > 0))),
  });
  if (!isDry) await announceChange();
}

/** @param {Section} section */
export async function removeSection({kind, name, version}) {
  await askJson(`sections/${kind}/${name}`, {method: "DELETE", once: true, headers: {"If-Match": `"${version}"`}});
  await announceChange();
}

async function announceChange() {
  await loadSections();
  events.dispatchEvent(new Event("sections"));
}

/** An input for each option of one kind of section. */
export class OptionsForm {
  /** @type {Map<string, HTMLInputElement | HTMLTextAreaElement>} */
  #inputs = new Map();

  /**
   * @param {string} kind
   * @param {HTMLElement} element gets the inputs
   */
  constructor(kind, element) {
    this.kind = kind;
    this.element = element;
  }

  async load() {
    if (this.#inputs.size > 0) return;
    /** @type {{kinds: {kind: string, options: Option[]}[]}} */
    const {kinds} = await askJson("section-kinds");
    const options = kinds.find(one => one.kind === this.kind)?.options.filter(one => one.type !== "path") ?? [];
    this.element.replaceChildren(...options.map(option => this.#rowOf(option)));
  }

  /** @param {Option} option */
  #rowOf({name, repeated, help = "", default: fallback = ""}) {
    const input = Object.assign(make(repeated ? "textarea" : "input"), {name, placeholder: fallback, rows: 1});
    Object.assign(input, {autocomplete: "off", autocapitalize: "none", spellcheck: false});
    this.#inputs.set(name, input);
    const remark = [
      help.replace(/^./, letter => letter.toUpperCase()).replace(/[^.]$/, "$&."),
      repeated && "One per line.",
    ];
    return make("label", "", make("code", "", name), input, make("small", "", remark.filter(Boolean).join(" ")));
  }

  /** @returns {Options} */
  read() {
    const linesOf = (/** @type {string} */ text) => text.split("\n").filter(line => line.trim());
    const contents = [...this.#inputs].map(([name, input]) => [
      name,
      input instanceof HTMLTextAreaElement ? linesOf(input.value) : input.value.trim(),
    ]);
    return Object.fromEntries(contents);
  }

  /** @param {Options} changes */
  change(changes) {
    for (const [name, input] of this.#inputs) if (name in changes) input.value = [changes[name]].flat().join("\n");
  }

  /** @param {Options} options */
  reset(options) {
    for (const input of this.#inputs.values()) input.value = "";
    this.change(options);
  }
}
