import { readdirSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { isAddressIn } from "../../../lib/subnet.ts";
import { namespaceOf } from "../../runtime/proc.ts";
import { aliasFor } from "../fabric/task-commands.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import { isTaskLink } from "./names.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "./reconciler.ts";
import type { Tools } from "./tools.ts";

/** A link as `ip -json link` prints it. Some versions print `{}` for filtered links. */
export interface ShownLink {
  readonly ifindex?: number;
  readonly ifname?: string;
  readonly mtu?: number;
  readonly group?: string;
  /** The link's other end: its index in the namespace where it is, and this namespace's id. */
  readonly link_index?: number;
  readonly link_netnsid?: number;
  readonly ifalias?: string;
}

/** A link as `ip -json address` prints it. */
interface ShownInside extends ShownLink {
  readonly addr_info?: readonly { readonly local?: string }[];
}

/** The desired state of a task's interface. */
export interface TaskLink {
  /** Its other end, in the fabric (the network namespace with the node's overlays). */
  readonly port: ShownLink;
  readonly mtu: number;
  /** The network's IPv4 subnets. */
  readonly subnets: readonly string[];
  /** Whether the task has routes to them; on the ingress network it has none. */
  readonly isRouted: boolean;
}

/** Processes examined before the event loop gets a turn. */
const SCAN_SLICE = 200;
const SHOW = ["-json", "link", "show", "type", "veth"];
const SHOW_INSIDE = ["-json", "address", "show", "type", "veth"];
/**
 * Shell script that prints this network namespace's ids for the namespaces of the processes in its arguments. `ip`
 * names them after files, which exist only for the script.
 */
const IDENTIFY = [
  "mount -t tmpfs skep /run && mkdir /run/netns || exit",
  'for pid; do : >"/run/netns/$pid" && mount --bind "/proc/$pid/ns/net" "/run/netns/$pid"; done 2>/dev/null',
  "ip -json netns list-id",
].join("\n");

/**
 * The task interfaces that do not match their overlays. A port's alias counts the subnets that its task has routes to,
 * so that a task's namespace is entered only when something has to change.
 */
export function unfitLinks(
  ports: readonly ShownLink[],
  overlays: Iterable<LocalOverlay>,
  mtuOf: (overlay: LocalOverlay) => number,
): readonly TaskLink[] {
  const byGroup = new Map<string, Omit<TaskLink, "port">>();
  for (const overlay of overlays) {
    const { subnets: all, ingress } = overlay.map.network;
    const subnets = all.filter((subnet) => !subnet.includes(":"));
    byGroup.set(`${overlay.vni}`, { mtu: mtuOf(overlay), subnets, isRouted: !ingress });
  }
  return ports.flatMap((port) => {
    const wanted = byGroup.get(port.group ?? "");
    if (!wanted || !isTaskLink(port.ifname ?? "")) return [];
    const isFit = port.mtu === wanted.mtu && port.ifalias === aliasFor(wanted.subnets.length);
    return isFit ? [] : [{ port, ...wanted }];
  });
}

/** Keeps the interfaces inside running tasks in line with their overlays: their MTU, and routes to added subnets. */
export class TaskLinks implements Reconciler {
  readonly #tools: Tools;
  readonly #mtuOf: (overlay: LocalOverlay) => number;
  /** MTU and subnets of the overlays when they last changed, by network id. */
  readonly #seen = new Map<string, string>();
  #wereFit = false;

  /** @param tools run in the fabric */
  constructor(tools: Tools, mtuOf: (overlay: LocalOverlay) => number) {
    this.#tools = tools;
    this.#mtuOf = mtuOf;
  }

  /** Most changes do not concern the interfaces of tasks that run already. */
  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    let isOther = false;
    for (const [networkId, { after: overlay }] of changed) {
      const now = overlay ? `${this.#mtuOf(overlay)} ${overlay.map.network.subnets.join(" ")}` : "";
      isOther ||= now !== (this.#seen.get(networkId) ?? "");
      if (overlay) this.#seen.set(networkId, now);
      else this.#seen.delete(networkId);
    }
    if (isOther) await this.#setUp(all);
  }

  /** Reports no differences: tasks may change their own interfaces. */
  async reconcile(all: OverlaysInUse): Promise<readonly never[]> {
    await this.#setUp(all);
    return [];
  }

  canRest(): boolean {
    return this.#wereFit;
  }

  /** A task that is starting or ending is left for the next comparison. */
  async #setUp(all: OverlaysInUse): Promise<void> {
    const ports = await this.#tools.run("ip", SHOW);
    const unfit = unfitLinks(JSON.parse(ports || "[]"), all.values(), this.#mtuOf);
    this.#wereFit = unfit.length === 0;
    if (this.#wereFit) return;
    for (const [id, pid] of await this.#processes()) {
      const links = unfit.filter(({ port }) => port.link_netnsid === id);
      if (links.length > 0) await this.#enter(pid, links);
    }
  }

  /** A process in each of the other network namespaces, by the namespace's id. */
  async #processes(): Promise<ReadonlyMap<number, string>> {
    const words = ["--mount", "--", "sh", "-c", IDENTIFY, "skep-identify"];
    const out = await this.#tools.run("unshare", [...words, ...(await processesElsewhere())]);
    const ids = JSON.parse(out || "[]") as readonly { nsid: number; name?: string }[];
    return new Map(ids.flatMap(({ nsid, name }) => (name ? [[nsid, name] as const] : [])));
  }

  /** Sets up interfaces in the network namespace of a process. */
  async #enter(pid: string, links: readonly TaskLink[]): Promise<void> {
    const within = [`--net=/proc/${pid}/ns/net`, "--", "ip"];
    const { out, failure } = await this.#tools.try("nsenter", [...within, ...SHOW_INSIDE]);
    if (failure !== null) return;
    const inside: string[] = [];
    const outside: string[] = [];
    const shown = JSON.parse(out || "[]") as readonly ShownInside[];
    for (const { port, mtu, subnets, isRouted } of links) {
      const found = shown.find(({ ifindex }) => ifindex === port.link_index);
      if (!found?.addr_info || found.link_index !== port.ifindex) return;
      const { ifname: device, addr_info: addresses } = found;
      inside.push(`link set ${device} mtu ${mtu}`);
      for (const subnet of isRouted ? subnets : [])
        if (!addresses.some(({ local = "" }) => isAddressIn(local, [subnet])))
          inside.push(`route replace ${subnet} dev ${device}`);
      outside.push(`link set ${port.ifname} mtu ${mtu} alias ${aliasFor(subnets.length)}`);
    }
    const batch = ["-force", "-batch", "-"];
    const done = await this.#tools.try("nsenter", [...within, ...batch], `${inside.join("\n")}\n`);
    if (done.failure === null) await this.#tools.try("ip", batch, `${outside.join("\n")}\n`);
  }
}

/** One process in each network namespace other than the node's own. */
async function processesElsewhere(): Promise<readonly string[]> {
  const found = new Map([[namespaceOf("self", "net"), ""]]);
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  for (const [index, pid] of pids.entries()) {
    if (index % SCAN_SLICE === SCAN_SLICE - 1) await setImmediate();
    const namespace = namespaceOf(Number(pid), "net");
    if (namespace !== "" && !found.has(namespace)) found.set(namespace, pid);
  }
  return [...found.values()].slice(1);
}
