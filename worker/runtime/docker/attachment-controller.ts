import { onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import type { Clock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { Task } from "../../../proto/generated.ts";
import type { TaskAccess } from "../task-access.ts";
import type { LogLine, TaskController, TaskExit, TaskFacts, TaskNetworking } from "../runtime.ts";
import { DockerTaskAccess, type DockerTaskAccessModules } from "./docker-task-access.ts";
import { ALL_SUBJECTS, type EngineEvents } from "./engine-events.ts";
import { engineCall } from "./engine-client.ts";
import type { NetworkedContainer, OverlayNetworks } from "./overlay-networks.ts";

/** Longest wait for a container after its address was assigned. */
export const ARRIVAL_MAX_MS = 60_000;

export interface AttachmentModules extends DockerTaskAccessModules {
  readonly clock: Clock;
  readonly overlays: OverlayNetworks;
  /** Events of containers that join or leave networks. */
  readonly membership: Pick<EngineEvents, "subscribe">;
}

/**
 * Represents a container on a network of the cluster that was not created by the swarm, or is about to be. The task
 * holds the container's address and lasts as long as the container is on the network. The container is identified
 * by that address.
 */
export class AttachmentController implements TaskController {
  readonly #task: Task;
  readonly #network: TaskNetworking | undefined;
  readonly #modules: AttachmentModules;
  /** The first container that was seen with the address; it may be gone before {@link wait} looks. */
  #arrived: NetworkedContainer | undefined;

  constructor(task: Task, network: TaskNetworking | undefined, modules: AttachmentModules) {
    this.#task = task;
    this.#network = network;
    this.#modules = modules;
  }

  async prepare(signal: AbortSignal): Promise<void> {
    const { interfaces = [] } = (await this.#network?.join(signal)) ?? {};
    if (interfaces.length > 0) await this.#modules.overlays.hold(this.#task.id, interfaces, signal);
  }

  /** The creator of the container starts it. */
  start(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns when the container has left the network or is gone, or when none has appeared. */
  async wait(signal: AbortSignal): Promise<TaskExit> {
    const { clock } = this.#modules;
    const lateMs = clock.monotonic() + ARRIVAL_MAX_MS;
    const isOver = (): boolean => this.#arrived !== undefined || clock.monotonic() >= lateMs;
    await this.#until(ALL_SUBJECTS, signal, isOver);
    if (this.#arrived) {
      const { containerId } = this.#arrived;
      await this.#until(containerId, signal, (found) => found?.containerId !== containerId);
    }
    return { code: 0, error: "" };
  }

  /** Looks for the container now and at every event of `subject`, until `isOver`. */
  async #until(
    subject: string,
    signal: AbortSignal,
    isOver: (found: NetworkedContainer | undefined) => boolean,
  ): Promise<void> {
    const { clock, membership } = this.#modules;
    const wakeup = new AutoResetEvent();
    const wake = (): void => wakeup.set();
    const releases = [
      membership.subscribe(subject, wake),
      onAbort(signal, wake),
      clock.after(ARRIVAL_MAX_MS, wake),
    ];
    try {
      while (!isOver(await this.#container(signal))) {
        await wakeup.wait();
        signal.throwIfAborted();
      }
    } finally {
      for (const release of releases) release();
    }
  }

  /** Disconnects the container from the network, as its address may soon be assigned again. */
  async shutdown(signal: AbortSignal): Promise<void> {
    const found = await this.#container(signal);
    if (!found) return;
    const network = this.#modules.docker.getNetwork(found.networkId);
    const options = { Container: found.containerId, Force: true };
    try {
      await engineCall(() => network.disconnect(options), signal);
    } catch (error) {
      if (!isSwarmError(error, "not-found")) throw error;
    }
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    await this.#modules.overlays.release(this.#task.id, signal);
  }

  async facts(signal: AbortSignal): Promise<TaskFacts | null> {
    const found = await this.#container(signal);
    if (!found) return null;
    const { containerId } = found;
    return { containerId, pid: 0, exitCode: 0, ports: [], networkNamespace: "" };
  }

  /** Empty: the container's owner reads its output with `docker logs`. */
  async *logs(): AsyncIterable<LogLine> {}

  taskAccess(): TaskAccess {
    return new DockerTaskAccess(this.#task.annotations?.name ?? "", this.#modules);
  }

  async #container(signal: AbortSignal): Promise<NetworkedContainer | undefined> {
    const [attachment] = this.#task.networks;
    const [address = ""] = attachment?.addresses ?? [];
    if (!attachment || address === "") return undefined;
    const { overlays } = this.#modules;
    const found = await overlays.holderOf(
      attachment.networkId,
      address.replace(/\/\d+$/, ""),
      signal,
    );
    this.#arrived ??= found;
    return found;
  }
}
