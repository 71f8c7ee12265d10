import type Docker from "dockerode";
import { onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Network, Task } from "../../../proto/generated.ts";
import type { TaskAccess } from "../task-access.ts";
import type {
  BeforeStop,
  LogLine,
  OnFacts,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskNetworking,
} from "../runtime.ts";
import type { AddressHolder, AddressHolders } from "./address-holders.ts";
import type { Adoption } from "./adoption.ts";
import { DockerTaskAccess, type DockerTaskAccessModules } from "./docker-task-access.ts";
import { ALL_SUBJECTS, type EngineEvents } from "./engine-events.ts";
import { engineCallIfFound } from "./engine-client.ts";
import type { OverlayNetworks } from "./overlay-networks.ts";

/** Maximum wait for a container after its address was assigned. */
export const ARRIVAL_MAX_MS = 60_000;
/** Maximum wait for a stopped container to rejoin its network: it leaves and rejoins to get new settings. */
const RETURN_MAX_MS = 2_000;

export interface AttachmentModules extends DockerTaskAccessModules {
  readonly clock: Clock;
  readonly overlays: OverlayNetworks;
  readonly holders: AddressHolders;
  readonly adoption: Pick<Adoption, "untilDone">;
  /** Events of containers that join or leave networks. */
  readonly membership: Pick<EngineEvents, "subscribe">;
}

/**
 * Represents a standalone container that is on, or about to join, a cluster network. The task holds the container's
 * address and lasts as long as the container is on the network. The container is identified by that address. Several
 * containers can have it, but the engine lets only one run: that is how a container with a fixed address is replaced.
 * On a native (non-overlay) network, where the engine assigns the address, the container is identified by its name.
 */
export class AttachmentController implements TaskController {
  readonly #task: Task;
  readonly #network: TaskNetworking | undefined;
  readonly #modules: AttachmentModules;
  readonly #address: string;
  /** A container was seen with the address; it may be gone before {@link wait} looks. */
  #hasArrived = false;
  /** The address is released: a container that has it now belongs to another task. */
  #hasEnded = false;
  /** The container that was first seen on a native network. */
  #memberId: string | undefined;

  constructor(task: Task, network: TaskNetworking | undefined, modules: AttachmentModules) {
    this.#task = task;
    this.#network = network;
    this.#modules = modules;
    this.#address = task.networks[0]?.addresses[0]?.replace(/\/\d+$/, "") ?? "";
  }

  async prepare(signal: AbortSignal): Promise<void> {
    await this.#modules.adoption.untilDone(signal);
    const { id, nativeNetworks: native } = this.#task;
    if (native.length > 0) await this.#modules.overlays.holdNative(id, native, signal);
    const { interfaces = [] } = (await this.#network?.join(signal)) ?? {};
    if (interfaces.length > 0) await this.#modules.overlays.hold(this.#task.id, interfaces, signal);
  }

  /** The creator of the container starts it. */
  start(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns when no container has the address any more, or when none has appeared. */
  async wait(signal: AbortSignal, _beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    const { clock, holders, membership } = this.#modules;
    const lateMs = clock.monotonic() + ARRIVAL_MAX_MS;
    const wakeup = new AutoResetEvent();
    const wake = (): void => wakeup.set();
    const releases = [
      this.#task.nativeNetworks.length > 0
        ? membership.subscribe(ALL_SUBJECTS, wake)
        : holders.onArrival(this.#address, wake),
      onAbort(signal, wake),
      clock.after(ARRIVAL_MAX_MS, wake),
    ];
    const watched = new Map<string, () => void>();
    try {
      for (;;) {
        let found = await this.#holders(signal);
        if (found.length === 0 && (await this.#isAnyStopped(watched.keys(), signal))) {
          await sleep(clock, RETURN_MAX_MS, signal);
          found = await this.#holders(signal);
        }
        if (found.length === 0 && (this.#hasArrived || clock.monotonic() >= lateMs)) break;
        const ids = found.map(({ containerId }) => containerId);
        for (const [id, release] of watched) if (!ids.includes(id) && watched.delete(id)) release();
        for (const id of ids.filter((one) => !watched.has(one))) {
          watched.set(id, membership.subscribe(id, wake));
          // It may have changed before the subscription.
          wake();
        }
        await onFacts?.(factsOf(found));
        await wakeup.wait();
        signal.throwIfAborted();
      }
    } finally {
      for (const release of [...releases, ...watched.values()]) release();
    }
    this.#hasEnded = true;
    return { code: 0, error: "" };
  }

  /** Disconnects the containers from the network, as their address may soon be assigned again. */
  async shutdown(signal: AbortSignal): Promise<void> {
    // The engine owns the address, and if the creation failed, the name may belong to another container.
    if (this.#task.nativeNetworks.length > 0) return;
    for (const { networkId, containerId } of await this.#holders(signal)) {
      const network = this.#modules.docker.getNetwork(networkId);
      await engineCallIfFound(
        () => network.disconnect({ Container: containerId, Force: true }),
        signal,
      );
    }
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    await this.#modules.overlays.release(this.#task.id, signal);
  }

  async facts(signal: AbortSignal): Promise<TaskFacts> {
    return factsOf(await this.#holders(signal));
  }

  /** Empty: the container's owner reads its output with `docker logs`. */
  async *logs(): AsyncIterable<LogLine> {}

  taskAccess(): TaskAccess {
    return new DockerTaskAccess(this.#task.annotations?.name ?? "", this.#modules);
  }

  /** Whether one of the containers still exists and does not run. */
  async #isAnyStopped(ids: Iterable<string>, signal: AbortSignal): Promise<boolean> {
    for (const id of ids) {
      const container = this.#modules.docker.getContainer(id);
      const found = await engineCallIfFound(() => container.inspect(), signal);
      if (found && ["created", "exited"].includes(found.State.Status)) return true;
    }
    return false;
  }

  async #holders(signal: AbortSignal): Promise<readonly AddressHolder[]> {
    const [native] = this.#task.nativeNetworks;
    if (native) {
      const ref = this.#memberId ?? this.#task.annotations?.name ?? "";
      const member = await nativeMember(this.#modules.docker, native, ref, signal);
      this.#memberId ??= member?.containerId;
      this.#hasArrived ||= member !== undefined;
      return member ? [member] : [];
    }
    const [attachment] = this.#task.networks;
    if (!attachment || this.#address === "" || this.#hasEnded) return [];
    const found = await this.#modules.holders.find(attachment.networkId, this.#address, signal);
    this.#hasArrived ||= found.length > 0;
    return found;
  }
}

/** The facts of the first container, which is the running one if there is one. */
function factsOf([first]: readonly AddressHolder[]): TaskFacts {
  const { containerId = "", names = [], isRunning = false } = first ?? {};
  const attached = { names, stopped: !isRunning };
  return { containerId, pid: 0, exitCode: 0, ports: [], attached };
}

/** The container with the name or id `ref`, running or not, if it is on the native network. */
async function nativeMember(
  docker: Docker,
  network: Network,
  ref: string,
  signal: AbortSignal,
): Promise<AddressHolder | undefined> {
  const found = await engineCallIfFound(() => docker.getContainer(ref).inspect(), signal);
  if (!found) return undefined;
  const endpoint = found.NetworkSettings.Networks[nameOf(network)];
  const state = { names: [found.Name.replace(/^\//, "")], isRunning: found.State.Running };
  return endpoint && { containerId: found.Id, networkId: endpoint.NetworkID, ...state };
}
