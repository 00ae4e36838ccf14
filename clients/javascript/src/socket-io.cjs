// The adapter for require(), where that cannot load ES modules.

"use strict";

const {createAdapter} = require("./load.cjs").load("./socket-io.js");
module.exports = {createAdapter};
