import { existsSync } from "node:fs";
import type Docker from "dockerode";
import { isSwarmError, onCode } from "../../../lib/errors.ts";
import type { TemplateScope } from "../../../model/template.ts";
import type { Task, Mount } from "../../../proto/generated.ts";
import {
  isOutdated,
  mayRecreate,
  wantedVolumes,
  type VolumeSettings,
  type WantedVolume,
} from "../volume-options.ts";
import { hasEntries, undoInterruptedSwap } from "../volume-swap.ts";
import { containerSpec } from "./container-config.ts";
import { engineCall } from "./engine-client.ts";
import { EngineVolumeStore } from "./volume-store.ts";
import { checkVolume, ownerLabels } from "../volume-guard.ts";

/** A volume that a task asks for, and what the engine has under that name. */
interface Found {
  readonly wanted: WantedVolume;
  readonly existing: VolumeSettings;
  /** Its data directory; empty if it has a plugin. */
  readonly path: string;
}

export class TaskVolumes {
  readonly #task: Task;
  readonly #scope: TemplateScope;
  readonly #docker: Docker;
  #found: readonly Found[] | undefined;

  constructor(task: Task, scope: TemplateScope, docker: Docker) {
    this.#task = task;
    this.#scope = scope;
    this.#docker = docker;
  }

  /** Call it before the container is created. Throws `denied` for a volume that the task may not mount. */
  async prepare(signal: AbortSignal): Promise<void> {
    this.#found = undefined;
    if (this.#task.volumeAccess)
      for (const mount of containerSpec(this.#task).mounts) await this.#claim(mount, signal);
    for (const { path } of await this.#find(signal)) if (path !== "") undoInterruptedSwap(path);
  }

  /** Names of the volumes that have other options than the task asks for. */
  async outdated(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#outdated(signal)).map(({ wanted }) => wanted.name);
  }

  /** The outdated volumes that can be recreated now, once the task's own container is gone. */
  async recreatable(signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { wanted, existing, path } of await this.#outdated(signal)) {
      const isEmpty = existsSync(path) && !hasEntries(path);
      if (!mayRecreate(this.#task, { ...existing, isEmpty }, wanted)) continue;
      const store = new EngineVolumeStore(this.#docker);
      if (await store.isOnlyUsedBy(wanted.name, this.#task.id, signal)) names.push(wanted.name);
    }
    return names;
  }

  /** Removes volumes, except those that another container has started using meanwhile. */
  async remove(names: readonly string[], signal: AbortSignal): Promise<void> {
    for (const name of names)
      await new EngineVolumeStore(this.#docker)
        .remove(name, signal)
        .catch(onCode(undefined, "exists"));
  }

  /** Creates a missing volume for the task's team, and checks whichever volume has the name then. */
  async #claim(mount: Mount, signal: AbortSignal): Promise<void> {
    const [wanted] = wantedVolumes([mount], this.#scope);
    if (!wanted?.name) return;
    const { name, driver, options, labels } = wanted;
    // The client does not escape the name in its URL.
    const inspect = (): Promise<Docker.VolumeInspectInfo> =>
      engineCall(() => this.#docker.getVolume(encodeURIComponent(name)).inspect(), signal);
    const found = await inspect().catch(async (error: unknown) => {
      if (!isSwarmError(error, "not-found")) throw error;
      const Labels = { ...labels, ...ownerLabels(this.#task, mount) };
      await engineCall(
        () =>
          this.#docker.createVolume({ Name: name, Driver: driver, DriverOpts: options, Labels }),
        signal,
      );
      return inspect();
    });
    checkVolume(this.#task, mount, name, {
      driver: found.Driver,
      options: found.Options ?? {},
      labels: found.Labels ?? {},
    });
  }

  async #outdated(signal: AbortSignal): Promise<readonly Found[]> {
    return (await this.#find(signal)).filter((one) => isOutdated(one.existing, one.wanted));
  }

  async #find(signal: AbortSignal): Promise<readonly Found[]> {
    if (this.#found) return this.#found;
    const found: Found[] = [];
    for (const wanted of wantedVolumes(containerSpec(this.#task).mounts, this.#scope))
      try {
        const inspect = () => this.#docker.getVolume(wanted.name).inspect();
        const { Driver, Options, Labels, Mountpoint } = await engineCall(inspect, signal);
        const existing = { driver: Driver, options: Options ?? {}, labels: Labels ?? {} };
        found.push({ wanted, existing, path: Driver === "local" ? Mountpoint : "" });
      } catch (error) {
        // A missing volume is created with the container, which also reports any plugin errors.
        if (signal.aborted || !isSwarmError(error)) throw error;
      }
    return (this.#found = found);
  }
}
