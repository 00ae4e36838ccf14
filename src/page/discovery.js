// Reads one of Home Assistant's discovery messages, called an *announcement* here. It describes a device, and says for
// each *value* of the device in which topic and field it is, and what it means.
//
// Any client may have written an announcement. So each key is checked for its type and cut to a length, and no key is
// used that could name a picture, a link or anything else outside the broker.

import {remembering} from "./remembering.js";
import {readTemplate} from "./templates.js";
import {visible} from "./words.js";

/**
 * @typedef {import("./templates.js").Template} Template
 * @typedef {Record<string, unknown>} Keys
 * @typedef {{word: string, isOn: boolean, isTrouble: boolean}} State
 * @typedef {Template & {topic: string, offline: string}} Availability `offline` is the content that means offline
 *
 * @typedef {object} Meaning
 * @property {string} topic a topic, or a filter
 * @property {string} name
 * @property {string} unit
 * @property {number | undefined} decimals
 * @property {string} quantity the `device_class`, such as "temperature" or "door"
 * @property {boolean | undefined} isMeter is undefined if the announcement does not say
 * @property {boolean} isNet a meter that may also count down
 * @property {boolean} isMinor a setting or a diagnostic figure
 * @property {number} expireMs the age at which a reading is stale, or Infinity
 * @property {Map<string, State>} states by the content in lower case; is empty unless the value has named states
 * @typedef {Template & Meaning} Value
 *
 * @typedef {object} Announcement
 * @property {string[]} ids announcements that share an id describe the same device
 * @property {string} name of the device; is empty if the announcement relies on another one for that
 * @property {string} model
 * @property {string} area
 * @property {Availability[]} availability
 * @property {boolean} needsAll the device is offline as soon as one topic of `availability` says so
 * @property {Value[]} values
 */

export const PREFIX = "homeassistant/";
const NAME_MAX = 100;
const UNIT_MAX = 20;
const PATH_MAX = 256;
const LIST_MAX = 8;
const COMPONENTS_MAX = 500;
const utf8 = new TextEncoder();

/** Devices may abbreviate each word of a key, as in `stat_t` for `state_topic`. */
const WORDS = new Map(
  `act:action avail:available avty:availability cat:category cla:class clsd:closed cmps:components cns:connections
   curr:current dev:device ent:entity exp:expire aft:after ids:identifiers mdl:model meas:measurement mf:manufacturer
   p:platform pct:percentage pl:payload pos:position sa:suggested_area stat:state t:topic temp:temperature tpl:template
   val:value hum:humidity lrst:last_reset`
    .split(/\s+/)
    .map(pair => /** @type {[string, string]} */ (pair.split(":"))),
);

/**
 * Where each kind of component has its values: the key of the topic, the key of the template, and for any but the main
 * value its name, quantity and unit. The unit "°" stands for the announced unit of temperature.
 * @type {Map<string, string[][]>}
 */
const SLOTS = new Map(
  Object.entries({
    light: [["state_topic", "state_value_template"]],
    fan: [["state_topic", "state_value_template"]],
    cover: [
      ["state_topic", "value_template"],
      ["position_topic", "position_template", "Position", "", "%"],
    ],
    climate: [
      ["current_temperature_topic", "current_temperature_template", "Temperature", "temperature", "°"],
      ["temperature_state_topic", "temperature_state_template", "Set point", "temperature", "°"],
      ["current_humidity_topic", "current_humidity_template", "Humidity", "humidity", "%"],
      ["mode_state_topic", "mode_state_template", "Mode"],
      ["action_topic", "action_template", "Activity"],
    ],
    update: [], // its template builds a whole JSON document
  }),
);
/** @type {Map<string, State>} */
const NO_STATES = new Map();
const USUAL_SLOTS = [["state_topic", "value_template"]];
const SWITCHES = ["binary_sensor", "switch", "light", "fan", "siren", "humidifier"];
const JSON_STATES = ["light", "vacuum"]; // their JSON has the key "state", unless a template says otherwise

/**
 * The words for on and off, the classes that have them, and whether "on" calls for attention.
 * @type {[string, string, string, boolean?][]}
 */
const BINARY_WORDS = [
  ["Open", "Closed", "door garage_door opening window"],
  ["Detected", "Clear", "motion occupancy sound vibration"],
  ["Detected", "Clear", "smoke gas carbon_monoxide tamper", true],
  ["Wet", "Dry", "moisture", true],
  ["Low", "Normal", "battery", true],
  ["Problem", "OK", "problem safety", true],
  ["Unlocked", "Locked", "lock"],
  ["Home", "Away", "presence"],
  ["Connected", "Disconnected", "connectivity"],
  ["Plugged in", "Unplugged", "plug"],
  ["Charging", "Not charging", "battery_charging"],
  ["Running", "Stopped", "running moving"],
];

