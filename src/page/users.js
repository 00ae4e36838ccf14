// Who may do what; for administrators.

import {ask, userName} from "./broker.js";
import {find, make} from "./words.js";

const body = find("user-list").tBodies[0], note = find("users-note"), warning = find("users-warning");

/** Is this an administrator?  Whoever is not gets no such view. */
export async function mayList() {
  try {
    await (await ask("users", {quiet: true})).text();
    return true;
  } catch {
    return false;
  }
}

/** Removing "anonymous" looks as if it shut strangers out, but it does the opposite. */
const confirmOpening = () => confirm(
  "Remove “anonymous” and open the cluster?\n\n" +
  "Without this user, callers without a login may do everything, even add administrators, at every broker that does not have require-login.\n\n" +
  "To take away its rights instead, run: hearsay user set anonymous --publish '' --subscribe '' --role none");

function removal(user) {
  const button = make("button", "quiet", "Remove");
  button.type = "button";
  button.setAttribute("aria-label", `Remove ${user.name}`);
  button.addEventListener("click", async () => {
    if (user.name === "anonymous") {
      if (!confirmOpening()) return;
    } else if (button.textContent === "Remove") {
      button.textContent = "Really remove?";
      return;
    }
    try {
      await ask(`users/${encodeURIComponent(user.name)}`, {method: "DELETE", once: true});
      await show();
    } catch (problem) {
      note.textContent = problem.message;
    }
  });
  return button;
}

function rowOf(user) {
  const topics = filters => make("td", "topics", filters?.length > 0 ? filters.join(", ") : "nothing");
  const row = make("tr");
  row.append(make("td", "", user.name), make("td", "", user.role && user.role !== "none" ? user.role : "–"), topics(user.publish), topics(user.subscribe), make("td", "", removal(user)));
  return row;
}

/** For a shell. */
const quoted = text => `'${text.replaceAll("'", "'\\''")}'`;

export async function show() {
  const login = userName();
  find("users-command").textContent = `hearsay user add lamp --publish 'lamps/#' --host ${location.origin}${login && ` --user ${quoted(login)}`}`;
  try {
    const {users, anonymous, warnings} = await (await ask("users")).json();
    const told = [...warnings];
    if (anonymous === "all" && told.length === 0) told.push("Whoever reaches this broker may do everything, with or without a login, until there is a user “anonymous”.");
    const byClientId = users.find(user => [...user.publish ?? [], ...user.subscribe ?? []].some(filter => filter.includes("%c")));
    if (byClientId) told.push(`The user “${byClientId.name}” has a filter with %c. A client chooses its own id, so such a user can use these topics of any client id, and read their history. To keep devices apart, give each its own user and write %u.`);
    warning.textContent = told.map(text => text[0].toUpperCase() + text.slice(1)).join("\n");
    warning.hidden = told.length === 0;
    body.replaceChildren(...users.map(rowOf));
    note.textContent = users.length > 0 ? "" : "There are no users yet.";
    find("user-list").tHead.hidden = users.length === 0;
  } catch (problem) {
    note.textContent = problem.message;
  }
}
