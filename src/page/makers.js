// Describes devices by the conventions of their makers, and any other topic by its names.
//
// Sources: Zigbee2MQTT's page "Exposes"; HATasmota, which reads Tasmota's discovery; Shelly's API documents for both
// generations; the Homie convention; and the source of Home Assistant's InfluxDB integration.

import {binaryStates, isValidField, isValidTopic, lineOf, makePart, parseJson} from "./description.js";
import {UNIT_MAX, VALUES_MAX} from "./description.js";
import {guessValue, guessValues, isNoise, isQuantity, kindOf, nounOf, OFF, ON, pathInWords} from "./guesses.js";
import {POINTS, seriesKeyOf} from "./newest.js";

/**
 * @typedef {import("./description.js").Part} Part
 * @typedef {import("./description.js").Value} Value
 * @typedef {[RegExp, string, string?, Partial<Value>?]} Rule a path, its name (with $1 for a group), unit and other facts
 * @typedef {object} House
 * @property {(topic: string) => any} contentOf gives the content of an announcement
 * @property {(topic: string) => string[]} fieldsAt
 * @property {(id: string) => Part | undefined} partWith gives an announced part
 * @typedef {(topic: string, fields: Map<string, string>, house: House) => Part | undefined} Source
 */

/** The contents of these fields are part of a description. */
export const DESCRIBING_FIELDS =
  /^(friendly_name|(device|state)_class|unit_of_measurement)_str$|Unit$|external\.present$/;
/** Shelly and Tasmota repeat in these topics what another topic may report more completely or sooner. */
export const COPIES = /\/(events\/rpc|info|STATE)$/;
const WILL = /\/(lwt|availability|status|online|connected|\$state|\$online)$/i;
const ZIGBEE_DEVICES_MAX = 2000;
const METER = {quantity: "energy", isMeter: true};
const MINOR = {isMinor: true};

/** @param {string} topic */
const parentOf = topic => topic.slice(0, Math.max(0, topic.lastIndexOf("/")));

/** @param {string} sample a JSON value */
function textOf(sample = "") {
  try {
    return lineOf(JSON.parse(sample));
  } catch {
    return lineOf(sample.slice(1)); // the sample is the start of a long string
  }
}

/**
 * Returns the usual forms in which a topic says whether a device is connected.
 * @param {string} topic
 */
function willAt(topic, online = "online", offline = "offline") {
  const isFlag = /(online|connected)$/i.test(topic);
  return (isValidTopic(topic) ? ["", "state", "status"] : []).map(field => ({
    topic,
    field,
    online: [online.toLowerCase(), "connected", "ready", "alert", ...(isFlag ? ON : [])],
    offline: [offline.toLowerCase(), "disconnected", "lost", ...(isFlag ? OFF : [])],
  }));
}

/**
 * A device that sleeps between its readings leaves its will each time, so no content of that topic counts.
 * @param {string} topic
 */
const sleepersWillAt = topic => willAt(topic).map(will => ({...will, online: [], offline: []}));

/**
 * Corrects a guess by the first rule that fits, and returns undefined if none does.
 * @param {Value} value
 * @param {string} path
 * @param {Rule[]} rules
 * @returns {Value | undefined}
 */
function applyRules(value, path, rules) {
  const [form, name = "", unit = "", facts] = rules.find(rule => rule[0].test(path)) ?? [];
  const group = form?.exec(path)?.[1] ?? "";
  return form && {...value, name: pathInWords(name.replace("$1", () => group)) || value.name, unit, ...facts};
}

// ---- Zigbee2MQTT ----

/** @type {Rule[]} for devices whose list the user cannot read */
const ZIGBEE = [
  [/^(local_)?temperature$|_setpoint$/, "", "°C"],
  [/^battery$/, "", "%", {quantity: "battery"}],
  [/^pressure$/, "", "hPa"],
  [/^energy$/, "", "kWh"],
  [/^current$/, "", "A", MINOR],
  [/^device_temperature$/, "", "°C", MINOR],
  [/^voltage$|_count$/, "", "", MINOR],
];

/** @type {(base: string, name: string, facts: Partial<Part>) => Part} */
function makeZigbeePart(base, name, facts) {
  // A bridge that is online says nothing about its devices.
  const bridge = willAt(`${base}/bridge/state`).map(will => ({...will, online: []}));
  const availability = [...willAt(`${base}/${name}/availability`), ...bridge];
  return makePart(`${base}/${name}`, {name: lineOf(name), availability, ...facts});
}

/**
 * @param {string} topic
 * @param {any} exposes
 * @returns {Value[]}
 */
