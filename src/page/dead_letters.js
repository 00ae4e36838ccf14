// Sends the dead letters of a work group back to it, in the same way as `hearsay work --retry-dead`.
// Both take the letters through the group NAME.dead, which remembers those that have been sent back.

import {ask, askJson, Problem} from "./broker.js";
import {readRange} from "./messages.js";

const NAME_MAX = 59; // for a longer name, the command derives the second group's name with a hash that browsers lack
const WAIT_S = 10; // longer than groups pause for an election

export const deadFilter = name => `$dead/${name}/#`;

/** Returns how many of the newest dead letters have not been sent back. `groups` is the answer of GET /groups. */
export const countWaiting = (name, groups) => groups.find(group => group.group === `${name}.dead`)?.backlog ?? Infinity;

async function publishAgain(name, letter) {
  const {body, body_base64, type, encoding, meta = {}} = letter;
  const topic = `$again/${name}/${meta["dead-topic"] ?? ""}`;
  const line = {topic, body, body_base64, type, encoding, meta: Object.fromEntries(Object.entries(meta).filter(([key]) => !key.startsWith("dead-")))};
  const receipt = await askJson("topics", {method: "POST", headers: {"Content-Type": "application/x-ndjson"}, body: JSON.stringify(line), wait: 30, once: true});
  if (receipt.code) throw new Problem(receipt.status, receipt.code, receipt.detail);
}

/** Calls `onSent` after each letter. It leaves the letters that die meanwhile, or a job that always fails would keep it going for ever. */
export async function sendBack(name, onSent) {
  if (name.length > NAME_MAX) throw new Problem(0, "long_name", `for a name this long, run: hearsay work --group ${name} --retry-dead`);
  const call = async path => {
    const answer = await ask(`groups/${name}.dead${path}`, {method: "POST", wait: 2 * WAIT_S, once: true});
    return answer.status === 204 ? {messages: []} : answer.json();
  };
  const [newest] = (await readRange(deadFilter(name), "limit=1")).messages;
  if (!newest) return;
  await call(`?start=earliest&topic=${encodeURIComponent(deadFilter(name))}`);
  for (let wait = WAIT_S; ;) {
    const [letter] = (await call(`/take?wait=${wait}`)).messages;
    if (!letter) return;
    const lease = `id=${letter.id}&lease_token=${letter.lease_token}`, putBack = () => call(`/later?${lease}&delay=1ms`);
    if (letter.lamport > newest.lamport) return putBack();
    try {
      await publishAgain(name, letter);
    } catch (problem) {
      await putBack();
      throw problem;
    }
    await call(`/done?${lease}`);
    onSent();
    if (letter.id === newest.id) wait = 1;
  }
}
