// `emit URL TRACEPARENT` sends an event in the SDK's default mode, and `parse REQUEST` reads one. Both print the event.
import process from "node:process";
import {CloudEvent, HTTP, emitterFor, httpTransport} from "cloudevents";

const [verb, argument, traceparent] = process.argv.slice(2);
if (verb === "emit") {
  const event = new CloudEvent({
    type: "order.paid",
    source: "/shop/eu",
    subject: "17",
    region: "north",
    data: {total: 3},
  });
  await emitterFor(httpTransport(argument))(event, {headers: {traceparent}});
  process.stdout.write(JSON.stringify(event));
} else {
  process.stdout.write(JSON.stringify(HTTP.toEvent(JSON.parse(argument))));
}
