// The view Charts: one chart of any topics and fields. The URL holds its whole state, and the controls only change the URL.

import {offerAlarm} from "./alarm_form.js";
import {showTroubles} from "./attention.js";
import {events, mayList} from "./broker.js";
import {isFilter} from "./catalog.js";
import {Chart, hashOfChart, nameOf, SOURCES_MAX, sourcesIn, titleOf} from "./chart.js";
import {offerCorrection} from "./correction.js";
import {devices, meaningOf} from "./directory.js";
import {findSeries, withValues} from "./finder.js";
import {offerNaming} from "./name_form.js";
import {pinChart} from "./pin.js";
import {RangePicker, rangeIn, resolve} from "./ranges.js";
import {nounOf} from "./readings.js";
import {saveReadings} from "./readings_file.js";
import {COUNTERS, hasBars, KINDS, PERIODS} from "./series.js";
import {breakable, button, count, find, make, repeat, visible} from "./words.js";

const TYPING_MS = 150, VALUES_MS = 5000;

const search = find("find-series"), results = find("series-found"), note = find("series-note");
let sources = [], range, chart, typing, found = [];
let searched; // the devices at the time of the last search
let serial = 0; // of the newest search, which alone may show its results

const go = (nextSources, nextRange = range) => { location.hash = hashOfChart(nextSources, nextRange); };

/** A range that has room for only one of the chosen bars gets automatic ones. */
function chooseRange(next) {
  const {since, until} = resolve(next);
  go(sources.map(source => until - since < 1.5 * PERIODS.get(source.per)?.ms ? {...source, per: undefined} : source), next);
}
const picker = new RangePicker(chooseRange);
find("chart-range").append(picker.element);

// ---- adding and removing sources ----

const indexOf = ({topic, field}) => sources.findIndex(one => one.topic === topic && one.field === field);

function toggle({topic, field}) {
  const index = indexOf({topic, field});
  if (index >= 0) go(sources.toSpliced(index, 1));
  else if (sources.length < SOURCES_MAX) go([...sources, {topic, field}]);
  else note.textContent = `A chart can have ${SOURCES_MAX} series. Remove one first.`;
  paintChecks();
}

function paintChecks() {
  results.querySelectorAll("input").forEach((box, i) => { box.checked = indexOf(found[i]) >= 0; });
}

function resultRow(source) {
  const box = Object.assign(make("input"), {type: "checkbox"}), meaning = meaningOf(source.topic, source.field);
  const {name, area, model} = meaning?.device ?? {name: visible(source.topic)}, place = [name === meaning?.name ? model : name, area].filter(Boolean).join(" · ");
  box.addEventListener("change", () => toggle(source));
  return make("li", "", make("label", "", box, make("span", "", make("b", "", meaning?.name ?? visible(source.field || nounOf(source.topic, ""))), ...breakable(place)),
    make("span", "note", source.remark ?? "")));
}

/** Resolves with the series that this search has found, even if a newer search has taken over the list. */
async function runSearch() {
  const own = ++serial;
  searched = devices;
  clearTimeout(typing);
  const answer = await findSeries(search.value).catch(problem => ({sources: [], problem: problem.message}));
  if (own !== serial) return answer.sources;
  found = answer.sources;
  results.replaceChildren(...found.map(resultRow));
  note.textContent = answer.problem ?? (answer.hasMore ? `These are some of ${count(answer.total)} series. Type more words to find the others.` :
    found.length > 0 ? "" : search.value.trim() ? "No series matches your search." : "No numeric values have been published yet.");
  paintChecks();
  return found;
}

/** Renews the values in the list, and leaves its rows and the focus as they are. */
async function renewValues() {
  const listed = found, series = listed.filter(one => !isFilter(one.topic));
  if (find("charts").hidden || series.length === 0 || !mayList()) return;
  const renewed = await withValues(series).catch(() => []), notes = results.querySelectorAll(".note");
  if (listed === found) renewed.forEach(({remark}, i) => { notes[listed.indexOf(series[i])].textContent = remark ?? ""; });
}
repeat(renewValues, VALUES_MS);

function sourceRow(source, index) {
  const menu = (key, label, automatic, choices) => {
    const select = make("select", "", new Option(automatic, ""), ...[...choices].map(([value, text]) => new Option(text, value)));
    select.addEventListener("change", () => go(sources.with(index, {...source, [key]: select.value})));
    return Object.assign(select, {value: source[key] ?? "", ariaLabel: `${label} ${nameOf(source)}`});
  };
  const menus = [menu("as", "How to draw", "Automatic", KINDS)];
  if (hasBars(source)) menus.push(menu("per", "Period of each bar for", "Automatic bars", [...PERIODS.keys()].map(name => [name, `By ${name}`])));
  if (hasBars(source) && source.as !== "energy") menus.push(menu("counter", "Kind of counter for", "Automatic counter", COUNTERS));
  return make("li", "", make("span", "", nameOf(source)), ...menus, button("Remove", () => toggle(source), `Remove ${nameOf(source)}`));
}

search.addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(runSearch, TYPING_MS);
});
search.form.addEventListener("submit", async event => {
  event.preventDefault();
  const [best] = await runSearch();
  if (best && indexOf(best) < 0) toggle(best);
  search.select();
});
find("chart-csv").addEventListener("click", () => chart.saveCsv());
find("chart-readings").addEventListener("click", event => saveReadings(chart, event.currentTarget));
find("chart-pin").addEventListener("click", () => pinChart(sources, range));

// ---- the view ----

function paintNames() {
  find("chart-name").textContent = (sources.length === 1 && meaningOf(sources[0].topic, sources[0].field) ? nameOf(sources[0]) : titleOf(sources)) || "Charts";
  find("chart-sources").querySelector("ul").replaceChildren(...sources.map(sourceRow));
}

// A list with the focus stays as it is, since any new device causes this event.
events.addEventListener("announced", () => {
  if (chart && !find("chart-sources").contains(document.activeElement)) paintNames();
  if (!find("charts").hidden && !results.contains(document.activeElement)) runSearch();
});

export function show(_, query) {
  if (searched !== devices && mayList()) runSearch();
  hide();
  [sources, range] = [sourcesIn(query), rangeIn(query)];
  picker.show(range);
  paintNames();
  find("chart-help").hidden = sources.length > 0;
  find("chart-actions").hidden = find("chart-sources").hidden = sources.length === 0;
  paintChecks();
  if (sources.length > 0 && !mayList()) find("chart-name").textContent = "Sign in to see this chart";
  if (sources.length > 0 && mayList()) openChart();
  paintTroubles();
}

function openChart() {
  chart?.close();
  chart = new Chart(sources, range, {onZoom: chooseRange});
  find("chart-plot").append(chart.element);
  offerAlarm(find("chart-alarm"), sources);
  offerNaming(find("chart-naming"), sources);
  offerCorrection(find("chart-correct"), chart);
}
events.addEventListener("removed", () => chart && openChart());

const paintTroubles = () => showTroubles(find("chart-troubles"), chart?.values() ?? []);
events.addEventListener("attention", paintTroubles);

export function hide() {
  chart?.close();
  chart = undefined;
}
