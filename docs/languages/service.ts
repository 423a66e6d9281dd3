import { setTimeout as sleep } from "node:timers/promises";
import { withLock } from "./lock.ts";

let stopping = false;
const stop = () => (stopping = true);

async function lead(token: number, lost: AbortSignal) {
  // By default, a signal ends the process at once. That suits a waiter, but a holder would skip the release.
  process.once("SIGINT", stop).once("SIGTERM", stop);
  try {
    console.log(`leading ${token}`);
    while (!stopping && !lost.aborted) await sleep(100); // do one step of your work here
  } finally {
    process.off("SIGINT", stop).off("SIGTERM", stop);
  }
}

while (!stopping) {
  try {
    await withLock("locks/leader", "service.ts", lead);
  } catch (error) {
    // The cluster was restored or recovered. Only a new process accepts its new ID.
    if (((error as Error).cause as { status?: number })?.status === 421) throw error;
    console.log("not leading:", error);
    await sleep(1000);
  }
}
