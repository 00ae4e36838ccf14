// Reads one of Home Assistant's discovery messages, called an *announcement* here. It describes a device, and says for
// each *value* of the device in which topic and field it is, and what it means.

import {asWords, binaryStates, BLANK_VALUE, isValidField, isValidFilter, isValidTopic} from "./description.js";
import {lineOf, parseJson, PATH_MAX, UNIT_MAX} from "./description.js";
import {remembering} from "./remembering.js";
import {readTemplate} from "./templates.js";

/**
 * @typedef {Record<string, unknown>} Keys
 * @typedef {import("./description.js").State} State
 * @typedef {import("./description.js").Value} Value
 * @typedef {import("./description.js").Reach} Reach
 */

export const PREFIX = "homeassistant/";
const LIST_MAX = 8;
const COMPONENTS_MAX = 500;

/** Devices may abbreviate each word of a key, as in `stat_t` for `state_topic`. */
const WORDS = new Map(
  `act:action avail:available avty:availability cat:category cla:class clsd:closed cmps:components cns:connections
   curr:current dev:device ent:entity exp:expire aft:after ids:identifiers mdl:model meas:measurement mf:manufacturer
   p:platform pct:percentage pl:payload pos:position sa:suggested_area stat:state t:topic temp:temperature tpl:template
   val:value hum:humidity lrst:last_reset dly:delay`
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
const USUAL_SLOTS = [["state_topic", "value_template"]];
const SWITCHES = ["binary_sensor", "switch", "light", "fan", "siren", "humidifier"];
const JSON_STATES = ["light", "vacuum"]; // their JSON has the key "state", unless a template says otherwise

export const CONFIG_TOPIC = /^homeassistant\/[^/]+\/[^/]+(\/[^/]+)?\/config$/;
const FORMS = [
  CONFIG_TOPIC,
  /^\$(names|imports)\//,
  /^tasmota\/discovery\//,
  /^shellies\/(.*\/)?announce$/,
  /\/bridge\/(devices|groups|info|definitions|extensions|converters)$/, // Zigbee2MQTT
  /^[^$]*\/\$(?!state$|online$|stats\/|alert\/)/, // the attributes of Homie
];
const ANY_FORM = new RegExp(FORMS.map(form => form.source).join("|"));

/**
 * Returns whether a topic describes devices, in any format. Its numbers are settings or samples, and never readings.
 * @param {string} topic
 */
export const isAnnouncement = topic => ANY_FORM.test(topic);

const expandKey = remembering(key => key.replace(/[^_]+/g, word => WORDS.get(word) ?? word));

/**
 * Adds the long form of each abbreviated key to an object, and returns the object. Anything else has no keys.
 * @param {any} object
 * @returns {Keys}
 */
function expand(object) {
  if (!object || typeof object !== "object") return {};
  for (const key in object) {
    const long = expandKey(key);
    if (long !== key) object[long] = object[key];
  }
  return object;
}

/** @param {unknown} content */
const listOf = content =>
  content === undefined ? [] : Array.isArray(content) ? content.slice(0, LIST_MAX) : [content];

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

const contentsOf = remembering(text => [text.toLowerCase()]);
const usableTemplates = remembering(text => readTemplate(text).filter(({field}) => isValidField(field)));

/** @param {unknown} content */
const templatesOf = content => usableTemplates(typeof content === "string" ? content : "");

/**
 * @param {string} component
 * @param {Keys} keys
 * @returns {Map<string, State>}
 */
function statesOf(component, keys) {
  if (component === "cover" || component === "valve")
    return binaryStates("opening", [keys.state_open ?? "open"], [keys.state_closed ?? "closed"]);
  if (component === "lock")
    return binaryStates("lock", [keys.state_unlocked ?? "unlocked"], [keys.state_locked ?? "locked"]);
  if (!SWITCHES.includes(component)) return BLANK_VALUE.states;
  const quantity = component === "binary_sensor" ? lineOf(keys.device_class) : "";
  return binaryStates(
    quantity,
    [keys.state_on ?? keys.payload_on ?? "on"],
    [keys.state_off ?? keys.payload_off ?? "off"],
  );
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
  const offDelayS = component === "binary_sensor" ? parseFloat(lineOf(keys.off_delay)) : NaN;
  const {availability, availabilityMode} = readReach(keys);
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
    offDelayMs: offDelayS >= 0 ? 1000 * offDelayS : Infinity,
    counter: "",
    availability,
    availabilityMode,
    states: slotName ? BLANK_VALUE.states : statesOf(component, keys),
  }));
}

/**
 * @param {Keys} keys
 * @returns {Reach}
 */
function readReach(keys) {
  const single = {topic: keys.availability_topic, value_template: keys.availability_template};
  const hasList = keys.availability && !Object.hasOwn(keys, "availability_topic"); // a component's own topic wins
  const availability = [];
  for (const one of /** @type {Keys[]} */ (hasList ? listOf(keys.availability).map(expand) : [single])) {
    const topic = topicOf(keys, one.topic);
    const {field, translate} = templatesOf(one.value_template)[0] ?? {};
    const online = contentsOf(lineOf(one.payload_available ?? keys.payload_available ?? "online"));
    const offline = contentsOf(lineOf(one.payload_not_available ?? keys.payload_not_available ?? "offline"));
    if (field !== undefined && isValidTopic(topic)) availability.push({topic, online, offline, field, translate});
  }
  return {availability, availabilityMode: lineOf(keys.availability_mode) || "latest"};
}

/**
 * Throws an error that says why the announcement cannot be used.
 * @param {string} topic one that matches CONFIG_TOPIC
 * @param {string} body
 * @returns {import("./description.js").Part[]} none if the announcement only removes or migrates components
 */
export function readAnnouncement(topic, body) {
  const keys = expand(parseJson(body));
  const device = expand(keys.device);
  const levels = topic.split("/");
  const kind = levels[1];
  const parts = kind === "device" ? Object.values(keys.components ?? {}) : undefined;
  if (parts && parts.length > COMPONENTS_MAX) throw new Error(`It has more than ${COMPONENTS_MAX} components.`);
  // A platform alone removes a component.
  const kept = parts?.map(expand).filter(part => Object.keys(part).some(key => expandKey(key) !== "platform"));
  if (kept?.length === 0 || keys.migrate_discovery || keys.migr_discvry) return [];
  // A component inherits the keys of its announcement, but a copy of thousands of them for each would take seconds.
  const components = kept?.map(part => Object.setPrototypeOf(part, keys)) ?? [keys];
  const values = [];
  for (const own of components) {
    const component = parts ? lineOf(own.platform) : kind;
    for (const slot of SLOTS.get(component) ?? USUAL_SLOTS) values.push(...readSlot(component, own, slot));
  }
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
  const {availability, availabilityMode} = values[0] ?? readReach(keys);
  const part = {
    ids: ids.length > 0 ? ids : [topic],
    name: lineOf(device.name) || (ids.length > 0 ? "" : lineOf(keys.name) || lineOf(levels.slice(2, -1).join(" "))),
    model: `${lineOf(device.manufacturer)} ${lineOf(device.model)}`.trim(),
    area: lineOf(device.suggested_area),
    availability,
    availabilityMode,
    values,
  };
  return [part];
}
