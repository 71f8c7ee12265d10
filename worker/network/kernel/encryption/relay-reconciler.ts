import { isIPv6 } from "node:net";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import type { Difference } from "../difference.ts";
import { IPV4, IPV6 } from "../family.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { concernsEncryption } from "../overlay-copy.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import type { RelayPlace } from "./relay-entry.ts";
import { CLOSE_PORT, NO_RELAY_TABLE, RELAY_TABLE, relayTable, SINK_DEVICE } from "./relay-path.ts";
import { RelayProcess, type RelayTls } from "./relay-process.ts";
import type { RelayedOverlay } from "./relay.ts";
import { forgetSinkConnections, keepSink, removeSinkDevice, removeSinkRoute } from "./sink.ts";

export interface RelayReconcilerModules extends Pick<BaseModules, "clock" | "log"> {
  readonly tools: Tools;
  readonly tls: RelayTls | undefined;
  readonly mtuOf: (overlay: LocalOverlay) => number;
  readonly onLost: () => void;
}

/**
 * Keeps the relay's process, its nft table and its sink (relay-path.ts) while an overlay needs them. It must run before
 * a forwarding entry points to the sink, and be cleared after the last one is gone.
 */
export class RelayReconciler implements Reconciler {
  readonly #modules: RelayReconcilerModules;
  #process: RelayProcess | undefined;
  /** Resolves when the previous process has exited. */
  #stopped: Promise<void> = Promise.resolve();
  /** The table as `nft` listed it after it was written for this process; undefined if it was not. */
  #table: string | undefined;
  /** Whether the kernel may have the table or the interface, from this run or an earlier one. */
  #isInUse = true;

  constructor(modules: RelayReconcilerModules) {
    this.#modules = modules;
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    if ([...changed.values()].some(concernsEncryption)) await this.reconcile(all);
  }

  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    const { tls, tools } = this.#modules;
    const overlays = [...all.values()].filter(({ isRelayed }) => isRelayed);
    const [first] = overlays;
    if (!first || !tls) {
      await this.#remove();
      return [];
    }
    this.#isInUse = true;
    const place = { port: first.relayPort, isIpv6: isIPv6(first.underlay) };
    const { port, isIpv6 } = this.#process?.place ?? place;
    if (port !== place.port || isIpv6 !== place.isIpv6) this.close();
    const wasComplete = this.#table !== undefined;
    const found: Difference[] = [];
    if (place.isIpv6 && (await keepSink(tools)))
      found.push({ part: "link", name: SINK_DEVICE, expected: "an interface", actual: "" });
    const relay = this.#process ?? (await this.#start(place, tls));
    relay.follow(overlays.map((overlay) => this.#relayedOf(overlay)));
    const actual = await this.#listTable();
    if (actual !== this.#table) {
      found.push({ part: "rule", name: `table ${RELAY_TABLE}`, expected: "a table", actual });
      await this.#writeTable(place, relay);
      const written = await tools.run("nft", [`list table ${RELAY_TABLE}`]);
      if (this.#process === relay) this.#table = written;
    }
    return wasComplete ? found : [];
  }

  async isLost(): Promise<boolean> {
    return this.#table !== undefined && (await this.#listTable()) !== this.#table;
  }

  async clear(): Promise<void> {
    await this.#remove();
    await removeSinkRoute(this.#modules.tools);
  }

  close(): void {
    this.#stopped = this.#process?.stop() ?? this.#stopped;
    this.#process = this.#table = undefined;
  }

  /** Keeps the route, because forwarding entries may still point to the sink. */
  async #remove(): Promise<void> {
    if (!this.#isInUse) return;
    const { tools } = this.#modules;
    this.close();
    await this.#stopped;
    if ((await this.#listTable()) !== "") await tools.run("nft", ["-f", "-"], NO_RELAY_TABLE);
    await removeSinkDevice(tools);
    this.#isInUse = false;
  }

  /** Resolves when the relay has bound its ports. */
  async #start(place: RelayPlace, tls: RelayTls): Promise<RelayProcess> {
    const { tools, clock, log } = this.#modules;
    await this.#stopped;
    // Another program may hold the port, and a relay that was killed together with swarmd leaves its rule behind.
    await this.#writeTable(place);
    const relay = new RelayProcess(place, { enter: tools.enter, clock, log, tls });
    this.#process = relay;
    try {
      await relay.ready;
    } catch (error) {
      this.close();
      throw error;
    }
    void relay.ended.then((reason) => this.#lose(relay, reason));
    return relay;
  }

  #lose(relay: RelayProcess, reason: string): void {
    if (this.#process !== relay) return;
    this.close();
    // If this fails, the next start has the same effect.
    this.#modules.tools.try("nft", [CLOSE_PORT]).catch(() => {});
    this.#modules.log.warn({ reason }, "the relay for encrypted overlays ended; restarting it");
    this.#modules.onLost();
  }

  /** Routes packets to the port only if `relay` still holds it. */
  async #writeTable({ isIpv6 }: RelayPlace, relay?: RelayProcess): Promise<void> {
    const { tools } = this.#modules;
    const uid = Number(await tools.run("id", ["-u"]));
    const isOpen = relay !== undefined && relay === this.#process;
    await tools.run("nft", ["-f", "-"], relayTable(isIpv6 ? IPV6 : IPV4, uid, isOpen));
    if (isIpv6) await forgetSinkConnections(tools);
  }

  /** Empty if there is none. */
  async #listTable(): Promise<string> {
    return (await this.#modules.tools.try("nft", [`list table ${RELAY_TABLE}`])).out;
  }

  #relayedOf(overlay: LocalOverlay): RelayedOverlay {
    const peers = [...overlay.peers].map(([nodeId, { underlay: address, mac }]) => {
      return { nodeId, address, mac };
    });
    return { vni: overlay.vni, port: overlay.vxlanPort, mtu: this.#modules.mtuOf(overlay), peers };
  }
}
