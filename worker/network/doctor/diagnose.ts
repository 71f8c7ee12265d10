import { openingOf } from "../../../contract/host-firewall.ts";
import { namesText } from "../../../lib/counted.ts";
import {
  PRIVATE_MOUNTS,
  PRIVATE_MOUNTS_COMMAND,
  PRIVATE_MOUNTS_EFFECT,
  PRIVATE_MOUNTS_REMEDY,
} from "../../../contract/engine-mounts.ts";
import type { ConditionReason } from "../../../contract/node-conditions.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { make } from "../../../proto/codec.ts";
import {
  FindingLevel,
  type NetworkFinding,
  type NetworkReport,
  type PortTrouble,
} from "../../../proto/generated.ts";
import type { Inspection, OverlayPaths } from "../data-plane.ts";
import type { Difference, KernelPart } from "../kernel/difference.ts";
import { hostFindings } from "./host-findings.ts";
import type { MeasuredPath } from "./measure-paths.ts";

/** Maximum findings of one kind that are listed individually; one more finding counts the rest. */
const LISTED_MAX = 10;
/** Maximum length of a value in a message, characters: rules can be long. */
const VALUE_CHARS_MAX = 120;
/** An entry that is changed externally `RECENT_TIMES` times within this period is reported, milliseconds. */
const RECENT_MS = 3_600_000;
const RECENT_TIMES = 3;

export interface NetworkFacts {
  /** On the monotonic clock. */
  readonly nowMs: number;
  /** Name or id of the node in commands. */
  readonly node: string;
  readonly overlays: readonly OverlayPaths[];
  readonly inspection: Inspection;
  /** Own addresses, as {@link OverlayPaths.address}, on which no name server answers. */
  readonly mute: ReadonlySet<string>;
  readonly measured: readonly MeasuredPath[];
  /** Whether packets of the node with this address on an overlay have arrived recently. */
  readonly isHeard: (address: string) => boolean;
  /** Whether the path has not answered for longer than `isHeard` looks back. */
  readonly isLongSilent: (path: MeasuredPath["path"]) => boolean;
  readonly portTroubles: readonly PortTrouble[];
  /** Why a change of the node keeps failing. @default none does */
  readonly lastingFailure?: string | undefined;
  /** @default false */
  readonly hasPrivateEngine?: boolean | undefined;
  /** @default false */
  readonly hasFirewalld?: boolean;
}

const NOUNS: Readonly<Record<KernelPart, readonly [noun: string, consequence: string]>> = {
  link: ["interface", "tasks on its overlay are cut off"],
  address: ["address", "tasks on its overlay have no external connectivity and no DNS"],
  neighbour: ["neighbour entry", "this node and its tasks do not reach that address"],
  forwarding: ["forwarding entry", "this node does not reach another one"],
  peer: ["WireGuard peer", "this node does not reach another one"],
  route: ["route", "packets of tasks are dropped or misrouted"],
  setting: ["kernel setting", "packets of tasks are dropped or misrouted"],
  rule: ["firewall rule", "connections to services are dropped or misrouted"],
  firewall: ["rule", "the host's firewall drops packets of tasks"],
};

/** The findings of one check, and its success message, which is empty if there was nothing to check. */
interface Checked {
  readonly passed: string;
  readonly findings: readonly NetworkFinding[];
}

const CHECKS = [drift, host, mounts, names, tasks, paths, ports, outsideChanges];

/** Evaluates the facts. The most severe findings come first. */
export function diagnoseNetworks(facts: NetworkFacts): NetworkReport {
  const { overlays, measured } = facts;
  const { lacks } = facts.inspection;
  const reason = lacks === "" ? "no overlay is in use here" : `no overlays here: ${lacks}`;
  const passed = overlays.length > 0 ? [] : [reason];
  const findings: NetworkFinding[] = [];
  for (const check of CHECKS) {
    const result = check(facts);
    findings.push(...result.findings);
    const hasPassed = result.findings.every(({ level }) => level === FindingLevel.MENDED);
    if (overlays.length > 0 && hasPassed && result.passed !== "") passed.push(result.passed);
  }
  return {
    findings: findings.toSorted((a, b) => a.level - b.level),
    passed,
    peers: measured.map(probeOf),
  };
}

function finding(
  level: FindingLevel,
  cause: string,
  evidence: string,
  next: string = "",
): NetworkFinding {
  return make("NetworkFinding", { level, cause, evidence, next });
}

/** Findings that become a node condition if they persist. */
function asCondition(
  reason: ConditionReason,
  findings: readonly NetworkFinding[],
): readonly NetworkFinding[] {
  return findings.map((one) => ({ ...one, reason }));
}

/** One finding for each of the first items, and one that counts the rest. */
function listed<T>(all: readonly T[], each: (one: T) => NetworkFinding): readonly NetworkFinding[] {
  const first = all.slice(0, LISTED_MAX).map(each);
  const [{ level, next } = finding(FindingLevel.BROKEN, "", "")] = first;
  const rest = all.length - first.length;
  if (rest <= 0) return first;
  return [...first, finding(level, `${rest} more like these`, `${all.length} in all`, next)];
}

