// The cluster as a picture: who is linked with whom, who coordinates, who is out of reach; and the same as
// sentences, for whoever does not see it.

import {askMember, nameOf} from "./broker.js";
import {count, draw, duration, make} from "./words.js";

const CLOCKS_MS = 6000, RADIUS = 19, SMALL = 12, LABEL = 84, LETTER = 7.6, FEW = 6, WIDE = 480, UNDER = 25;

/** What is to be known of a broker: [how bad, words]. */
function stateOf(m) {
  if (m.health === "cannot store") return ["gone", "cannot store"];
  if (m.health === "behind") return ["gone", "far behind"];
  if (m.health === "slow") return ["gone", "slow disk"];
  if (m.health === "stalling") return ["gone", "keeps stalling"];
  if (m.self) return ["", "this broker"];
  if (m.away) return ["off", "stopped"];
  if (!m.reachable) return ["gone", m.heard_ms === null ? "never seen" : `unreachable for ${duration(m.heard_ms / 1000)}`];
  if (m.lag === null) return ["", "reached through others"];
  return ["", m.lag === 0 ? "up to date" : `${count(m.lag)} behind`];
}

export class Picture {
  constructor(svg, list) {
    Object.assign(this, {svg, list, clocks: new Map(), asked: -CLOCKS_MS});
    new ResizeObserver(() => this.last && this.paint(this.last)).observe(svg);
  }

  show(cluster) {
    this.last = cluster;
    this.clocks.set(cluster.self.address, cluster.lamport);
    this.#askClocks(cluster);
    this.paint(cluster);
  }

