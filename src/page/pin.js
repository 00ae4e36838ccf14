// The dialog that pins a value or a chart to a board, or changes the name and unit of an item.

import {changeBoard, isBoardName, listBoards, ownBoard} from "./board_store.js";
import {isFilter} from "./catalog.js";
import {suggestName} from "./chart.js";
import {meaningOf} from "./directory.js";
import {unitOf} from "./readings.js";
import {find, hashOf, link, visible} from "./words.js";

const NEW_BOARD = "/"; // no board can have this name
const TOAST_MS = 10000;

const dialog = find("pin"), [name, unit, form, board, newBoard] = ["name", "unit", "form", "board", "new"].map(id => find(`pin-${id}`));
let save, lastBoard, toastTimer;

function paint() {
  newBoard.required = !board.parentElement.hidden && board.value === NEW_BOARD;
  newBoard.parentElement.hidden = !newBoard.required;
  newBoard.setCustomValidity(newBoard.required && !isBoardName(newBoard.value.trim()) ? "Enter a name without /, + or #." : "");
}

function open(title, item, onSave) {
  save = onSave;
  find("pin-title").textContent = title;
  find("pin-problem").textContent = newBoard.value = "";
  [name.value, unit.value] = [item.name ?? "", item.unit ?? ""];
  paint();
  dialog.showModal();
  name.select();
}

/** Shows a short message at the bottom of the window. */
export function toast(...parts) {
  find("toast").replaceChildren(...parts);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => find("toast").replaceChildren(), TOAST_MS);
}

/** A single series may be pinned in either form. `shape` is the one that the dialog suggests. */
async function pin(shape, sources, range, hasUnit = true) {
  const names = await listBoards().catch(() => []), own = ownBoard(names), [{topic, field}] = sources, isSingle = sources.length === 1 && !isFilter(topic);
  board.replaceChildren(...[...new Set([own, ...names])].map(one => new Option(one === own ? `${one} (shown on the overview)` : one, one)), new Option("A new board…", NEW_BOARD));
  board.value = names.includes(lastBoard) ? lastBoard : own;
  board.parentElement.hidden = false;
  form.value = shape;
  form.parentElement.hidden = !isSingle || !range;
  const suggested = {name: suggestName(sources), unit: isSingle && hasUnit ? unitOf(topic, field).trim() : ""};
  open("Pin to a board", suggested, async labels => {
    // A tile without labels of its own follows the device when its owner renames it.
    if (isSingle && meaningOf(topic, field)) for (const key of ["name", "unit"]) if (labels[key] === suggested[key]) delete labels[key];
    lastBoard = board.value === NEW_BOARD ? newBoard.value.trim() : board.value;
    await changeBoard(lastBoard, items => [...items, {...labels, ...form.value === "value" ? {topic, field} : {series: sources, ...range}}]);
    toast("Pinned to ", link(hashOf("boards", lastBoard), visible(lastBoard)));
  });
}

export const pinValue = (topic, field, hasUnit) => pin("value", [{topic, field}], undefined, hasUnit);
export const pinChart = (sources, range) => pin("chart", sources, range);

/** `onSave` gets {name, unit}. */
export function editLabels(item, onSave) {
  board.parentElement.hidden = form.parentElement.hidden = true;
  open("Change the name and unit", item, onSave);
}

dialog.addEventListener("input", paint);
dialog.querySelector("form").addEventListener("submit", async event => {
  event.preventDefault();
  find("pin-save").disabled = true;
  try {
    await save({name: name.value.trim(), unit: unit.value.trim()});
    dialog.close();
  } catch (problem) {
    find("pin-problem").textContent = `The board was not saved. ${problem.message}`;
  }
  find("pin-save").disabled = false;
});
