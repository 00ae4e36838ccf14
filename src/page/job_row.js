// The row of one job in a table. It lasts as long as the job is listed, so a refresh keeps its tick and its open body.

import {openWhole, previewOf, shorten, summaryOf} from "./body.js";
import {age, breakable, button, count, dateAndTime, duration, fill, hashOf, link, make, now} from "./words.js";
import {twoLines, visible} from "./words.js";

/**
 * @typedef {import("./jobs.js").Job} Job
 * @typedef {(verb: "cancel" | "retry" | "discard", jobs: Job[]) => void} OnChange
 */

const SUMMARY_MAX = 200;

/** @type {Record<string, [string, "cancel" | "retry" | "discard"][]>} the buttons for each state */
const BUTTONS = {
  waiting: [["Cancel…", "cancel"]],
  leased: [["Cancel…", "cancel"]],
  retrying: [
    ["Retry now", "retry"],
    ["Cancel…", "cancel"],
  ],
  dead: [
    ["Retry", "retry"],
    ["Discard…", "discard"],
  ],
};

/** @type {(group: string, id: string, text: string) => HTMLElement} */
const linkToJob = (group, id, text) => link(hashOf("groups", group, [["find", id]]), text);

/**
 * @param {string} group
 * @param {Job} job
 */
function describeState(group, {state, time, leased_at: leasedAt, next_attempt: next, failed_at: death, new_id: newId}) {
  const dueS = (Date.parse(next ?? "") - now()) / 1000;
  switch (state) {
    case "waiting":
      return twoLines("waiting", `published ${age(time)} ago`);
    case "leased":
      return twoLines("in progress", leasedAt && `for ${age(leasedAt)}`);
    case "retrying":
      return twoLines("retrying", dueS >= 1 ? `next attempt in ${duration(dueS)}` : "next attempt is due");
    case "dead":
      return twoLines(make("span", "failing", death ? `died ${age(death)} ago` : "dead"), "awaiting a decision");
    case "retried":
      return twoLines(make("span", "online", "retried"), newId && linkToJob(group, newId, "Show the new job"));
    default:
      return twoLines(state === "gone" ? "no longer in the log" : state);
  }
}

/**
 * @param {string} group
 * @param {Job} job
 */
function foldedBody(group, job) {
  // A dead letter may outlive the message of its job.
  const message = shorten({...job, id: job.letter_id ?? job.id, wholeBytes: job.whole_bytes});
  const summary = visible(summaryOf(message).slice(0, SUMMARY_MAX)).trim() || "(blank)";
  const fold = make("details", "", make("summary", "", summary));
  const addContent = () => {
    const meta = Object.entries(job.meta ?? {}).map(([name, value]) => `${name}: ${value}`);
    fold.append(
      make("div", "value", ...previewOf(message, undefined, () => [])),
      ...[`Published ${dateAndTime(job.time)}`, ...meta].map(line => make("p", "note", visible(line))),
      make("p", "note", job.retry_of ? linkToJob(group, job.retry_of, `A retry of ${job.retry_of}`) : ""),
      button("Full message", () => openWhole(message)),
    );
  };
  fold.addEventListener("toggle", addContent, {once: true});
  return fold;
}

export class JobRow {
  /** @type {HTMLTableRowElement} */
  element = make("tr");
  /** @type {HTMLInputElement} */
  tick = Object.assign(make("input"), {type: "checkbox"});

  /**
   * @param {string} group
   * @param {Job} job
   * @param {HTMLTableElement} table its headings choose the cells
   * @param {OnChange} [onChange] without it, the row has no controls
   */
  constructor(group, job, table, onChange) {
    this.group = group;
    this.job = job;
    this.table = table;
    this.onChange = onChange;
    this.fold = foldedBody(group, job);
    this.tick.ariaLabel = `Select ${job.id}`;
    const name = twoLines(make("code", "", job.id), make("span", "topics", ...breakable(visible(job.topic))));
    for (const heading of table.querySelectorAll("th")) {
      const column = heading.textContent?.trim();
      const cell = this.element.insertCell();
      cell.dataset.column = column;
      if (column === "Job") cell.append(make("div", "job", this.tick, name));
      if (column === "Message") cell.append(this.fold);
    }
  }

  /** Whether the user is working with this row, so that it should stay even if its job leaves the list. */
  get isInUse() {
    return this.tick.checked || this.fold.open || this.job.state === "retried";
  }

  /** @param {Job} job */
  show(job) {
    this.job = job;
    const {onChange} = this;
    const buttons = (onChange ? (BUTTONS[job.state] ?? []) : []).map(([text, verb]) =>
      button(text, () => onChange?.(verb, [this.job]), `${text} ${job.id}`),
    );
    /** @type {Record<string, HTMLElement>} */
    const cells = {
      State: describeState(this.group, job),
      Attempts: twoLines(job.attempt ? count(job.attempt) : "–"),
      Worker: twoLines(visible(job.worker ?? "–"), job.broker && `at ${job.broker}`),
      Reason: twoLines(visible(job.reason || "–"), job.failed_at && dateAndTime(job.failed_at)),
      Actions: make("span", "actions", ...buttons),
    };
    for (const cell of this.element.cells) {
      const content = cells[cell.dataset.column ?? ""];
      if (!content) continue;
      fill(cell, [content]);
      cell.classList.toggle("blank", ["", "–"].includes(content.textContent ?? ""));
    }
    this.tick.hidden = !onChange || job.state !== "dead";
    this.tick.checked &&= !this.tick.hidden;
  }
}