/** @param {string} topic */
export const isAnnouncement = topic => /^homeassistant\/[^/]+\/[^/]+(\/[^/]+)?\/config$/.test(topic);

const expandKey = remembering(key => key.replace(/[^_]+/g, word => WORDS.get(word) ?? word));

/**
 * Returns the keys of an object without abbreviations, and no keys for anything else.
 * @param {any} object
 * @returns {Keys}
 */
function expand(object) {
  /** @type {Keys} */
  const keys = {};
  if (typeof object === "object") for (const key in object) if (key !== "__proto__") keys[expandKey(key)] = object[key];
  return keys;
}

const asLine = remembering(text =>
  visible(
    text
      .toWellFormed()
      .replace(/[\s\x80-\x9f\u202a-\u202e\u2066-\u2069]+/g, " ")
      .trim(),
  ),
);

/**
 * Returns a text, number or boolean as a single line, and anything else as "".
 * @param {unknown} content
 * @returns {string}
 */
function lineOf(content, most = NAME_MAX) {
  return typeof content === "object" || content === undefined ? "" : asLine(String(content).slice(0, most));
}

/** @param {string} id such as "garage_door" */
const asWords = id => id.charAt(0).toUpperCase() + id.slice(1).replaceAll("_", " ");

/** @param {unknown} content */
const listOf = content =>
  content === undefined ? [] : Array.isArray(content) ? content.slice(0, LIST_MAX) : [content];

