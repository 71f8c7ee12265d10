import { BlockList, isIP, isIPv4, isIPv6 } from "node:net";
import { sleep, type Clock } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/errors.ts";
import type { Logger } from "../../../../lib/log.ts";
import { PortProtocol } from "../../../../proto/generated.ts";
import type { Difference } from "../difference.ts";
import { familyOf, IPV4, type Family } from "../family.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { FABRIC_END } from "../names.ts";
import { PROTOCOLS } from "../nft/rules.ts";
import { publishedPorts, servingTasks, type KernelPort } from "../nft/spreads.ts";
import type { ChangedOverlays, Reconciler, OverlaysInUse } from "../reconciler.ts";
import { Tools } from "../tools.ts";
import { deleteEntries, deleteExcept, deleteOpen, tallyEntries } from "./entries.ts";

/**
 * Time allowed for a task to answer a new connection, milliseconds. If it takes longer, the client retransmits after a
 * second.
 */
const ANSWER_MS = 100;

/**
 * Endpoints of an overlay's connections, each with the id of its owner. The keys are:
 * - `10.0.1.5`: the address of a task; it may have an IPv6 address too
 * - `new 10.0.1.5`: the address of a serving task, for connections that it has not answered yet
 * - `192.168.0.5 17 30001`: the port of a task on a node without overlays, by address, protocol and port
 * - `* 17 5353`: a published UDP port with a task that serves; its owner is the service
 * - `from 10.0.1.2`: this node itself as the client
 */
type Ends = ReadonlyMap<string, string>;

const NO_ENDS: Ends = new Map();
const UDP_PORT = "* 17 ";

function isUdpPort(end: string): boolean {
  return end.startsWith(UDP_PORT);
}

/**
 * Deletes conntrack entries of connections to tasks that are gone. The node answers the next packet of such a
 * connection with a reset; a UDP client goes on with a task that exists. A draining task keeps its
 * connections, except those that it has not answered yet. Otherwise their clients would go on sending to it until
 * the entry expires after two minutes, and so would every later client with the same port.
 *
 * The kernel scans its whole connection table for each deletion. That is slow, so no caller waits for it, and what
 * becomes outdated in the meantime is deleted together.
 */
export class Conntrack implements Reconciler {
  readonly #clock: Clock;
  readonly #log: Logger;
  /** Tools that run in the fabric (the network namespace with the node's overlays), and on the host. */
  readonly #tools: Tools;
  readonly #host: Tools;
  readonly #families: readonly Family[];
  /** Endpoints whose connections have yet to be deleted. */
  readonly #outdated = new Set<string>();
  /**
   * The addresses of the serving tasks, for each "adopted" UDP port: one that was already published when this process
   * first saw the overlay, and has not been published anew since.
   */
  readonly #adopted = new Map<string, ReadonlySet<string>>();
  #deleting: Promise<void> | undefined;
  /** Ends the wait before a deletion. */
  readonly #closing = new AbortController();
  #isSwept = false;

  /** @param enter command prefix for running in the fabric, and on the host */
  constructor(
    enter: { readonly fabric: readonly string[]; readonly host: readonly string[] },
    families: readonly Family[],
    clock: Clock,
    log: Logger,
  ) {
    this.#clock = clock;
    this.#log = log;
    this.#tools = new Tools(clock, enter.fabric);
    this.#host = new Tools(clock, enter.host);
    this.#families = families;
  }

  change(changed: ChangedOverlays): Promise<void> {
    for (const { before, after } of changed.values()) {
      const held = after ? endsOf(after) : NO_ENDS;
      for (const end of outdatedEnds(before ? endsOf(before) : NO_ENDS, held)) {
        this.#outdated.add(end);
        if (isUdpPort(end)) this.#adopted.delete(end.slice(UDP_PORT.length));
      }
      if (!before && after) this.#adoptPorts(after);
      // The task serves again, and has new connections.
      for (const end of held.keys()) if (end.startsWith("new ")) this.#outdated.delete(end);
    }
    this.#startDeleting();
    return Promise.resolve();
  }

  /** Tasks may have ended while swarmd was not running. */
  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    try {
      if (!this.#isSwept) for (const end of await this.#strayEnds(all)) this.#outdated.add(end);
      this.#isSwept = true;
    } catch (error) {
      // New connections work all the same, so the overlays do not count as failed.
      this.#warn(error);
    }
    this.#startDeleting();
    return [];
  }

  /** The fabric's entries are removed with the fabric. */
  async clear(): Promise<void> {
    await this.#deleting;
    for (const family of this.#families)
      await deleteEntries(this.#host, family, ["--reply-src", FABRIC_END[family.name]]);
  }

  close(): void {
    this.#closing.abort();
    this.#tools.close();
    this.#host.close();
  }

  #warn(error: unknown): void {
    if (this.#closing.signal.aborted) return;
    this.#log.warn({ reason: messageOf(error) }, "cannot reset connections to tasks that are gone");
  }

  #startDeleting(): void {
    if (this.#outdated.size === 0) return;
    this.#deleting ??= this.#deleteOutdated().finally(() => {
      this.#deleting = undefined;
    });
  }

