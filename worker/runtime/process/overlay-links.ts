/**
 * The links between the network namespace of a process and the fabric: the network namespace with the node's overlays.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { unavailable } from "../../../lib/errors.ts";
import { runScript, withInput } from "../../network/fabric/run-script.ts";
import {
  enableIpv6,
  fabricSide,
  ingressSide,
  ipv4Lines,
  ipv6Lines,
  linkName,
  namesSide,
} from "../../network/fabric/task-commands.ts";
import { macOf } from "../../network/kernel/names.ts";
import { enterPauseProcess } from "../../network/rootless/user-namespace.ts";
import { textOf } from "../proc.ts";
import type { TaskInterface } from "../runtime.ts";

/** Length of the part of a link's name that identifies the namespace; link names have at most fifteen characters. */
const DIGITS = 9;
/** Exists if the kernel supports IPv6. */
const IPV6 = "/proc/sys/net/ipv6";

/**
 * Shell script that removes the links of the namespace in which it runs. The kernel takes a while to delete a
 * namespace, and until then the fabric would still route the task's addresses there.
 */
export const LEAVE_SCRIPT = String.raw`for path in /proc/sys/net/ipv4/conf/eth*; do
  ip link del "$(basename "$path")" || [ ! -e "$path" ]; done`;

/**
 * Shell script that gives the namespace in which it runs an interface on each overlay, `eth0` first. May be run again.
 * The first one that is not internal gets the default route.
 * @param namespace identifies the namespace
 * @param fabric file that refers to the fabric while the script runs
 */
export function joinScript(
  namespace: string,
  interfaces: readonly TaskInterface[],
  fabric: string,
): string {
  const [first] = interfaces;
  if (!first) return "ip link set lo up";
  const router = interfaces.find(({ isInternal }) => !isInternal);
  const links = interfaces.map((joined, at) => {
    return { joined, device: `eth${at}`, link: linkName(joined, `${digitsOf(namespace)}-${at}`) };
  });
  const overlays = links.filter(({ joined }) => !joined.ingress);
  const ingress = links.filter(({ joined }) => joined.ingress);
  const routes = links.flatMap(({ joined, device }) =>
    joined === router ? defaultRoutes(joined, device) : [],
  );
  return [
    ...links.map(
      ({ joined, device, link }) =>
        `[ -e /proc/sys/net/ipv4/conf/${device} ] || ip ${newPair(joined, device, link, fabric)}`,
    ),
    ...overlays.flatMap(({ joined, device }) => (joined.ipv6 ? enableIpv6(device) : [])),
    ...ingress.flatMap(({ joined, device }) => [
      ingressSide(device, joined, 4),
      ingressSide(device, joined, 6),
    ]),
    withInput("ip -batch -", [
      "link set lo up",
      ...overlays.flatMap(({ joined, device }) => taskSide(joined, device)),
      ...routes,
    ]),
    withInput(
      `nsenter --net=${fabric} ip -batch -`,
      links.flatMap(({ joined, link }) => fabricSide(link, joined)),
    ),
    namesSide(first),
  ].join("\n");
}

/**
 * Removes the links into a namespace that cannot be entered any more, from the fabric of a rootless node.
 * @param pausePid a process in the fabric
 */
export async function removeLinks(namespace: string, pausePid: number): Promise<void> {
  const own = (): readonly string[] =>
    [...textOf(`/proc/${pausePid}/net/dev`).matchAll(/^\s*(\S+):/gm)]
      .map(([, name = ""]) => name)
      .filter((name) => name.includes(`${digitsOf(namespace)}-`));
  const lines = own().map((link) => `link del ${link}`);
  if (lines.length === 0) return;
  try {
    await runScript(enterPauseProcess(pausePid), withInput("ip -force -batch -", lines));
  } catch (cause) {
    // The kernel may have deleted the links first.
    const left = own().join(", ");
    if (left !== "")
      throw unavailable(`links of an ended task could not be removed: ${left}`, { cause });
  }
}

/** Derives the names of the links into a namespace from its path, so that they are known before it exists. */
function digitsOf(namespace: string): string {
  const hash = createHash("sha256").update(namespace).digest().readBigUInt64BE();
  return hash.toString(36).padStart(DIGITS, "0").slice(-DIGITS);
}

/** Creates each end in its own namespace, so that a crash leaves no stray link. */
function newPair(
  { address, gateway, mtu }: TaskInterface,
  device: string,
  link: string,
  fabric: string,
): string {
  const peer = `peer name ${link} mtu ${mtu} address ${macOf(gateway)} netns ${fabric}`;
  return `link add ${device} mtu ${mtu} address ${macOf(address)} type veth ${peer}`;
}

function taskSide(joined: TaskInterface, device: string): readonly string[] {
  return [
    // Overlays do not use link-local addresses.
    ...(existsSync(IPV6) ? [`link set ${device} addrgenmode none`] : []),
    ...ipv4Lines(device, joined),
    ...ipv6Lines(device, joined),
  ];
}

function defaultRoutes({ gateway, ipv6 }: TaskInterface, device: string): readonly string[] {
  return [gateway, ...(ipv6 ? [ipv6.gateway] : [])].map(
    (via) => `route replace default via ${via} dev ${device} onlink`,
  );
}
