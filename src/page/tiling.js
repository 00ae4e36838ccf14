// Divides the tiles of a board into full rows. CSS alone would leave a gap after the last tile, or stretch a single
// tile across a whole row: where six tiles fit, seven are better shown as four and three.

const VALUE_WIDTH_MIN = 160;
const CHART_WIDTH_MIN = 380;
// On a wall, the tiles grow with the screen, and the charts take the height that is left.
const WALL_VALUES_MAX = 6;
const WALL_CHARTS_MAX = 3;
const PANEL_HEIGHT_MIN = 130;
const CHART_FRAME_HEIGHT = 240; // a chart's title, axis and legend
const VALUE_ROW_SHARE = 0.2; // of the screen's height

/**
 * Returns the lengths of the fewest rows that hold the tiles, which differ by at most one.
 * @param {number} tileCount
 * @param {number} most in a row
 */
function rowLengths(tileCount, most) {
  const rowCount = Math.ceil(tileCount / most);
  return Array.from({length: rowCount}, (_, row) => Math.ceil((tileCount - row) / rowCount));
}

/**
 * Tells each tile how many tiles its row has. Values and charts never share a row.
 * @param {HTMLElement} grid
 */
export function layOut(grid) {
  const isWall = document.body.classList.contains("wall");
  const isChart = (/** @type {Element} */ tile) => tile.classList.contains("wide");
  const tiles = /** @type {HTMLElement[]} */ ([...grid.children]);
  const rowCounts = {value: 0, chart: 0};
  while (tiles.length > 0) {
    const hasCharts = isChart(tiles[0]);
    const end = tiles.findIndex(tile => isChart(tile) !== hasCharts);
    const fitting = Math.floor(grid.clientWidth / (hasCharts ? CHART_WIDTH_MIN : VALUE_WIDTH_MIN));
    const most = Math.min(fitting, !isWall ? Infinity : hasCharts ? WALL_CHARTS_MAX : WALL_VALUES_MAX);
    for (const length of rowLengths(end < 0 ? tiles.length : end, Math.max(most, hasCharts ? 1 : 2))) {
      for (const tile of tiles.splice(0, length)) tile.style.setProperty("--row-tiles", String(length));
      rowCounts[hasCharts ? "chart" : "value"] += 1;
    }
  }
  grid.style.setProperty("--top", `${grid.offsetTop}px`);
  const rest = isWall
    ? (innerHeight * (0.97 - VALUE_ROW_SHARE * rowCounts.value) - grid.offsetTop) / (rowCounts.chart || 1)
    : 0;
  grid.style.setProperty("--panel", `${Math.round(Math.max(rest - CHART_FRAME_HEIGHT, PANEL_HEIGHT_MIN))}px`);
}
