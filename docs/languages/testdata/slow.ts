// Checks that a call succeeds if each node needs 15 s for its response. No real time passes.
import assert from "node:assert/strict";

let timeouts: number[] = [];
AbortSignal.timeout = (delay) => {
  timeouts.push(delay);
  return delay < 15_000 ? AbortSignal.abort() : new AbortController().signal;
};

globalThis.fetch = async (_, options) => {
  if (timeouts.length > 2) process.exit(1);
  options?.signal?.throwIfAborted();
  return new Response("", { headers: { "Balsa-Node": "1" } });
};

process.env.NODES = "http://node.invalid";
const { send } = await import("../retry.ts");
for (let call = 0; call < 2; call++) {
  timeouts = [];
  await send(new Request("http://node.invalid/api/kv/key"));
  assert.equal(timeouts[0], 10_000, "a silent node must be left as quickly in the next call");
}
