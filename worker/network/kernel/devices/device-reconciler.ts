import { unavailable } from "../../../../lib/errors.ts";
import type { Difference } from "../difference.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { transportOf, VXLAN_PREFIX } from "../names.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import { planDevices, textOf, type DevicePlan } from "./device-plan.ts";
import { mtuOf, wantedVxlans, type Devices, type Underlay } from "./devices.ts";
import { readDevices } from "./kernel-state.ts";
import { NO_HOST_STATE, readHostState, underlayOf } from "./underlay.ts";

/**
 * Two nodes do not switch to the tunnel at the same moment, so packets may arrive on either interface of an overlay. The
 * sending node has already checked their source.
 */
const LOOSE_SOURCE_CHECK = `for file in /proc/sys/net/ipv4/conf/${VXLAN_PREFIX}*/rp_filter; do echo 2 >"$file"; done`;

/** Keeps the VXLAN interfaces in the fabric, with their addresses, routes, neighbour entries and forwarding entries. */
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
    const hasTunnelled = this.#settings.keys().some((name) => transportOf(name) === "tunnel");
    if (created.length > 0 && hasTunnelled)
      await this.#fabric.try("sh", ["-c", LOOSE_SOURCE_CHECK]);
    if (failures.length > 0) throw unavailable(failures.join("; "));
  }
}
