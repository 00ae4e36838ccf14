// The dialog in which an administrator adds or changes a user.

import {askJson, inPath, replaceLogin, userName} from "./broker.js";
import {canHashPasswords, generateSecret, hashPassword} from "./secrets.js";
import {button, find, make} from "./words.js";

const dialog = find("user"), form = dialog.querySelector("form");
const [name, role, login, password] = ["name", "role", "login", "password"].map(id => find(`user-${id}`));
let edited, allUsers, onSaved; // `edited` is undefined for a new user

const filtersIn = id => find(id).value.split("\n").filter(line => line.trim() !== "");
const allowedIn = id => role.value === "viewer" ? [] : filtersIn(id);
const deniedIn = id => role.value === "admin" ? [] : filtersIn(id);
const isAnonymous = () => name.value === "anonymous";

function paint() {
  find("user-filters").hidden = role.value === "admin";
  for (const id of ["user-publish", "user-subscribe", "user-deny-publish"]) find(id).parentElement.hidden = role.value === "viewer";
  login.parentElement.hidden = isAnonymous();
  password.required = !isAnonymous() && login.value === "password";
  password.parentElement.hidden = !password.required;
}

/** Asks before a change that opens the cluster, or that leaves nobody who can administer it from this page. */
function confirmRisk() {
  if (role.value === "admin") return !isAnonymous() || confirm("Let callers without a login do everything, even add administrators?");
  const hasOtherAdmin = allUsers.some(user => user.role === "admin" && user.name !== name.value);
  if (hasOtherAdmin || !(isAnonymous() || edited?.role === "admin")) return true;
  return confirm("After this change, no user is an administrator. You may then need “hearsay user --data” on a broker's machine to change users. Save anyway?");
}

/** Copies the secret that stands before the button. Without HTTPS, browsers offer only the older command for that. */
function copyButton() {
  const element = button("Copy", async () => {
    getSelection().selectAllChildren(element.previousSibling);
    const isCopied = await navigator.clipboard?.writeText(element.previousSibling.textContent).then(() => true, () => false) || document.execCommand("copy");
    element.textContent = isCopied ? "Copied" : "Press Ctrl+C to copy";
  });
  return element;
}

async function save() {
  const user = name.value, kind = isAnonymous() ? "keep" : login.value;
  const {secret, hash} = kind === "generate" ? generateSecret() : kind === "password" ? await hashPassword(password.value) : {};
  // Only changed members are sent, so that this form does not undo what another administrator has changed meanwhile.
  const changes = Object.entries({role: role.value, publish: allowedIn("user-publish"), subscribe: allowedIn("user-subscribe"),
    deny_publish: deniedIn("user-deny-publish"), deny_subscribe: deniedIn("user-deny-subscribe")})
    .filter(([member, value]) => JSON.stringify(value) !== JSON.stringify(edited?.[member] ?? []));
  const tell = words => find("users-said").replaceChildren(words,
    ...kind === "generate" ? [" Copy the secret now, because it is not shown again: ", make("code", "secret", secret), copyButton()] : []);
  try {
    if (hash || changes.length > 0)
      await askJson(`users/${inPath(user)}`, {method: "POST", body: JSON.stringify({add: !edited, hash, ...Object.fromEntries(changes)}), wait: 15, once: true});
    tell(`Saved “${user}”.`);
    if (secret && userName() === user) await replaceLogin(user, secret);
  } catch (problem) {
    if (problem.code !== "no_answer") throw problem;
    tell(`The broker did not answer, but it may have saved “${user}”.`);
  }
}

form.addEventListener("input", paint);
form.addEventListener("submit", async event => {
  event.preventDefault();
  if (!confirmRisk()) return;
  find("user-save").disabled = true;
  try {
    await save();
    password.value = "";
    dialog.close();
    onSaved();
  } catch (problem) {
    find("user-problem").textContent = problem.code === "exists" ? "A user with this name already exists. Choose another name, or change that user." : problem.message;
  }
  find("user-save").disabled = false;
});

export function editUser(user, users, afterSaving, newRole = "") {
  [edited, allUsers, onSaved] = [user, users, afterSaving];
  form.reset();
  find("user-title").textContent = user ? "Change a user" : "Add a user";
  find("user-problem").textContent = "";
  name.value = user?.name ?? "";
  name.readOnly = Boolean(user);
  role.value = user?.role ?? newRole;
  find("user-publish").value = user?.publish.join("\n") ?? "";
  find("user-subscribe").value = user?.subscribe.join("\n") ?? "";
  find("user-deny-publish").value = user?.deny_publish?.join("\n") ?? "";
  find("user-deny-subscribe").value = user?.deny_subscribe?.join("\n") ?? "";
  const [keep, , typed] = login.options;
  keep.textContent = user ? "Keep unchanged" : "Only with a client certificate";
  typed.disabled = !canHashPasswords;
  typed.textContent = canHashPasswords ? "Set a password" : "Set a password (needs HTTPS)";
  login.value = user ? "keep" : "generate";
  paint();
  dialog.showModal();
}
