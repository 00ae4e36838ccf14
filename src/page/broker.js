// Requests to the cluster.  They go to the broker that served this page; when that one does not answer, to
// another member, and stay there.  A cursor is valid at all of them.
// The login goes into a header, never into an URL.  It lives as long as this tab, unless the user ticks "stay".

import {fromBase64, pause, setClock, toBase64} from "./words.js";

const HOME = new URL("..", import.meta.url).href;
const ANSWER_MS = 5000, RETRY_MS = 1000;
// A proxy may serve several clusters at one origin, each below its own path.
const KEY = `hearsay-login${new URL(HOME).pathname.slice(0, -1)}`;

export const events = new EventTarget(); // moved, lost, found, login, removed
let at = HOME, members = [], lost = false;
let login = null;
try {
  login = sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY);
} catch { /* a browser may deny storage to a frame of another site */ }
const running = new Set();

/** What a broker refused, in its own words. */
export class Problem extends Error {
  constructor(status, code, detail) {
    super(detail);
    Object.assign(this, {status, code});
  }
}

const tell = name => events.dispatchEvent(new Event(name));
export const isHome = () => at === HOME;
/** Returns the host and port that the requests go to now. */
export const currentHost = () => new URL(at).host;
export const isLost = () => lost;
export const isSignedIn = () => login !== null;
export const urlOf = member => `${location.protocol}//${nameOf(member)}/`;
/** As its operator wrote it. */
export const nameOf = member => {
  const host = member.host || member.address.slice(0, member.address.lastIndexOf(":"));
  return (host.includes(":") && !host.startsWith("[") ? `[${host}]` : host) + member.address.slice(member.address.lastIndexOf(":"));
};

/** Where to go when this broker is down. */
export function knows(cluster) {
  members = cluster.members.filter(m => !m.self).sort((a, b) => b.reachable - a.reachable).map(urlOf);
  if (isHome()) return;
  members = members.filter(url => url !== at);
}

async function problemOf(answer) {
  let said = {};
  try {
    said = await answer.json();
  } catch { /* a proxy's own words are no help */ }
  const fallback = answer.status === 401 ? "The proxy in front of the broker requires a login. Reload the page." : `The broker answered with status ${answer.status}.`;
  return new Problem(answer.status, said.code, said.detail ?? fallback);
}

/** One try.  A broker that accepts connections may stand still, so there is a time for the answer. */
async function send(url, {wait = 0, signal, headers, ...options} = {}) {
  signal?.throwIfAborted();
  const request = {url, end: new AbortController()};
  const stop = () => request.end.abort();
  const timer = setTimeout(stop, wait * 1000 + ANSWER_MS);
  signal?.addEventListener("abort", stop);
  running.add(request);
  try {
    // A proxy may need its cookie. With cookies, a browser would answer 401 with its own dialog, which the header prevents.
    return await fetch(url, {
      ...options, signal: request.end.signal, credentials: "same-origin", cache: "no-store",
      headers: {...headers, ...url.startsWith(HOME) && {"Hearsay-Login-Form": "1"}, ...login && {Authorization: login}},
    });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", stop);
    running.delete(request);
  }
}

/** Another member that answers is the one to ask from now on. */
async function move(from) {
  if (at !== from) return; // somebody else has
  for (const url of [HOME, ...members]) {
    if (url === from) continue;
    try {
      await (await send(url + "healthz")).text();
    } catch {
      continue;
    }
    if (at !== from) return;
    at = url;
    for (const request of running) if (request.url.startsWith(from)) request.end.abort();
    tell("moved");
    return;
  }
}

/**
 * The answer of a broker, after as many tries as it takes; a refusal is thrown as a Problem.
 * wait: seconds that the broker may take besides.  once: it may have been carried out, so do not repeat it.
 */
