// Recognizes the templates in Home Assistant's discovery messages. They are programs in Jinja, written by strangers, so
// the web UI never runs one. It compares a template with the few forms that nearly all devices use:
//
//     {{ value_json.a['b'][0] | float | round(1) }}                a field, whose filters are ignored
//     {{ value_json.raw / 10 + 2 }}                                a scale
//     {% if value_json.runs %}ON{% else %}OFF{% endif %}           two states
//     {{ 'OFF' if value_json.rpm == 0 else 'ON' }}                 two states
//     {{ {0: 'cold', 1: 'firing'}[value_json.mode] }}              a table
//
// A form may stand inside {% if 'a' in value_json %} … {% endif %}, which skips the messages that lack its field.
// For any other template, it reports only the fields that the template reads.

import {numberOf} from "./fields.js";

/**
 * @typedef {object} Template
 * @property {string} field the path as GET /series takes it; "" is the whole body
 * @property {boolean} [isRaw] the form is unknown, so the field may need a conversion to match the announced unit
 * @property {{factor: number, offset: number}} [scale]
 * @property {(content: unknown) => string | undefined} [translate] gives the word for the parsed content of the field
 */

const CHARACTERS_MAX = 2000;
const RAW_FIELDS_MAX = 4;

const QUOTED = String.raw`"[^"]*"|'[^']*'`;
const STEP = String.raw`\.get\(\s*(${QUOTED})\s*(?:,[^()]*)?\)|\.(\w+)\b(?!\()|\[\s*(${QUOTED})\s*\]|\[(\d+)\]`;
const STEPS = new RegExp(STEP, "g");
const TOKENS = new RegExp(String.raw`\bvalue_json\b(?:${STEP})*|\bvalue\b|${QUOTED}`, "g");
const GUARD = new RegExp(
  String.raw`^\s*\{%-?\s*if\s+(${QUOTED})\s+in\s+value_json\s*-?%\}([^]*)\{%-?\s*endif\s*-?%\}\s*$`,
);
const IGNORED_FILTERS =
  /\|(?:float|int(?!\([^()]*(?:base|,))|round|default|is_defined|string|truncate|trim)\b(?:\([^()]*\))?/g;

// These patterns match the *shape* of a template, which has @ for the field, $0, $1, … for its texts, and no blanks.
const NUMBER = String.raw`\d+(?:\.\d+)?`;
const LITERAL = String.raw`\$\d+|-?${NUMBER}|\w+`;
const TEST = String.raw`@(?:is true|(?<operator>==|!=|>|<)(?<operand>${LITERAL}))? ?`;
const SCALE = new RegExp(String.raw`^\{\{\(*@(?:([*/])(${NUMBER}))?\)*([-+]${NUMBER})?\)*\}\}$`);
const CHOICES = [
  new RegExp(String.raw`^\{%if${TEST}%\}(?<yes>[\w ]+)\{%else%\}(?<no>[\w ]+)\{%endif%\}$`),
  new RegExp(String.raw`^\{\{(?<yes>\$\d+) if${TEST}else(?<no>\$\d+)\}\}$`),
];
const TABLES = [/^\{\{\{(?<rows>[^{}]*)\}\[@\]\}\}$/, /^\{%set (\w+)=\{(?<rows>[^{}]*)\}%\}\{\{\1\[@\]\}\}$/];

/** @param {string} reference such as value_json['pm2.5'].value */
function pathOf(reference) {
  const steps = [...reference.matchAll(STEPS)].map(([, got, name, quoted, index]) =>
    index ? `[${index}]` : `.${(name ?? (got ?? quoted).slice(1, -1)).replace(/[.[\\]/g, "\\$&")}`,
  );
  return steps.join("").replace(/^\./, "");
}

/** Returns the template without its guard, if that asks for the key that the template reads. @param {string} template */
function withoutGuard(template) {
  const [, key, inside] = GUARD.exec(template) ?? [];
  if (!key) return template;
  const reference = inside.match(TOKENS)?.find(token => token.startsWith("value_json")) ?? "";
  const firstStep = reference.match(STEPS)?.[0] ?? "";
  return pathOf(firstStep) === pathOf(`[${key}]`) ? inside : template;
}

/** @param {string} template */
function takeApart(template) {
  /** @type {Set<string>} */
  const fields = new Set();
  /** @type {string[]} */
  const texts = [];
  const shape = template
    .replace(TOKENS, token => {
      if (/^["']/.test(token)) return `$${texts.push(token.slice(1, -1)) - 1}`;
      fields.add(pathOf(token));
      return "@";
    })
    .replace(/\s+/g, " ")
    .replace(/(?<!\w) | (?!\w)|(?<=\{[%{])-|-(?=[%}]\})/g, "")
    .replace(IGNORED_FILTERS, "")
    .replace(/(?:float|int)?\(@\)/g, "@");
  return {fields: [...fields], texts, shape};
}

/**
 * A chart has numbers where the messages have ON or true, so both spellings count as the same.
 * @param {unknown} content
 * @param {string} literal
 */
function isSame(content, literal) {
  const number = numberOf(literal);
  return String(content) === literal || (number !== undefined && number === numberOf(String(content)));
}

/**
 * @param {unknown} content
 * @param {string | undefined} operator
 * @param {string} operand
 */
function passes(content, operator, operand) {
  if (operator === ">") return Number(content) > Number(operand);
  if (operator === "<") return Number(content) < Number(operand);
  return operator ? isSame(content, operand) === (operator === "==") : Boolean(content);
}

/**
 * @param {string} shape
 * @param {string[]} texts
 * @returns {Omit<Template, "field"> | undefined}
 */
function recognize(shape, texts) {
  const textOf = (literal = "") => (literal.startsWith("$") ? (texts[Number(literal.slice(1))] ?? "") : literal);
  const scale = SCALE.exec(shape);
  if (scale) {
    const [, operator, operand = 1, offset = 0] = scale;
    const factor = operator === "/" ? 1 / Number(operand) : Number(operand);
    if (!(factor > 0 && Number.isFinite(factor + Number(offset)))) return undefined;
    return operator || offset ? {scale: {factor, offset: Number(offset)}} : {};
  }
  const choice = CHOICES.map(form => form.exec(shape)?.groups).find(Boolean);
  if (choice) {
    const {operator, operand, yes, no} = choice;
    return {translate: content => textOf(passes(content, operator, textOf(operand)) ? yes : no)};
  }
  const table = TABLES.map(form => form.exec(shape)?.groups).find(Boolean);
  const rows = table?.rows.split(",").map(row => row.split(":").map(textOf));
  return rows && {translate: content => rows.find(([key]) => isSame(content, key))?.[1]};
}

/**
 * Returns one result for a known form, and for any other form a raw one for each of the first fields that it reads.
 * @param {string} template
 * @returns {Template[]}
 */
export function readTemplate(template) {
  if (template.trim() === "") return [{field: ""}];
  const {fields, texts, shape} = takeApart(withoutGuard(template.slice(0, CHARACTERS_MAX)));
  const form = fields.length === 1 && template.length <= CHARACTERS_MAX ? recognize(shape, texts) : undefined;
  if (form) return [{...form, field: fields[0]}];
  const named = fields.filter(Boolean).slice(0, RAW_FIELDS_MAX);
  return (named.length > 0 ? named : [""]).map(field => ({field, isRaw: true}));
}