/** One topic that the broker refuses would make it refuse the other topics of the same request, too. */
const isValidFilter = remembering(
  topic =>
    utf8.encode(topic).length <= 512 &&
    topic.isWellFormed() &&
    topic.split("/").length <= 32 &&
    !/^\$hearsay|[\0-\x1f\x7f-\x9f]|[^/][+#]|\+[^/]|#./su.test(topic),
);

/**
 * Returns "" for an invalid topic.
 * @param {Keys} keys
 * @param {unknown} content
 */
function topicOf(keys, content) {
  if (typeof content !== "string") return "";
  const base = keys["~"];
  const topic = typeof base === "string" ? content.replace(/^~|~$/, () => base) : content;
  return isValidFilter(topic) ? topic : "";
}

const usableTemplates = remembering(text =>
  readTemplate(text).filter(({field}) => field.length <= PATH_MAX && field.isWellFormed()),
);

/** @param {unknown} content */
const templatesOf = content => usableTemplates(typeof content === "string" ? content : "");

/**
 * @param {string} component
 * @param {Keys} keys
 * @returns {Map<string, State>}
 */
function statesOf(component, keys) {
  const pair = (/** @type {unknown[]} */ contents, /** @type {string[]} */ words, isTrouble = false) =>
    new Map(
      contents.map((content, i) => [
        lineOf(content).toLowerCase(),
        {word: words[i], isOn: i === 0, isTrouble: isTrouble && i === 0},
      ]),
    );
  if (component === "cover" || component === "valve")
    return pair([keys.state_open ?? "open", keys.state_closed ?? "closed"], ["Open", "Closed"]);
  if (component === "lock")
    return pair([keys.state_unlocked ?? "unlocked", keys.state_locked ?? "locked"], ["Unlocked", "Locked"]);
  if (!SWITCHES.includes(component)) return NO_STATES;
  const quantity = component === "binary_sensor" ? lineOf(keys.device_class) : "";
  const [on, off, , isTrouble] = BINARY_WORDS.find(row => row[2].split(" ").includes(quantity)) ?? ["On", "Off"];
  const contents = [keys.state_on ?? keys.payload_on ?? "on", keys.state_off ?? keys.payload_off ?? "off"];
  return pair(contents, [on, off], isTrouble);
}

/**
 * @param {string} component
 * @param {Keys} keys
 * @param {string[]} slot
 * @returns {Value[]}
 */
function readSlot(component, keys, [topicKey, templateKey, slotName, slotQuantity = "", slotUnit = ""]) {
  const topic = topicOf(keys, keys[topicKey]);
  if (!topic) return [];
  const hasJsonState = JSON_STATES.includes(component) && (component !== "light" || keys.schema === "json");
  const text = keys[templateKey] ?? keys.state_template ?? keys.value_template;
  const templates = templatesOf(text ?? (hasJsonState ? "{{value_json.state}}" : ""));
  const quantity = slotName ? slotQuantity : lineOf(keys.device_class);
  const ownName = lineOf(keys.name);
  const name = slotName
    ? [ownName, ownName ? slotName.toLowerCase() : slotName].join(" ").trim()
    : ownName || asWords(quantity || (component === "light" ? "light" : component === "sensor" ? "value" : "state"));
  const degrees = `°${lineOf(keys.temperature_unit, 1)}`;
  const unit = slotName ? slotUnit.replace("°", () => degrees) : lineOf(keys.unit_of_measurement, UNIT_MAX);
  const precision = lineOf(keys.suggested_display_precision ?? keys.sug_dsp_prc);
  const stateClass = lineOf(keys.state_class);
  const announcesResets = Boolean(keys.last_reset_value_template); // as a net meter, it would lose all at each reset
  const expireS = Number(lineOf(keys.expire_after));
  return templates.map(template => ({
    field: template.field,
    isRaw: template.isRaw,
    scale: template.scale,
    translate: template.translate,
    topic,
    name: templates.length > 1 ? `${name} (${lineOf(template.field)})` : name,
    unit: template.isRaw || template.translate ? "" : unit, // a chart has the numbers of the field itself
    decimals: /^[0-6]$/.test(precision) && !template.isRaw ? Number(precision) : undefined,
    quantity: template.isRaw ? "" : quantity,
    isMeter: template.isRaw || !stateClass ? undefined : stateClass.startsWith("total"),
    isNet: !template.isRaw && stateClass === "total" && !announcesResets,
    isMinor: Boolean(keys.entity_category) || keys.enabled_by_default === false || keys.en === false,
    expireMs: expireS > 0 ? 1000 * expireS : Infinity,
    states: slotName ? NO_STATES : statesOf(component, keys),
  }));
}

/**
 * @param {Keys} keys
 * @returns {Availability[]}
 */
function readAvailability(keys) {
  const single = {topic: keys.availability_topic, value_template: keys.availability_template};
  return (keys.availability ? listOf(keys.availability).map(expand) : [single]).flatMap((/** @type {Keys} */ one) => {
    const topic = topicOf(keys, one.topic);
    const [template] = templatesOf(one.value_template);
    const offline = lineOf(one.payload_not_available ?? keys.payload_not_available ?? "offline").toLowerCase();
    return topic && template && !/[+#]/.test(topic) ? [{topic, offline, ...template}] : [];
  });
}

/**
 * Throws an error that says why the announcement cannot be used.
 * @param {string} topic one for which isAnnouncement() holds
 * @param {string} body
 * @returns {Announcement}
 */
export function readAnnouncement(topic, body) {
  let parsed;
  try {
    parsed = JSON.parse(body);
  } catch {
    throw new Error("It is not JSON.");
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed))
    throw new Error("It is not a JSON object.");
  const keys = expand(parsed);
  const device = expand(keys.device);
  const [, kind, ...path] = topic.split("/").slice(0, -1);
  const parts = kind === "device" ? Object.values(keys.components ?? {}) : undefined;
  if (parts && parts.length > COMPONENTS_MAX) throw new Error(`It has more than ${COMPONENTS_MAX} components.`);
  // A component inherits the keys of its announcement, but a copy of thousands of them for each would take seconds.
  const components = parts?.map(part => Object.setPrototypeOf(expand(part), keys)) ?? [keys];
  const values = components.flatMap(own => {
    const component = parts ? lineOf(own.platform) : kind;
    return (SLOTS.get(component) ?? USUAL_SLOTS).flatMap(slot => readSlot(component, own, slot));
  });
  if (values.length === 0 && "state_topic" in keys && !topicOf(keys, keys.state_topic))
    throw new Error("Its state_topic is not a valid topic.");
  const connections = Array.isArray(device.connections) ? device.connections.slice(0, LIST_MAX) : [];
  const ids = [
    ...listOf(device.identifiers),
    ...connections.map(pair =>
      listOf(pair)
        .map(one => lineOf(one))
        .join(" "),
    ),
  ]
    .map(id => lineOf(id, PATH_MAX))
    .filter(Boolean);
  return {
    ids: ids.length > 0 ? ids : [topic],
    name: lineOf(device.name) || (ids.length > 0 ? "" : lineOf(keys.name) || lineOf(path.join(" "))),
    model: [lineOf(device.manufacturer), lineOf(device.model)].join(" ").trim(),
    area: lineOf(device.suggested_area),
    availability: readAvailability(keys),
    needsAll: keys.availability_mode !== "any",
    values,
  };
}
