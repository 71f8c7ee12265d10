import { isIPv6 } from "node:net";
import { Worker } from "node:worker_threads";
import { SwarmError } from "../../../../lib/errors.ts";
import type { Logger } from "../../../../lib/log.ts";
import type { NodeTls } from "../../../../proto/node-tls.ts";
import { RELAY_ADDRESS, RELAY_DEVICE, RELAY_IPV6 } from "../names.ts";
import type { Difference } from "../difference.ts";
import { concernsEncryption } from "../overlay-copy.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import type { RelayPeer } from "./link.ts";
import { keepRelayInterface, removeRelayInterface } from "./relay-interface.ts";
import type { FromRelay, RelayThreadData, ToRelay } from "./relay-thread.ts";

/** The node's certificate, which it shows to other relays. */
export type RelayTls = Pick<NodeTls, "material" | "onUpdate">;

export interface RelayReconcilerModules {
  readonly tools: Tools;
  readonly log: Logger;
  readonly tls: RelayTls | undefined;
  /** Called when the relay has ended by itself. */
  readonly onLost: () => void;
}

/** Keeps the relay's interface, and the thread that runs the relay while an overlay needs it. */
export class RelayReconciler implements Reconciler {
  readonly #modules: RelayReconcilerModules;
  #thread: Worker | undefined;
  #vxlanPort = 0;
  #address = "";
  #release: () => void = () => {};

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
      await this.clear();
      return [];
    }
    const isIpv6 = isIPv6(first.underlay);
    const own = isIpv6 ? RELAY_IPV6 : RELAY_ADDRESS;
    if (first.relayPort !== this.#vxlanPort || own !== this.#address) this.close();
    const wasInUse = this.#thread !== undefined;
    const found = await keepRelayInterface(tools, isIpv6);
    // The relay still holds the interface that was deleted.
    if (found === "missing") this.close();
    this.#thread ??= await this.#start(first.relayPort, own, tls);
    const peers = new Map<string, RelayPeer>();
    for (const { peers: nodes, vxlanPort } of overlays)
      for (const [nodeId, { underlay: address }] of nodes) {
        const { ports = [] } = peers.get(nodeId) ?? {};
        peers.set(nodeId, { nodeId, address, ports: [...new Set([...ports, vxlanPort])] });
      }
    this.#tell({ kind: "follow", peers: [...peers.values()] });
    if (!wasInUse || found === "right") return [];
    const actual = found === "changed" ? "other settings" : "";
    return [{ part: "link", name: RELAY_DEVICE, expected: "an interface", actual }];
  }

  async clear(): Promise<void> {
    this.close();
    await removeRelayInterface(this.#modules.tools);
  }

  close(): void {
    this.#release();
    this.#tell({ kind: "close" });
    this.#thread = undefined;
  }

  /** Resolves when the relay's port is open. */
  async #start(vxlanPort: number, address: string, tls: RelayTls): Promise<Worker> {
    this.#vxlanPort = vxlanPort;
    this.#address = address;
    const options = { device: RELAY_DEVICE, address, vxlanPort };
    const workerData: RelayThreadData = { ...options, material: tls.material };
    const thread = new Worker(new URL("./relay-thread.js", import.meta.url), {
      workerData,
      execArgv: [],
    });
    this.#release();
    this.#release = tls.onUpdate((material) =>
      thread.postMessage({ kind: "renew", material } satisfies ToRelay),
    );
    await new Promise<void>((resolve, reject) => {
      const fail = (reason: string): void => {
        reject(new SwarmError("unavailable", `the relay for encrypted overlays: ${reason}`));
        this.#lose(thread, reason);
      };
      thread.on("error", (error) => {
        this.#modules.log.error({ err: error }, "the thread of the relay has failed");
        fail(error.message);
      });
      thread.on("exit", () => fail("its thread has ended"));
      thread.on("message", (message: FromRelay) => {
        if (message.kind === "ready") resolve();
        else if (message.kind === "failed") fail(message.reason);
        else this.#note(message);
      });
    });
    return thread;
  }

  #lose(thread: Worker, reason: string): void {
    if (this.#thread !== thread) return;
    this.#thread = undefined;
    this.#release();
    this.#modules.log.warn({ reason }, "the relay for encrypted overlays ended; restarting it");
    this.#modules.onLost();
  }

  #note({ peer, reason }: Extract<FromRelay, { kind: "reach" }>): void {
    const { log } = this.#modules;
    const fields = { node: peer.nodeId, address: peer.address, port: this.#vxlanPort };
    if (reason === "") log.info(fields, "the relay reaches a node again");
    else
      log.warn(
        { ...fields, reason },
        "the relay does not reach a node: does a firewall block this TCP port?",
      );
  }

  #tell(message: ToRelay): void {
    this.#thread?.postMessage(message);
  }
}
