import { SHARED_LABEL, STACK_LABEL } from "../../../../contract/api/labels.ts";
import type { OverlayTask } from "../../../../proto/generated.ts";
import type { OverlayDelta, OverlayMaps } from "../../overlays.ts";
import { OverlayNames } from "./overlay-names.ts";

/** A task that sends queries, recognised by its address. */
export interface DnsClient {
  readonly taskId: string;
  /** The overlays that the task is on, in search order. */
  readonly overlays: readonly OverlayNames[];
  /** All of them are internal: the task may resolve only names on them. */
  readonly isInternal: boolean;
}

export class Directory {
  /** By network id, in search order. */
  #overlays: ReadonlyMap<string, OverlayNames> = new Map();

  /** Follows the maps; `deltas` names what changed since the last call. */
  follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): void {
    const overlays = new Map(this.#overlays);
    for (const { networkId, isWhole, changes } of deltas) {
      const map = maps.get(networkId);
      const names = overlays.get(networkId);
      if (!map) overlays.delete(networkId);
      else if (isWhole || !names) overlays.set(networkId, new OverlayNames(map));
      else names.follow(map, changes);
    }
    this.#overlays = new Map([...overlays].toSorted(([, a], [, b]) => inOrder(a, b)));
  }

  /** The task with an address; undefined if no task has it. The overlays of a cluster never overlap. */
  taskAt(address: string): OverlayTask | undefined {
    for (const names of this.#overlays.values()) {
      const taskId = names.taskAt(address);
      if (taskId !== undefined) return names.task(taskId);
    }
    return undefined;
  }

  /** The task with an address, as the maps know it; undefined if no task has it. */
  client(address: string): DnsClient | undefined {
    const task = this.taskAt(address);
    if (!task) return undefined;
    const overlays = [...this.#overlays.values()].filter((other) => other.hasSame(task));
    return {
      taskId: task.taskId,
      overlays: ownFirst(overlays, task),
      isInternal: overlays.every(({ network }) => network.internal),
    };
  }

  /** A container with these addresses. The maps need not know it yet. */
  container(addresses: readonly string[]): DnsClient {
    const overlays = [...this.#overlays.values()].filter((names) =>
      addresses.some((address) => names.contains(address)),
    );
    const task = this.taskAt(addresses[0] ?? "");
    const { taskId = "", serviceId = "" } = task ?? {};
    // A standalone container may also be on engine networks.
    const isInternal = serviceId !== "" && overlays.every(({ network }) => network.internal);
    return { taskId, overlays: ownFirst(overlays, task), isInternal };
  }
}

/**
 * Search order of the Docker Engine: external overlays before internal ones, then by name. The ingress network
 * comes last, because it has no names.
 */
function inOrder({ network: a }: OverlayNames, { network: b }: OverlayNames): number {
  if (a.ingress !== b.ingress) return a.ingress ? 1 : -1;
  if (a.internal !== b.internal) return a.internal ? 1 : -1;
  if (a.name !== b.name) return a.name < b.name ? -1 : 1;
  return a.id < b.id ? -1 : 1;
}

/**
 * Others can add names to networks that the task's stack does not own, and all teams to shared ones. Those are searched
 * later, so that nobody can take over a name of the stack or of its team.
 */
function ownFirst(
  overlays: readonly OverlayNames[],
  task: OverlayTask | undefined,
): readonly OverlayNames[] {
  // The name of a task begins with that of its service, which begins with that of its stack.
  const rank = ({ network: { labels } }: OverlayNames): number => {
    if (labels[SHARED_LABEL] === "true") return 2;
    const stack = labels[STACK_LABEL];
    return stack && task?.names[0]?.startsWith(`${stack}_`) ? 0 : 1;
  };
  return overlays.toSorted((a, b) => rank(a) - rank(b));
}
