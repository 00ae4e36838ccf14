// The dialog that removes wrong readings from a chart. The user selects them by dragging over the chart, and may
// adjust the times here, or pick the highest or lowest reading. A dry run shows what will go, and the button sends exactly the request that was shown.

import {askJson, events, inPath, rights} from "./broker.js";
import {nameOf} from "./chart.js";
import {meaningOf} from "./directory.js";
import {describeHeirs, fetchRenames, heirsOf} from "./heirs.js";
import {toast} from "./pin.js";
import {scaled} from "./values.js";
import {dateAndTime, find, make, many, rounded} from "./words.js";

/**
 * @typedef {{topic: string, field: string}} Source
 * @typedef {{tracks?: Source[], since?: number, until?: number}} Selection
 * @typedef {Source & {since: string, until: string, widened?: boolean}} LostSeries
 * @typedef {{brokers: string[], problem?: string, series?: LostSeries[]}} Loss
 * @typedef {{readings: number, texts?: number, approximate?: boolean, min: number, max: number, statistics: Loss[]}} Preview
 */

const WAIT_S = 600; // without statistics, the broker reads its log
const SEARCH_STEPS = 500; // of each request that looks for the highest or lowest reading

const dialog = /** @type {HTMLDialogElement} */ (find("correction"));
const series = /** @type {HTMLSelectElement} */ (find("correction-series"));
const ends = ["since", "until"].map(id => /** @type {HTMLInputElement} */ (find(`correction-${id}`)));
const text = /** @type {HTMLElement} */ (find("correction-text"));
const confirmation = /** @type {HTMLButtonElement} */ (find("correction-go"));

/** @type {Source[]} */
let sources = [];
/** The inputs cannot tell the two passes of a repeated hour apart, so the times are kept here. */
let span = [0, 0];
let chartSpan = span;
let shownUrl = "";
let run = new AbortController();

/** @param {number} ms */
const asInputValue = ms => new Date(ms - 60000 * new Date(ms).getTimezoneOffset()).toISOString().slice(0, 19);

/** @type {(source: Source, times: number[]) => string} */
function urlOf({topic, field}, times) {
  const [since, until] = times.map(ms => new Date(ms).toISOString());
  return `series/${inPath(topic)}?field=${encodeURIComponent(field)}&since=${since}&until=${until}`;
}

/**
 * @param {string[]} paragraphs
 * @param {string} url the request that the user may now confirm, if any
 * @param {string} label of the button that confirms it
 */
function tell(paragraphs, url = "", label = "Remove") {
  text.replaceChildren(...paragraphs.map(words => make("p", "", words)));
  shownUrl = url;
  confirmation.disabled = !url;
  confirmation.textContent = label;
}

/** @param {Loss} loss */
function describeRisks({brokers, problem, series: lost = []}) {
  if (problem) return [`It is unknown what will be removed at ${brokers.join(", ")}: ${problem}.`];
  return lost
    .filter(one => one.widened)
    .map(
      one =>
        `At ${brokers.join(", ")}, only summaries of ${nameOf(one)} remain, so everything from ${dateAndTime(one.since)} to ${dateAndTime(one.until)} will be removed.`,
    );
}

/** @param {Preview} preview */
function describeReadings({readings, texts = 0, approximate, min, max}) {
  const details = [];
  if (readings > texts) details.push(min === max ? rounded(min) : `${rounded(min)} to ${rounded(max)}`);
  if (texts > 0) details.push(many(texts, "text"));
  const count = `${approximate ? "Up to " : ""}${many(readings, "reading")}`;
  return details.length > 0 ? `${count} (${details.join(", ")})` : count;
}

