import { unavailable } from "../../../../lib/errors.ts";
import type { Difference } from "../difference.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { transportOf, vxlanOf } from "../names.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import { planDevices, textOf, type DevicePlan } from "./device-plan.ts";
import { mtuOf, wantedVxlans, type Devices, type Underlay } from "./devices.ts";
import { readDevices } from "./kernel-state.ts";
import { NO_HOST_STATE, readHostState, underlayOf } from "./underlay.ts";

/**
 * Keeps the VXLAN interfaces in the fabric (the network namespace with the node's overlays), with their addresses,
 * routes, neighbour entries and forwarding entries.
 */
export class DeviceReconciler implements ComparingReconciler {
  readonly #host: Tools;
  readonly #fabric: Tools;
  readonly #fabricFile: string;
  /** The parameters and settings that interfaces were last given, by name. */
  readonly #settings = new Map<string, string>();
  /** The host's interfaces when they were last read. */
  #hostState = NO_HOST_STATE;

  /** @param fabricFile refers to the fabric */
  constructor(host: Tools, fabric: Tools, fabricFile: string) {
    this.#host = host;
    this.#fabric = fabric;
    this.#fabricFile = fabricFile;
  }

  underlay(address: string): Underlay {
    return underlayOf(address, this.#hostState);
  }

  mtuOf(overlay: LocalOverlay): number {
    return mtuOf(overlay, this.underlay(overlay.underlay));
  }

  async change(changed: ChangedOverlays): Promise<void> {
    const [before, after] = (["before", "after"] as const).map((side) =>
      this.#wanted([...changed.values()].flatMap((overlay) => overlay[side] ?? [])),
    ) as [Devices, Devices];
    for (const [name, device] of after) this.#settings.set(name, textOf(device));
    await this.#apply(planDevices(after, before));
    await this.#acceptBothTransports(
      [...changed.values()].flatMap((one) => (one.isOfNodes && one.after) || []),
    );
  }

  async compare(all: OverlaysInUse): Promise<readonly Difference[]> {
    return planDevices(this.#wanted(all.values()), await readDevices(this.#fabric)).differences;
  }

  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    this.#hostState = await readHostState(this.#host);
    const wanted = this.#wanted(all.values());
    const plan = planDevices(wanted, await readDevices(this.#fabric));
    const before = new Map(this.#settings);
    this.#settings.clear();
    for (const [name, device] of wanted) this.#settings.set(name, textOf(device));
    // Changes caused by a new underlay MTU, or the loss of the underlay address, are not external changes.
    const isFollowing = ({ name }: Difference): boolean =>
      (before.get(name) ?? this.#settings.get(name)) !== this.#settings.get(name);
    await this.#apply(plan);
    await this.#acceptBothTransports([...all.values()]);
    return plan.differences.filter((one) => !isFollowing(one));
  }

  canRest(): boolean {
    return true;
  }

  #wanted(overlays: Iterable<LocalOverlay>): Devices {
    return new Map(
      [...overlays].flatMap((one) => [...wantedVxlans(one, this.underlay(one.underlay))]),
    );
  }

  /**
   * Loosens `rp_filter` while an overlay has both a plain and a WireGuard interface. Two nodes do not switch to
   * WireGuard at the same moment, so a packet may arrive on the interface that the route back does not use.
   */
  async #acceptBothTransports(overlays: readonly LocalOverlay[]): Promise<void> {
    const lines = overlays
      .filter(({ transports }) => transports.length > 1)
      .flatMap(({ vni, transports }) => transports.map((transport) => vxlanOf(vni, transport)))
      .map((name) => `echo 2 >/proc/sys/net/ipv4/conf/${name}/rp_filter\n`);
    if (lines.length > 0) await this.#fabric.run("sh", ["-e"], lines.join(""));
  }

  /** A line that fails does not stop the others. */
  async #apply({ deleted, created, ip, bridge }: DevicePlan): Promise<void> {
    const { plain = [], tunnel: tunnelled = [] } = Object.groupBy(created, ([name]) =>
      transportOf(name),
    );
    const steps = [
      [this.#fabric, "ip", deleted.map((name) => `link del ${name}`)],
      // An interface keeps its UDP socket in the namespace from which it was created.
      [
        this.#host,
        "ip",
        plain.map(([name, made]) => `link add ${name} netns ${this.#fabricFile} ${made}`),
      ],
      [this.#fabric, "ip", tunnelled.map(([name, made]) => `link add ${name} ${made}`)],
      [this.#fabric, "ip", ip],
      [this.#fabric, "bridge", bridge],
    ] as const;
    const failures: string[] = [];
    for (const [tools, program, lines] of steps) {
      if (lines.length === 0) continue;
      const { failure } = await tools.try(
        program,
        ["-force", "-batch", "-"],
        `${lines.join("\n")}\n`,
      );
      if (failure !== null) failures.push(`${program}: ${failure}`);
    }
    if (failures.length > 0) throw unavailable(failures.join("; "));
  }
}