  /** Each broker knows its own Lamport clock. */
  async #askClocks(cluster) {
    if (performance.now() - this.asked < CLOCKS_MS) return;
    this.asked = performance.now();
    await Promise.all(cluster.members.filter(m => !m.self).map(async m => {
      const said = m.reachable ? await askMember(m, "cluster") : null;
      said ? this.clocks.set(m.address, said.lamport) : this.clocks.delete(m.address);
    }));
    this.paint(this.last);
  }

  /** Corners of a regular shape, stretched to the room there is. */
  #places(members, width, height) {
    if (members.length === 1) return [[width / 2, height / 2 - UNDER]];
    const isCrowd = members.length > FEW;
    const longest = Math.max(...members.map(m => nameOf(m).length));
    const across = isCrowd && width > WIDE ? Math.max(90, width / 2 - 28 - longest * LETTER) : Math.min(width / 2 - LABEL, 230);
    const top = isCrowd ? 50 : 86;
    const turn = members.length === 2 ? Math.PI : members.length === 4 ? -0.75 * Math.PI : -Math.PI / 2;
    const angles = members.map((_, i) => turn + i * 2 * Math.PI / members.length), downs = angles.map(Math.sin);
    const highest = Math.min(...downs), high = Math.max(...downs) - highest;
    return angles.map((angle, i) => [width / 2 + across * Math.cos(angle),
      high < 0.01 ? height / 2 - UNDER : top + (height - 2 * top) * (downs[i] - highest) / high]);
  }

  /** Lines between all; true where both ends hear each other. */
  lines(members) {
    const found = [];
    members.forEach((a, i) => members.slice(i + 1).forEach((b, k) => {
      const linked = a.links?.includes(b.address) ?? false;
      const cut = !linked && !a.away && !b.away && (a.reachable || b.reachable);
      if (linked || cut) found.push([i, i + 1 + k, linked]);
    }));
    return found;
  }

  paint(cluster) {
    const members = [...cluster.members].sort((a, b) => nameOf(a).localeCompare(nameOf(b), "en", {numeric: true}));
    const isCrowd = members.length > FEW;
    this.svg.classList.toggle("crowd", isCrowd);
    this.svg.classList.toggle("few", members.length < 3);
    const {clientWidth: width, clientHeight: height} = this.svg;
    if (!width) return;
    this.isBare = isCrowd && width <= WIDE; // no room for names: the sentences below have them
    this.list.classList.toggle("unseen", !this.isBare);
    const lines = this.lines(members);
    const shape = JSON.stringify([width, height, lines, members.map(m => [m.address, m.coordinator, stateOf(m)[0]])]);
    if (shape !== this.shape) this.#rebuild(members, this.#places(members, width, height), lines, isCrowd);
    this.shape = shape;
    members.forEach((m, i) => this.label(this.texts[i], m, cluster, isCrowd));
    const said = members.map(m => this.#sentence(m, cluster));
    if (this.said === said.join()) return;
    this.said = said.join();
    this.list.replaceChildren(...said.map(text => make("li", "", text)));
  }

  #rebuild(members, place, lines, isCrowd) {
    const line = ([a, b, linked]) => draw("line", {x1: place[a][0], y1: place[a][1], x2: place[b][0], y2: place[b][1], class: linked ? "" : "cut"});
    const calm = matchMedia("(prefers-reduced-motion: reduce)").matches;
    const rumours = calm ? [] : lines.filter(l => l[2]).slice(0, FEW).map(([a, b], i) => draw("circle", {r: 3, class: "rumour"},
      draw("animateMotion", {dur: "2.6s", begin: `${-i * 0.9}s`, repeatCount: "indefinite", calcMode: "spline", keyTimes: "0;1", keySplines: ".4 0 .6 1",
        path: `M${place[a].join(" ")}L${place[b].join(" ")}`})));
    const circles = members.map((m, i) => draw("circle", {cx: place[i][0], cy: place[i][1], r: isCrowd ? SMALL : RADIUS, class: `${stateOf(m)[0]} ${m.coordinator ? "leads" : ""}`}));
    this.texts = place.map(at => isCrowd ? this.#beside(at) : this.#aboveOrBelow(at, members.length));
    this.svg.replaceChildren(...lines.map(line), ...rumours, ...circles, ...this.texts.flat());
  }

  /** Three lines of text where no links are. */
  #aboveOrBelow([x, y], count) {
    const isAbove = count > 2 && y < this.svg.clientHeight / 2 - 9;
    return [38, 54, 69].map((down, k) => draw("text", {x, y: isAbove ? y - [59, 43, 28][k] : y + down, "text-anchor": "middle"}));
  }

  #beside([x, y]) {
    const off = x - this.svg.clientWidth / 2, isMiddle = Math.abs(off) < 9;
    const [at, top] = isMiddle ? [x, y < this.svg.clientHeight / 2 ? y - 34 : y + 28] : [x + Math.sign(off) * 20, y];
    return [0, 15, 30].map(down => draw("text", {x: at, y: top + down, "text-anchor": isMiddle ? "middle" : off < 0 ? "end" : "start"}));
  }

  label([name, state, more], m, cluster, isCrowd) {
    const [bad, words] = stateOf(m), isWide = this.svg.clientWidth > WIDE;
    const clock = cluster.engine ? undefined : this.clocks.get(m.address); // there it counts microseconds: too long to show
    const leads = m.coordinator ? isWide && !isCrowd ? `coordinator, term ${cluster.epoch}` : "coordinator" : "";
    name.textContent = this.isBare ? "" : nameOf(m);
    name.setAttribute("class", "name");
    state.textContent = this.isBare ? "" : isCrowd && !bad && !m.self && !m.lag ? leads : words;
    state.setAttribute("class", bad === "gone" ? "wrong" : "soft");
    more.textContent = isCrowd ? "" : [leads, clock === undefined ? "" : `clock ${count(clock)}`].filter(Boolean).join(" · ");
    more.setAttribute("class", "soft");
  }

  #sentence(m, cluster) {
    const clock = this.clocks.get(m.address);
    return `${nameOf(m)}: ${stateOf(m)[1]}` + (m.coordinator ? `, coordinator in term ${cluster.epoch}` : "") + (clock === undefined ? "" : `, Lamport clock ${count(clock)}`);
  }
}
