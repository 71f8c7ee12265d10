import type { Duplex } from "node:stream";
import type { Api } from "../client/api.ts";
import type { Examiner, HealthQuery } from "./examiner.ts";
import type { Facts } from "../manager/health/facts.ts";
import { linked } from "../lib/abort.ts";
import type { Clock } from "../lib/clock.ts";
import type { Health } from "../contract/api/skep-types.ts";
import { isWholeAdmin, type Person } from "./access/person.ts";
import { StackThreads, type StackJob } from "./stacks/stack-thread.ts";

/** The name of the node's own API in error messages. */
export const OWN_API = { kind: "unix", path: "", url: "this node" } as const;

/**
 * An in-process client of this API, for work that consists of other requests. Each is authorized and recorded as a
 * request of the original caller. Its modules are loaded on demand, because most nodes never need them.
 */
export class Loopback {
  readonly #connect: (person: Person) => Duplex;
  readonly #clock: Clock;
  readonly #stacks: StackThreads;
  /** An examiner reuses its probes, so those who see the details of faults have their own. */
  readonly #examiners = new Map<boolean, Examiner>();

  constructor(connect: (person: Person) => Duplex, clock: Clock) {
    this.#connect = connect;
    this.#clock = clock;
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

  /** The findings that `person` may see. */
  health(person: Person, query: HealthQuery, signal: AbortSignal): Promise<Health> {
    return this.#examining(person, signal, (examiner, api, inner) =>
      examiner.examine(api, query, inner),
    );
  }

  facts(person: Person, signal: AbortSignal): Promise<Facts> {
    return this.#examining(person, signal, (examiner, api, inner) =>
      examiner.gather(api, false, inner),
    );
  }

  async #examining<T>(
    person: Person,
    signal: AbortSignal,
    use: (examiner: Examiner, api: Api, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { Examiner: Loaded } = await import("./examiner.ts");
    const examiner = this.#examiners.get(isWholeAdmin(person)) ?? new Loaded(this.#clock);
    this.#examiners.set(isWholeAdmin(person), examiner);
    // Node warns of many listeners on an ordinary signal.
    using work = linked(signal);
    return await use(examiner, await this.apiAs(person, work.signal), work.signal);
  }
}
