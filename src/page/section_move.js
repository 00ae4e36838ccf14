// Rewrites the options of a section for a device that has been replaced. cli/history/section_move.h does the same for
// one topic or field, without knowing the names and topics of devices.

import {topicsOfDevice} from "./alarm_pace.js";
import {quoted} from "./alarm_rule.js";
import {fits} from "./catalog.js";

/**
 * @typedef {import("./alarm_rule.js").Source} Source
 * @typedef {import("./sections.js").Options} Options
 */

/** Matches value('FIELD'), value_of('TOPIC', 'FIELD') and their kin, or else 'TEXT'. */
const READ = /\b(value|text)(?:_of\s*\(\s*((?:'[^']*')+)|\s*\()[\s,]*((?:'[^']*')*)\s*\)|(?:'[^']*')+/gi;
const EXPRESSIONS = ["when", "until", "message", "body", "query", "changed", "level"];

const unquoted = (literal = "") => literal.slice(1, -1).replaceAll("''", "'");
const filterOf = (/** @type {string} */ line) => line.replace(/^\$alarms\/[^/]+\/(?=[^+#]+$)|\s*->.*/g, "");
/** @type {(text: string, topic: string) => boolean} */
const isWithin = (text, topic) => `${text}/`.startsWith(`${topic}/`);
/** @type {typeof isWithin} */
const matchesLevels = (text, topic) =>
  RegExp(
    `/${text
      .replace(/[$()+.[-^{|}]/g, "\\$&")
      .replace(/[%*]+/g, ".*")
      .replace(/[_?]/g, ".")}/`,
  ).test(`//${topic}/`);

/**
 * Returns the new options, or throws an error that says why there are none.
 * @param {Options} options
 * @param {string} old one topic of the old device
 * @param {(field?: string) => Source | undefined} successorOf a field of that topic, or the whole topic
 * @returns {Options}
 */
export function moveOptions(options, old, successorOf) {
  const moved = {...options};
  const lines = [options.topic].flat();
  const lineFor = (/** @type {string} */ topic) => lines.find(line => fits(filterOf(line), topic));
  const watching = lineFor(old);
  const isAlone = lines.every(line => filterOf(line) === old);
  const whole = successorOf()?.topic ?? old;
  /** @type {Source | undefined} */
  let target;
  /** @type {(field: string | undefined, isOwn: boolean) => Source} */
  const follow = (field, isOwn) => {
    const next =
      successorOf(field) ?? (isOwn && !lines.includes(old) && lineFor(whole) && {topic: old, field: field ?? ""});
    if (!next) throw new Error("it reads a value that the new device lacks");
    if (isOwn && next.topic !== (target ??= next).topic) throw new Error("its values would be at different topics");
    if (isOwn && !isAlone && next.field !== (field ?? ""))
      throw new Error("it reads the same field of other topics, too");
    return next;
  };
  /** @type {(text: string, matches?: typeof isWithin) => void} */
  const checkLeftover = (text, matches) => {
    const subject = text.replace(/^\$alarms\/[^/]+\//, "");
    if ([isWithin, matches].some(test => test?.(subject, old) && !test(subject, whole)))
      throw new Error("it selects the old topic in a way that has to be changed by hand");
  };
  for (const filter of lines.map(filterOf)) if (!fits(filter, old)) checkLeftover(filter, fits);
  for (const name of EXPRESSIONS.filter(one => options[one])) {
    const text = String(options[name]);
    moved[name] = text.replace(READ, (match, read, topic, field) => {
      if (!read) {
        if (watching && text.includes("topic") && match === quoted(old)) return quoted(whole);
        if ((watching || lines.some(line => isWithin(line, "$alarms"))) && /topic|level\(/.test(text))
          checkLeftover(unquoted(match), matchesLevels);
        return match;
      }
      if (topic ? unquoted(topic) !== old : !watching) {
        checkLeftover(unquoted(topic));
        return match;
      }
      const next = follow(unquoted(field), !topic);
      if (!topic && next.field === unquoted(field)) return match;
      return `${read}${topic ? "_of" : ""}(${[topic && next.topic, next.field].filter(Boolean).map(quoted).join(", ")})`;
    });
  }
  if (lines.some(line => line.split("->")[1]?.trim() === old)) throw new Error("it publishes to the old topic");
  if (options.device) moved.device = [options.device].flat().map(topic => (topic === old ? whole : topic));
  const devices = [moved.device ?? []].flat();
  if (!watching) {
    for (const filter of devices) checkLeftover(filter);
    return moved;
  }
  if (options.field) moved.field = follow(String(options.field), true).field;
  const next = target ?? follow(undefined, true);
  if (options.device && isAlone && next.topic !== old) moved.device = topicsOfDevice(next);
  moved.topic = lines.map(line =>
    filterOf(line) === old
      ? line.replace(/^(\$alarms\/[^/]+\/)?.*?(?=\s*->|$)/, (_, start = "") => start + next.topic)
      : line,
  );
  if (moved.topic.some(line => fits(filterOf(line), next.topic))) return moved;
  if (watching.includes("->")) throw new Error("its filter does not match the new device");
  if (devices.some(filter => fits(filter, old))) moved.device = [...devices, next.topic];
  return {...moved, topic: [...lines, next.topic]};
}
