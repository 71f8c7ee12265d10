import { isIP } from "node:net";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { BoundedMap } from "../../../lib/bounded-map.ts";
import { answer } from "./core/answer.ts";
import type { DnsClient, Directory } from "./core/directory.ts";
import {
  addressResponse,
  emptyResponse,
  nameResponse,
  Rcode,
  readQuestion,
} from "./core/message.ts";
import { askDirectly, Forwarder, type AskResolver, type ForwardedQuery } from "./forwarder.ts";
import type { Respond } from "./listener.ts";
import { NodeResolvers } from "./node-resolvers.ts";

export interface NameServerOptions {
  /** Port of the resolvers to which other names are forwarded. @default 53 */
  readonly resolverPort?: number;
  /** File that lists the node's resolvers. @default "/etc/resolv.conf" */
  readonly resolvConf?: string;
}

export interface Containers {
  /** All overlay addresses of the container with this address; empty if it does not belong to a container. */
  addressesOf(address: string): readonly string[];
  /** Asks the Docker Engine's resolver in the container with the resolver's address. */
  readonly ask: AskResolver;
}

export interface NameServerModules extends BaseModules {
  readonly directory: Directory;
  readonly containers: Containers;
  /** Asks a resolver on an overlay, which the host's namespace cannot reach. @default like any other */
  readonly askOnOverlay?: AskResolver;
  /** Resolvers configured for a task (`--dns`); empty if it uses those of the node. */
  readonly nameserversOf: (taskId: string) => readonly string[];
}

export const DNS_PORT = 53;
const RESOLV_CONF = "/etc/resolv.conf";
/** Maximum remembered senders that are not tasks. They include the other nodes, which probe each other this way. */
const HEARD_MAX = 10_000;

function isOnOverlay({ overlays }: DnsClient, address: string): boolean {
  return overlays.some((names) => !names.network.ingress && names.contains(address));
}

/**
 * The DNS server of a node. It recognises a task by the source address of the query, and answers from the overlays that
 * the task is on. Other queries go to the engine's resolver for a container, and to the task's or the node's resolvers
 * for a process.
 */
export class OverlayNameServer {
  readonly #resolverPort: number;
  readonly #modules: NameServerModules;
  readonly #forwarder: Forwarder;
  readonly #nodeResolvers: NodeResolvers;
  /** When each sender without a task was last heard, by address. */
  readonly #heard = new BoundedMap<string, number>(HEARD_MAX);

  constructor(
    { resolverPort = DNS_PORT, resolvConf = RESOLV_CONF }: NameServerOptions,
    modules: NameServerModules,
  ) {
    this.#resolverPort = resolverPort;
    this.#modules = modules;
    this.#forwarder = new Forwarder(modules);
    this.#nodeResolvers = new NodeResolvers(resolvConf, modules);
  }

  /** When a sender without a task at this address last sent a query, on the monotonic clock; 0 = never. */
  heardAt(address: string): number {
    return this.#heard.get(address) ?? 0;
  }

  readonly respond: Respond = (query, { address, isStream }, signal) => {
    const { directory, containers, clock, random } = this.#modules;
    const question = readQuestion(query);
    if (question === undefined) return undefined;
    if (typeof question === "number") return emptyResponse(query, question);
    const addresses = containers.addressesOf(address);
    const isContainer = addresses.length > 0;
    const client = isContainer ? directory.container(addresses) : directory.client(address);
    if (!client) {
      this.#heard.set(address, clock.monotonic());
      return emptyResponse(query, Rcode.REFUSED, question);
    }
    const found = answer(client, question);
    if (found.kind === "addresses")
      return addressResponse(query, question, found.addresses, { isStream, random });
    if (found.kind === "name") return nameResponse(query, question, found.name);
    if (found.kind === "none" || (client.isInternal && this.#resolversOf(client).length === 0))
      return emptyResponse(query, Rcode.NO_SUCH_NAME, question);
    const forwarded = { query, question, client: address, isStream };
    if (!isContainer || client.isInternal) return this.#forward(client, forwarded, signal);
    return this.#forwarder.forward(
      forwarded,
      [{ address, port: DNS_PORT }],
      containers.ask,
      signal,
    );
  };

  /** The resolvers configured for a task. One that is only on internal overlays may use only those on them. */
  #resolversOf(client: DnsClient): readonly string[] {
    return this.#modules
      .nameserversOf(client.taskId)
      .filter(
        (server) => isIP(server) !== 0 && (!client.isInternal || isOnOverlay(client, server)),
      );
  }

  async #forward(
    client: DnsClient,
    forwarded: ForwardedQuery,
    signal: AbortSignal,
  ): Promise<Buffer> {
    const { askOnOverlay = askDirectly } = this.#modules;
    const given = this.#resolversOf(client);
    // The kernel translates virtual addresses only for tasks, not for what the node itself sends.
    const direct = given.flatMap(
      (server) => client.overlays.map((names) => names.tasksBehind(server)).find(Boolean) ?? server,
    );
    const servers = given.length > 0 ? direct : await this.#nodeResolvers.addresses();
    // Forwarding back to the asking task would cause a loop.
    const others = servers.filter((address) => address !== forwarded.client);
    const resolvers = others.map((address) => ({ address, port: this.#resolverPort }));
    const isInside = (address: string): boolean => given.length > 0 && isOnOverlay(client, address);
    const ask: AskResolver = (query, resolver, ...rest) =>
      (isInside(resolver.address) ? askOnOverlay : askDirectly)(query, resolver, ...rest);
    return this.#forwarder.forward(forwarded, resolvers, ask, signal);
  }
}
