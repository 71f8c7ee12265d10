import type { NetworkInspectInfo } from "dockerode";
import { abortable } from "../../../lib/abort.ts";
import { assert } from "../../../lib/assert.ts";
import {
  failedPrecondition,
  isSwarmError,
  messageOf,
  type SwarmError,
  unavailable,
} from "../../../lib/errors.ts";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Network } from "../../../proto/generated.ts";
import type { TaskInterface } from "../runtime.ts";
import { askApi, engineCall, type EngineApi } from "./engine-client.ts";
import type { EngineModules } from "./engine-events.ts";
import { engineNetwork, isFitting, overlapping } from "./engine-network.ts";
import { nativeNetwork, refusedNetwork } from "./native-network.ts";
import { deadline } from "../../../lib/deadline.ts";
import { addTo } from "../../../lib/multimap.ts";

/** Timeout for the engine to create or remove a network; a busy engine takes a second. */
const CHANGE_TIMEOUT_MS = 20_000;
/** Maximum queued network creations and removals; far more than a node has overlays. */
const CHANGES_MAX = 1_000;

/**
 * The engine's networks for the cluster's overlays and native (non-overlay) networks, with the same names; an overlay
 * with several subnets has one for each. They are created for the first task that needs them and removed after the
 * last.
 */
export class OverlayNetworks {
  readonly #modules: EngineModules;
  /** Aborts when the runtime is closed. */
  readonly #signal: AbortSignal;
  readonly #changes = new SerialQueue({ what: "changes of networks", max: CHANGES_MAX });
  /** Ids of the tasks that have, or are about to get, an interface on a network, by the network's name. */
  readonly #holders = new Map<string, Set<string>>();
  /** Networks that are being created or checked, by the overlay's id and the subnet. */
  readonly #making = new Map<string, Promise<EngineApi>>();

  constructor(modules: EngineModules, signal: AbortSignal) {
    this.#modules = modules;
    this.#signal = signal;
  }

