// Search in what is stored.  The broker finds the topics and the time; the text is looked for here, page by page.

import {ask, events} from "./broker.js";
import {gapWords, newRow, showMessage, showNote} from "./rows.js";
import {clock, count, find, many} from "./words.js";

const FOUND = 200;

const body = find("found").tBodies[0], said = find("search-said"), more = find("search-more"), go = find("search-go");
let run, place; // where to search on

const has = (message, text) => !text || message.topic.toLowerCase().includes(text) || (message.body ?? "").toLowerCase().includes(text) ||
  Object.values(message.meta ?? {}).some(value => value.toLowerCase().includes(text));

async function search(signal) {
  const {filter, text} = place;
  let found = 0;
  while (!signal.aborted && found < FOUND) {
    const answer = await ask(`topics?filter=${encodeURIComponent(filter)}&${place.from}&early=1&wait=0&limit=${text ? 1000 : FOUND}`, {signal, wait: 30});
    const page = answer.status === 204 ? {messages: [], gaps: []} : await answer.json();
    for (const gap of page.gaps) body.append(showNote(newRow(), "told", gapWords(gap)));
    const fitting = page.messages.filter(message => has(message, text));
    body.append(...fitting.map(message => showMessage(newRow(), message)));
    found += fitting.length;
    place.found += fitting.length;
    place.read += page.messages.length;
    const last = page.messages.at(-1);
    if (!last && page.gaps.length === 0) {
      const all = many(place.read, "message");
      said.textContent = place.read === 0 ? "There are no messages since then." : !text ? `${all}.` : `${place.found === 0 ? "Nothing" : count(place.found)} found in ${all}.`;
      return;
    }
    place.from = `cursor=${page.cursor}`;
    if (last) said.textContent = `${count(place.found)} found so far, up to ${clock(last.time)}`;
  }
  more.hidden = false;
}

async function start() {
  run?.abort();
  const mine = run = new AbortController();
  more.hidden = true;
  go.textContent = "Stop";
  try {
    await search(mine.signal);
  } catch (problem) {
    if (!mine.signal.aborted) said.textContent = problem.message;
  }
  if (run !== mine) return;
  run = undefined;
  go.textContent = "Search";
}

find("search").addEventListener("submit", event => {
  event.preventDefault();
  if (run) {
    run.abort();
    more.hidden = false;
    return;
  }
  const since = find("search-since").value;
  place = {filter: find("search-filter").value.trim(), text: find("search-text").value.toLowerCase(), from: since ? `since=${since}` : "cursor=earliest", found: 0, read: 0};
  body.replaceChildren();
  start();
});
more.addEventListener("click", start);
events.addEventListener("removed", () => {
  run?.abort();
  place = undefined;
  more.hidden = true;
});

/** A filter in the URL starts a search of all stored messages of these topics. */
export function show(filter) {
  if (filter && filter !== place?.filter) {
    run?.abort();
    run = place = undefined;
    find("search-filter").value = filter;
    find("search-since").value = find("search-text").value = "";
  }
  if (!place) find("search").requestSubmit();
}
export function hide() {
  run?.abort();
}