async function showPreview() {
  run.abort();
  const {signal} = (run = new AbortController());
  const source = sources[series.selectedIndex];
  if (!source) return tell(["This chart has no readings."]);
  if (!(span[0] < span[1])) return tell(["Choose an end that is later than the start."]);
  tell(["Counting…"]);
  try {
    const url = urlOf(source, span);
    /** @type {Preview} */
    const preview = await askJson(`${url}&dry-run=1`, {
      method: "DELETE",
      wait: WAIT_S,
      signal,
    });
    const heirs = heirsOf(await fetchRenames(), `${source.topic}#${source.field}`, span[0], span[1]);
    if (signal.aborted) return;
    const risks = preview.statistics.flatMap(describeRisks);
    if (preview.readings === 0 && risks.length === 0) return tell(["There are no readings in this range."]);
    const effect = "will be removed from all brokers. The original messages are kept. This cannot be undone.";
    const [min, max] = [preview.min, preview.max].map(number => scaled(meaningOf(source.topic, source.field), number));
    const label = preview.approximate || risks.length > 0 ? "Remove" : `Remove ${many(preview.readings, "reading")}`;
    const remarks = heirs.length > 0 ? [describeHeirs(heirs), ...risks] : risks;
    tell([`${describeReadings({...preview, min, max})} ${effect}`, ...remarks], url, label);
  } catch (problem) {
    if (!signal.aborted) tell([/** @type {Error} */ (problem).message]);
  }
}

async function removeShown() {
  const url = shownUrl;
  const {signal} = run;
  tell(["Waiting for the broker…"]);
  try {
    await askJson(url, {method: "DELETE", wait: WAIT_S, once: true});
    if (!signal.aborted) dialog.close();
    toast("The readings were removed.");
  } catch (problem) {
    tell([/** @type {Error} */ (problem).message]);
  }
  events.dispatchEvent(new Event("removed"));
}

/** @param {number[]} times */
function select(times) {
  span = times;
  ends.forEach((input, i) => (input.value = asInputValue(span[i])));
  showPreview();
}

/**
 * Selects the second with the chart's highest or lowest reading, by zooming into the step that has it.
 * @param {(a: {min: number, max: number}, b: {min: number, max: number}) => number} compare puts the wanted step first
 */
async function selectExtreme(compare) {
  run.abort();
  const {signal} = (run = new AbortController());
  const source = sources[series.selectedIndex];
  let [since, until] = chartSpan;
  tell(["Counting…"]);
  try {
    while (source && until - since > 1000) {
      const stepMs = 1000 * Math.ceil((until - since) / 1000 / SEARCH_STEPS);
      const answer = await askJson(`${urlOf(source, [since, until])}&step=${stepMs}ms`, {wait: WAIT_S, signal});
      if (answer.series.length === 0) break;
      const start = Date.parse(answer.series[0].points.sort(compare)[0].time);
      [since, until] = [Math.max(since, start), Math.min(until, start + stepMs)];
    }
    if (!signal.aborted) select([since, until]);
  } catch (problem) {
    if (!signal.aborted) tell([/** @type {Error} */ (problem).message]);
  }
}

/** @param {Selection} selection */
function open({tracks = [], since = 0, until = 0}) {
  sources = [...new Map(tracks.map(({topic, field}) => [`${topic}#${field}`, {topic, field}])).values()];
  chartSpan = [Math.floor(since / 1000) * 1000, Math.ceil(until / 1000) * 1000];
  series.replaceChildren(...sources.map(source => new Option(nameOf(source))));
  dialog.showModal();
  select([...chartSpan]);
}

ends.forEach((input, i) =>
  input.addEventListener("input", () => {
    span[i] = new Date(input.value).getTime();
    showPreview();
  }),
);
series.addEventListener("change", showPreview);
find("correction-highest")?.addEventListener("click", () => selectExtreme((a, b) => b.max - a.max));
find("correction-lowest")?.addEventListener("click", () => selectExtreme((a, b) => a.min - b.min));
confirmation.addEventListener("click", removeShown);
dialog.addEventListener("close", () => dialog.open || run.abort());

/**
 * Shows the button to administrators. A click opens the dialog for the chart's current series and range.
 * @param {HTMLElement} button
 * @param {Selection} chart
 */
export function offerCorrection(button, chart) {
  button.hidden = !rights.admin;
  button.onclick = () => open(chart);
}
