import { setTimeout as sleep } from "node:timers/promises";
import { api, read } from "./client.ts";
import { send } from "./retry.ts";
import { openSession } from "./session.ts";

export class LockLost extends Error {}

type Work<T> = (token: number, lost: AbortSignal) => Promise<T>;

/** Waits for a lock, and calls work with its token. If the lock is lost, aborts lost, and throws LockLost after the work. */
export async function withLock<T>(name: string, holder: string, work: Work<T>, seconds = 10): Promise<T> {
  for (;;) {
    while ((await read(name)).revision !== 0) await sleep(100);
    const lease = await openLease(name, seconds);
    try {
      const token = await lease.take(holder);
      if (!token) continue;
      const result = await work(token, lease.lost);
      if (lease.lost.aborted || (await read(name)).revision !== token) throw new LockLost(name);
      return result;
    } finally {
      await lease.close();
    }
  }
}

/** A session that renews itself, for one attempt to take a lock. */
async function openLease(name: string, seconds: number) {
  let renewed = performance.now(); // when the last successful request was sent
  const session = await openSession(`${seconds}s`);
  const age = () => (performance.now() - renewed) / 1000 / seconds;
  const [lost, closed] = [new AbortController(), new AbortController()];
  let token: number | undefined;

  // Renewals overlap, each on another node. With a timeout instead, a silent node
  // would use up the ttl, or a slow cluster would never respond in time.
  // A copy at every step would overload a link that is already slow.
  let waiting = 0;
  const timer = setInterval(() => {
    if (age() < 0.25) waiting = 0;
    else if (age() >= 0.85 && token) lose("no node has renewed its session in time");
    else if (waiting++ % 2 === 0) renew(Math.floor(waiting / 2)).catch(() => {});
  }, (seconds * 1000) / 10);

  async function renew(skip: number) {
    const sent = performance.now();
    const options = { params: { path: { id: session.id } }, signal: closed.signal };
    const { error } = await api.PUT("/api/sessions/{id}", { ...options, fetch: (request) => send(request, skip) });
    if (error?.type === "/problems/session-not-found") lose("its session has ended");
    if (error) return;
    renewed = Math.max(renewed, sent);
    if (token && (await read(name, closed.signal)).revision !== token) lose("its key was changed or deleted");
  }

  function lose(reason: string) {
    if (!token || closed.signal.aborted || lost.signal.aborted) return;
    clearInterval(timer);
    console.warn(`the lock ${JSON.stringify(name)} is lost: ${reason}`);
    lost.abort(new LockLost(name));
  }

  return {
    lost: lost.signal,
    async take(holder: string) {
      const revision = await session.putIf({ key: name, revision: 0 }, { key: name, value: holder, session: session.id });
      return (token = age() < 0.8 ? revision : undefined);
    },
    async close() {
      clearInterval(timer);
      closed.abort();
      if (lost.signal.aborted) return;
      // Closing the session deletes the key. Throwing here would replace the work's result or error.
      await session.close().catch((error) => console.warn(`the lock ${JSON.stringify(name)} is left to expire: ${error}`));
    },
  };
}
