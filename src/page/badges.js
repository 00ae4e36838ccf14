// The badges in the header, which count the troubles that attention.js has found.

import {alarmCheck, clientCheck, deviceCheck} from "./attention.js";
import {events} from "./broker.js";
import {hasDevices} from "./tabs.js";
import {fill, findAs, link, many} from "./words.js";

function paint() {
  const checks = [alarmCheck, deviceCheck, clientCheck];
  const [alarms, topic, client] = checks.map(check => check.findings.length);
  const troubled = Object.entries(hasDevices() ? {device: topic + client} : {client, topic}).filter(([, n]) => n > 0);
  fill(findAs("attention", HTMLElement), [
    ...(alarms > 0 ? [link("#alarms", `${many(alarms, "alarm")} on`)] : []),
    ...troubled.map(([noun, n]) => link("#overview", `${many(n, noun)} in trouble`)),
    ...(checks.some(check => check.failure) ? [link("#overview", "A check has failed")] : []),
  ]);
}

events.addEventListener("attention", paint);
