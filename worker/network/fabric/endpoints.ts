import { SwarmError } from "../../../lib/errors.ts";
import type { IngressOption } from "./protocol.ts";
import type { StateFile } from "./state-file.ts";

/** Maximum endpoints; far more than a node has containers. */
const ENDPOINTS_MAX = 10_000;

/** A container's attachment to an engine network that uses this driver. */
export interface Endpoint {
  readonly id: string;
  readonly address: string;
  /** Empty if the engine has none for it. */
  readonly ipv6: string;
  /** Empty unless the engine or the user has chosen one. */
  readonly mac: string;
  /** The name that the user has chosen for its interface in the container. @default the engine names it */
  readonly device?: string;
  /** The container's attachment to the ingress network, created and removed with this endpoint. */
  readonly ingress: IngressOption | null;
  /** File of the container's network namespace; empty unless it has joined. */
  readonly sandbox: string;
  /** The names of its veth links in the fabric, the network namespace with the node's overlays. */
  readonly links: readonly string[];
  /** The container has joined, but its connection is not fully set up yet. */
  readonly isPending?: boolean;
}

export interface StoredEndpoints {
  /** The identity of the fabric that they belong to. */
  readonly fabric: string;
  readonly endpoints: readonly Endpoint[];
}

/** The engine's endpoints, in creation order. The engine does not resend them to a new process. */
export class Endpoints {
  readonly #file: StateFile<StoredEndpoints>;
  readonly #fabric: string;
  readonly #byId = new Map<string, Endpoint>();
  #unused: ReadonlySet<Endpoint> = new Set();

  /** @param fabric the fabric's identity: endpoints of an earlier fabric no longer exist */
  constructor(file: StateFile<StoredEndpoints>, fabric: string) {
    this.#file = file;
    this.#fabric = fabric;
    file.load((stored) => {
      for (const endpoint of stored.fabric === fabric ? stored.endpoints : [])
        this.#byId.set(endpoint.id, endpoint);
    });
  }

  get all(): readonly Endpoint[] {
    return [...this.#byId.values()];
  }

  get(id: string): Endpoint | undefined {
    return this.#byId.get(id);
  }

  /** The endpoints of the container that has joined with an address; empty if none has. */
  ofContainerAt(address: string): readonly Endpoint[] {
    const found = this.all.findLast((one) => one.address === address && one.sandbox !== "");
    return found ? this.inSandbox(found.sandbox) : [];
  }

  inSandbox(sandbox: string): readonly Endpoint[] {
    return this.all.filter((one) => one.sandbox === sandbox);
  }

  /**
   * The endpoints that were without a container at the last call too, and have not changed since. The engine does not
   * repeat a `DeleteEndpoint` that failed, which happens if this process is killed while the engine stops.
   */
  abandoned(hasContainer: (endpoint: Endpoint) => boolean): readonly Endpoint[] {
    const before = this.#unused;
    this.#unused = new Set(this.all.filter((one) => !hasContainer(one)));
    return [...this.#unused].filter((one) => before.has(one));
  }

  /** Throws `exhausted` if there are too many. */
  put(endpoint: Endpoint): void {
    if (!this.#byId.has(endpoint.id) && this.#byId.size >= ENDPOINTS_MAX)
      throw new SwarmError("exhausted", `this node has ${ENDPOINTS_MAX} endpoints on overlays`);
    this.#byId.set(endpoint.id, endpoint);
    this.#save();
  }

  delete(id: string): void {
    if (this.#byId.delete(id)) this.#save();
  }

  #save(): void {
    this.#file.save({ fabric: this.#fabric, endpoints: this.all }, false);
  }
}
