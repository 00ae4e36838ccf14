// The dialog that pins a value or a chart to a board, or changes the name and unit of an item.

import {changeBoard, isBoardName, listBoards, ownBoard} from "./board_store.js";
import {titleOf} from "./chart.js";
import {quantityOf} from "./readings.js";
import {find, hashOf, link, visible} from "./words.js";

const NEW_BOARD = "/"; // no board can have this name
const TOAST_MS = 6000;

const dialog = find("pin"), [name, unit, board, newBoard] = ["name", "unit", "board", "new"].map(id => find(`pin-${id}`));
let save, lastBoard, toastTimer;

function paint() {
  newBoard.required = !board.parentElement.hidden && board.value === NEW_BOARD;
  newBoard.parentElement.hidden = !newBoard.required;
  newBoard.setCustomValidity(newBoard.required && !isBoardName(newBoard.value.trim()) ? "Write a name without /, + or #." : "");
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

async function pin(title, item) {
  const names = await listBoards().catch(() => []), own = ownBoard(names);
  board.replaceChildren(...[...new Set([own, ...names])].map(one => new Option(one === own ? `${one} (shown on the overview)` : one, one)), new Option("A new board…", NEW_BOARD));
  board.value = names.includes(lastBoard) ? lastBoard : own;
  board.parentElement.hidden = false;
  open(title, item, async labels => {
    lastBoard = board.value === NEW_BOARD ? newBoard.value.trim() : board.value;
    await changeBoard(lastBoard, items => [...items, {...item, ...labels}]);
    find("toast").replaceChildren("Pinned to ", link(hashOf("boards", lastBoard), visible(lastBoard)));
    clearTimeout(toastTimer);
    toastTimer = setTimeout(() => find("toast").replaceChildren(), TOAST_MS);
  });
}

/** Suggests a name such as "Temperature, room 3": the quantity, and the level that most likely names the device. */
function suggestName(sources) {
  const levels = sources[0].topic.split("/"), device = levels[1] ?? levels[0], title = titleOf(sources);
  const isOneDevice = sources.every(one => one.topic === sources[0].topic) && !/[+#]/.test(device) && !title.toLowerCase().includes(device.toLowerCase());
  return (isOneDevice ? `${title}, ${device}` : title).slice(0, name.maxLength).toWellFormed();
}

export const pinValue = (topic, field) => pin("Pin this value", {name: suggestName([{topic, field}]), unit: quantityOf(topic, field).unit.trim(), topic, field});
export const pinChart = (sources, range) => pin("Pin this chart", {name: suggestName(sources), series: sources, ...range});

/** `onSave` gets {name, unit}. */
export function editLabels(item, onSave) {
  board.parentElement.hidden = true;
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
