// Prints the discovery messages of the real Zigbee2MQTT, as lines for POST /topics. Only its radio is made up.
// usage: node announce.mjs NAME=MODEL...   announces a device of each model
//        node announce.mjs --every N       announces every Nth model that Zigbee2MQTT knows
import {mkdtempSync, rmSync, writeFileSync} from "node:fs";
import {createRequire} from "node:module";
import {tmpdir} from "node:os";
import {join} from "node:path";

const load = createRequire(import.meta.url);
const folder = (process.env.ZIGBEE2MQTT_DATA = mkdtempSync(join(tmpdir(), "zigbee2mqtt-")));
process.on("exit", () => rmSync(folder, {recursive: true}));

const definitions = load("zigbee-herdsman-converters/devices/index").default;
const words = process.argv.slice(2);
const chosen =
  words[0] === "--every"
    ? definitions.filter((_, i) => i % words[1] === 0).map((one, i) => [`Device ${i}`, one])
    : words.map(word => word.split("=")).map(([name, model]) => [name, definitions.find(one => one.model === model)]);
const addressOf = i => `0x${(i + 1).toString(16).padStart(16, "0")}`;
writeFileSync(
  join(folder, "configuration.yaml"),
  JSON.stringify({
    homeassistant: {enabled: true},
    availability: {enabled: true},
    advanced: {log_output: []},
    devices: Object.fromEntries(chosen.map(([name], i) => [addressOf(i), {friendly_name: name}])),
  }),
);

const {prepareDefinition} = load("zigbee-herdsman-converters");
const Device = load("zigbee2mqtt/dist/model/device").default;
const {HomeAssistant} = load("zigbee2mqtt/dist/extension/homeassistant");
const publish = (topic, body) => console.log(JSON.stringify({topic: `homeassistant/${topic}`, body, retain: true}));
const extension = new HomeAssistant({}, {publish});
extension.discoveryOrigin = {name: "Zigbee2MQTT"};
for (const [i, [, definition]] of chosen.entries()) {
  const endpoint = () => undefined;
  const radio = {
    ieeeAddr: addressOf(i),
    interviewState: "SUCCESSFUL",
    endpoints: [],
    getEndpoint: endpoint,
    isDummyDevice: true,
  };
  await extension.discover(Object.assign(new Device(radio), {definition: prepareDefinition(definition)}));
}
