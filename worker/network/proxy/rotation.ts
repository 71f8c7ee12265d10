import type { Clock } from "../../../lib/clock.ts";
import { bucketOf } from "../client-buckets.ts";
import type { PublishedPort, Target } from "./published-ports.ts";

/** How long an unreachable target is tried only after all others, milliseconds. */
const AVOIDED_MS = 5_000;

/** Key of a target's address: tasks behind the same port of a node are all reachable or all unreachable. */
export const placeOf = ({ host, port }: Target): string => `${host} ${port}`;

/** Selects the targets of a published port: in turn (round robin), or by the client's address. */
export class Rotation {
  readonly #clock: Clock;
  #targets: readonly Target[] = [];
  #isSticky = false;
  #holdsClients = false;
  #isOtherNode: (address: string) => boolean = () => false;
  #next = 0;
  #connections = 0;
  /** Addresses that could not be reached, and when to forget that. */
  readonly #avoided = new Map<string, number>();

  /** @param turn index of the first target; random, so that not all nodes start with the same one */
  constructor(clock: Clock, turn: number) {
    this.#clock = clock;
    this.#next = turn;
  }

  /** Replaces the targets; `isOtherNode` tells whether an address belongs to another node. */
  replace(
    {
      targets,
      isSticky,
      holdsClients,
    }: Pick<PublishedPort, "targets" | "isSticky" | "holdsClients">,
    isOtherNode: (address: string) => boolean,
  ): void {
    this.#targets = targets;
    this.#isSticky = isSticky;
    this.#holdsClients = holdsClients;
    this.#isOtherNode = isOtherNode;
    const places = new Set(targets.map(placeOf));
    for (const place of this.#avoided.keys()) if (!places.has(place)) this.#avoided.delete(place);
  }

  /** Whether clients should wait for a target. */
  get isAwaited(): boolean {
    return this.#holdsClients && this.#targets.length === 0;
  }

  /** Connections that this node has routed to targets, excluding those that another node counts. */
  get connections(): number {
    return this.#connections;
  }

  count({ isCountedThere }: Target): void {
    if (!isCountedThere) this.#connections++;
  }

  has({ taskId, host, port }: Target): boolean {
    return this.#targets.some(
      (one) => one.taskId === taskId && one.port === port && one.host === host,
    );
  }

  /**
   * The next target whose address is not in `tried`, for a client with the address `from`; undefined if there is
   * none.
   */
  take(tried: ReadonlySet<string>, from: string): Target | undefined {
    const count = this.#targets.length;
    const first = this.#isSticky ? bucketOf(from) : this.#next;
    let lastResort = -1;
    for (let i = 0; i < count; i++) {
      const at = (first + i) % count;
      const target = this.#targets[at] as Target;
      const place = placeOf(target);
      if (tried.has(place) || (target.mayReturn && this.#isOtherNode(from))) continue;
      if (!this.#isAvoided(place)) {
        this.#next = at + 1;
        return target;
      }
      if (lastResort < 0) lastResort = at;
    }
    if (lastResort < 0) return undefined;
    this.#next = lastResort + 1;
    return this.#targets[lastResort];
  }

  avoid(target: Target): void {
    if (this.has(target)) this.#avoided.set(placeOf(target), this.#clock.monotonic() + AVOIDED_MS);
  }

  trust(target: Target): void {
    if (this.#avoided.size > 0) this.#avoided.delete(placeOf(target));
  }

  #isAvoided(place: string): boolean {
    const until = this.#avoided.get(place);
    if (until === undefined) return false;
    if (until > this.#clock.monotonic()) return true;
    this.#avoided.delete(place);
    return false;
  }
}