function drift({ inspection, node, lastingFailure }: NetworkFacts): Checked {
  const { found, left, failure } = inspection;
  const names = new Set(left.map(({ name }) => name));
  const repaired = found.filter(({ name }) => !names.has(name));
  const next = failure === "" ? `swarm network doctor ${node} --fix` : "journalctl -u swarmd";
  const reason = failure === "" ? "" : `, and repairing it fails: ${failure}`;
  const cause = "this node cannot set up its networks or published ports";
  const failing = lastingFailure
    ? [finding(FindingLevel.BROKEN, cause, lastingFailure, "journalctl -u swarmd")]
    : [];
  const findings = [
    ...asCondition(
      "network-misconfigured",
      listed(left, (one) =>
        finding(FindingLevel.BROKEN, causeOf(one), `${evidenceOf(one)}${reason}`, next),
      ),
    ),
    ...asCondition("network-misconfigured", failing),
    ...listed(repaired, (one) => finding(FindingLevel.MENDED, causeOf(one), evidenceOf(one))),
  ];
  return { passed: "links, addresses, entries and rules", findings };
}

function causeOf({ part, name, expected, actual }: Difference): string {
  const [noun, consequence] = NOUNS[part];
  const what = `${noun} ${shortened(name.replace(/^(?:neigh|fdb|address|route|iptables -\w) /, ""))}`;
  if (expected === "") return `the ${what} does not belong here`;
  return `the ${what} ${actual === "" ? "is missing" : "was changed"}: ${consequence}`;
}

function evidenceOf({ expected, actual }: Difference): string {
  const [is, should] = [actual, expected].map((text) => shortened(text) || "nothing");
  return `found ${is}, expected ${should}`;
}

function shortened(text: string): string {
  return text.length <= VALUE_CHARS_MAX ? text : `${text.slice(0, VALUE_CHARS_MAX)}…`;
}

function host({ inspection }: NetworkFacts): Checked {
  const findings = inspection.hosts.flatMap(({ facts, place }) => hostFindings(facts, place));
  return { passed: "the engine's firewall rules, connection tracking", findings };
}

/** Not marked with `asCondition`: the worker raises this node condition itself, also while no overlay is in use. */
function mounts({ hasPrivateEngine }: NetworkFacts): Checked {
  const evidence = `${PRIVATE_MOUNTS_EFFECT}: ${PRIVATE_MOUNTS_REMEDY}`;
  const found = finding(FindingLevel.BROKEN, PRIVATE_MOUNTS, evidence, PRIVATE_MOUNTS_COMMAND);
  return { passed: "", findings: hasPrivateEngine ? [found] : [] };
}

function names({ overlays, mute }: NetworkFacts): Checked {
  const silent = overlays.filter(({ address }) => mute.has(address));
  const findings = listed(silent, ({ network, address }) =>
    finding(
      FindingLevel.BROKEN,
      `tasks on network ${network} cannot resolve DNS names`,
      `the node's DNS server does not answer at ${address}`,
      "journalctl -u skep-fabric -u swarmd",
    ),
  );
  return { passed: "names", findings: asCondition("dns-down", findings) };
}

function tasks({ inspection }: NetworkFacts): Checked {
  const findings = listed(inspection.lostTasks, ({ taskId, network, address }) =>
    finding(
      FindingLevel.BROKEN,
      `task ${taskId} is not on network ${network}, although it runs`,
      `this node has no link to its address ${address}; it is being replaced`,
      `swarm task inspect ${taskId}`,
    ),
  );
  return { passed: "addresses of tasks", findings };
}

