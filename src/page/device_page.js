// The page of one device, #device/TOPIC: its values, their last day, its alarms and its connection.

import {offerAlarm} from "./alarm_form.js";
import {ruleInWords, ruleOf} from "./alarm_rule.js";
import {readAlarms, STATES} from "./alarm_states.js";
import {askJson, events, mayList, rights, seesAll} from "./broker.js";
import * as catalog from "./catalog.js";
import {Chart, hashOfChart} from "./chart.js";
import {asWords} from "./description.js";
import {Card, splitValues} from "./device_card.js";
import {deviceAt, devices, refresh} from "./directory.js";
import {offerNaming} from "./name_form.js";
import {offerReplacement} from "./replacement.js";
import {loadSections, sections} from "./sections.js";
import {Snapshot} from "./snapshot.js";
import {clientIdOf, isSleeper, shortNameOf, statesAtZeroAndOne} from "./values.js";
import {age, duration, fill, findAs, hashOf, link, make, many, repeat, setText, visible} from "./words.js";

const LOOK_MS = 3000;
const TOPICS_SHOWN = 6;
const DAY = {since: "1d"};

/** @param {string} name */
const part = name => findAs(`device-${name}`, HTMLElement);
const snapshot = new Snapshot();
/** @type {AbortController | undefined} */
let run;
/** @type {Chart[]} */
let charts = [];
let charted = "";
let topic = "";
/** @type {string | null} names a device that has no topic to itself */
let id = null;

/** @type {(title: string | HTMLElement, remark: string, tone?: string) => HTMLElement} */
const rowOf = (title, remark, tone = "") =>
  make("li", tone, make("b", "", title), make("span", "note", visible(remark)));

/** @param {Card} card */
function paintAlarms({alarms, topics}) {
  const rows = new Map();
  for (const {alarm, message, since} of alarms)
    rows.set(alarm, rowOf(link("#alarms", visible(alarm)), `On for ${age(since)}. ${message}`, "bad"));
  for (const {kind, name, options} of sections) {
    const filters = kind === "alarm" && !rows.has(name) ? [options.topic ?? []].flat() : [];
    if (!filters.some(filter => topics.some(one => catalog.fits(filter, one)))) continue;
    const rule = ruleOf(options);
    rows.set(
      name,
      rowOf(link("#alarms", name), `Fires when ${rule ? ruleInWords(rule) : (options.when ?? "it is silent")}`),
    );
  }
  // Only administrators may read the sections. Other users learn of an alarm from its states.
  for (const {name} of (!rights.admin && catalog.nodeAt(STATES.slice(0, -1))?.children) || [])
    if (!rows.has(name) && topics.some(one => catalog.topics.has(`${STATES}${name}/${one}`)))
      rows.set(name, rowOf(link("#alarms", visible(name)), "Not on"));
  const none = rights.admin ? "No alarm watches this device." : "No alarm that you may see is on.";
  fill(part("alarms"), rows.size > 0 ? [...rows.values()] : [make("li", "note", none)]);
}

/**
 * Returns a row for the device's MQTT client, if the broker knows its id.
 * @param {Card} card
 * @param {AbortSignal} signal
 */
async function readClient({device}, signal) {
  const name = clientIdOf(device);
  if (!rights.monitor || !name) return [];
  /** @type {{sessions: {client: string, connected: boolean, address?: string, away?: number, left_reason?: string}[]}} */
  const {sessions} = await askJson(`sessions?all=1&ended=1&search=${encodeURIComponent(name)}`, {signal, wait: 5});
  const [one] = sessions
    .filter(({client}) => client === name)
    .sort((a, b) => Number(b.connected) - Number(a.connected));
  if (!one) return [];
  const gone = `left ${duration(one.away ?? 0)} ago${one.left_reason ? `: ${one.left_reason.replaceAll("_", " ")}` : ""}`;
  return [rowOf(link(hashOf("clients", name), "MQTT client"), one.connected ? `connected from ${one.address}` : gone)];
}

/**
 * @param {Card} card
 * @param {HTMLElement[]} clientRows
 */