  /**
   * Returns the engine's version once it has a network for each interface. The networks are kept until the task is
   * {@link release}d. Throws `failed-precondition` if one of the engine's own networks conflicts.
   */
  async hold(
    taskId: string,
    interfaces: readonly TaskInterface[],
    signal: AbortSignal,
  ): Promise<EngineApi> {
    for (const { networkName: name } of interfaces) addTo(this.#holders, name, taskId);
    const ready = Promise.all(interfaces.map((joined) => this.#ready(joined)));
    const [api] = await abortable(ready, signal);
    assert(api, "a task that holds networks has an interface");
    return api;
  }

  /** Like {@link hold}, for native networks. Also throws `failed-precondition` if the engine cannot create one. */
  async holdNative(
    taskId: string,
    networks: readonly Network[],
    signal: AbortSignal,
  ): Promise<EngineApi> {
    for (const network of networks) addTo(this.#holders, nameOf(network), taskId);
    const ready = networks.map((network) =>
      this.#shared(network.id, (inner) => this.#makeNative(network, inner)),
    );
    const [api] = await abortable(Promise.all(ready), signal);
    assert(api, "a task that holds native networks has one");
    return api;
  }

  /** Called when the task has no container any more. Removes networks that no other task needs. */
  async release(taskId: string, signal: AbortSignal): Promise<void> {
    for (const tasks of this.#holders.values()) tasks.delete(taskId);
    const left = [...this.#holders].filter(([, tasks]) => tasks.size === 0);
    const removals = left.map(([name]) => this.#changes.run(() => this.#removeUnheld(name)));
    await abortable(Promise.all(removals), signal);
  }

  /**
   * Adopts the networks of earlier runs: `held` has the names of each task's networks. Removes networks that none of
   * them needs.
   */
  async adopt(held: ReadonlyMap<string, readonly string[]>, signal: AbortSignal): Promise<void> {
    const { docker } = this.#modules;
    const filters = { label: [OVERLAY_LABEL] };
    const networks = await engineCall(() => docker.listNetworks({ filters }), signal);
    this.#holders.clear();
    for (const { Name: name } of networks) this.#holders.set(name, new Set());
    for (const [taskId, names] of held)
      for (const name of names) this.#holders.get(name)?.add(taskId);
    const removals = networks.map(({ Name }) => this.#changes.run(() => this.#removeUnheld(Name)));
    await abortable(Promise.all(removals), signal);
  }

  #ready(joined: TaskInterface): Promise<EngineApi> {
    const key = `${joined.networkId} ${joined.subnet}`;
    return this.#shared(key, (signal) => this.#make(joined, signal));
  }

  /** Concurrent callers share the result. */
  #shared(key: string, make: (signal: AbortSignal) => Promise<EngineApi>): Promise<EngineApi> {
    const running = this.#making.get(key);
    if (running) return running;
    const work = (): Promise<EngineApi> => this.#inTime(make);
    const made = this.#changes.run(work).finally(() => this.#making.delete(key));
    this.#making.set(key, made);
    return made;
  }

  async #make(joined: TaskInterface, signal: AbortSignal): Promise<EngineApi> {
    const { docker, log } = this.#modules;
    const { networkId, networkName: name } = joined;
    const [api, found] = await Promise.all([askApi(docker, signal), this.#find(name, signal)]);
    const wanted = engineNetwork(joined);
    if (found) {
      if (found.Labels?.[OVERLAY_LABEL] === undefined) throw nameTaken(found);
      if (isFitting(found, wanted)) return api;
      log.info({ networkId, name }, "the engine's network for an overlay is replaced");
      await this.#removeOutdated(found, signal);
    }
    await this.#refuseOverlap(joined, signal);
    await engineCall(() => docker.createNetwork(wanted), signal);
    log.debug({ networkId, name }, "the engine has a network for an overlay");
    return api;
  }

  async #makeNative(network: Network, signal: AbortSignal): Promise<EngineApi> {
    const { docker } = this.#modules;
    const name = nameOf(network);
    const [api, found] = await Promise.all([askApi(docker, signal), this.#find(name, signal)]);
    if (found) {
      const owner = found.Labels?.[OVERLAY_LABEL];
      if (owner === network.id) return api;
      if (owner === undefined) throw nameTaken(found);
      await this.#removeOutdated(found, signal);
    }
    const { configFrom = "" } = network.spec ?? {};
    const config = configFrom === "" ? undefined : await this.#find(configFrom, signal);
    const wanted = nativeNetwork(network, config);
    try {
      await engineCall(() => docker.createNetwork(wanted), signal);
    } catch (error) {
      const isPassing = signal.aborted || isSwarmError(error, "unavailable");
      throw isPassing ? error : refusedNetwork(network, error);
    }
    return api;
  }

  /** Removes a network of the same name that belongs to another overlay or no longer matches this one. */
  async #removeOutdated(
    { Id: id, Name: name }: NetworkInspectInfo,
    signal: AbortSignal,
  ): Promise<void> {
    const network = this.#modules.docker.getNetwork(id);
    try {
      await engineCall(() => network.remove(), signal);
    } catch (error) {
      if (isSwarmError(error, "not-found")) return;
      const { Containers: containers } = await engineCall(() => network.inspect(), signal);
      const names = Object.values(containers ?? {}).map((one) => one.Name);
      throw unavailable(
        `network ${name} cannot be joined yet: containers of an earlier network with that name ` +
          `still run on this node (${names.join(", ") || messageOf(error)}). Those of services end by ` +
          "themselves; remove others with docker rm",
        { cause: error },
      );
    }
  }

  async #removeUnheld(name: string): Promise<void> {
    if (this.#holders.get(name)?.size !== 0) return;
    const { docker, log } = this.#modules;
    try {
      await this.#inTime(async (signal) => {
        const found = await this.#find(name, signal);
        // A network without the label is the user's own, which prevented the creation of ours.
        if (found?.Labels?.[OVERLAY_LABEL] !== undefined) {
          // Containers that are not tasks may be connected to it, and must be able to start again.
          const filters = { network: [name] };
          const list = docker.listContainers({ all: true, filters });
          if ((await engineCall(() => list, signal)).length > 0) return;
          await engineCall(() => docker.getNetwork(found.Id).remove(), signal);
        }
        this.#forget(name);
      });
    } catch (error) {
      if (isSwarmError(error, "not-found")) this.#forget(name);
      // An unused network costs nothing, and its removal is tried again after the next task.
      else log.debug({ err: error, name }, "the engine keeps its network of an overlay");
    }
  }

  /** A task that arrived while the network was being removed creates it again. */
  #forget(name: string): void {
    if (this.#holders.get(name)?.size === 0) this.#holders.delete(name);
  }

  async #find(name: string, signal: AbortSignal): Promise<NetworkInspectInfo | undefined> {
    const { docker } = this.#modules;
    const filters = { name: [name] };
    const similar = await engineCall(() => docker.listNetworks({ filters }), signal);
    return similar.find(({ Name }) => Name === name);
  }

  /** The engine does not look for overlaps itself if a network has an address range and is not a bridge. */
  async #refuseOverlap(joined: TaskInterface, signal: AbortSignal): Promise<void> {
    const { subnet, networkName: name } = joined;
    const all = await engineCall(() => this.#modules.docker.listNetworks(), signal);
    const other = overlapping(all, subnet);
    if (!other) return;
    throw failedPrecondition(
      `network ${name} (${subnet}) cannot be joined: this node's Docker Engine uses ${other.subnet} ` +
        `for its own network ${other.name}. Remove that one with "docker network rm ${other.name}", ` +
        "or create the swarm's network again with another --subnet",
    );
  }

  async #inTime<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const late = unavailable("the Docker Engine takes too long to create or remove a network");
    using limit = deadline(this.#modules.clock, CHANGE_TIMEOUT_MS, this.#signal, late);

    return await work(limit.signal);
  }
}

function nameTaken({ Name: name, Driver: driver, Id: id }: NetworkInspectInfo): SwarmError {
  return failedPrecondition(
    `network ${name} cannot be joined: this node's Docker Engine already has another network with that ` +
      `name (${driver}, ${id.slice(0, 12)}). Remove that one with "docker network rm ${id.slice(0, 12)}", ` +
      "or create the swarm's network again under another name",
  );
}
