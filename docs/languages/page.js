/**
 * Yields the changes of each revision, and continues on another node after a failure.
 * @param {string[]} nodes
 * @param {string} token
 * @param {string} prefix
 * @param {number} after
 * @returns {AsyncGenerator<{revision: number, changes: {key?: string, value?: string, deleted?: boolean}[]}>}
 */
export async function* watch(nodes, token, prefix, after) {
  const headers = new Headers({ Authorization: `Bearer ${token}` });
  for (let attempt = 0, refusals = 0; ; attempt++) {
    const connection = new AbortController();
    let silence = setTimeout(() => connection.abort(), 6000);
    let problem;
    try {
      const query = new URLSearchParams({ prefix, after: String(after) });
      const response = await fetch(`${nodes[attempt % nodes.length]}/api/watch?${query}`, { headers, signal: connection.signal });
      if (!response.headers.has("Balsa-Node")) throw new Error(`a proxy responds with status ${response.status}`);
      const cluster = response.headers.get("Balsa-Cluster");
      if (cluster && response.ok && !headers.has("Balsa-Cluster")) headers.set("Balsa-Cluster", cluster);
      if (!response.ok) problem = await response.json();
      else if (response.body) {
        for await (const { name, data } of events(response.body)) {
          clearTimeout(silence);
          if (name === "end") problem = data;
          else {
            if (data.changes) yield data;
            [after, refusals] = [data.revision, 0];
          }
          silence = setTimeout(() => connection.abort(), 6000);
        }
      }
    } catch (error) {
      console.warn("the watch continues on another node:", error);
    } finally {
      clearTimeout(silence);
      connection.abort();
    }
    const status = problem?.status ?? 503;
    // Another node may still have the changes (410), or belong to the right cluster (421).
    const final = [410, 421].includes(status) ? ++refusals > nodes.length : status < 500 && status !== 429;
    if (final) throw new Error(problem.detail, { cause: problem });
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

/** @param {ReadableStream<BufferSource>} body */
async function* events(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
    const complete = (rest + chunk.value).split("\n\n");
    rest = complete.pop() ?? "";
    for (const event of complete) {
      const data = event.match(/^data: ([^\n]*)/m);
      if (data) yield { name: event.match(/^event: (\w+)/)?.[1], data: JSON.parse(data[1]) };
    }
  }
}
