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
  for (const name of EXPRESSIONS.filter(one => options[one])) {
    const text = String(options[name]);
    moved[name] = text.replace(READ, (match, read, topic, field) => {
      if (topic ? unquoted(topic) !== old : !watching) return match;
      if (!read) {
        const [isOldLevel, isNewLevel] = [old, whole].map(one => one.split("/").includes(unquoted(match)));
        if (text.includes("level(") && isOldLevel && !isNewLevel)
          throw new Error("it recognises the old topic by one of its levels");
        return text.includes("topic") && match === quoted(old) ? quoted(whole) : match;
      }
      const next = follow(unquoted(field), !topic);
      if (!topic && next.field === unquoted(field)) return match;
      return `${read}${topic ? "_of" : ""}(${[topic && next.topic, next.field].filter(Boolean).map(quoted).join(", ")})`;
    });
  }
  if (lines.some(line => line.split("->")[1]?.trim() === old)) throw new Error("it publishes to the old topic");
  if (options.device) moved.device = [options.device].flat().map(topic => (topic === old ? whole : topic));
  if (!watching) return moved;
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
  return {...moved, topic: [...lines, next.topic]};
}