export async function ask(path, {once = false, ...options} = {}) {
  for (;;) {
    const from = at;
    let answer;
    try {
      answer = await send(from + path, options);
    } catch (error) {
      if (options.signal?.aborted) throw error;
      if (at === from) await move(from);
      if (once) throw new Problem(0, "no_answer", "The broker did not answer. It may have carried out the request: check that before you repeat it.");
      if (at !== from) continue;
      if (!lost) tell("lost");
      lost = true;
      await pause(RETRY_MS);
      continue;
    }
    if (lost) tell("found");
    lost = false;
    if (answer.ok || answer.status === 304) return answer;
    const problem = await problemOf(answer);
    if (problem.code === "stopping" && !once) {
      await pause(RETRY_MS);
      await move(from);
      continue;
    }
    if (answer.status === 401) tell("login");
    if (answer.status === 401 && path !== "rights") learnRights(); // the views then stop asking
    throw problem;
  }
}

export const askJson = async (path, options) => (await ask(path, options)).json();

const NO_RIGHTS = {user: "", read: false, statistics: false, points: false, monitor: false, viewer: false, restricted: false, admin: false};
/** The answer of GET /rights. The views make no request that these rights forbid, because the broker would list it as a refusal. */
export const rights = {...NO_RIGHTS};

/** Returns whether lists of topics are worth asking for. A user may have the right to read only topics below "$". */
export const mayList = () => rights.read || rights.user !== "";

/** Returns whether the user is known to have the right to every topic. */
export const seesAll = () => (rights.admin || rights.viewer) && !rights.restricted;

/** Fills `rights`. If the broker refuses the question, as it does for a saved login that no longer works, the user has none. */
export async function learnRights() {
  const used = login;
  try {
    const answer = await ask("rights");
    if (isHome()) setClock(answer.headers.get("Date"));
    Object.assign(rights, await answer.json());
  } catch (problem) {
    if (!(problem.status < 500)) await pause(RETRY_MS).then(learnRights);
    else if (problem.status !== 404 && used === login) Object.assign(rights, NO_RIGHTS); // a broker of an older release answers 404
  }
}

/** Encodes a topic, filter or name for a path. Browsers and proxies would rewrite "a/../b" and "a//b", so these get %2F. */
export function inPath(text) {
  if (text === "." || text === "..") throw new Problem(400, "bad_topic", `A browser cannot ask for “${text}”. Use the hearsay command.`);
  const levels = text.split("/");
  return levels.map(encodeURIComponent).join(levels.some(level => /^\.{0,2}$/.test(level)) ? "%2F" : "/");
}

/** Runs `task(signal)`, and shows its failure in `note`. It starts the task again unless the broker has refused it for good. */
export async function keepTrying(task, signal, note) {
  while (!signal.aborted) {
    try {
      return await task(signal);
    } catch (problem) {
      if (signal.aborted) return;
      note.textContent = problem.message;
      if (problem.status && ![404, 414, 431, 502, 503, 504].includes(problem.status)) return;
      await pause(RETRY_MS);
    }
  }
}

/** Of one certain broker, or null. */
export async function askMember(member, path) {
  try {
    const answer = await send(urlOf(member) + path);
    return answer.ok ? await answer.json() : null;
  } catch {
    return null;
  }
}

const basic = (user, secret) => `Basic ${toBase64(new TextEncoder().encode(`${user}:${secret}`))}`;

/** Who is signed in; "" for a secret alone, or nobody. */
export function userName() {
  if (!login?.startsWith("Basic ")) return "";
  const text = new TextDecoder().decode(fromBase64(login.slice(6)));
  return text.slice(0, text.indexOf(":"));
}

/** Without a user: a secret that `hearsay user` made.  A Problem says that it is wrong. */
export async function signIn(user, secret, stays) {
  const before = login;
  login = user ? basic(user, secret) : `Bearer ${secret}`;
  const answer = await send(at + "rights");
  if (answer.status === 401) {
    login = before;
    throw await problemOf(answer);
  }
  (stays ? localStorage : sessionStorage).setItem(KEY, login);
}

/** Keeps an administrator signed in who has changed their own secret. */
export function replaceLogin(user, secret) {
  login = basic(user, secret);
  (sessionStorage.getItem(KEY) ? sessionStorage : localStorage).setItem(KEY, login);
  return learnRights();
}

export function signOut() {
  login = null;
  sessionStorage.removeItem(KEY);
  localStorage.removeItem(KEY);
}
