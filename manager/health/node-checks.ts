import { nodeVersion, someNames } from "../../contract/views/node-versions.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { ago, humanDuration } from "../../lib/ago.ts";
import { SLOTS_SHOWN_MAX } from "../../contract/api/extensions.ts";
import type { KnownFinding, Host } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { BASELINE_RELEASE, isUnsupportedStatus } from "../../contract/baseline.ts";
import { shellWord } from "../../lib/words.ts";
import {
  joinAgainAdvice,
  recoveryAdvice,
  rejoinedAdvice,
  sameNameAdvice,
  type LostData,
} from "../../contract/lost-data.ts";
import { CUT_OFF_MESSAGE, LEFT_MESSAGE } from "../../contract/node-conditions.ts";
import { aboutNode, CLUSTER, on, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";
import { ageOf, STARTING_MS } from "./failures.ts";
import { probeCommand } from "./manager-checks.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { absenceText } from "../../contract/views/state-texts.ts";

/** A certificate with less than this fraction of its lifetime left should have been renewed already. */
const CERTIFICATE_LEFT_MIN = 0.1;

/**
 * A worker that goes down within this time after a manager's address has changed may have failed to find the new
 * address, milliseconds.
 */
const MOVE_NOTICED_MS = 600_000;

/**
 * Reports a root certificate that is not valid yet, because it was created with a clock that was ahead. Release 0.6.0
 * backdated a root by only one year. It is never replaced automatically, because join tokens and logins pin it.
 */
function earlyRoot({ swarm, rootBeginsMs: beginsMs = 0, nowMs }: Facts): readonly KnownFinding[] {
  if (beginsMs <= nowMs) return [];
  return [
    {
      Code: "certificate-not-yet-valid",
      Level: "broken",
      Subject: CLUSTER,
      Cause: "the swarm's root certificate is not valid yet, so no node can join or connect again",
      Evidence: earlyText(beginsMs, nowMs),
      Next: swarm.Cluster?.RootRotationInProgress
        ? "copy certificates/swarm-root-ca.crt from the leader's state directory to each node that is down, and restart its swarmd"
        : "if that clock is right: swarm ca --rotate",
    },
  ];
}

function earlyText(beginsMs: number, nowMs: number): string {
  const span = humanDuration(beginsMs - nowMs).toLowerCase();
  return `it begins in ${span} by the leader's clock, which says ${new Date(nowMs).toISOString()}`;
}

function earlyCertificate(node: Node, beginsMs: number, facts: Facts): KnownFinding {
  const Subject = aboutNode(facts, node.ID);
  // The swarmd of a worker of 0.6.0 does not start with such a certificate.
  const cure = nodeVersion(node).startsWith(BASELINE_RELEASE)
    ? `install this release on ${Subject.Name}`
    : on(facts, Subject, "systemctl restart swarmd");
  return {
    Code: "certificate-not-yet-valid",
    Level: "broken",
    Subject,
    Cause: `the certificate of node ${Subject.Name} is not valid yet`,
    Evidence: earlyText(beginsMs, facts.nowMs),
    Next: `if that clock is right: ${cure}`,
  };
}

export const certificates: Check = (facts) => {
  const { nodes, times, nowMs } = facts;
  if (!nodes || !times) return undefined;
  // An unreachable node renews its certificate when it comes back.
  const ready = new Map(
    nodes.filter(({ Status }) => Status.State === "ready").map((node) => [node.ID, node]),
  );
  const ofRoot = earlyRoot(facts);
  if (ofRoot.length > 0) return { passed: "certificates", findings: ofRoot };
  const findings = times.flatMap(({ ID, Certificate }): KnownFinding[] => {
    const [begins, ends] = [Certificate.NotBefore, Certificate.NotAfter].map((time) =>
      Date.parse(time ?? ""),
    );
    const node = ready.get(ID);
    if (!node || begins === undefined || ends === undefined || Number.isNaN(ends)) return [];
    if (begins > nowMs) return [earlyCertificate(node, begins, facts)];
    const leftMs = ends - nowMs;
    if (leftMs > (ends - begins) * CERTIFICATE_LEFT_MIN) return [];
    const isOver = leftMs <= 0;
    const span = humanDuration(Math.abs(leftMs)).toLowerCase();
    const Subject = aboutNode(facts, ID);
    return [
      {
        Code: "certificate-expires",
        Level: isOver ? "broken" : "warning",
        Subject,
        Cause: `the certificate of node ${Subject.Name} ${isOver ? "has expired" : "is not renewed"}`,
        Evidence: isOver ? `${span} ago` : `it expires in ${span}`,
        Next: on(facts, Subject, "systemctl restart swarmd"),
      },
    ];
  });
  return { passed: "certificates", findings };
};

/** The data that replicas still need on the node. The data of global services belongs to the node, and does not count. */
function neededOn({ ID }: Node, facts: Facts): Omit<LostData, "node"> {
  const { services = [], volumes = [] } = facts;
  const waits = services.flatMap(({ ServiceStatus: { Waits = [] } = {} }) =>
    // The list of a service's waiting replicas has a maximum length. If it was truncated, it may omit this node, so
    // count all of its entries.
    Waits.filter(({ NodeID }) => NodeID === ID || Waits.length >= SLOTS_SHOWN_MAX),
  );
  // Also count the volumes of replicas without a task, such as an ended job or a stopped service, which do not wait
  // yet.
  const copies = volumes.filter(
    ({ Name, NodeID, IsLocal, IsEmpty, Users }) =>
      NodeID === ID &&
      IsLocal &&
      !(IsEmpty && isImageVolume(Name)) &&
      Users.some(({ Slot, HasLeft, TaskID }) => Slot && !HasLeft && !TaskID),
  );
  return {
    volumes: [...copies.map(({ Name }) => Name), ...waits.flatMap(({ Volumes }) => Volumes)],
    directories: waits.flatMap(({ Directories }) => Directories),
  };
}

function nextFor(node: Node, isNameShared: boolean, facts: Facts): string {
  const name = isNameShared ? node.ID : nodeName(node);
  const word = shellWord(name);
  if (node.Status.State !== "down") return `swarm node ps ${word}`;
  // Never advise a removal on incomplete facts: the node may have the only copy of data that the caller cannot see.
  if (facts.isLimited)
    return "ask an admin to start the machine and its swarmd, or to run swarm doctor";
  if (facts.isLeaderless || Object.keys(facts.failures).length > 0)
    return "start the machine and its swarmd. Do not remove it while it is unknown which data it has";
  if (facts.volumes?.some(({ NodeID, RejoinedAs }) => NodeID === node.ID && RejoinedAs))
    return rejoinedAdvice(node.ID, node.Spec.Role === "manager");
  const demote = node.Spec.Role === "manager" ? `swarm node demote ${word} && ` : "";
  const data = { node: name, ...neededOn(node, facts) };
  const [directory] = data.volumes.length > 0 ? [] : data.directories;
  const again = facts.nodes?.find(
    (other) => other.Status.State === "ready" && nodeName(other) === nodeName(node),
  );
  if (directory && again) return sameNameAdvice(directory, again.ID);
  const hasLeft = node.Status.Message === LEFT_MESSAGE;
  const gone = isNameShared && !hasLeft ? "gone for good, or has joined again" : "gone for good";
  const start = `${hasLeft ? joinAgainAdvice(data) : "start the machine and its swarmd"}. If it is ${gone}`;
  // Removing the node may start replicas without their data, so a recovery is advised first if there is any.
  const recovery = recoveryAdvice(data);
  if (recovery === "") return `${hasLeft ? "" : `${start}: `}${demote}swarm node rm ${word}`;
  return `${start}, do not remove it yet. ${demote ? `Demote it: swarm node demote ${word}. Then` : "First"} ${recovery}`;
}

/**
 * Advice to rejoin, for a worker that went silent before this manager's address changed, or soon after; otherwise
 * empty.
 */
function rejoinAdvice(node: Node, sinceMs: number, move: Host["Move"]): string {
  if (node.Status.Message === LEFT_MESSAGE) return "";
  if (!move || node.Spec.Role === "manager" || sinceMs > Date.parse(move.At) + MOVE_NOTICED_MS)
    return "";
  return `on ${nodeName(node)}: swarm rejoin ${move.To} (this manager was at ${move.From}). Otherwise: `;
}

/** Whether the managers have only admitted the node. It reports its host name when it first connects. */
export function hasNeverConnected({ Status, Description }: Node): boolean {
  return Status.State !== "ready" && !Description.Hostname;
}

function neverConnected({ ID, CreatedAt, Spec }: Node, nowMs: number): KnownFinding {
  const ageMs = ageOf(Date.parse(CreatedAt), nowMs);
  const Subject = { Kind: "node", ID, Name: ID } as const;
  const Evidence = `it was admitted ${ago(CreatedAt, nowMs).toLowerCase()}`;
  if (ageMs < STARTING_MS) {
    const Cause = `node ${ID} is joining`;
    return { Code: "node-joining", Level: "note", Subject, Cause, Evidence, Next: "swarm node ls" };
  }
  const demote = Spec.Role === "manager" ? `swarm node demote ${ID} && ` : "";
  return {
    Code: "node-away",
    Level: "warning",
    Subject,
    Cause: `node ${ID} has begun to join, but has never connected`,
    Evidence,
    Next: `run swarm doctor on that machine. If its join was given up: ${demote}swarm node rm --force ${ID}`,
  };
}

/**
 * An absent node is declared down long before this. If it seems to have been in another state for longer, the clock may
 * have jumped.
 */
const UNDECIDED_MS_MAX = 86_400_000;

/** How long a node has been in `state`: `for 5 minutes`. */
function spanText(state: string, sinceMs: number, nowMs: number): string {
  if (!(sinceMs > 0)) return "for an unknown time";
  if (state !== "down" && nowMs - sinceMs > UNDECIDED_MS_MAX)
    return `since ${new Date(sinceMs).toISOString()}, and the clock now says ${new Date(nowMs).toISOString()}`;
  return `for ${humanDuration(nowMs - sinceMs).toLowerCase()}`;
}

export const nodesUp: Check = (facts) => {
  const { nodes, managers, times = [], nowMs, host } = facts;
  if (!nodes) return undefined;
  const leaderId = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.ID;
  const leader = managers?.find(({ NodeID }) => NodeID === leaderId);
  const nameCounts = new Map<string, number>();
  for (const name of nodes.map(nodeName)) nameCounts.set(name, (nameCounts.get(name) ?? 0) + 1);
  const timesOf = new Map(times.map((one) => [one.ID, one]));
  const held = nodes.filter(({ ID }) => timesOf.get(ID)?.Held);
  const away = nodes.filter(({ ID, Status }) => Status.State !== "ready" && !timesOf.get(ID)?.Held);
  const findings = away.map((node): KnownFinding => {
    const { ID, Status } = node;
    const since = Date.parse(timesOf.get(ID)?.StateSince ?? "");
    const span = spanText(Status.State, since, nowMs);
    const Subject = { Kind: "node", ID, Name: nodeName(node) } as const;
    if (isUnsupportedStatus(Status.Message ?? ""))
      return {
        Code: "node-unsupported",
        Level: "broken",
        Subject,
        Cause: `node ${Subject.Name} is refused: its containers keep running, but the swarm neither manages nor replaces them`,
        Evidence: `"${Status.Message}"`,
        Next: `install Skep ${BASELINE_RELEASE} there, and then this release`,
      };
    if (hasNeverConnected(node)) return neverConnected(node, nowMs);
    if (leader && Status.Message === CUT_OFF_MESSAGE)
      return {
        Code: "node-cut-off",
        Level: "warning",
        Subject,
        Cause: `node ${Subject.Name} runs, but cannot reach the leader ${aboutNode(facts, leader.NodeID).Name} at ${leader.Addr}`,
        Evidence: `it answers another manager, and is ${Status.State} ${span}`,
        Next: on(facts, Subject, probeCommand(leader.Addr)),
      };
    return {
      Code: "node-away",
      Level: "warning",
      Subject,
      Cause: `node ${nodeName(node)} is ${Status.State}`,
      Evidence: `${span}${Status.Message ? `, ${absenceText(node)}` : ""}`,
      Next: `${rejoinAdvice(node, since, host?.Move)}${nextFor(node, (nameCounts.get(Subject.Name) ?? 0) > 1, facts)}`,
    };
  });
  if (held.length > 0)
    findings.unshift({
      Code: "many-nodes-silent",
      Level: "broken",
      Subject: CLUSTER,
      Cause: `${held.length} of ${nodes.length} nodes went silent together, so their tasks are replaced only slowly`,
      Evidence: `the network or the leader may be at fault (${someNames(held)})`,
      Next: "if those machines are off: swarm node evict --held",
    });
  return { passed: `nodes (${nodes.length})`, findings };
};
