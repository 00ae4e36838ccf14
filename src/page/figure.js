// A figure with its curve over the last five minutes.

import {draw, make} from "./words.js";

const FEWEST = 6, HEIGHT = 40;

export class Figure {
  constructor(title, write) {
    this.write = write;
    this.now = make("strong", "", "–");
    this.area = draw("path", {class: "area"});
    this.curve = draw("path", {class: "curve"});
    this.svg = draw("svg", {preserveAspectRatio: "none", "aria-hidden": "true"}, this.area, this.curve);
    this.most = make("span", "note");
    this.element = make("section", "card figure", make("div", "line", make("h2", "", title), this.most), this.now, this.svg);
    this.element.setAttribute("aria-label", title);
  }

  show(values) {
    if (values.length === 0) return;
    const value = values.at(-1);
    const top = Math.max(...values), width = Math.max(values.length, FEWEST), from = width - values.length;
    const line = values.map((v, i) => `${from + i} ${(HEIGHT - 2 - (top > 0 ? v / top : 0) * (HEIGHT - 4)).toFixed(1)}`).join("L");
    this.now.textContent = this.write(value);
    this.most.textContent = top > value * 1.2 && top >= 1 ? `peak ${this.write(top)}` : "";
    this.svg.setAttribute("viewBox", `0 0 ${width - 1} ${HEIGHT}`);
    this.curve.setAttribute("d", `M${line}`);
    this.area.setAttribute("d", `M${from} ${HEIGHT}L${line}V${HEIGHT}Z`);
  }
}
