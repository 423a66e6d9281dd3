// Checks that a request times out even after a garbage collection. It needs node --expose-gc.
import assert from "node:assert/strict";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

// The timer gets a short delay, so that the test does not take ten seconds.
const delay = 100;
const realTimeout = AbortSignal.timeout;
AbortSignal.timeout = () => realTimeout(delay);

// This node responds too late. Timers fire in the order of their deadlines, however slow the machine is.
globalThis.fetch = async (_, options) => {
  await nextTurn(); // a weak reference keeps its target until the end of a turn
  gc!();
  await sleep(2 * delay);
  options?.signal?.throwIfAborted();
  return new Response();
};

process.env.NODES = "http://node.invalid";
const { send } = await import("../retry.ts");
await assert.rejects(send(new Request("http://node.invalid/api/kv/key", { method: "PUT" })), { name: "TimeoutError" });
