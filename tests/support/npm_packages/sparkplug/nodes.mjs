// Runs Sparkplug edge nodes, each of which announces itself and a device whenever it has connected.
import sparkplug from "sparkplug-client";

const [serverUrl, count] = process.argv.slice(2);
const payload = () => ({timestamp: Date.now(), metrics: [{name: "speed", type: "Int32", value: 7}]});

for (let i = 0; i < Number(count); i++) {
  // The keep-alive has to outlast a stall of the broker, or the library would connect again by itself.
  const names = {groupId: "plant", edgeNode: `pump${i}`, clientId: `pump${i}`, username: "", password: ""};
  const node = sparkplug.newClient({serverUrl, keepalive: 600, ...names});
  node.on("birth", () => {
    node.publishNodeBirth(payload());
    node.publishDeviceBirth("motor", payload());
  });
}
