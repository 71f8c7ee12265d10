import type { Readable } from "node:stream";
import { SwarmError } from "../../lib/errors.ts";
import { readCertificates } from "../../client/certificates.ts";
import type { Endpoint } from "../../client/endpoint.ts";
import { unreachable } from "../../client/engine-error.ts";
import type { Call, Engine } from "../../client/engine.ts";
import { streamsOf, textOf } from "../../client/exchange.ts";
import { explained } from "./explain.ts";

/** Opens a client for the engine at `endpoint` without sending anything. `signal` aborts its requests. */
export async function openEngine(endpoint: Endpoint, signal: AbortSignal): Promise<Engine> {
  const target = { endpoint, certificates: await readCertificates(endpoint) };
  const { stream, upgrade } = streamsOf(target, signal);
  const engine: Engine = {
    endpoint,
    ping: async () => {
      await read(await stream({ method: "GET", path: "/_ping" }));
    },
    request: async <T>(call: Call) => {
      try {
        return toJson(await read(await stream(call)), call) as T;
      } catch (error) {
        throw await explained(error, call, engine);
      }
    },
    stream,
    upgrade,
  };
  return engine;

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
      `the engine's answer to ${call.method} ${call.path} is not JSON. Is a swarmd listening there?`,
      { cause },
    );
  }
}
