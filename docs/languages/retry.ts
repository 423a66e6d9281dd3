import { setTimeout as sleep } from "node:timers/promises";

const nodes = process.env.NODES!.split(/[\s,]+/).filter(Boolean);
export const headers: Record<string, string> = {};
if (process.env.BALSA_TOKEN) headers.Authorization = `Bearer ${process.env.BALSA_TOKEN}`;
let current = 0;

/** Sends a request. If that is safe, repeats it on other nodes for a minute. Begins skip nodes further on. */
export async function send(request: Request, skip = 0): Promise<Response> {
  const { pathname, search } = new URL(request.url);
  const safe = request.method === "GET" || request.headers.has("Idempotency-Key") || pathname.startsWith("/api/sessions");
  const body = request.body && (await request.arrayBuffer());
  const deadline = performance.now() + 60_000;
  const mayRetry = () => safe && performance.now() <= deadline;
  let warnAt = 0;
  let timeout = 10_000;
  const failed = (node: number, reason: unknown) => {
    warnAt ||= performance.now() + 5_000; // a failover takes less
    if (performance.now() < warnAt) return;
    console.warn(`still retrying ${request.method} ${pathname}; ${nodes[node]}: ${reason}`);
    warnAt = 0;
  };
  for (let node = (current + skip) % nodes.length, refusals = 0; ; await sleep(100)) {
    const attempt = AbortSignal.timeout(timeout);
    try {
      const response = await fetch(nodes[node] + pathname + search, {
        method: request.method,
        headers: { ...headers, ...Object.fromEntries(request.headers) },
        body,
        signal: AbortSignal.any([request.signal, attempt]),
      });
      await response.clone().arrayBuffer(); // the connection can also break in the body
      // A proxy's status says nothing about the key, or about whether a write has happened.
      // But a request that is too large for it will stay so.
      if (!response.headers.has("Balsa-Node") && ![413, 414, 431].includes(response.status)) {
        throw new Error(`a proxy responds with status ${response.status}`);
      }
      const cluster = response.headers.get("Balsa-Cluster");
      // A node that fails may be left over from an earlier cluster.
      if (cluster && response.ok) headers["Balsa-Cluster"] ??= cluster;
      // Another node may still have the changes (410), or belong to the right cluster (421).
      const compacted = pathname === "/api/watch" && response.status === 410;
      const elsewhere = (compacted || response.status === 421) && refusals++ < nodes.length;
      if (!elsewhere && ![408, 429, 500, 503, 504].includes(response.status)) {
        current = node;
        return response;
      }
      failed(node, response.status);
      current = node = (node + 1) % nodes.length;
      if (!mayRetry()) return response;
    } catch (error) {
      if (request.signal.aborted) throw error;
      if (attempt.aborted) timeout *= 2; // if the node or the network is only slow, the next attempt needs longer
      failed(node, (error as Error).cause ?? error);
      current = node = (node + 1) % nodes.length;
      if (!mayRetry()) throw error;
    }
  }
}
