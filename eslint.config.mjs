// The rules for new JavaScript. tools/lint chooses the files, and installs the packages in build/linters.

import {createRequire} from "node:module";

const load = createRequire(new URL("build/linters/", import.meta.url));
const {recommended} = load("@eslint/js").configs;
const globals = load("globals");

export default [
  {files: ["**/!(*.*)"]}, // programs without a suffix
  recommended,
  {
    rules: {
      eqeqeq: ["error", "smart"],
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-var": "error",
      "prefer-const": "error",
      "no-control-regex": "off", // the web UI looks for control characters in users' text
    },
  },
  // Tests run in Node.js, and send some of their functions to a browser.
  {files: ["src/page/**", "tools/docs/**", "tests/**"], languageOptions: {globals: globals.browser}},
  {ignores: ["src/page/**", "tools/docs/**"], languageOptions: {globals: globals.node}},
];