function readExposes(topic, exposes, prefix = "", depth = 0) {
  return (Array.isArray(exposes) && depth < 3 ? exposes.slice(0, VALUES_MAX) : []).flatMap(one => {
    const field = prefix + lineOf(one?.property).replace(/[.[\\]/g, "\\$&");
    if (one?.features) return readExposes(topic, one.features, one.property ? `${field}.` : prefix, depth + 1);
    if (field === prefix || !isValidField(field) || !(Number(lineOf(one.access)) & 1) || one.type === "list") return [];
    const value = guessValue(topic, field, one.type === "binary" ? "true" : one.type === "numeric" ? "50" : "");
    const quantity = value.quantity || (one.value_on === "OPEN" ? "door" : "");
    if (one.value_on === "LOCK") value.states = binaryStates("lock", [one.value_off], [one.value_on]);
    else if (one.type === "binary") value.states = binaryStates(quantity, [one.value_on], [one.value_off]);
    const name = (!one.endpoint && !prefix && quantity !== "battery" && lineOf(one.label)) || value.name;
    return [
      {...value, name, unit: lineOf(one.unit, UNIT_MAX), isMinor: value.isMinor || Boolean(one.category || prefix)},
    ];
  });
}

/** @type {(topic: string, body: string) => Part[]} reads BASE/bridge/devices */
export function readZigbee(topic, body) {
  const base = parentOf(parentOf(topic));
  const list = [...parseJson(body, "array")];
  if (list.length > ZIGBEE_DEVICES_MAX) throw new Error(`It has more than ${ZIGBEE_DEVICES_MAX} devices.`);
  return list.flatMap(device => {
    const {friendly_name: name, definition, disabled} = device ?? {};
    if (typeof name !== "string" || !isValidTopic(`${base}/${name}`) || !definition || disabled) return [];
    const model = lineOf(`${lineOf(definition.vendor)} ${lineOf(definition.description ?? definition.model)}`);
    return [makeZigbeePart(base, name, {model, values: readExposes(`${base}/${name}`, definition.exposes)})];
  });
}

/** @type {Source} */
function describeZigbee(topic, fields) {
  const [, base, rest] = /^(zigbee2mqtt[^/]*)\/(.+)$/.exec(topic) ?? [];
  if (!base) return undefined;
  const guesses = rest.startsWith("bridge/") ? [] : guessValues(topic, fields);
  const values = guesses.map(value => applyRules(value, nounOf(topic, value.field), ZIGBEE) ?? value);
  return makeZigbeePart(base, (fields.has("") && parentOf(rest)) || rest, {model: "Zigbee", values});
}

// ---- Tasmota ----

/** @type {Rule[]} */
const TASMOTA = [
  [/^ENERGY\.Total(\[\d\])?$/, "Energy$1", "kWh", METER],
  [/^ENERGY\.((Today|Yesterday)(\[\d\])?)$/, "Energy $1", "kWh"],
  [/^ENERGY\.(Ex|Im)portActive/, "", "kWh", METER],
  [/^ENERGY\.Power(\[\d\])?$/, "Power$1", "W"],
  [/\.ApparentPower/, "", "VA", MINOR],
  [/\.ReactivePower/, "", "var", MINOR],
  [/\.Voltage/, "", "V", MINOR],
  [/\.Current/, "", "A", MINOR],
  [/\.Frequency/, "", "Hz", MINOR],
  [/\.Illuminance$/, "", "lx"],
  [/\.(CarbonDioxide|eCO2)$/, "", "ppm"],
  [/\.PM[\d\\.]+$/, "", "µg/m³"],
  [/\.Distance$/, "", "cm"],
  [/\.Moisture$|^Dimmer$/, "", "%"],
  [/^Wifi\.Signal$/, "Signal", "dBm", MINOR],
  [/^ZbReceived.*\.Water$/, "", "", {states: binaryStates("moisture", ON, OFF)}],
  [/^ZbReceived.*\.(Fire|CO)$/, "", "", {states: binaryStates("smoke", ON, OFF)}],
  [/^POWER(\d*)$/, "Switch $1"],
  [/^ENERGY\.|\.Id$/, "", "", MINOR],
];

/**
 * Reads tasmota/discovery/MAC/config. The ids are the folders of the device's topics, whose messages supply the values.
 * @param {string} body
 */
export function readTasmota(body) {
  const {ft, t, tp, hn, mac, dn, fn, md, onln, ofln, dslp} = parseJson(body);
  const id = lineOf(mac).slice(-6);
  const ids = [tp?.[2] ?? "tele", tp?.[1] ?? "stat"].map(prefix => {
    /** @type {Record<string, unknown>} */
    const words = {prefix, topic: t, hostname: hn, id};
    return lineOf(ft)
      .replace(/%(prefix|topic|hostname|id)%/g, (_, key) => lineOf(words[key]))
      .replace(/\/$/, "");
  });
  if (!ids.every(isValidTopic)) throw new Error("Its “ft” and “t” do not form a valid topic.");
  const name = [dn, fn?.[0], t].map(one => lineOf(one)).find(one => one && one !== "Tasmota") ?? "";
  const will = `${ids[0]}/LWT`;
  const availability = dslp ? sleepersWillAt(will) : willAt(will, lineOf(onln ?? "online"), lineOf(ofln ?? "offline"));
  return makePart("", {ids, name, model: lineOf(`Tasmota ${lineOf(md)}`), client: `DVES_${id}`, availability});
}

/** @type {Source} */
function describeTasmota(topic, fields, {partWith}) {
  const [, folder, last] = /^(.+)\/(SENSOR|STATE|RESULT|UPTIME|LWT|(?:POWER|STATUS|INFO)\d*)$/.exec(topic) ?? [];
  const prefix = /(?<=^|\/)(tele|stat)(?=\/|$)/;
  if (!folder || !(partWith(folder) || prefix.test(folder))) return undefined;
  const id = partWith(folder) ? folder : folder.replace(prefix, "tele");
  // The other topics are answers to commands, whose numbers do not follow the sensors.
  const values = (/^(SENSOR|STATE|POWER)/.test(last) ? guessValues(topic, fields) : []).map((value, _, all) => {
    const noun = nounOf(topic, value.field);
    if (!all.some(other => other !== value && other.field.endsWith(`.${noun}`)))
      value.name = pathInWords(value.field.replace(/^[^.]*\./, ""));
    if (value.unit === "°") value.unit += textOf(fields.get("TempUnit")).slice(0, 1);
    if (noun.endsWith("Pressure")) value.unit = lineOf(textOf(fields.get("PressureUnit")), UNIT_MAX);
    return applyRules(value, value.field || last, TASMOTA) ?? {...value, isMinor: value.isMinor || last === "STATE"};
  });
  const name = lineOf(folder.replace(/^(tele|stat)\/|\/(tele|stat)(?=\/|$)/, ""));
  return makePart(id, {
    name,
    model: "Tasmota",
    values,
    availability: partWith(id)?.availability ?? willAt(`${id}/LWT`),
  });
}

// ---- Shelly ----

/** @type {Rule[]} for paths without the channel, such as "relay.power" of Gen1, or "switch.apower" of later devices */
const SHELLY = [
  [/^sensor\.battery$|\.battery\.percent$/, "Battery", "%", {quantity: "battery"}],
  [/\.battery\.V$/, "Battery voltage", "V", MINOR],
  [/^(sensor\.|ext_)temperature$|\.tmp\.value$/, "Temperature", "°"], // in the unit that the owner has chosen
  [/^temperature\.tC$/, "Temperature", "°C"],
  [/^temperature$|\.temperature\.tC$/, "Device temperature", "°C", MINOR],
  [/\.tF$|temperature_f$/, "Temperature in °F", "°F", MINOR],
  [/^(sensor\.|ext_)humidity$|\.rh$/, "Humidity", "%"],
  [/\.lux$/, "Illuminance", "lx"],
  [/^sensor\.state$/, "Contact", "", {states: binaryStates("door", ["open"], ["close"])}],
  [/^sensor\.gas$/, "Gas", "", {states: binaryStates("gas", ["mild", "heavy"], ["none"])}],
  [/^(?:sensor|status)\.(flood|smoke|motion|vibration)$/, "$1"],
  [/^status\.bat$|^info\.bat\.value$/, "Battery", "%", {quantity: "battery"}],
  [/^smoke\.alarm$/, "Smoke", "", {states: binaryStates("smoke", ON, OFF)}],
  [/^flood\.alarm$/, "Flood", "", {states: binaryStates("moisture", ON, OFF)}],
  [/^(relay|light)$|\.output$/, "Switch"],
  [/^\w+\.(?:a|([abc])_act_|total_act_|act_)?power$/, "Power $1", "W", {quantity: "power"}],
  [/^emeter\.(?:returned_)?energy$/, "", "Wmin", MINOR],
  [/^\w+\.energy$/, "Energy", "Wh", {...METER, scale: {factor: 1 / 60, offset: 0}}],
  [/^emeter\.total$|\.aenergy\.total$|\.(?:([abc])_)?total_act(?:_energy)?$/, "Energy $1", "Wh", METER],
  [
    /\.total_returned$|\.ret_aenergy\.total$|\.(?:([abc])_)?total_act_ret(?:_energy)?$/,
    "Returned energy $1",
    "Wh",
    METER,
  ],
  [/\.(?:([abc])_)?voltage$/, "Voltage $1", "V", MINOR],
  [/\.(?:([abc])_)?current$/, "Current $1", "A", MINOR],
  [/\.(current_)?pos$/, "Position", "%"],
  [/\.rssi$/, "Signal", "dBm", MINOR],
];
const SHELLY_LATER = /^(.+)\/(?:events\/rpc|status\/([a-z]\w*:\d+|sys|wifi|cloud|mqtt|ble|ws|eth))$/;

/** @type {Source} */
function describeShelly(topic, fields, {fieldsAt}) {
  const [, base, rest = ""] = SHELLY_LATER.exec(topic) ?? /^(shellies\/[^/]+)\/(.+)$/.exec(topic) ?? [];
  if (!base || (/^[a-z]+$/.test(rest) && fields.has("") && !base.startsWith("shellies/"))) return undefined;
  const isOnMains = [...fields].some(([field, sample]) => field.endsWith("external.present") && ON.includes(sample));
  const values = (rest === "sensor/gas" ? [guessValue(topic, "", "")] : guessValues(topic, fields)).flatMap(guess => {
    const whole = [...rest.split("/"), guess.field.replace(/^params\./, "")].filter(Boolean).join(".");
    if (/(^|\.)(id|ts|minute_ts)$|by_minute|^events|^info\.(?!(bat|thermostats.*tmp)\.value)/.test(whole)) return [];
    const [channel = ""] = /[.:]\d+(?=\.|$)/.exec(whole) ?? [];
    const number = Number(channel.slice(1));
    const path = whole.replace(channel, "");
    guess.name = pathInWords(path);
    const value = applyRules(guess, path, SHELLY) ?? {...guess, ...MINOR};
    if (number > 0) value.name += ` ${number < 100 ? number + 1 : number}`; // add-ons begin at 100
    return [isOnMains && value.quantity === "battery" ? {...value, quantity: "", ...MINOR} : value];
  });
  const sleeps =
    ["sensor/battery", "status/devicepower:0"].some(end => fieldsAt(`${base}/${end}`).length > 0) ||
    fieldsAt(`${base}/events/rpc`).some(field => field.startsWith("params.devicepower:"));
  return makePart(base, {
    name: lineOf(base.replace(/^shellies\//, "")),
    model: "Shelly",
    values,
    availability: (sleeps ? sleepersWillAt : willAt)(`${base}/online`),
  });
}

// ---- Homie ----

/** @type {Source} */
function describeHomie(topic, fields, {contentOf}) {
  const [, base, node, id] = /^(.+)\/(\$state)$/.exec(topic) ?? /^(.+)\/([^/]+)\/([^/]+)$/.exec(topic) ?? [];
  const description = base && contentOf(`${base}/$description`);
  if (!base || !(description || contentOf(`${base}/$homie`) || contentOf(`${base}/$name`))) return undefined;
  const attribute = (/** @type {string} */ key) =>
    lineOf(description?.nodes?.[node]?.properties?.[id]?.[key] ?? contentOf(`${topic}/$${key}`));
  const value = guessValue(topic, "", /^(integer|float)$/.test(attribute("datatype")) ? "50" : fields.get(""));
  value.name = attribute("name") || value.name;
  value.unit = lineOf(attribute("unit") || value.unit, UNIT_MAX).replace(/^#$/, "");
  value.isMinor ||= node.startsWith("$");
  if (node === "$alert" ? /battery/i.test(id) : /^battery/i.test(node) && value.unit === "%")
    value.quantity = "battery";
  if (node === "$state") Object.assign(value, {name: "State", states: binaryStates("problem", ["alert"], ["ready"])});
  if (node === "$alert") Object.assign(value, {translate: () => "on", states: binaryStates("problem", ON, [])});
  const root = description?.root ? willAt(`${parentOf(base)}/${lineOf(description.root)}/$state`) : [];
  const name = lineOf(description?.name ?? contentOf(`${base}/$name`)) || lineOf(base);
  const availability = [...willAt(`${base}/$state`), ...willAt(`${base}/$online`), ...root];
  return makePart(base, {
    name,
    model: "Homie",
    values: fields.has("") ? [value] : guessValues(topic, fields),
    availability,
  });
}

// ---- written points ----

/** @type {Source} */
function describePoints(topic, fields) {
  if (!topic.startsWith(POINTS)) return undefined;
  const {database, measurement, tags} = seriesKeyOf(topic);
  const [domain, entity] = [tags.get("domain"), tags.get("entity_id")];
  const guesses = guessValues(topic, fields);
  if (!domain || !entity) {
    const name = lineOf([measurement, ...tags.values()].join(" · "));
    return makePart(topic, {name, model: lineOf(`Database ${database}`), values: guesses, isGuessed: true});
  }
  // Home Assistant writes each attribute as a tag or a field. The measurement is the unit, if the entity has one.
  const attribute = (/** @type {string} */ key) => lineOf(tags.get(key)) || textOf(fields.get(`${key}_str`));
  const isUnit = !fields.has("state") && !measurement.startsWith(domain) && !/^(state|units?)$/.test(measurement);
  const quantity =
    attribute("device_class") ||
    lineOf(measurement.split("__")[1]) ||
    (/battery(_level)?$/.test(entity) ? "battery" : "");
  const stateClass = attribute("state_class");
  const main = {...guessValue(topic, fields.has("value") ? "value" : "state", ""), name: "", quantity};
  main.unit = lineOf(attribute("unit_of_measurement") || (isUnit ? measurement : ""), UNIT_MAX);
  main.isMeter = stateClass ? stateClass.startsWith("total") : undefined;
  main.isNet = stateClass === "total" && !fields.has("last_reset_str");
  if (domain === "lock") main.states = binaryStates("lock", OFF, ON);
  else if (/^(cover|person|device_tracker)$/.test(domain))
    main.states = binaryStates(domain === "cover" ? "door" : "presence", ON, OFF);
  else if (domain === "binary_sensor" || kindOf(fields.get("state") ?? "") === "switch")
    main.states = binaryStates(quantity, ON, OFF);
  const others = guesses.filter(({field}) => !/^(value|state)$|_str$/.test(field) && !fields.has(`${field}_str`));
  const values = [main, ...others.map(value => ({...value, isMinor: !value.quantity}))];
  return makePart(topic, {
    name: attribute("friendly_name") || pathInWords(entity),
    model: "Home Assistant",
    values,
    isLoose: true,
  });
}

// ---- all other topics ----

/**
 * Returns the folder of a topic such as "shed/temperature", whose last level names a value and not a device.
 * @param {string} topic
 */
function folderOf(topic) {
  const [, node] = /^(.+)\/(?:binary_sensor|sensor|switch)\/[^/]+\/state$/.exec(topic) ?? []; // as in ESPHome
  const path = topic.replace(/\/(state|value)$/, "");
  return (
    node ?? ((isQuantity(path.slice(path.lastIndexOf("/") + 1)) && parentOf(path)) || (path === topic ? "" : path))
  );
}

const SOURCES = [describePoints, describeHomie, describeZigbee, describeTasmota, describeShelly];

/** @type {Source} */
export function describeByMaker(topic, fields, house) {
  let part;
  for (const source of SOURCES) part ??= source(topic, fields, house);
  return part;
}

/**
 * Returns a part for each topic with values.
 * @param {Map<string, {fields: Map<string, string>}>} samples
 * @param {House} house
 * @param {(topic: string) => boolean} isNamed tells whether the owner has named the topic's device
 */
export function describeTopics(samples, house, isNamed) {
  const wills = new Map();
  const folders = new Set([...samples.keys()].map(folderOf));
  for (const [topic, {fields}] of samples) {
    const says = (/** @type {string} */ field) => kindOf(fields.get(field) ?? "") === "will";
    if (WILL.test(topic) && (!/status$/i.test(topic) || ["", "state", "status"].some(says)))
      wills.set(parentOf(topic), willAt(topic));
  }
  return [...samples].flatMap(([topic, {fields}]) => {
    if (/\/\$?(online|connected)$/i.test(topic) && /^(true|false|0|1)$/.test(fields.get("") ?? "")) return [];
    const part = describeByMaker(topic, fields, house);
    if (part) return part.values.length > 0 ? [part] : [];
    const values = guessValues(topic, fields);
    if (values.every(value => isNoise(value.field))) return [];
    const isLoose = fields.has("") || fields.has("value");
    const id =
      (isLoose && (folderOf(topic) || (folders.has(parentOf(topic)) && !isNamed(topic) && parentOf(topic)))) || topic;
    for (const value of values)
      if (/^(value)?$/.test(value.field) && id === topic.replace(/\/(state|value)$/, "")) value.name = "";
    let above = topic;
    while (above && !wills.has(above)) above = parentOf(above);
    return [
      makePart(id, {name: lineOf(id), values, isLoose, isGuessed: true, availability: above ? wills.get(above) : []}),
    ];
  });
}
