// The view Topics: the tree, and beside it the messages that are published now.

import * as tail from "./tail.js";
import * as tree from "./tree.js";

tree.onPick(tail.follow);

export function show() {
  tree.show();
  tail.show();
}

export function hide() {
  tree.hide();
  tail.hide();
}
