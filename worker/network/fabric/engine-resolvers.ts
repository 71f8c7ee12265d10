import { BoundedMap } from "../../../lib/bounded-map.ts";
import { unavailable } from "../../../lib/errors.ts";
import type { AskResolver } from "../names/forwarder.ts";
import type { Endpoints } from "./endpoints.ts";
import { enterNetwork, runScript } from "./run-script.ts";

const PORTS_MAX = 10_000;
/** A socket without a peer on 127.0.0.11, as /proc/net lists it on machines of either byte order. */
const LISTENER = /: (?:0B00007F|7F00000B):(\w{4}) 00000000:0000/;

type Protocol = "udp" | "tcp";

/**
 * Queries the Docker Engine's resolver in a container, which knows the engine's own names and the container's DNS
 * settings. It listens on a random port of 127.0.0.11; the container's rules redirect the node's queries there.
 */
export class EngineResolvers {
  readonly #ask: AskResolver;
  readonly #endpoints: Endpoints;
  /** By protocol and sandbox. */
  #ports = new BoundedMap<string, Promise<number>>(PORTS_MAX);

  /** @param ask sends a query from the network namespace with the node's overlays */
  constructor(ask: AskResolver, endpoints: Endpoints) {
    this.#ask = ask;
    this.#endpoints = endpoints;
  }

  /** An engine that has restarted uses other ports, also for containers that have kept running. */
  forget(): void {
    this.#ports = new BoundedMap(PORTS_MAX);
  }

  /** `resolver` has the container's address; its port is not used. */
  readonly ask: AskResolver = async (query, { address }, isStream, signal) => {
    const protocol = isStream ? "tcp" : "udp";
    const [{ sandbox } = { sandbox: "" }] = this.#endpoints.ofContainerAt(address);
    const key = `${protocol} ${sandbox}`;
    const found = this.#ports.get(key) ?? portIn(sandbox, protocol);
    this.#ports.set(key, found);
    try {
      return await this.#ask(query, { address, port: await found }, isStream, signal);
    } catch (error) {
      this.#ports.delete(key);
      throw error;
    }
  };
}

async function portIn(sandbox: string, protocol: Protocol): Promise<number> {
  const listed = await runScript(enterNetwork(sandbox), `cat /proc/self/net/${protocol}`);
  const [, port] = LISTENER.exec(listed) ?? [];
  if (port === undefined) throw unavailable("the Docker Engine's resolver does not listen");
  return Number.parseInt(port, 16);
}
