import type { Duplex } from "node:stream";
import type { Api } from "../client/api.ts";
import type { Clock } from "../lib/clock.ts";
import type { Person } from "./access/person.ts";
import { StackThreads, type StackJob } from "./stacks/stack-thread.ts";

/** The name of the node's own API in error messages. */
export const OWN_API = { kind: "unix", path: "", url: "this node" } as const;

/**
 * An in-process client of this API, for work that consists of other requests. Each is authorized and recorded as a
 * request of the original caller. Its modules are loaded on demand, because most nodes never need them.
 */
export class Loopback {
  readonly #connect: (person: Person) => Duplex;
  readonly #stacks: StackThreads;

  constructor(connect: (person: Person) => Duplex, clock: Clock) {
    this.#connect = connect;
    this.#stacks = new StackThreads(clock);
  }

  /** A client with the rights of `person`. `signal` aborts its requests. */
  async apiAs(person: Person, signal: AbortSignal): Promise<Api> {
    const { apiOver } = await import("../client/transport/open-api.ts");
    const connect = (): Duplex => this.#connect(person);
    return apiOver({ endpoint: OWN_API, certificates: undefined, connect }, signal);
  }

  /** Plans or deploys a stack with the rights of `person`, and returns the JSON of the reply. */
  stack(job: StackJob, person: Person, signal: AbortSignal): Promise<Uint8Array> {
    return this.#stacks.run(job, () => this.#connect(person), signal);
  }
}