  async #deleteOutdated(): Promise<void> {
    while (this.#outdated.size > 0) {
      let ends: readonly string[] = [];
      try {
        // Entries are listed before they are deleted, so a connection answered in between would break.
        await sleep(this.#clock, ANSWER_MS, this.#closing.signal);
        ends = [...this.#outdated];
        this.#outdated.clear();
        await this.#deleteEnds(ends);
      } catch (error) {
        this.#warn(error);
        // They are retried with the next change.
        for (const end of ends) this.#outdated.add(end);
        return;
      }
    }
  }

  /** Addresses within the overlays' subnets that answer connections but belong to no task or node. */
  async #strayEnds(all: OverlaysInUse): Promise<readonly string[]> {
    const ranges = new BlockList();
    const held = new Set<string>();
    for (const overlay of all.values()) {
      const { address, ipv6, peers, map } = overlay;
      for (const end of endsOf(overlay).keys()) held.add(end);
      for (const node of [{ address, ipv6 }, ...peers.values()])
        held.add(node.address).add(node.ipv6);
      for (const subnet of map.network.subnets) {
        const [network = "", prefix] = subnet.split("/");
        if (isIPv4(network)) ranges.addSubnet(network, Number(prefix), "ipv4");
        if (isIPv6(network)) ranges.addSubnet(network, Number(prefix), "ipv6");
      }
    }
    const stray: string[] = [];
    for (const family of this.#families)
      for (const { address } of await tallyEntries(this.#tools, family))
        if (!held.has(address) && ranges.check(address, family.tracked)) stray.push(address);
    return stray;
  }

  async #deleteEnds(ends: readonly string[]): Promise<void> {
    const outdated = new Set(ends);
    const words = ends.map((end) => end.split(" "));
    for (const family of this.#families) {
      for (const tally of await tallyEntries(this.#tools, family)) {
        const { address, protocol, state } = tally;
        if (outdated.has(address) || (state === "SYN_SENT" && outdated.has(`new ${address}`)))
          await deleteOpen(this.#tools, family, tally);
        for (const [first, second, port] of words)
          if (first === address && second === protocol && port !== undefined)
            await deleteOpen(this.#tools, family, tally, ["--reply-port-src", port]);
      }
      for (const end of ends) {
        const [first, second = "", port = ""] = end.split(" ");
        if (first === "from" && familyOf(second) === family)
          await deleteEntries(this.#tools, family, ["--reply-dst", second]);
        if (isUdpPort(end)) await this.#deletePort(family, port);
      }
    }
  }

  /**
   * Records the UDP ports whose entries to serving tasks are kept. Every port looks new to a swarmd that has restarted,
   * although its clients may reach their tasks already.
   */
  #adoptPorts(overlay: LocalOverlay): void {
    const serving = servingTasks(overlay);
    for (const { service, port } of udpPorts(overlay)) {
      const tasks = serving.get(service.serviceId) ?? [];
      const addresses = tasks.flatMap(({ address, ipv6 }) => [address, ipv6]);
      this.#adopted.set(String(port.publishedPort), new Set(addresses));
    }
  }

  /** Deletes the entries of a new UDP port. An adopted one keeps those that lead to its serving tasks. */
  async #deletePort(family: Family, port: string): Promise<void> {
    const toPort = ["-p", "udp", "--orig-port-dst", port];
    const tasks = this.#adopted.get(port);
    if (!tasks) {
      for (const tools of [this.#tools, this.#host]) await deleteEntries(tools, family, toPort);
      return;
    }
    const fabric = FABRIC_END[family.name];
    await deleteExcept(this.#tools, family, [...toPort, "--orig-dst", fabric], tasks);
    await deleteExcept(this.#host, family, toPort, new Set([fabric]));
  }
}

function endsOf(overlay: LocalOverlay): Ends {
  const { map, address: own, ipv6: ownIpv6 } = overlay;
  const ends = new Map([[`from ${own}`, ""]]);
  if (ownIpv6 !== "") ends.set(`from ${ownIpv6}`, "");
  for (const { address, ipv6, taskId, nodeId, nodePorts, serves } of map.tasks.values()) {
    const { underlay = "", down } = map.nodes.get(nodeId) ?? {};
    // Count a task that does not serve and whose node is down as gone. Nobody reports its end, so it stays on the map
    // for a day.
    if (down && !serves) continue;
    for (const ip of [address, ipv6].filter((one) => isIP(one) !== 0)) {
      ends.set(ip, taskId);
      if (serves) ends.set(`new ${ip}`, taskId);
    }
    for (const { protocol, publishedPort } of nodePorts)
      if (isIP(underlay) !== 0)
        ends.set(`${underlay} ${PROTOCOLS.get(protocol)?.number} ${publishedPort}`, taskId);
  }
  for (const { service, port } of udpPorts(overlay))
    ends.set(`${UDP_PORT}${port.publishedPort}`, service.serviceId);
  return ends;
}

/** The published UDP ports that have a serving task. */
function* udpPorts(overlay: LocalOverlay): Iterable<KernelPort> {
  if (!overlay.map.network.ingress) return;
  for (const one of publishedPorts(overlay, IPV4))
    if (one.port.protocol === PortProtocol.UDP && one.spread.backends.length > 0) yield one;
}

/**
 * Endpoints whose task is gone, even if another task has the address now. A published UDP port is outdated when it is
 * new: a client that sent to it before has an entry without DNAT, and would never reach a task.
 */
function outdatedEnds(before: Ends, after: Ends): readonly string[] {
  const gone = [...before.keys()].filter((end) => after.get(end) !== before.get(end));
  const fresh = [...after.keys()].filter((end) => isUdpPort(end) && !before.has(end));
  return [...gone.filter((end) => !isUdpPort(end)), ...fresh];
}
