import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import type { Scope } from "../../../lib/scope.ts";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { addressesOf } from "./container-networks.ts";
import type { DockerModules } from "./docker-modules.ts";
import { engineCall, engineCallIfFound } from "./engine-client.ts";
import { ALL_SUBJECTS } from "./engine-events.ts";

/** Events in which a container gets an address. */
const ARRIVALS: ReadonlySet<string> = new Set(["create", "connect"]);

const LISTS_MAX = 5;

/** A container with an address on an overlay, running or not. */
export interface AddressHolder {
  readonly containerId: string;
  readonly networkId: string;
  /** Its name, then its aliases on the network and its host name. */
  readonly names: readonly string[];
  readonly isRunning: boolean;
}

export type AddressHoldersModules = Pick<DockerModules, "docker" | "log" | "membership">;

/**
 * Finds the containers that have an address. A container that joins a network is inspected once, however many addresses
 * are watched.
 */
export class AddressHolders {
  readonly #modules: AddressHoldersModules;
  readonly #scope: Scope;
  readonly #watchers = new Set<{ readonly address: string; readonly listener: () => void }>();
  #unsubscribe: (() => void) | null = null;

  constructor(modules: AddressHoldersModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
  }

  /** Calls `listener` whenever a container may have got `address`; returns the unsubscriber. */
  onArrival(address: string, listener: () => void): () => void {
    const watcher = { address, listener };
    this.#watchers.add(watcher);
    this.#unsubscribe ??= this.#modules.membership.subscribe(ALL_SUBJECTS, (action, id) => {
      if (action === null) this.#notify();
      else if (ARRIVALS.has(action)) this.#scope.run((signal) => this.#announce(id, signal));
    });
    return () => {
      this.#watchers.delete(watcher);
      if (this.#watchers.size > 0) return;
      this.#unsubscribe?.();
      this.#unsubscribe = null;
    };
  }

  /** The containers with `address` on an overlay: the running one first, then newest first. */
  async find(
    overlayId: string,
    address: string,
    signal: AbortSignal,
  ): Promise<readonly AddressHolder[]> {
    for (let lists = 1; ; lists++) {
      const listed = await this.#listed(overlayId, address, signal);
      const holders = listed.filter((one) => one !== undefined);
      // A container that has left may have a successor that was not listed yet.
      if (holders.length > 0 || listed.length === 0 || lists === LISTS_MAX)
        return holders.toSorted((a, b) => Number(b.isRunning) - Number(a.isRunning));
    }
  }

  /**
   * The containers that the engine lists with the address, the newest first; undefined for each that no longer has it. The
   * engine reports a change before it updates its list, whereas an inspection waits for the change to end.
   */
  async #listed(
    overlayId: string,
    address: string,
    signal: AbortSignal,
  ): Promise<readonly (AddressHolder | undefined)[]> {
    const { docker } = this.#modules;
    const filters = { label: [`${OVERLAY_LABEL}=${overlayId}`] };
    const networks = await engineCall(() => docker.listNetworks({ filters }), signal);
    if (networks.length === 0) return [];
    // By name, as a container that has not started yet does not list the ids of its networks.
    const options = { all: true, filters: { network: networks.map(({ Name }) => Name) } };
    const containers = await engineCall(() => docker.listContainers(options), signal);
    const found: (AddressHolder | undefined)[] = [];
    for (const network of networks)
      for (const { Id: id, NetworkSettings: settings } of containers)
        if (addressesOf(settings.Networks[network.Name]).includes(address))
          found.push(holderOf(await this.#inspect(id, signal), network, address));
    return found;
  }

  async #announce(containerId: string, signal: AbortSignal): Promise<void> {
    try {
      const found = await this.#inspect(containerId, signal);
      this.#notify(Object.values(found?.NetworkSettings.Networks ?? {}).flatMap(addressesOf));
    } catch (error) {
      if (signal.aborted) return;
      this.#modules.log.debug({ err: error, containerId }, "a container's addresses are unknown");
      this.#notify();
    }
  }

  /** Calls the listeners of these addresses, by default of all. */
  #notify(addresses?: readonly string[]): void {
    for (const { address, listener } of this.#watchers)
      if (addresses?.includes(address) ?? true) listener();
  }

  async #inspect(id: string, signal: AbortSignal): Promise<ContainerInspectInfo | undefined> {
    return engineCallIfFound(() => this.#modules.docker.getContainer(id).inspect(), signal);
  }
}

function holderOf(
  container: ContainerInspectInfo | undefined,
  { Id: networkId, Name: network }: Pick<Docker.NetworkInspectInfo, "Id" | "Name">,
  address: string,
): AddressHolder | undefined {
  const endpoint = container?.NetworkSettings.Networks[network];
  if (!container || !addressesOf(endpoint).includes(address)) return undefined;
  const { Id: containerId, Name: name, Config: config, State: state } = container;
  const aliases: readonly string[] = endpoint?.Aliases ?? [];
  const names = [...new Set([name.replace(/^\//, ""), ...aliases, config.Hostname])];
  return { containerId, networkId, names, isRunning: state.Running && !state.Restarting };
}
