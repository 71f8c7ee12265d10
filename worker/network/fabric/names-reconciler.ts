import type { LocalOverlay } from "../kernel/local-overlay.ts";
import type { ChangedOverlay } from "../kernel/overlay-copy.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "../kernel/reconciler.ts";
import type { FabricClient } from "./fabric-client.ts";
import { removalOf } from "./known-overlays.ts";
import type { OverlayPatch } from "./protocol.ts";

type MtuOf = (overlay: LocalOverlay) => number;

/**
 * Sends the overlays in use and their names to `skep-fabric`, the process that serves their DNS and the engine's
 * network driver.
 */
export class NamesReconciler implements Reconciler {
  readonly #client: Pick<FabricClient, "call">;
  readonly #mtuOf: MtuOf;
  /** The run id of the process that has received every change; empty if none has. */
  #run = "";
  /** The MTUs sent to the process, by network id. They also depend on the node's own interface. */
  readonly #mtus = new Map<string, number>();

  constructor(client: Pick<FabricClient, "call">, mtuOf: MtuOf) {
    this.#client = client;
    this.#mtuOf = mtuOf;
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    const patches = [...changed].map(([networkId, overlay]) =>
      patchOf(networkId, overlay, this.#mtuOf),
    );
    if (!(await this.#send(patches))) await this.#sendAll(all);
  }

  /** Reports no differences: a process restart is not an external change. */
  async reconcile(all: OverlaysInUse): Promise<readonly never[]> {
    const isKnown = [...all].every(([id, overlay]) => this.#mtus.get(id) === this.#mtuOf(overlay));
    if (!isKnown || !(await this.#send([]))) await this.#sendAll(all);
    return [];
  }

  /**
   * Always true, so that `reconcile` runs in every pass: it costs little, and a restarted process has to learn the
   * overlays soon.
   */
  isLost(): Promise<boolean> {
    return Promise.resolve(true);
  }

  /** Called when changes have not reached this reconciler. */
  forget(): void {
    this.#run = "";
  }

  /** Returns false if the process needs everything. */
  async #send(patches: readonly OverlayPatch[]): Promise<boolean> {
    const run = this.#run;
    this.#run = "";
    if (run === "" || !(await this.#client.call("follow", { run, patches }))) return false;
    this.#note(run, patches);
    return true;
  }

  async #sendAll(all: OverlaysInUse): Promise<void> {
    this.#run = "";
    const { run } = await this.#client.call("hello", null);
    const patches = [...all].map(([id, after]) =>
      patchOf(id, { before: null, after }, this.#mtuOf),
    );
    await this.#client.call("follow", { run: "", patches });
    this.#mtus.clear();
    this.#note(run, patches);
  }

  #note(run: string, patches: readonly OverlayPatch[]): void {
    this.#run = run;
    for (const { networkId, place } of patches)
      if (place) this.#mtus.set(networkId, place.mtu);
      else this.#mtus.delete(networkId);
  }
}

function patchOf(
  networkId: string,
  { before, after }: Pick<ChangedOverlay, "before" | "after">,
  mtuOf: MtuOf,
): OverlayPatch {
  if (!after) return removalOf(networkId);
  const { map, address, ipv6 } = after;
  // A network that has changed comes with a complete map.
  const known = before?.map.network === map.network ? before.map : undefined;
  const [tasks, removedTasks] = changesOf(known?.tasks, map.tasks);
  const [services, removedServices] = changesOf(known?.services, map.services);
  const place = { network: map.network, address, ipv6, mtu: mtuOf(after) };
  return { networkId, place, isWhole: !known, tasks, services, removedTasks, removedServices };
}

/** An item that has changed is a different object. */
function changesOf<T>(
  before: ReadonlyMap<string, T> = new Map(),
  after: ReadonlyMap<string, T>,
): readonly [changed: readonly T[], removed: readonly string[]] {
  const changed = [...after].flatMap(([id, item]) => (before.get(id) === item ? [] : [item]));
  return [changed, [...before.keys()].filter((id) => !after.has(id))];
}
