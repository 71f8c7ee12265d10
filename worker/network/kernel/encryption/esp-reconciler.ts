import { unavailable } from "../../../../lib/errors.ts";
import type { EncryptionKey } from "../../../../proto/generated.ts";
import { concernsEncryption } from "../overlay-copy.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import {
  espAdditions,
  espRemovals,
  readEsp,
  REQID,
  wantedEsp,
  type EspPeer,
  type EspState,
} from "./esp-plan.ts";

/** Keeps the kernel's keys and policies for the nodes that are reached with ESP. */
export class EspReconciler implements Reconciler {
  readonly #tools: Tools;
  #keys: readonly EncryptionKey[] = [];
  /** Whether the kernel may have entries from this run or an earlier one. */
  #isInUse: boolean;

  /** @param hasEsp whether the kernel has ESP at all */
  constructor(tools: Tools, hasEsp: boolean) {
    this.#tools = tools;
    this.#isInUse = hasEsp;
  }

  /** Uses these keys from the next reconciliation on. Returns whether they changed. */
  use(keys: readonly EncryptionKey[]): boolean {
    const timesOf = (all: readonly EncryptionKey[]): string =>
      all.map(({ lamportTime }) => lamportTime).join(" ");
    // An empty list withdraws nothing: the kernel keeps the last keys.
    if (keys.length === 0 || timesOf(keys) === timesOf(this.#keys)) return false;
    this.#keys = keys;
    return true;
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    if ([...changed.values()].some(concernsEncryption)) await this.reconcile(all);
  }

  async reconcile(all: OverlaysInUse): Promise<readonly never[]> {
    const peers = espPeers(all);
    if (peers.length === 0 && !this.#isInUse) return [];
    const actual = await this.#read();
    // After swarmd restarts, the kernel still has its keys before the managers resend them.
    if (peers.length > 0 && this.#keys.length === 0 && actual.associations.size > 0) return [];
    this.#isInUse = true;
    const failures: string[] = [];
    const wanted = { associations: new Map<string, string>(), policies: new Map<string, string>() };
    for (const peer of peers) {
      const state = wantedEsp(peer, this.#keys);
      // `ip xfrm` ends at the first line that fails, so each node has its own batch.
      await this.#apply(espAdditions(state, actual), failures);
      for (const [id, settings] of state.associations) wanted.associations.set(id, settings);
      for (const [id, rule] of state.policies) wanted.policies.set(id, rule);
    }
    await this.#apply(espRemovals(wanted, actual), failures);
    this.#isInUse = peers.length > 0;
    if (failures.length > 0) throw unavailable(failures[0]!);
    return [];
  }

  async clear(): Promise<void> {
    await this.reconcile(new Map());
  }

  async #read(): Promise<EspState> {
    const states = ["xfrm", "state", "list", "nokeys", "reqid", `${REQID}`];
    return readEsp(
      await this.#tools.run("ip", states),
      await this.#tools.run("ip", ["xfrm", "policy", "list", "dir", "out"]),
    );
  }

  /** The lines contain keys, so they are never part of an error. */
  async #apply(lines: readonly string[], failures: string[]): Promise<void> {
    if (lines.length === 0) return;
    const { failure } = await this.#tools.try("ip", ["-batch", "-"], `${lines.join("\n")}\n`);
    if (failure !== null)
      failures.push(`ip xfrm failed: ${failure.replaceAll(/0x[\da-f]{16,}/g, "(key)")}`);
  }
}

/** Each node once: it may be on several encrypted overlays. */
function espPeers(overlays: OverlaysInUse): readonly EspPeer[] {
  const peers = new Map<string, EspPeer>();
  for (const { peers: nodes, underlay: own, vxlanPort: port } of overlays.values())
    for (const { encryption: pair, underlay: address } of nodes.values())
      if (pair !== null && pair !== "relay") peers.set(address, { own, address, pair, port });
  return [...peers.values()];
}
