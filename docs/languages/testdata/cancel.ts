// Cancels its work under the given lock, and checks that it gets its own exception.
import assert from "node:assert/strict";
import { withLock } from "../lock.ts";

await assert.rejects(withLock(process.argv[2], "TypeScript", async () => AbortSignal.abort().throwIfAborted(), 600), { name: "AbortError" });
