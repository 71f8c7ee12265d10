import type { ApiRequest } from "../api-request.ts";
import type { Reply, Route } from "../route.ts";

/** Loaded on demand: the client library would slow down every start. */
const later =
  (name: "files" | "plan" | "deploy" | "remove") =>
  async (request: ApiRequest): Promise<Reply> =>
    (await import("../stacks/handlers.ts"))[name](request);

/** These routes are made of other requests, each with its own time limit. */
export const stackRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/stacks/:name/files", handle: later("files") },
  { method: "POST", path: "/skep/v1/stacks/:name/plan", handle: later("plan"), untimed: true },
  { method: "POST", path: "/skep/v1/stacks/:name", handle: later("deploy"), untimed: true },
  { method: "DELETE", path: "/skep/v1/stacks/:name", handle: later("remove"), untimed: true },
];
