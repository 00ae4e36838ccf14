// What a program's own tests do with the client. test_javascript_tools.py runs this in each of Jest's environments.
/* global jest, test, expect, beforeAll, afterAll, afterEach */
const {Client, FinalFailure, HearsayError} = require("hearsay-client");
const {startBroker} = require("hearsay-client/testing");

let broker;
beforeAll(async () => (broker = await startBroker()));
afterAll(() => broker.stop());
afterEach(() => jest.useRealTimers());

test.each(["real", "fake"])("every kind of call works with %s timers", async timers => {
  if (timers === "fake") jest.useFakeTimers();
  const errors = [];
  const client = new Client(broker.url, {password: "ä", onError: error => errors.push(error)});
  const stop = new AbortController();
  const {signal} = stop;
  await client.createGroup(timers, {topic: timers});
  for (const body of ["ä", new Uint8Array([255]).buffer, {a: 1}]) {
    const receipt = client.publish(timers, body);
    if (timers === "fake") jest.advanceTimersByTime(60_000);
    await receipt;
  }
  const server = client.serve(`echo/${timers}`, request => request.json(), {signal, stopTimeout: 1000});
  expect((await client.request(`echo/${timers}`, {a: [1]})).json()).toEqual({a: [1]});
  for await (const message of client.follow(timers, {cursor: "earliest"})) {
    expect(Array.from(message.bytes)).toEqual([0xc3, 0xa4]);
    break;
  }
  const seen = [];
  const handle = job => {
    if (seen.push(job.text) < 3) return;
    stop.abort();
    expect(job.signal.aborted).toBe(true);
    throw new FinalFailure("planned");
  };
  await Promise.all([server, client.work(timers, handle, {signal})]);
  expect(seen).toEqual(["ä", "\ufffd", '{"a":1}']);
  expect(errors.map(error => error.cause.message)).toEqual(["planned"]);
  await expect(client.group("missing")).rejects.toBeInstanceOf(HearsayError);
});

test("a mock of fetch gets the requests", async () => {
  const original = globalThis.fetch;
  const refusal = {status: 403, headers: new Map(), body: null};
  globalThis.fetch = jest.fn(async () => refusal);
  try {
    await expect(new Client(broker.url).publish("t", "x")).rejects.toMatchObject({code: "http_error", status: 403});
    expect(globalThis.fetch).toHaveBeenCalledTimes(1);
  } finally {
    globalThis.fetch = original;
  }
});

test("a client that has just published leaves no open handle", async () => {
  const client = new Client(broker.url);
  for (let count = 0; count < 20; count++) expect((await client.publish("t", "x")).copies).toBe(1);
});
