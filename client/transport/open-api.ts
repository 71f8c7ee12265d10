import type { Readable } from "node:stream";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { pinOf } from "../../contract/token-text.ts";
import { readCertificates } from "./certificates.ts";
import type { Endpoint, SshEndpoint } from "./endpoint.ts";
import { unreachable } from "./errors.ts";
import { takingTurns } from "./turns.ts";
import type { Call, Api } from "../api.ts";
import { streamsOf, textOf, type Target } from "./exchange.ts";

/** Opens a client for the server at `endpoint` without sending anything. `signal` aborts its requests. */
export async function openApi(
  endpoint: Endpoint,
  signal: AbortSignal,
  onLeaderless?: () => void,
  onFallback?: (reason: string, url: string) => void,
): Promise<Api> {
  const target = { endpoint, certificates: await readCertificates(endpoint), onLeaderless };
  const { certificates } = target;
  if (
    endpoint.kind === "tcp" &&
    certificates &&
    (endpoint.fallbacks || pinOf(certificates.token ?? ""))
  ) {
    const { findManager } = await import("./find-manager.ts");
    return failingOver(endpoint, async () =>
      apiOver({ ...target, ...(await findManager(endpoint, certificates, signal)) }, signal),
    );
  }
  if (endpoint.kind !== "ssh") return apiOver(target, signal);
  // Loaded on demand.
  const [{ dialing }, { dialCommand }] = await Promise.all([
    import("./dial.ts"),
    import("./ssh.ts"),
  ]);
  const open = (at: SshEndpoint): Api =>
    takingTurns(
      apiOver({ ...target, endpoint: at, ...dialing(() => dialCommand(at)) }, signal),
      systemClock,
    );
  if (!endpoint.swarm) return open(endpoint);
  const { sshManagers } = await import("./ssh-managers.ts");
  return failingOver(endpoint, sshManagers(endpoint, endpoint.swarm, open, onFallback));
}

/** Calls `find` for the first request, and after one that found its manager unavailable. No request is repeated. */
function failingOver(endpoint: Endpoint, find: () => Promise<Api>): Api {
  let found: Promise<Api> | undefined;
  let usedUrl = endpoint.url;
  async function via<T>(use: (api: Api) => Promise<T>): Promise<T> {
    const used = (found ??= find());
    try {
      const api = await used;
      usedUrl = api.endpoint.url;
      return await use(api);
    } catch (error) {
      if (found === used && isSwarmError(error, "unavailable")) found = undefined;
      throw error;
    }
  }
  return {
    endpoint,
    usedUrl: () => usedUrl,
    ping: () => via((api) => api.ping()),
    request: (call) => via((api) => api.request(call)),
    stream: (call) => via((api) => api.stream(call)),
    upgrade: (call) => via((api) => api.upgrade(call)),
  };
}

/** A client that sends its requests to `target`. `signal` aborts them. */
export function apiOver(target: Target, signal: AbortSignal): Api {
  const { endpoint } = target;
  const { stream, upgrade, release } = streamsOf(target, signal);
  return {
    endpoint,
    ping: async () => {
      await read(await stream({ method: "GET", path: "/_ping" }));
    },
    request: async <T>(call: Call) => {
      const text = await read(await stream(call));
      // Check the server's release only after a read. A write has taken effect by now, and must not be reported as
      // refused.
      if (call.method === "GET") await release.check(call.path);
      return toJson(text, call) as T;
    },
    stream,
    upgrade,
  };

  async function read(body: Readable): Promise<string> {
    try {
      return await textOf(body);
    } catch (error) {
      throw signal.aborted ? signal.reason : unreachable(endpoint, error);
    }
  }
}

/** Undefined for an empty text. */
function toJson(text: string, call: Call): unknown {
  if (text.trim() === "") return undefined;
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new SwarmError(
      "internal",
      `the response to ${call.method} ${call.path} is not JSON. Is a swarmd listening there?`,
      { cause },
    );
  }
}
