// The services to which a phone can post. Their options extend the recipes of docs/reference/HOOKS.md.

/**
 * @typedef {import("./sections.js").Options} Options
 * @typedef {object} Service
 * @property {string} help
 * @property {string} example
 * @property {(url: string, link: string) => Options} options `link` is an expression for the address that a tap opens
 */

const TITLE = "ifnull(text('title'), text('alarm'))";
const IS_ON = "text('state') = 'on'";
const IS_LOUD = `${IS_ON} OR text('fired') IS NOT NULL`;
const DISCORD_NO_PREVIEW = 4;
const DISCORD_SILENT = 4096;

/** @param {string} link */
const chatText = link => [`iif(${IS_ON}, '🚨 ', '✅ ') || ${TITLE}`, "text('message')", link].join(" || char(10) || ");

/** @type {Record<string, Service>} */
export const SERVICES = {
  ntfy: {
    help: "Install the ntfy app, and subscribe to a topic that nobody can guess. Enter your server and that topic here.",
    example: "ntfy.sh/your-secret-topic",
    options: (url, link) => ({
      url,
      body: "text('message')",
      query: `json_object('title', ${TITLE}, 'click', ${link}, 'priority', iif(${IS_LOUD}, 'high', 'low'))`,
    }),
  },
  slack: {
    help: "Add an incoming webhook to a channel, and paste its address here.",
    example: "hooks.slack.com/services/…",
    options: (url, link) => ({
      url,
      body: `json_object('text', replace(replace(replace(${chatText(link)}, '&', '&amp;'), '<', '&lt;'), '>', '&gt;'))`,
    }),
  },
  discord: {
    help: "Add a webhook in the settings of a channel, and paste its address here.",
    example: "discord.com/api/webhooks/…",
    options: (url, link) => ({
      url: url.replace("/api/webhooks/", "/api/v10/webhooks/") + (url.includes("?") ? "" : "?wait=true"),
      body:
        `json_object('content', substr(${chatText(link)}, 1, 2000), 'allowed_mentions', json_object('parse', json_array()), ` +
        `'flags', iif(${IS_LOUD}, ${DISCORD_NO_PREVIEW}, ${DISCORD_NO_PREVIEW + DISCORD_SILENT}))`,
    }),
  },
  json: {
    help: "The broker posts the changes of alarms as JSON to this address, such as that of a webhook trigger.",
    example: "http://…:8123/api/webhook/…",
    options: url => ({url, "content-type": "auto"}),
  },
};

/** The options that a service decides. */
export const SERVICE_OPTIONS = ["url", "body", "query", "content-type"];

/**
 * @param {string} service
 * @param {string} address as the user has typed it
 * @param {string} fallbackLink for alarms without a `link`
 */
export const optionsOfService = (service, address, fallbackLink) =>
  SERVICES[service].options(
    address.replace(/^(?![a-z]+:\/\/)/i, "https://"),
    `ifnull(text('link'), '${fallbackLink.replaceAll("'", "''")}')`,
  );

/**
 * Guesses the service of a saved phone. The broker shows only the host of its URL, and hides its body.
 * @param {Options} options
 */
export const serviceOf = ({url, body}) =>
  body ? (/\b(slack|discord)(app)?\.com\b/.exec(String(url))?.[1] ?? "ntfy") : "json";

/**
 * Returns the nearest options that release 0.4.0 knows.
 * @param {string} service
 * @param {Options} options
 * @returns {Options}
 */
export function forOlderBrokers(service, options) {
  const plain = {...options, merge: "", query: ""};
  const url = options.url.includes("?") ? options.url : `${options.url}?title={2}`;
  return service === "ntfy" ? {...plain, url, header: ["Priority: high", ...options.header]} : plain;
}
