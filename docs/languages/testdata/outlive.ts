// Holds the given lock until it is lost. Meanwhile, increments a counter and watches it.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { increment } from "../counter.ts";
import { withLock } from "../lock.ts";
import { openSession } from "../session.ts";
import { watch } from "../watch.ts";

const name = process.argv[2];

async function count() {
  for (const session = await openSession(); ; await sleep(1000)) console.log(`counted ${await increment(session, `${name} counter`)}`);
}

async function follow(after: number) {
  for await (const change of watch(`${name} counter`, after)) console.log(`saw ${change.value}`);
}

await withLock(name, "TypeScript", (token, lost) => Promise.race([count(), follow(token), once(lost, "abort")]));
