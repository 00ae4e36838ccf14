// Searches the stored messages, the newest first.  The broker finds the topics and the time; the text is looked for here, page by page.
// A text that is the id of a message also finds that message, whatever its topic and time.

import {events, rights} from "./broker.js";
import {idIn, readAfter, readById, readRange} from "./messages.js";
import {newRow, showMessage, showNote} from "./rows.js";
import {count, dateAndTime, find, many} from "./words.js";

const FOUND = 200;

const body = find("found").tBodies[0], said = find("search-said"), more = find("search-more"), go = find("search-go"), byId = find("search-id");
let run, place; // where to search on

/** Returns a test for messages. An id must not be followed by a digit, because that would make it another id. */
function matcherFor(text, id) {
  const mention = id && new RegExp(`${id}(?!\\d)`, "i");
  const matches = value => mention ? mention.test(value) : value.toLowerCase().includes(text);
  return message => !text || [message.topic, message.body ?? "", ...Object.values(message.meta ?? {})].some(matches);
}

async function showById(id, signal) {
  const message = await readById(id, signal);
  signal.throwIfAborted();
  place.isLookedUp = true;
  byId.textContent = message ? "The first message below has this id. Any others mention it." : "No stored message that you may read has this id.";
  if (message) body.appendChild(showMessage(newRow(), message)).button.click();
}

async function search(signal) {
  const {filter, text, since} = place, id = idIn(text), matches = matcherFor(text, id);
  if (id && !place.isLookedUp) await showById(id, signal);
  for (let found = 0; found < FOUND;) {
    const page = await readRange(filter, `early=1&limit=${text ? 1000 : FOUND}${since}${place.next}`, signal);
    // The messages that are not on disk yet follow the cursor of the first page.
    if (!place.next) page.messages.unshift(...(await readAfter(filter, page.cursor, 1000, 0, signal)).messages.reverse());
    signal.throwIfAborted();
    const fitting = page.messages.filter(message => (!id || message.id !== id) && matches(message));
    body.append(...fitting.map(message => showMessage(newRow(), message)));
    if (page.unreadable) body.append(showNote(newRow(), "told", `Messages that this broker cannot read: ${count(page.unreadable)}`));
    found += fitting.length;
    place.found += fitting.length;
    place.read += page.messages.length;
    if (!page.next) {
      const all = many(place.read, "message"), verb = place.found === 1 ? "mentions" : "mention";
      if (id) said.textContent = `${count(place.found)} of ${all} in these topics and this time range ${verb} the id.`;
      else said.textContent = place.read === 0 ? "There are no messages in this time range." : !text ? `${all}.` : `${place.found === 0 ? "Nothing" : count(place.found)} found in ${all}.`;
      return;
    }
    place.next = `&page=${page.next}`;
    if (page.messages.length > 0) said.textContent = `${count(place.found)} found so far, back to ${dateAndTime(page.messages.at(-1).time)}`;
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
  place = {filter: find("search-filter").value.trim(), text: find("search-text").value.toLowerCase(), since: since && `&since=${since}`, next: "", found: 0, read: 0};
  body.replaceChildren();
  byId.textContent = "";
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
  if (!place && (rights.read || filter)) find("search").requestSubmit();
}
export function hide() {
  run?.abort();
}
