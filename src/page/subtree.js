// The actions on a subtree: search it, clear its retained messages, or delete its messages.
// Before anything is removed, the broker counts in a dry run, and the user confirms that number.

import {askJson, events, inPath} from "./broker.js";
import {breakable, button, bytes, find, hashOf, make, many} from "./words.js";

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
  effect: "will be deleted at all brokers, together with any that arrive before you confirm. This cannot be undone.",
  nothing: "There are no messages to delete.",
  result: answer => ["Deleted. The brokers now erase the messages from their files.", ...answer.brokers
    .filter(broker => ["unreachable", "unsupported", "damaged"].includes(broker.state))
    .map(broker => `${broker.address} is ${broker.state}, and still has them.`)].join(" "),
};

const dialog = find("removal"), confirmation = find("removal-go");
let question; // {action, url, run}

function tell(words, mayConfirm = false) {
  find("removal-text").textContent = words;
  find("removal-close").textContent = mayConfirm ? "Cancel" : "Close";
  confirmation.hidden = !mayConfirm;
}

async function askToRemove(action, filter) {
  question?.run.abort();
  const mine = question = {action, run: new AbortController()};
  find("removal-name").replaceChildren(...breakable(`${action.title} ${filter === "#" ? "all topics" : filter}?`));
  confirmation.textContent = action.verb;
  tell("Counting…");
  dialog.showModal();
  try {
    mine.url = `${action.route}/${inPath(filter)}?all=1`;
    const amount = action.amount(await askJson(`${mine.url}&dry-run=1`, {method: "DELETE", wait: WAIT_S, signal: mine.run.signal}));
    if (question === mine) tell(amount ? `${amount} ${action.effect}` : action.nothing, Boolean(amount));
  } catch (problem) {
    if (question === mine) tell(problem.message);
  }
}

confirmation.addEventListener("click", async () => {
  const mine = question;
  tell("Waiting for the broker…");
  find("removal-close").focus();
  const result = await askJson(mine.url, {method: "DELETE", wait: WAIT_S, once: true}).then(mine.action.result, problem => problem.message);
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
  document.addEventListener("click", event => { menu.open &&= menu.firstChild.contains(event.target); });
  menu.addEventListener("keydown", event => { menu.open &&= event.key !== "Escape"; });
  element.append(menu);
}
