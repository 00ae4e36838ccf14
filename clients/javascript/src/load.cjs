// Loads the package for require() where that cannot load ES modules: in Node.js before 20.19, and in Jest.
//
// Browsers import the sources as they are, and the package installs from git without a build. So instead of a second
// copy of the sources, this file turns their imports and exports into CommonJS as it reads them. For that, the sources
// keep to `import {a, b} from "./c.js"`, `export {a, b}` and exported declarations, without cycles.

"use strict";

// A program's tests may mock the module fs.
const {readFileSync} = /** @type {any} */ (process).getBuiltinModule?.("node:fs") ?? require("node:fs");
const {join} = require("node:path");
const {TextDecoder, TextEncoder} = require("node:util"); // Jest's jsdom has neither as a global

const IMPORT = /^import (\{[^}]*\}) from ("[^"]+");/gm;
const EXPORTED_LIST = /^export \{([^}]*)\};/gm;
const EXPORTED_DECLARATION = /^export (?=(?:async )?(?:class|const|function\*?) (\w+))/gm;

/** @type {Map<string, object>} */
const modules = new Map([["./builtin.js", {findBuiltin: require, loadBuiltin: require}]]);

/** @param {string} name @returns {any} */
function load(name) {
  if (!name.startsWith(".")) return require(name);
  if (modules.has(name)) return modules.get(name);
  const path = join(__dirname, name);
  /** @type {string[]} */
  const exported = [];
  const collect = (/** @type {string} */ _, /** @type {string} */ names) => (exported.push(names), "");
  const source = readFileSync(path, "utf8")
    .replace(IMPORT, "const $1 = load($2);")
    .replace(EXPORTED_LIST, collect)
    .replace(EXPORTED_DECLARATION, collect);
  // Unlike node:vm, eval uses the globals of Jest's sandbox. The source keeps its line numbers for stack traces.
  const code = `(load, TextDecoder, TextEncoder) => {"use strict"; ${source}\nreturn {${exported}};}\n//# sourceURL=${path}`;
  // eslint-disable-next-line no-eval
  modules.set(name, (0, eval)(code)(load, TextDecoder, TextEncoder));
  return modules.get(name);
}

module.exports = {load};
