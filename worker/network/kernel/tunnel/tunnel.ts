import { sleep, type Clock } from "../../../../lib/clock.ts";
import { onCode, unavailable } from "../../../../lib/errors.ts";
import type { Difference } from "../difference.ts";
import { TUNNEL } from "../names.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "../reconciler.ts";
import type { Tools } from "../tools.ts";
import { removeEspAndRelay } from "./esp-leftovers.ts";
import { publicKeyOf } from "./key-file.ts";
import {
  planPeers,
  readTunnel,
  wantedPeers,
  withoutRoaming,
  type ShownTunnel,
  type TunnelPeers,
} from "./tunnel-plan.ts";
import type { WireGuard } from "./wireguard.ts";

/** The MTUs of the overlays limit the packets. */
const MTU = 65_000;
/** `wireguard-go` opens its port up to a second after the interface has gone up, and closes it after the interface is gone. */
const PORT_WAIT_MS = 3_000;
const PORT_CHECK_MS = 50;
/** Peers changed by one `wg set`, which has them as arguments. */
const PEERS_PER_COMMAND = 500;
/**
 * Reverse path filtering must be off: a peer's packets have its overlay address as their source, and the route to that
 * address uses the overlay's interface, not this one.
 */
const SOURCE_CHECK = `/proc/sys/net/ipv4/conf/${TUNNEL}/rp_filter`;
const SET_UP = `echo 0 >${SOURCE_CHECK} && ip link set ${TUNNEL} mtu ${MTU} up`;
const IS_SET_UP = `grep -qx 0 ${SOURCE_CHECK} && ip link show up dev ${TUNNEL} | grep -q 'mtu ${MTU} '`;
const NONE: TunnelPeers = new Map();
const NEVER = new AbortController().signal;

export interface TunnelModules {
  readonly host: Tools;
  readonly fabric: Tools;
  /** File that refers to the fabric, the network namespace with the node's overlays. */
  readonly fabricFile: string;
  readonly wireguard: WireGuard;
  readonly clock: Clock;
}

/** Keeps the WireGuard interface in the fabric while the node has peers. It goes on carrying traffic without swarmd. */
export class Tunnel implements ComparingReconciler {
  readonly #modules: TunnelModules;
  /** The peers that the interface was last given; undefined until this run has set it up or removed it. */
  #given: TunnelPeers | undefined;

  constructor(modules: TunnelModules) {
    this.#modules = modules;
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    if (![...changed.values()].some(({ isOfNodes }) => isOfNodes)) return;
    const wanted = wantedPeers(all.values());
    if (this.#given?.size && wanted.size > 0) await this.#setPeers(wanted, this.#given);
    else await this.reconcile(all);
  }

  async compare(all: OverlaysInUse): Promise<readonly Difference[]> {
    const wanted = wantedPeers(all.values());
    return wanted.size > 0 ? this.#differences(wanted, await this.#readOwn(all)) : [];
  }

  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    const wanted = wantedPeers(all.values());
    if (wanted.size === 0) {
      if (this.#given?.size !== 0) await this.#remove();
      return [];
    }
    const actual = await this.#readOwn(all);
    const differences = this.#differences(wanted, actual);
    if (actual) {
      await this.#set(actual.keptAlive, "persistent-keepalive", "off");
      await this.#setPeers(wanted, actual.peers);
    } else await this.#create(portOf(all), wanted);
    return differences;
  }

  /** The interface disappears when `wireguard-go` ends. */
  async isLost(): Promise<boolean> {
    return Boolean(this.#given?.size) && !(await this.#isSetUp());
  }

  /** Ids of the nodes that still get unencrypted packets, although a handshake with them has worked. */
  async readyPeers(all: OverlaysInUse): Promise<readonly string[]> {
    const waiting = new Map<string, string>();
    for (const { peers } of all.values())
      for (const [id, { key, transport }] of peers)
        if (transport === "plain" && key !== "") waiting.set(id, key);
    const shown = waiting.size > 0 ? await this.#read() : undefined;
    return [...waiting].flatMap(([id, key]) => (shown?.connected.has(key) ? id : []));
  }

  #differences(wanted: TunnelPeers, actual: ShownTunnel | undefined): readonly Difference[] {
    if (actual) return planPeers(wanted, actual.peers).differences;
    return [{ part: "link", name: TUNNEL, expected: "a WireGuard interface", actual: "" }];
  }

  async #isSetUp(): Promise<boolean> {
    return (await this.#modules.fabric.try("sh", ["-c", IS_SET_UP])).failure === null;
  }

  /** Undefined if there is no interface, or its `wireguard-go` hangs. */
  async #read(): Promise<ShownTunnel | undefined> {
    const { fabric, wireguard } = this.#modules;
    const shown = await wireguard
      .wg(fabric, ["show", TUNNEL, "dump"])
      .catch(onCode(undefined, "unavailable"));
    return shown?.failure === null ? readTunnel(shown.out) : undefined;
  }

