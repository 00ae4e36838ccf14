// `write BINDING EVENT` prints an event's message in binary mode, and `read BINDING MESSAGES` the events of several.
// A message has `headers`, which are MQTT's user properties, a `body`, and with MQTT a content `type`.
import process from "node:process";
import {CloudEvent, HTTP, MQTT, MQTTMessageFactory} from "cloudevents";

const [verb, binding, text] = process.argv.slice(2);

function write(attributes) {
  const {headers, body, PUBLISH} = {HTTP, MQTT}[binding].binary(new CloudEvent(attributes));
  return {headers, body, type: PUBLISH?.["Content Type"]};
}

// The SDK checks nothing while it reads, so a strict copy has to.
function read({headers, body, type}) {
  const event =
    binding === "HTTP" ? HTTP.toEvent({headers, body}) : MQTT.toEvent(MQTTMessageFactory(type, headers, body), true);
  return event.cloneWith({}, true);
}

const input = JSON.parse(text);
process.stdout.write(JSON.stringify(verb === "write" ? write(input) : input.map(read)));