function paintConnection({device, connection, absence, time, topics}, clientRows) {
  const words =
    connection?.isOnline === false
      ? `Offline for ${age(connection.time)}`
      : asWords(absence) || (connection && "Online");
  const heard = time ? `Last heard ${age(time)} ago` : "No messages yet";
  const state = words
    ? rowOf(words, heard, absence ? "warn" : "on")
    : rowOf(
        heard,
        isSleeper(device)
          ? "The device sleeps between its readings."
          : `${seesAll() ? "The device does not report" : "No message that you may read says"} whether it is online.`,
      );
  const all = [...new Set([...(connection ? [connection.topic] : []), ...topics])];
  const links = all.slice(0, TOPICS_SHOWN).map(one => link(hashOf("topic", one), visible(one)));
  const rest = all.length > TOPICS_SHOWN ? `and ${many(all.length - TOPICS_SHOWN, "more topic")}` : "";
  fill(part("connection"), [state, ...clientRows, make("li", "topics note", ...links, rest)]);
}

/** @param {import("./directory.js").Value[]} values */
function showCharts(values) {
  const key = JSON.stringify(values.map(value => [value.topic, value.field, shortNameOf(value)]));
  if (key === charted) return;
  charted = key;
  for (const chart of charts) chart.close();
  charts = values.map(value => new Chart([{topic: value.topic, field: value.field}], DAY));
  const titleOf = (/** @type {number} */ i) =>
    make("h3", "", link(hashOfChart([{topic: values[i].topic, field: values[i].field}], DAY), shortNameOf(values[i])));
  part("charts").replaceChildren(...charts.map((chart, i) => make("div", "card", titleOf(i), chart.element)));
  part("day").hidden = values.length === 0;
}

/**
 * @param {Card} card
 * @param {AbortSignal} signal
 */
async function look(card, signal) {
  const {device} = card;
  const update = snapshot.update([...device.values, ...device.availability], signal);
  const [{on}, clientRows] = await Promise.all([
    readAlarms(signal),
    readClient(card, signal).catch(() => []),
    update,
    loadSections(),
  ]);
  signal.throwIfAborted();
  card.judge(on);
  if (!card.build("div").isConnected) part("values").replaceChildren(card.build());
  card.paint().firstElementChild?.replaceChildren(make("h2", "", "Values"));
  paintAlarms(card);
  paintConnection(card, clientRows);
  part("body").hidden = false;
  setText(part("note"), "");
  showCharts(
    splitValues(device)[0].filter(
      value => value.unit || statesAtZeroAndOne(value) || card.describe(value).number !== undefined,
    ),
  );
}

/** Returns whether the device is known. */
function start() {
  run?.abort();
  const {signal} = (run = new AbortController());
  const device = id === null ? deviceAt(topic) : devices.find(one => one.id === id);
  setText(part("name"), device?.name ?? "Device");
  setText(part("model"), [device?.area, device?.model].filter(Boolean).join(" · "));
  setText(
    part("note"),
    device
      ? ""
      : mayList()
        ? `No device that you may see has “${visible(id ?? topic)}”.`
        : "Sign in to see this device.",
  );
  part("actions").hidden = !device?.values.length;
  part("body").hidden ||= !device;
  if (!device) return false;
  const card = new Card(device, snapshot);
  const sources = splitValues(device)
    .flat()
    .map(value => ({topic: value.topic, field: value.field}));
  offerNaming(part("naming"), sources.slice(0, 1));
  offerAlarm(part("alarm"), sources);
  offerReplacement(part("replace"), device);
  const complain = (/** @type {Error} */ problem) => {
    if (!signal.aborted) setText(part("note"), `The device could not be read. ${problem.message}`);
  };
  repeat(() => look(card, signal).catch(complain), LOOK_MS, signal);
  return true;
}

for (const type of ["announced", "sections"]) events.addEventListener(type, () => run && start());

/**
 * @param {string} subject
 * @param {URLSearchParams} query
 */
export function show(subject, query) {
  hide();
  [topic, id] = [subject, query.get("id")];
  if (!start() && mayList()) refresh(topic);
}

export function hide() {
  run?.abort();
  run = undefined;
  part("body").hidden = true;
  showCharts([]);
}
