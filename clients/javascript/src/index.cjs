// The client for require(), where that cannot load ES modules.

"use strict";

const {Client, FinalFailure, HearsayError, RetryLater} = require("./load.cjs").load("./index.js");
module.exports = {Client, FinalFailure, HearsayError, RetryLater};
