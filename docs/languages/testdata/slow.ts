// Checks that a call succeeds if each node needs 15 s for its response. No real time passes.
import assert from "node:assert/strict";

let timers: { fire: () => void; delay: number }[] = [];
Object.assign(globalThis, { setTimeout: (fire: () => void, delay: number) => void timers.push({ fire, delay }) });

globalThis.fetch = async (_, options) => {
  const timer = timers.at(-1)!;
  if (timers.length > 2) process.exit(1);
  if (timer.delay < 15_000) timer.fire();
  options?.signal?.throwIfAborted();
  return new Response("", { headers: { "Balsa-Node": "1" } });
};

process.env.NODES = "http://node.invalid";
const { send } = await import("../retry.ts");
for (let call = 0; call < 2; call++) {
  timers = [];
  await send(new Request("http://node.invalid/api/kv/key"));
  assert.equal(timers[0].delay, 10_000, "a silent node must be left as quickly in the next call");
}
