// The view Boards: #boards/NAME shows one, `since` and `until` give all its charts one range, and `wall=1` replaces the controls by the troubles of the house.

import {showAllTroubles} from "./attention.js";
import {Board} from "./board.js";
import {isBoardName, listBoards, ownBoard, removeBoard} from "./board_store.js";
import {events, mayList} from "./broker.js";
import {asChanges, isSameRange, RangePicker, rangeIn} from "./ranges.js";
import {layOut} from "./tiling.js";
import {changed, fill, find, hashOf, link, visible} from "./words.js";

const WALL_DEVICES_MAX = 6;

const view = find("boards"), edit = find("board-edit"), note = find("board-note");
let board, name, range, parameters;
let serial = 0; // of the newest call of show() or hide()

// A second click on the chosen range gives each chart its own range back.
const picker = new RangePicker(next => {
  location.hash = hashOf("boards", name, changed(parameters, asChanges(range && isSameRange(next, range) ? {} : next)));
});
find("board-range").append(picker.element);

function setEditing(isEditing) {
  view.classList.toggle("editing", isEditing);
  edit.textContent = isEditing ? "Done" : "Edit";
  find("board-remove").hidden = !isEditing;
}

function onItems(count) {
  note.hidden = count > 0;
  find("board-actions").hidden = count === undefined;
  find("board-range").hidden = !board.tiles.some(tile => tile.chart);
}

async function paintTabs() {
  const names = await listBoards().catch(() => []);
  fill(find("board-tabs"), names.length < 2 && names[0] === name ? [] : names.map(one => Object.assign(link(hashOf("boards", one), visible(one)), {ariaCurrent: one === name ? "page" : null})));
}

function paintTroubles() {
  if (document.body.classList.contains("wall")) showAllTroubles(find("wall-troubles"), WALL_DEVICES_MAX);
  else find("wall-troubles").replaceChildren();
  if (board) layOut(board.grid);
}

events.addEventListener("attention", paintTroubles);
edit.addEventListener("click", () => setEditing(!view.classList.contains("editing")));
find("board-remove").addEventListener("click", async () => {
  if (!confirm(`Delete the board “${name}”? Its readings are kept.`)) return;
  try {
    await removeBoard(name);
    setEditing(false);
    paintTabs();
  } catch (problem) {
    board.note.textContent = `The board was not deleted. ${problem.message}`;
  }
});
document.addEventListener("keydown", event => {
  if (event.key === "Escape" && document.body.classList.contains("wall")) location.hash = hashOf("boards", name, changed(parameters, {wall: []}));
});

export async function show(wanted, query) {
  hide();
  const own = serial, names = isBoardName(wanted) ? [] : await listBoards().catch(() => []);
  if (own !== serial) return;
  name = isBoardName(wanted) ? wanted : [ownBoard(names), ...names].find(one => names.includes(one)) ?? ownBoard(names);
  [parameters, range] = [query, query.has("since") ? rangeIn(query) : undefined];
  document.body.classList.toggle("wall", query.has("wall"));
  paintTroubles();
  document.title = `${find("board-name").textContent = visible(name)} – Hearsay`;
  find("board-wall").href = hashOf("boards", name, changed(query, {wall: ["1"]}));
  find("board-leave").href = hashOf("boards", name, changed(query, {wall: []}));
  find("board-actions").hidden = find("board-range").hidden = true;
  note.hidden = mayList();
  picker.show(range);
  setEditing(false);
  if (!note.hidden) return;
  board = new Board(name, range, onItems);
  view.append(board.element);
  paintTabs();
}

export function hide() {
  serial += 1;
  board?.close();
  board = undefined;
  document.body.classList.remove("wall");
}
