import type { Api } from "../api.ts";
import type { RegistryLogins } from "../calls/pin-image.ts";
import { forEach } from "../hosts/each.ts";
import type { Host, OpenHost } from "../hosts/host.ts";
import { swarmInfo } from "../hosts/membership.ts";
import type { Package } from "../hosts/package-choice.ts";
import { about, until, type HostWork } from "../hosts/until.ts";
import { assert } from "../../lib/assert.ts";
import { isSwarmError, onCode } from "../../lib/errors.ts";
import {
  firstManagerOf,
  PRODUCT_NAMES,
  sourceOf,
  type MovedNode,
  type Product,
  type Snapshot,
} from "./core/snapshot.ts";
import type { Journal, MoveRecord } from "./journal.ts";

export interface MoveModules extends HostWork {
  readonly openHost: OpenHost;
  readonly packages: readonly Package[];
  readonly readFile: (path: string) => Promise<Buffer>;
  readonly readLogins: () => Promise<RegistryLogins>;
  /** The same modules with another signal, for work that has to be done after an interruption. */
  readonly withSignal: (signal: AbortSignal) => MoveModules;
}

export function apiOf(host: Host, product: Product): Api {
  return product === "skep" ? host.swarmd : host.engine;
}

/** A running migration: the context of its steps. */
export class Migration {
  readonly work: MoveModules;
  /** The values of secrets by name, in base64. They are in memory only. */
  readonly secrets: Map<string, string> = new Map();
  /** What is wrong with the new swarm, although the move is complete. */
  readonly problems: string[] = [];
  /** Why services could not be started, by name. The journal is kept for another attempt. */
  readonly failedServices: Map<string, string> = new Map();
  /** Errors of other steps that did not stop the migration. The journal is kept for these too. */
  readonly failedSteps: string[] = [];
  readonly #journal: Journal;
  #seenManager: MovedNode | undefined;
  #record: MoveRecord;

  constructor(record: MoveRecord, journal: Journal, work: MoveModules) {
    this.#record = record;
    this.#journal = journal;
    this.work = work;
  }

  get record(): MoveRecord {
    return this.#record;
  }

  get snapshot(): Snapshot {
    return this.#record.snapshot;
  }

  get target(): Product {
    return this.#record.route.endsWith("-skep") ? "skep" : "docker";
  }

  get source(): Product {
    return sourceOf(this.target);
  }

  /** The last manager of the old swarm. */
  get last(): MovedNode {
    return this.node(this.snapshot.lastManager);
  }

  /** The first manager of the new swarm. */
  get first(): MovedNode {
    return this.#record.route.startsWith("restore")
      ? this.last
      : this.node(firstManagerOf(this.snapshot));
  }

  /** The swarm that has the services now, and a manager of it. */
  get inCharge(): { readonly product: Product; readonly manager: MovedNode } {
    return this.#record.phase === "finish"
      ? { product: this.target, manager: this.#seenManager ?? this.first }
      : { product: this.source, manager: this.last };
  }

  withSignal(signal: AbortSignal): Migration {
    return new Migration(this.#record, this.#journal, this.work.withSignal(signal));
  }

  /** Waits for `work` on a service. A failure is recorded and the migration continues. Returns true on success. */
  async tryFor(service: string, work: Promise<unknown>): Promise<boolean> {
    try {
      await work;
      return true;
    } catch (error) {
      if (!isSwarmError(error) || this.work.signal.aborted) throw error;
      this.failedServices.set(service, error.message);
      return false;
    }
  }

  node(hostname: string): MovedNode {
    const node = this.snapshot.nodes.find((one) => one.hostname === hostname);
    assert(node, "a snapshot has the nodes that it names");
    return node;
  }

  host({ destination }: MovedNode): Host {
    return this.work.openHost(destination);
  }

  api(node: MovedNode, product: Product): Api {
    return apiOf(this.host(node), product);
  }

  /** A manager of the old swarm, until that is given up. */
  get oldManager(): Api {
    return this.api(this.last, this.source);
  }

  newManager(): Promise<Api> {
    return this.managerOf(this.target);
  }

  /** A manager of a swarm that this move has formed, whose first manager may have become a worker again. */
  async managerOf(product: Product): Promise<Api> {
    let found: MovedNode | undefined;
    await until(this.work, async () => {
      for (const node of [this.last, this.first])
        if (!found && (await isManager(this.api(node, product)))) found = node;
      return found !== undefined || `no manager of ${PRODUCT_NAMES[product]} answers`;
    });
    assert(found, "the wait ends with a manager");
    if (product === this.target) this.#seenManager = found;
    return this.api(found, product);
  }

  /** Does `work` on several hosts at once. Errors name the host. */
  onHosts<R>(
    nodes: readonly MovedNode[],
    work: (node: MovedNode) => Promise<R>,
  ): Promise<readonly R[]> {
    return forEach(nodes, this.work.signal, (node) => about(node.hostname, work(node)));
  }

  /** The ids of the nodes in the new swarm, by host name. */
  async newNodeIds(): Promise<ReadonlyMap<string, string>> {
    const idOf = async (node: MovedNode): Promise<readonly [string, string]> => [
      node.hostname,
      (await swarmInfo(this.api(node, this.target))).NodeID,
    ];
    return new Map(await this.onHosts(this.snapshot.nodes, idOf));
  }

  /** Changes the record, and makes it durable. */
  async save(change: Partial<MoveRecord> = {}): Promise<void> {
    const record = { ...this.#record, ...change };
    await this.#journal.write(record);
    this.#record = record;
  }
}

/** False also if nothing answers. */
async function isManager(api: Api): Promise<boolean> {
  const info = await swarmInfo(api).catch(onCode(undefined, "unavailable"));
  return info?.ControlAvailable ?? false;
}
