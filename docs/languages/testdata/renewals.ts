// Checks that a lock tries each of three silent nodes once before it is lost. No real time passes.
import assert from "node:assert/strict";
import { mock } from "node:test";
import { setImmediate } from "node:timers/promises";

const renewedAt: string[] = [];
globalThis.fetch = async (input, options) => {
  const request = new Request(input, options);
  const headers = { "Balsa-Node": "1", "Content-Type": "application/json" };
  if (request.method === "GET") {
    return new Response(`{"type":"/problems/key-not-found"}`, { status: 404, headers });
  }
  if (request.method !== "PUT") return new Response(`{"session":1,"revision":1}`, { headers });
  renewedAt.push(new URL(request.url).hostname);
  return new Promise(() => {});
};
mock.timers.enable({ apis: ["setInterval", "Date"] });
performance.now = () => Date.now();

process.env.NODES = "http://a.invalid,http://b.invalid,http://c.invalid";
const { LockLost, withLock } = await import("../lock.ts");
const work = async (_: number, lost: AbortSignal) => {
  while (!lost.aborted) {
    mock.timers.tick(1000);
    await setImmediate();
  }
};
await assert.rejects(withLock("name", "holder", work), LockLost);
assert.deepEqual(renewedAt.toSorted(), ["a.invalid", "b.invalid", "c.invalid"]);
