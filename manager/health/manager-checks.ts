import { reportsConditions } from "../../contract/views/conditions.ts";
import { nodesByVersion, someNames } from "../../contract/views/node-versions.ts";
import { VOLUME_POLICY_LABEL } from "../../contract/api/labels.ts";
import type { KnownFinding, Manager } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { CLOCK_SKEW_MS_MAX, skewText } from "../../contract/node-conditions.ts";
import { quorumOf } from "../../lib/quorum.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { shellWord } from "../../lib/words.ts";
import type { Facts } from "./facts.ts";
import { aboutNode, CLUSTER, on, SET_CLOCK, SHOW_LOG, type Check, type Checked } from "./check.ts";
import { isUnled } from "./unchecked.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";

/** Number of log entries that a manager may lag behind: about a second's worth under load. */
const LAG_ENTRIES_MAX = 1_000;

const LIST_MANAGERS = "swarm node ls --filter role=manager";

const NEVER_REACHED: KnownFinding = {
  Code: "no-leader",
  Level: "broken",
  Subject: CLUSTER,
  Cause: "the leader has not reached this new manager",
  Evidence: "it knows no managers",
  Next: "open its Raft port (2378/tcp by default) for the other managers, and run swarm doctor on one of them",
};

const REPLAYING: KnownFinding = {
  ...NEVER_REACHED,
  Cause: "this manager is still catching up",
  Evidence: "it has applied only a part of its log, so its state is an earlier one",
  Next: "wait a moment, then: swarm doctor",
};

/** Whether a manager answers and can be reached over Raft. */
function isUp({ Report, RaftReachable }: Manager): boolean {
  return Report !== undefined && RaftReachable && !Report.HasLostChanges;
}

/** Whether both can connect to each other's Raft port, as far as they say. */
function areLinked(a: Manager, b: Manager): boolean {
  return !a.Report?.Unreachable?.includes(b.NodeID) && !b.Report?.Unreachable?.includes(a.NodeID);
}

/** How many of the managers in `up` may fail, in the worst case, while one of the rest still reaches a quorum. */
function spareAmong(up: readonly Manager[], needed: number): number {
  const reach = up.map((one) => up.filter((other) => areLinked(one, other)).length);
  // A lower bound: assume that the best connected managers fail first, and that each failure also costs the best
  // connected survivor one link.
  const best = reach.toSorted((a, b) => b - a);
  const survives = (count: number, failed: number): boolean => count - failed >= needed;
  return best.filter(survives).length - 1;
}

/** Whether one of the managers that are not in `down` could still win an election, as far as their links go. */
export function isQuorumLinked(managers: readonly Manager[], down: ReadonlySet<string>): boolean {
  const voters = managers.filter(({ Learner }) => !Learner);
  const left = voters.filter(({ NodeID, RaftReachable }) => RaftReachable && !down.has(NodeID));
  return spareAmong(left, quorumOf(voters.length)) >= 0;
}

/**
 * The ready nodes that would be cut off if `manager` were the leader. None for a Raft learner, whose address the nodes
 * do not know yet.
 */
export function cutOffFrom(manager: Manager, nodes: readonly Node[]): readonly Node[] {
  const ids = new Set(manager.Learner ? [] : manager.Report?.UnreachableFrom);
  return nodes.filter(({ ID, Status }) => ids.has(ID) && Status.State === "ready");
}

/** Describes a passed check, with the number of managers if some did not answer. */
function ofAnswering(what: string, managers: readonly Manager[]): string {
  const count = managers.filter(({ Report }) => Report).length;
  return count === managers.length ? what : `${what} (${count} of ${managers.length} managers)`;
}