  /** Also undefined if the interface has to be created again, because its own settings are wrong. */
  async #readOwn(all: OverlaysInUse): Promise<ShownTunnel | undefined> {
    const shown = (await this.#isSetUp()) ? await this.#read() : undefined;
    const isOwn =
      shown?.publicKey === publicKeyOf(this.#modules.wireguard.key) && shown.port === portOf(all);
    return isOwn
      ? { ...shown, peers: withoutRoaming(shown.peers, this.#given ?? NONE) }
      : undefined;
  }

  async #create(port: number, peers: TunnelPeers): Promise<void> {
    const { host, fabric, fabricFile, wireguard } = this.#modules;
    const { privateKey } = wireguard.key;
    await this.#remove();
    this.#given = undefined;
    if (!(await this.#untilPortIs("free", port)))
      throw unavailable(
        `WireGuard needs UDP port ${port}, which is in use: see ss -ulpn sport = :${port}`,
      );
    await removeEspAndRelay(host, port);
    await wireguard.addInterface();
    await host.run("ip", ["link", "set", TUNNEL, "netns", fabricFile]);
    await this.#configure(`[Interface]\nPrivateKey=${privateKey}\nListenPort=${port}\n`);
    await this.#setPeers(peers, NONE);
    await fabric.run("sh", ["-c", SET_UP]);
    if (!(await this.#untilPortIs("open", port)))
      throw unavailable(`WireGuard does not open UDP port ${port}`);
  }

  /** An interrupted {@link #create} may have left the interface on the host. */
  async #remove(): Promise<void> {
    const { host, fabric, wireguard } = this.#modules;
    await wireguard.endProcess();
    for (const tools of [fabric, host]) await tools.try("ip", ["link", "del", TUNNEL]);
    this.#given = NONE;
  }

  async #setPeers(wanted: TunnelPeers, actual: TunnelPeers): Promise<void> {
    const { removed, config } = planPeers(wanted, actual);
    await this.#set(removed, "remove");
    if (config !== "") await this.#configure(config);
    this.#given = wanted;
  }

  async #set(keys: readonly string[], ...setting: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += PEERS_PER_COMMAND) {
      const some = keys.slice(at, at + PEERS_PER_COMMAND);
      await this.#wg(["set", TUNNEL, ...some.flatMap((key) => ["peer", key, ...setting])]);
    }
  }

  #configure(config: string): Promise<void> {
    return this.#wg(["addconf", TUNNEL, "/dev/stdin"], config);
  }

  async #wg(args: readonly string[], input?: string): Promise<void> {
    const { fabric, wireguard } = this.#modules;
    const { failure } = await wireguard.wg(fabric, args, input);
    if (failure !== null) throw unavailable(`wg ${args[0]} failed: ${failure}`);
  }

  /** Returns false after a timeout. */
  async #untilPortIs(state: "free" | "open", port: number): Promise<boolean> {
    const { host, clock } = this.#modules;
    const untilMs = clock.monotonic() + PORT_WAIT_MS;
    for (;;) {
      const sockets = await host.run("ss", ["-Hlun", "sport", "=", `:${port}`]);
      if ((sockets === "") === (state === "free")) return true;
      if (clock.monotonic() > untilMs) return false;
      await sleep(clock, PORT_CHECK_MS, NEVER);
    }
  }
}

/** All overlays have the swarm's port. */
function portOf(all: OverlaysInUse): number {
  return all.values().next().value?.ports.tunnel ?? 0;
}
