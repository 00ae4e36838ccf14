// Uses the broker at the given URL through the types that openapi-typescript generated, and prints what it got.
import createClient from "openapi-fetch";
import type { paths } from "./hearsay.js";

declare const process: { argv: string[] };
const client = createClient<paths>({ baseUrl: process.argv[2] });

const group = { name: "typed" };
await client.POST("/groups/{name}", { params: { path: group, query: { topic: "house/#" } } });
const receipt = await client.POST("/topics/{topic}", {
  params: { path: { topic: "house/living room" }, query: { acks: "all" }, header: { "Hearsay-Retain": 1 } },
  body: "21.5",
  bodySerializer: (body) => body,
});
const page = await client.GET("/topics/{topic}", { params: { path: { topic: "house/#" }, query: { cursor: "earliest" } } });
const retained = await client.GET("/retained/{filter}", { params: { path: { filter: "house/+" } } });
const taken = await client.POST("/groups/{name}/take", { params: { path: group, query: { limit: 10 } } });
const id = taken.data!.messages.map((message) => message.id!);
const done = await client.POST("/groups/{name}/done", { params: { path: group, query: { id } } });
const missing = await client.GET("/groups/{name}", { params: { path: { name: "none" } } });
const user = await client.POST("/users/{name}", { params: { path: { name: "lamp" } }, body: { add: true, role: "monitor" } });

console.log(JSON.stringify({
  copies: receipt.data && "copies" in receipt.data && receipt.data.copies,
  read: typeof page.data === "object" && "messages" in page.data && page.data.messages[0].body,
  retained: retained.data?.messages[0].topic,
  settled: done.data?.settled,
  error: missing.error?.code,
  changed: user.data?.changed,
}));

// The compiler has to reject each of these lines. They are never run.
export function mistakes() {
  // @ts-expect-error: there is no such path
  client.GET("/topic");
  // @ts-expect-error: there is no such order
  client.GET("/topics", { params: { query: { order: "random" } } });
  // @ts-expect-error: a message has no such member
  return retained.data?.messages[0].payload;
}