/** Checks that a majority of the managers is up, and how many more may fail. */
export const quorum: Check = ({ managers, swarm, nodes = [] }) => {
  if (swarm.CatchingUp) return { passed: "", findings: [REPLAYING] };
  if (!managers) return undefined;
  if (swarm.ControlAvailable && managers.length === 0)
    return { passed: "", findings: [NEVER_REACHED] };
  const self = managers.find(({ NodeID }) => NodeID === swarm.NodeID);
  const own = self?.Report;
  // If its own report is late, this manager still runs, and its list of nodes shows whether it has a leader.
  if (!self || (!own && nodes.length === 0)) return undefined;
  const hasLeader = own ? Boolean(own.LeaderID) : nodes.some((one) => one.ManagerStatus?.Leader);
  const voters = managers.filter(({ Learner }) => !Learner);
  const total = voters.length;
  const running = voters.filter((one) => isUp(one) || (one === self && !own));
  const up = running.length;
  const needed = quorumOf(total);
  const spare = spareAmong(running, needed);
  const Evidence = `${up} of ${total} managers ${up === 1 ? "is" : "are"} up, ${needed} needed`;
  // Do not report the quorum as fine if the next election may cut nodes off. That has its own finding.
  const losesNodes = voters.some((one) => cutOffFrom(one, nodes).length > 0);
  const passed = losesNodes || !own ? "" : `quorum (${Evidence}: ${spare} more may fail)`;
  const found = (
    Code: FindingCode,
    Level: KnownFinding["Level"],
    Cause: string,
    Next: string,
  ): Checked => ({
    passed,
    findings: [{ Code, Level, Subject: CLUSTER, Cause, Evidence, Next }],
  });
  const isLed = hasLeader || managers.some(({ Report }) => Report?.LeaderID);
  if (!isLed && spare < 0) {
    const cause = "the quorum is lost: tasks keep running, but nothing can be changed";
    return found(
      "quorum-lost",
      "broken",
      cause,
      "start or unlock the missing managers. If they are gone for good: swarm recover --plan",
    );
  }
  if (!isLed) return found("no-leader", "broken", "there is no leader at the moment", SHOW_LOG);
  if (!hasLeader && !own?.HasLostChanges) {
    const cause = "the other managers have a leader, but it does not reach this one";
    return found("no-leader", "broken", cause, SHOW_LOG);
  }
  if (spare < 0) {
    const cause = "there is a leader, but too few managers answer this node";
    return found("quorum-at-risk", "warning", cause, LIST_MANAGERS);
  }
  if (spare > 0 || total === 1) return { passed, findings: [] };
  const cause = "one more manager failure loses quorum";
  const next =
    up < total
      ? `repair or replace the missing managers: ${LIST_MANAGERS}`
      : "swarm node add --role manager HOST";
  if (up > needed)
    return found(
      "quorum-at-risk",
      "warning",
      `${cause}: some do not reach each other`,
      "open port 2378/tcp between all managers",
    );
  return found("quorum-at-risk", "warning", cause, next);
};

export function probeCommand(addr: string): string {
  const { host, port } = splitHostPort(addr);
  return `nc -vz ${host} ${port}`;
}

export const ports: Check = (facts) => {
  const { managers = [] } = facts;
  if (managers.length === 0) return undefined;
  const findings = managers.flatMap((manager): KnownFinding[] => {
    const { NodeID, Addr, RaftAddr = "", RaftReachable, Error: error } = manager;
    // A manager asks itself without a connection. If that report is late, its contents are listed as unchecked.
    if (NodeID === facts.swarm.NodeID || (error === undefined && RaftReachable)) return [];
    const node = aboutNode(facts, NodeID);
    const Subject: typeof node = NodeID === "" ? { ...node, Name: Addr } : node;
    const seen: Pick<KnownFinding, "Cause" | "Evidence" | "Next"> =
      error === undefined
        ? {
            Cause: `manager ${Subject.Name} cannot be reached at its Raft port`,
            Evidence: `it answers at ${Addr}, but there is no connection to ${RaftAddr}`,
            Next: probeCommand(RaftAddr),
          }
        : {
            Cause: `manager ${Subject.Name} does not answer at ${Addr}`,
            Evidence: error,
            Next: probeCommand(Addr),
          };
    return [{ Code: "manager-unreachable", Level: "warning", Subject, ...seen }];
  });
  return {
    passed: "ports",
    findings: [...findings, ...cutsBetweenOthers(facts), ...cutsFromNodes(facts)],
  };
};

/**
 * The nodes that are known to run, and so may be reported as unable to reach a manager. The state `ready` is not
 * enough: a dead node stays ready until a leader has noticed its silence.
 */
function runningNodes(facts: Facts): readonly Node[] {
  const { managers = [], nodes = [] } = facts;
  if (isUnled(facts)) return [];
  const silent = new Set(
    managers.flatMap(({ NodeID, Report }) => {
      if (!Report) return NodeID === facts.swarm.NodeID ? [] : NodeID;
      return Report.LeaderID === NodeID ? (Report.UnreachableFrom ?? []) : [];
    }),
  );
  return nodes.filter(({ ID }) => !silent.has(ID));
}

