// Reaches the modules of Node.js without an import that a browser or a bundler would try to resolve.
// load.cjs replaces this module with require().

/** @type {{getBuiltinModule?: (name: string) => any} | undefined} */
const host = /** @type {any} */ (globalThis).process;

/** Returns the module if the platform has it at hand, which Node.js does from 20.16 on. @param {string} name */
export function findBuiltin(name) {
  return host?.getBuiltinModule?.(name);
}

/** @param {string} name @returns {Promise<any>} */
export async function loadBuiltin(name) {
  return findBuiltin(name) ?? import(/* webpackIgnore: true */ /* @vite-ignore */ name);
}
