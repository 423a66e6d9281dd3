import createClient from "openapi-fetch";
import type { components, paths } from "./api.d.ts";
import { send } from "./retry.ts";

export type Schemas = components["schemas"];

export const api = createClient<paths>({
  baseUrl: "http://localhost", // send chooses the node
  fetch: (request) => send(request),
  // The body of PUT /api/kv/{key} is the value itself. All others are objects.
  bodySerializer: (body: unknown) => (typeof body === "string" ? body : JSON.stringify(body)),
});
api.use({
  async onResponse({ request, response, schemaPath, options }) {
    if (schemaPath !== "/api/kv/{key}" || request.method !== "GET" || !response.ok || options.parseAs !== "json") return;
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(await response.arrayBuffer());
    const headers = new Headers(response.headers);
    headers.delete("Content-Length");
    return Response.json(text, { headers });
  },
});

export function fail(problem: Schemas["Problem"]): never {
  throw new Error(JSON.stringify(problem), { cause: problem });
}

/** Returns the value and the revision, which is 0 if the key does not exist. */
export async function read(key: string, signal?: AbortSignal): Promise<{ value?: string; revision: number }> {
  const { data, error } = await api.GET("/api/read/{key}", { params: { path: { key } }, signal });
  return data ?? (error.type === "/problems/key-not-found" ? { revision: 0 } : fail(error));
}