/** One finding for each manager, however many nodes do not reach it. */
function cutsFromNodes(facts: Facts): readonly KnownFinding[] {
  const running = runningNodes(facts);
  return (facts.managers ?? []).flatMap((manager) => {
    const nodes = cutOffFrom(manager, running);
    if (!nodes[0]) return [];
    const Subject = aboutNode(facts, manager.NodeID);
    return {
      Code: "manager-unreachable",
      Level: "warning",
      Subject,
      Cause: `${someNames(nodes)} cannot reach manager ${Subject.Name}, and would be cut off if it became the leader`,
      Evidence: `no connection to ${manager.Addr}`,
      Next: on(facts, aboutNode(facts, nodes[0].ID), probeCommand(manager.Addr)),
    };
  });
}

/**
 * Finds broken Raft connections between two other managers. This node reaches both, so only their own reports show
 * that.
 */
function cutsBetweenOthers(facts: Facts): readonly KnownFinding[] {
  const others = (facts.managers ?? []).filter(
    (one) => isUp(one) && one.NodeID !== facts.swarm.NodeID,
  );
  return others.flatMap(({ NodeID, Report }) => {
    const target = others.find((other) => Report?.Unreachable?.includes(other.NodeID));
    if (!target) return [];
    const Subject = aboutNode(facts, NodeID);
    return {
      Code: "manager-unreachable",
      Level: "warning",
      Subject,
      Cause: `manager ${Subject.Name} cannot reach manager ${aboutNode(facts, target.NodeID).Name}`,
      Evidence: `it has no connection to ${target.RaftAddr}`,
      Next: on(facts, Subject, probeCommand(target.RaftAddr ?? target.Addr)),
    };
  });
}

const lastIndexOf = (managers: readonly Manager[]): number =>
  Math.max(...managers.map(({ Report }) => Report?.LastIndex ?? 0));

/** Whether the leader's log no longer has the entries that the manager lacks. */
function needsSnapshot({ Report }: Manager, managers: readonly Manager[]): boolean {
  const leader = managers.find((one) => one.NodeID === one.Report?.LeaderID);
  return Report !== undefined && Report.LastIndex + 1 < (leader?.Report?.FirstIndex ?? 0);
}

function lags(manager: Manager, managers: readonly Manager[]): boolean {
  const missing = lastIndexOf(managers) - (manager.Report?.LastIndex ?? Infinity);
  return missing > LAG_ENTRIES_MAX || needsSnapshot(manager, managers);
}

/** Checks that the managers have the same state, and have lost nothing. */
export const state: Check = (facts) => {
  const { managers = [] } = facts;
  const findings = managers.flatMap(({ NodeID, Report }): KnownFinding[] => {
    const Subject = aboutNode(facts, NodeID);
    const name = shellWord(Subject.Name);
    if (Report?.HasLostChanges && Report.State !== "outvoted")
      return [
        {
          Code: "manager-state-lost",
          Level: "broken",
          Subject,
          Cause: `manager ${Subject.Name} has lost changes that it had acknowledged, and does not vote`,
          Evidence:
            "its disk has gone back in time. It joins again by itself once the others have a quorum",
          Next: "start the other managers. If they are too few for a quorum: swarm recover --plan",
        },
      ];
    if (Report?.State !== "outvoted" && Report?.State !== "differs") return [];
    const isOutvoted = Report.State === "outvoted";
    return [
      {
        Code: "manager-state-differs",
        Level: "broken",
        Subject,
        Cause: `the state of manager ${Subject.Name} differs from that of ${isOutvoted ? "the majority" : "another"}`,
        Evidence: `a manager's disk has gone back in time, or is damaged. "swarm history" on each shows what it has`,
        Next: isOutvoted
          ? `on another manager: swarm node demote ${name}, and when it is a worker: swarm node promote ${name}`
          : "start all managers. If no majority agrees, demote and promote those whose state you give up",
      },
    ];
  });
  // A manager that lags agrees only about the past.
  const compared = managers.filter((one) => one.Report?.State && !lags(one, managers)).length;
  if (compared === 0 && findings.length === 0) return undefined;
  return { passed: findings.length === 0 ? `state (${compared} managers agree)` : "", findings };
};

export const lag: Check = (facts) => {
  const reports = (facts.managers ?? []).filter(({ Report }) => Report);
  if (reports.length < 2) return undefined;
  const last = lastIndexOf(reports);
  const behind = reports.filter((one) => lags(one, reports));
  const findings = behind.map((manager): KnownFinding => {
    const { NodeID, Report } = manager;
    const waits = needsSnapshot(manager, reports) ? ". It waits for the leader's snapshot" : "";
    const Subject = aboutNode(facts, NodeID);
    return {
      Code: "manager-lags",
      Level: "warning",
      Subject,
      Cause: `manager ${Subject.Name} lags behind`,
      Evidence: `its log ends at ${Report?.LastIndex}, another one's at ${last}${waits}`,
      Next: on(facts, Subject, SHOW_LOG),
    };
  });
  return { passed: ofAnswering("logs", facts.managers ?? []), findings };
};

