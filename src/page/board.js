// Shows a board as tiles, and keeps it live. One request a second reads all its values, and notices when the board itself changes.

import {changeBoard, readBoard, topicOf} from "./board_store.js";
import {editLabels, toast} from "./pin.js";
import {Snapshot} from "./snapshot.js";
import {ChartTile, ValueTile} from "./tiles.js";
import {layOut} from "./tiling.js";
import {button, hashOf, link, make, repeat, visible} from "./words.js";

const LOOK_MS = 1000;

export class Board {
  /** `range`, if given, replaces the ranges of all charts. `onItems(count)` is called after each change; the count is undefined if there is no board. */
  constructor(name, range, onItems) {
    Object.assign(this, {name, range, onItems, tiles: [], run: new AbortController(), note: make("p", "warning"), grid: make("div", "tiles")});
    Object.assign(this, {snapshot: new Snapshot(), resizes: new ResizeObserver(() => requestAnimationFrame(() => layOut(this.grid)))});
    this.note.role = "status";
    this.element = make("div", "", this.note, this.grid);
    this.resizes.observe(this.grid);
    repeat(() => this.look(), LOOK_MS, this.run.signal);
  }

  close() {
    this.run.abort();
    this.resizes.disconnect();
    this.#setItems([]);
    this.element.remove();
  }

  async look() {
    try {
      const tiles = [...this.tiles], topic = topicOf(this.name);
      await this.snapshot.update([{topic, field: ""}, ...tiles.flatMap(tile => tile.sources)], this.run.signal);
      for (const tile of tiles) tile.paint(this.snapshot);
      const own = this.snapshot.messages.get(topic), version = own?.hasRetained ? own.id : "";
      if (version === this.version) return undefined;
      this.version = version;
      const board = version ? await readBoard(this.name) : undefined;
      this.run.signal.throwIfAborted();
      this.note.textContent = "";
      this.#setItems(board?.items ?? []);
      this.onItems(board?.items.length);
      return 0; // the new values are still missing
    } catch (problem) {
      if (this.run.signal.aborted) return undefined;
      if (problem.status >= 500) this.version = undefined;
      else this.#setItems([]);
      this.note.replaceChildren(`The board “${visible(this.name)}” cannot be shown. ${problem.message} `, link(hashOf("topic", topicOf(this.name)), "Open its message"));
      return problem.status === 401 ? 60 * LOOK_MS : undefined;
    }
  }

  /** Tiles whose items have not changed stay as they are, so that moving one loads nothing again. */
  #setItems(items) {
    const spare = this.tiles, focused = document.activeElement;
    this.tiles = items.map(item => {
      const key = JSON.stringify(item), index = spare.findIndex(tile => tile.key === key);
      if (index >= 0) return spare.splice(index, 1)[0];
      const tile = Object.assign(item.series ? new ChartTile(item, this.range) : new ValueTile(item), {key});
      tile.element.append(this.#toolsOf(tile));
      return tile;
    });
    for (const tile of spare) tile.close();
    this.grid.replaceChildren(...this.tiles.map(tile => tile.element));
    layOut(this.grid);
    if (this.grid.contains(focused)) focused.focus({preventScroll: true});
  }

  /** Saves `change(items, index)`, where `index` is the tile's place in the board as it is now. */
  async #changeItem(tile, change) {
    await changeBoard(this.name, items => {
      const shown = this.tiles.indexOf(tile), keys = items.map(item => JSON.stringify(item)), index = keys[shown] === tile.key ? shown : keys.indexOf(tile.key);
      return index < 0 ? items : change(items, index);
    });
    await this.look();
  }

  #toolsOf(tile) {
    const title = tile.name();
    const attempt = task => task().catch(problem => { this.note.textContent = `The board was not saved. ${problem.message}`; });
    const tool = (text, label, task) => button(text, () => attempt(task), `${label}: ${title}`);
    const remove = async () => {
      const index = this.tiles.indexOf(tile);
      await this.#changeItem(tile, (items, at) => items.toSpliced(at, 1));
      toast(`Removed “${title}”. `, button("Undo", () => {
        toast();
        attempt(() => changeBoard(this.name, items => items.toSpliced(index, 0, tile.item)));
      }));
    };
    const move = by => () => this.#changeItem(tile, (items, index) => items.toSpliced(index, 1).toSpliced(Math.max(index + by, 0), 0, items[index]));
    const rename = () => editLabels(tile.item, labels => this.#changeItem(tile, (items, index) => items.with(index, {...items[index], ...labels})));
    return make("div", "actions tools", tool("←", "Move earlier", move(-1)), tool("→", "Move later", move(1)),
      button("Rename", rename, `Rename: ${title}`), tool("Remove", "Remove", remove));
  }
}