function paths({ measured, overlays, isHeard, isLongSilent, hasFirewalld }: NetworkFacts): Checked {
  const silent = measured.filter(({ isSilent }) => isSilent);
  const narrow = measured.filter(({ mtu, path }) => mtu > 0 && mtu < path.mtu);
  const lossy = measured.filter(({ isSilent, lost }) => !isSilent && lost > 0);
  const unmeasured = measured.filter(({ isSilent, mtu }) => !isSilent && mtu === 0);
  const gone = new Map(overlays.flatMap(({ lostAddresses = [] }) => [...lostAddresses]));
  const findings = [
    ...listed([...gone], ([nodeId, address]) =>
      finding(
        FindingLevel.BROKEN,
        `node ${nodeId} no longer has the address ${address}`,
        "other nodes send the packets of overlays there; the doctor names the command that moves it",
        "swarm doctor",
      ),
    ),
    ...listed(byNode(silent), ([first, ...others]) => {
      const { nodeId, address, underlay } = first.path;
      const all = [first, ...others];
      const heard = all.filter(({ path }) => isHeard(path.address));
      // The loss counts as one-way only once the path has long been silent. While the fault is new, the packets that
      // were heard from the other node may have arrived before it began.
      const isOneWay = heard.some(({ path }) => isLongSilent(path));
      const ifHeard = isOneWay
        ? "its own packets arrive, so those sent to it are lost on the way or by its firewall"
        : "the direction is not yet known: try again in a minute";
      const direction = heard.length > 0 ? ifHeard : "nothing arrives from it";
      const affected = overlays.filter(({ network }) =>
        all.some(({ path }) => path.network === network),
      );
      const needs = [...new Set(affected.flatMap((overlay) => overlay.needs))];
      const opening = openingOf(hasFirewalld ? "firewalld" : "ufw", needs);
      return finding(
        FindingLevel.BROKEN,
        `node ${nodeId} does not answer over ${networksOf(all)}`,
        `${first.sent} packets to ${address} at ${underlay} were lost; ${direction}; firewalls must allow ${needs.join(", ")}`,
        // Only the other node knows which firewall it has.
        isOneWay ? `swarm network doctor ${nodeId}` : opening,
      );
    }),
    ...listed(byNode(narrow), ([first, ...others]) => {
      const { path, mtu } = first;
      const found = finding(
        FindingLevel.BROKEN,
        `large packets to node ${path.nodeId} are lost: a link has a smaller MTU than this node's`,
        `over ${networksOf([first, ...others])} ${mtu} bytes pass, and tasks send ${path.mtu}`,
        `ip link set dev ${path.device} mtu ${mtu + path.overhead}`,
      );
      const reason: ConditionReason = "mtu-too-large";
      return { ...found, reason, subject: `${path.device}/${mtu + path.overhead}` };
    }),
    ...listed(byNode(unmeasured), ([first, ...others]) =>
      finding(
        FindingLevel.BROKEN,
        `large packets to node ${first.path.nodeId} are lost`,
        `over ${networksOf([first, ...others])} too few probes were answered to measure the MTU`,
        pingOf(first),
      ),
    ),
    ...listed(byNode(lossy), ([first, ...others]) =>
      finding(
        FindingLevel.WARNING,
        `packets to node ${first.path.nodeId} are lost`,
        `${first.lost} of ${first.sent} over ${networksOf([first, ...others])}`,
        pingOf(first),
      ),
    ),
  ];
  const slowest = Math.max(0, ...measured.map(({ latencyMs }) => latencyMs));
  const passed = `paths to other nodes (${measured.length}, up to ${slowest.toFixed(1)} ms)`;
  return { passed: measured.length === 0 ? "" : passed, findings };
}

/** Sends packets as large as the probes, since only those may be lost. IPv4 and ICMP add 28 bytes to the size. */
function pingOf({ path, mtu }: MeasuredPath): string {
  return `ping -i 0.2 -c 50 -s ${(mtu || path.mtu) + path.overhead - 28} ${path.underlay}`;
}

type Paths = readonly [MeasuredPath, ...MeasuredPath[]];

/** The paths grouped by node: a fault on one path to a node usually affects all of them. */
function byNode(measured: readonly MeasuredPath[]): readonly Paths[] {
  return [...groupBy(measured, ({ path }) => path.nodeId).values()];
}

function networksOf(measured: readonly MeasuredPath[]): string {
  const names = measured.map(({ path }) => path.network);
  return `network${measured.length > 1 ? "s" : ""} ${namesText(names, LISTED_MAX)}`;
}

function ports({ portTroubles, lastingFailure }: NetworkFacts): Checked {
  const findings = listed(portTroubles, ({ port, reason }) => {
    const [number, protocol] = port.split("/");
    const next = `ss -Hln${protocol === "udp" ? "u" : "t"}p sport = :${number}`;
    return finding(FindingLevel.WARNING, `published port ${port} has a fault`, reason, next);
  });
  return { passed: lastingFailure ? "" : "published ports", findings };
}

/** Entries that other programs change repeatedly. */
function outsideChanges({ inspection, nowMs }: NetworkFacts): Checked {
  const times = new Map<string, number>();
  const recent = inspection.recentRepairs.filter(({ atMs }) => atMs > nowMs - RECENT_MS);
  for (const { names: changed } of recent)
    for (const name of changed) times.set(name, (times.get(name) ?? 0) + 1);
  const often = [...times].filter(([, count]) => count >= RECENT_TIMES);
  const findings = listed(often, ([name, count]) =>
    finding(
      FindingLevel.WARNING,
      `another program keeps changing ${shortened(name)}`,
      `swarmd has repaired it ${count} times within an hour`,
      "journalctl -u swarmd -g 'another program changed'",
    ),
  );
  const passed = `changes by others (repairs within an hour: ${recent.length})`;
  return { passed: recent.length === 0 ? "" : passed, findings };
}

function probeOf({ path, sent, lost, latencyMs, mtu }: MeasuredPath) {
  const { nodeId, network, address, mtu: mtuExpected } = path;
  const latencyUs = Math.round(latencyMs * 1_000);
  return { nodeId, network, address, sent, lost, latencyUs, mtu, mtuExpected };
}
