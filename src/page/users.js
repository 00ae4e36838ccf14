// Who may do what; for administrators.

import {ask, inPath, rights, userName} from "./broker.js";
import {editUser} from "./user_form.js";
import {breakable, button, fillTable, find, make} from "./words.js";

const LOGINS = {none: "no secret", generated: "secret", password: "password"};

const note = find("users-note"), warning = find("users-warning");
let listed = [];

/** Removing "anonymous" looks as if it shut strangers out, but it does the opposite. */
const confirmOpening = () => confirm(
  "Remove “anonymous” and open the cluster?\n\n" +
  "Without this user, callers without a login may do everything, even add administrators, at every broker that does not have require-login.\n\n" +
  "To take away its rights instead, run: hearsay user set anonymous --publish '' --subscribe '' --role none");

function removal(user) {
  const element = button("Remove", async () => {
    if (user.name === "anonymous") {
      if (!confirmOpening()) return;
    } else if (element.textContent === "Remove") {
      element.textContent = "Really remove?";
      return;
    }
    try {
      await ask(`users/${inPath(user.name)}`, {method: "DELETE", once: true});
      await show();
    } catch (problem) {
      note.textContent = problem.message;
    }
  }, `Remove ${user.name}`);
  return element;
}

/** The rights are those of the user's filters and role together. */
function cellsOf(user) {
  const allowed = (filters, denied = [], ...more) => {
    const lines = user.role === "admin" ? ["everything"] : [...filters, ...more, ...denied.map(filter => `never ${filter}`)];
    return make("span", "topics", ...breakable(lines.join("\n") || "nothing"));
  };
  const monitored = {monitor: ["$SYS/#", "cluster, clients, metrics"], viewer: ["everything"]}[user.role] ?? [];
  return [user.name, user.role || "–", allowed(user.publish, user.deny_publish), allowed(user.subscribe, user.deny_subscribe, ...monitored),
    LOGINS[user.secret] ?? "–",
    make("span", "actions", button("Change", () => editUser(user, listed, show), `Change ${user.name}`), removal(user))];
}

find("user-add").addEventListener("click", () => editUser(undefined, listed, show));
find("viewer-add").addEventListener("click", () => editUser(undefined, listed, show, "viewer"));

/** A generated secret does not stay on the page. */
export function hide() {
  find("users-said").replaceChildren();
}

/** For a shell. */
const quoted = text => `'${text.replaceAll("'", "'\\''")}'`;

export async function show() {
  const login = userName();
  find("users-command").textContent = `hearsay user add lamp --publish 'lamps/#' --host ${location.origin}${login && ` --user ${quoted(login)}`}`;
  find("user-add").hidden = find("viewer-add").hidden = !rights.admin;
  try {
    if (!rights.admin) throw new Error("Only administrators may see the users.");
    const {users, anonymous, warnings} = await (await ask("users")).json();
    const told = [...warnings];
    if (anonymous === "all") told.push("Anyone who can reach this broker may do everything, with or without a login, until there is a user “anonymous”.");
    const byClientId = users.find(user => [...user.publish ?? [], ...user.subscribe ?? []].some(filter => filter.includes("%c")));
    if (byClientId) told.push(`The user “${byClientId.name}” has a filter with %c. A client chooses its own id, so such a user can use these topics of any client id, and read their history. To keep devices apart, give each its own user and write %u.`);
    warning.textContent = told.map(text => text[0].toUpperCase() + text.slice(1).replace(/[^.]$/, "$&.")).join("\n");
    warning.hidden = told.length === 0;
    listed = users;
    fillTable(find("user-list"), users.map(cellsOf), users);
    note.textContent = users.length > 0 ? "" : "There are no users yet.";
  } catch (problem) {
    note.textContent = problem.message;
  }
}