/** How far one manager's clock is ahead of another's; 0 if measurement errors can explain the difference. */
function skewMs({ Report: one }: Manager, { Report: other }: Manager): number {
  const aheadMs = ((one?.ClockAhead ?? 0) - (other?.ClockAhead ?? 0)) / NS_PER_MS;
  const errorMs = ((one?.ClockError ?? 0) + (other?.ClockError ?? 0)) / NS_PER_MS;
  return Math.abs(aheadMs) - errorMs > CLOCK_SKEW_MS_MAX ? aheadMs : 0;
}

/**
 * Checks that the managers' clocks agree. Normally nodes report their clock skew as a condition, so this names only
 * managers that cannot, as when there is no leader.
 */
export const clocks: Check = (facts) => {
  const { managers = [], nodes = [] } = facts;
  const reports = managers.filter(({ Report }) => Report);
  // The leader breaks ties between equally large groups.
  const support = (one: Manager): number =>
    2 * reports.filter((other) => skewMs(other, one) === 0).length +
    Number(one.NodeID === one.Report?.LeaderID);
  const [reference] = reports.toSorted((a, b) => support(b) - support(a));
  if (!reference || reports.length < 2) return undefined;
  const skewed = reports.filter((one) => skewMs(one, reference) !== 0);
  const reporting = new Set(nodes.filter(reportsConditions).map(({ ID }) => ID));
  const isMeasured = nodes.some(
    ({ ID, ManagerStatus }) => ManagerStatus?.Leader && reporting.has(ID),
  );
  const findings = skewed
    .filter(({ NodeID, Report }) => !(isMeasured && Report?.LeaderID && reporting.has(NodeID)))
    .map((manager): KnownFinding => {
      const Subject = aboutNode(facts, manager.NodeID);
      return {
        Code: "clock-skew",
        Level: "warning",
        Subject,
        Cause: `the clock of manager ${Subject.Name} is ${skewText(skewMs(manager, reference))}`,
        Evidence: `compared with ${reports.length - skewed.length} of ${reports.length} managers`,
        Next: on(facts, Subject, SET_CLOCK),
      };
    });
  return { passed: skewed.length > 0 ? "" : ofAnswering("clocks", managers), findings };
};

/**
 * Warns if replicas may start empty although nobody has chosen that, because managers of different versions have
 * different default volume policies.
 */
function unreliableDefault({ swarm }: Facts): readonly KnownFinding[] {
  const isSet = swarm.Cluster?.Spec.Labels?.[VOLUME_POLICY_LABEL] !== undefined;
  if (isSet || swarm.VolumePolicy !== "start-empty") return [];
  return [
    {
      Code: "version-differs",
      Level: "warning",
      Subject: CLUSTER,
      Cause: "replicas may start without their data until all managers are upgraded",
      Evidence: "no volume policy is set, and a manager whose default is start-empty may lead",
      Next: "swarm update --volume-policy wait. After the upgrade: swarm update --volume-policy default",
    },
  ];
}

/** Checks that all nodes run the same build as this manager. */
export const versions: Check = (facts) => {
  const reported = new Map(
    (facts.managers ?? []).flatMap(({ NodeID, Report }) =>
      Report ? [[NodeID, Report.Version] as const] : [],
    ),
  );
  const own = reported.get(facts.swarm.NodeID);
  if (own === undefined) return undefined;
  const kind = { Code: "version-differs", Level: "warning" } as const;
  const managers = [...reported]
    .filter(([, version]) => version !== own)
    .map(([nodeId, version]): KnownFinding => {
      const Subject = aboutNode(facts, nodeId);
      return {
        ...kind,
        Subject,
        Cause: `manager ${Subject.Name} runs another version`,
        Evidence: `it runs ${version}, this node ${own}`,
        Next: on(facts, Subject, "swarmd --version"),
      };
    });
  const others = [...nodesByVersion((facts.nodes ?? []).filter(({ ID }) => !reported.has(ID)))]
    .filter(([version]) => version !== own)
    .map(([version, nodes]): KnownFinding => ({
      ...kind,
      Subject: CLUSTER,
      Cause: `another version runs on ${someNames(nodes)}`,
      Evidence: `it is ${version}, this node runs ${own}`,
      Next: "swarm node ls -o wide",
    }));
  const policy = managers.length > 0 ? unreliableDefault(facts) : [];
  const findings = [...policy, ...managers, ...others];
  return { passed: facts.nodes ? `versions (${own})` : "", findings };
};
