// The actions on a subtree: search it, clear its retained messages, or delete its messages.
// Before anything is removed, a dry run counts the messages and names the statistics, and the user confirms that.

import {askJson, events, inPath} from "./broker.js";
import {fits} from "./catalog.js";
import {describeHeirs, fetchRenames, heirsOf, splitName} from "./heirs.js";
import {breakable, button, bytes, count, dateAndTime, find, hashOf, make, many, visible} from "./words.js";

const WAIT_S = 600; // a count reads the whole log

const CLEAR = {
  route: "retained", verb: "Clear", title: "Clear the retained messages of",
  amount: counted => counted.retained > 0 && many(counted.retained, "retained message"),
  effect: "will be cleared. Subscribers get an empty message for each, and the history stays.",
  nothing: "There is no retained message here that you may clear.",
  result: answer => `Cleared ${many(answer.retained, "retained message")}.`,
};
const DELETE = {
  route: "topics", verb: "Delete", title: "Delete the messages of",
  amount: ({messages, bytes: size, delayed}) => messages + delayed > 0 &&
    `${many(messages, "message")} (${bytes(size)})${delayed > 0 ? ` and ${many(delayed, "delayed message")}` : ""}`,
  effect: "will be deleted from all brokers, together with any that arrive before you confirm. This cannot be undone.",
  nothing: "There are no messages to delete.",
  result: answer => ["Deleted. The brokers now erase the messages from their files.", ...answer.brokers
    .filter(broker => ["unreachable", "unsupported", "damaged"].includes(broker.state))
    .map(broker => `${broker.address} is ${broker.state}, and still has them.`)].join(" "),
};

const dialog = find("removal"), confirmation = find("removal-go");
const keepsStatistics = find("removal-keep");
let question; // {action, url, run, counted, heirs}

function tell(words, mayConfirm = false) {
  find("removal-text").textContent = words;
  find("removal-close").textContent = mayConfirm ? "Cancel" : "Close";
  confirmation.hidden = !mayConfirm;
  find("removal-series").hidden = true;
}

const times = ({since, until}) => `from ${dateAndTime(since)} to ${dateAndTime(until)}`;

/** Returns the elements for one item of `statistics` in the answer to a dry run. */
function describeLoss(loss) {
  const brokers = loss.brokers.join(", ");
  if (loss.problem) return [make("p", "", `It is unknown which statistics will be deleted at ${brokers}: ${loss.problem}.`)];
  const items = loss.series.map(series => make("li", "",
    visible(series.field ? `${series.topic}#${series.field}` : series.topic), series.hidden ? " (hidden from charts)" : "",
    make("div", "note", times(series))));
  if (loss.count > items.length) items.push(make("li", "", `and ${count(loss.count - items.length)} more series`));
  return [make("p", "", make("strong", "", `${count(loss.count)} series ${times(loss)}`), `, at ${brokers}:`), make("ul", "", ...items)];
}

function showQuestion() {
  const {action, counted, heirs} = question, amount = action.amount(counted), losses = counted.statistics ?? [];
  const warning = heirs.length > 0 ? `${describeHeirs(heirs)} ` : "";
  const words = warning + (amount ? `${amount} ${action.effect}` : action.nothing);
  find("removal-choice").hidden = losses.length === 0;
  if (losses.length === 0 || keepsStatistics.checked) {
    tell(keepsStatistics.checked ? `${words} The statistics stay.` : words, Boolean(amount));
    return;
  }
  tell(`${words} ${amount ? "These statistics will also" : "But these statistics will"} be deleted for good, and vanish from all charts:`, true);
  find("removal-series").replaceChildren(...losses.flatMap(describeLoss));
  find("removal-series").hidden = false;
}

async function askToRemove(action, filter) {
  question?.run.abort();
  const mine = question = {action, run: new AbortController()};
  find("removal-name").replaceChildren(...breakable(`${action.title} ${filter === "#" ? "all topics" : filter}?`));
  confirmation.textContent = action.verb;
  keepsStatistics.checked = false;
  find("removal-choice").hidden = true;
  tell("Counting…");
  dialog.showModal();
  try {
    mine.url = `${action.route}/${inPath(filter)}?all=1`;
    mine.counted = await askJson(`${mine.url}&dry-run=1`, {method: "DELETE", wait: WAIT_S, signal: mine.run.signal});
    const renames = action === DELETE ? await fetchRenames() : [];
    const isDeleted = name => fits(filter, splitName(name)[0]);
    mine.heirs = renames.filter(({from}) => isDeleted(from)).flatMap(({from}) => heirsOf(renames, from)).filter(name => !isDeleted(name));
    if (question !== mine) return;
    keepsStatistics.checked = Boolean(mine.heirs.length > 0 && mine.counted.statistics?.length);
    showQuestion();
  } catch (problem) {
    if (question === mine) tell(problem.message);
  }
}

keepsStatistics.addEventListener("change", showQuestion);
confirmation.addEventListener("click", async () => {
  const mine = question, url = keepsStatistics.checked ? `${mine.url}&messages-only=1` : mine.url;
  find("removal-choice").hidden = true;
  tell("Waiting for the broker…");
  find("removal-close").focus();
  const result = await askJson(url, {method: "DELETE", wait: WAIT_S, once: true}).then(mine.action.result, problem => problem.message);
  if (question === mine) tell(result);
  events.dispatchEvent(new Event("removed"));
});
dialog.addEventListener("close", () => dialog.open || question.run.abort());

/** Adds a menu with the three actions to an element. `filter()` returns the topics on which they act. */
export function addActions(element, filter) {
  const menu = make("details", "menu", make("summary", "", "More"), make("div", "",
    button("Search the history", () => { location.hash = hashOf("history", filter()); }),
    button("Clear retained messages…", () => askToRemove(CLEAR, filter())),
    button("Delete messages…", () => askToRemove(DELETE, filter()))));
  for (const removal of menu.querySelectorAll("button + button")) removal.classList.add("changes");
  document.addEventListener("click", event => { menu.open &&= menu.firstChild.contains(event.target); });
  menu.addEventListener("keydown", event => { menu.open &&= event.key !== "Escape"; });
  element.append(menu);
}
