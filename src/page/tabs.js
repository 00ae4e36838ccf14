// Chooses the tabs. A view has one while it is open, or if this broker has something for it to show. The other views
// are in the menu "More". So a family sees its house, and a programmer sees topics and work groups.

import {alarmCheck} from "./attention.js";
import {listBoards} from "./board_store.js";
import {askJson, events, mayList} from "./broker.js";
import {cluster} from "./cluster.js";
import {connectorsOf} from "./connectors.js";
import {devices} from "./directory.js";
import {arrange, findAs, repeat} from "./words.js";

const LOOK_MS = 15000;

const tabs = findAs("tabs", HTMLElement);
const menu = findAs("more-views", HTMLDetailsElement);
const links = [...tabs.querySelectorAll("a"), ...menu.querySelectorAll("a")];
let hasBoards = false;
let hasGroups = false;

/** Any topic with a number makes a guessed device, and so do a programmer's jobs. */
export const hasDevices = () => devices.some(device => !device.isGuessed || !hasGroups);

function paint() {
  const isHouse = devices.some(device => !device.isGuessed);
  const hasAlarms = connectorsOf(cluster).some(one => one.kind === "alarm" && one.name !== "hearsay");
  /** @type {Record<string, boolean>} */
  const isWanted = {
    "#overview": true,
    "#boards": hasBoards,
    "#devices": hasDevices(),
    "#alarms": isHouse || hasAlarms || alarmCheck.on.length > 0,
    "#charts": hasDevices(),
    "#topics": !isHouse || hasGroups,
    "#groups": hasGroups,
  };
  const shown = links.filter(link => isWanted[link.hash] || link.ariaCurrent);
  const others = links.filter(link => !shown.includes(link));
  const focused = links.find(link => link === document.activeElement);
  const isSame = shown.length === tabs.children.length;
  arrange(tabs, shown);
  if (!isSame) tabs.scrollLeft = shown.at(-1)?.ariaCurrent ? tabs.scrollWidth : 0; // a phone has room for five
  arrange(menu.lastElementChild, others);
  focused?.focus({preventScroll: true});
}

async function look() {
  if (!mayList()) return;
  const [boards, answer] = await Promise.all([listBoards(), askJson("groups")].map(task => task.catch(() => {})));
  if (boards) hasBoards = boards.length > 0;
  if (answer) hasGroups = answer.groups.some((/** @type {any} */ group) => !group.hook && !group.dead_letters_of);
  paint();
}

/** @param {string} view */
export function select(view) {
  for (const link of links) link.ariaCurrent = link.hash === `#${view}` ? "page" : null;
  menu.open = false;
  paint();
}

export const watch = () => repeat(look, LOOK_MS);

for (const type of ["announced", "attention", "cluster"]) events.addEventListener(type, paint);
document.addEventListener("click", event => {
  menu.open &&= event.target === menu.firstElementChild;
});
menu.addEventListener("keydown", event => {
  if (event.key !== "Escape") return;
  menu.open = false;
  menu.querySelector("summary")?.focus();
});
