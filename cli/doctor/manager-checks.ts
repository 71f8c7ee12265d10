import { NS_PER_MS } from "../../lib/units.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { quorumOf } from "../../lib/quorum.ts";
import { versionAfterFirst } from "../../lib/version.ts";
import type { Manager } from "../api/skep-types.ts";
import { nodesByVersion, someNames } from "../node-versions.ts";
import { nameOf, on, type Check, type Finding } from "./check.ts";

/** Number of log entries that a manager may lag behind: about a second's worth under load. */
const LAG_ENTRIES_MAX = 1_000;

/** A larger difference between two clocks makes timestamps misleading and breaks what depends on the time. */
const CLOCK_MS_MAX = 1_000;

/** Checks that this node is a working member of its swarm. */
export const membership: Check = ({ swarm }) => {
  const { LocalNodeState: state, Error: error = "" } = swarm;
  const finding = (level: Finding["level"], cause: string, next: string): Finding[] => [
    { level, cause, evidence: error || `its state is "${state}"`, next },
  ];
  const well = state === "inactive" ? "this node is not in a swarm" : "membership";
  if (state === "locked")
    return { well, findings: finding("broken", "this manager is locked", "swarm unlock") };
  if (state === "error")
    return {
      well,
      findings: finding("broken", "this node is not active in its swarm", "swarm info"),
    };
  if (state === "pending")
    return {
      well,
      findings: finding("warning", "this node is joining its swarm", "swarm doctor"),
    };
  return { well, findings: [] };
};

/** Whether a manager answers and can be reached over Raft. */
function isUp({ Report, RaftReachable }: Manager): boolean {
  return Report !== undefined && RaftReachable;
}

/** Checks that a majority of the managers is up, and how many more may fail. */
export const quorum: Check = ({ managers = [], swarm }) => {
  // A node that gets no report from itself cannot judge the others.
  if (!managers.some(({ NodeID, Report }) => NodeID === swarm.NodeID && Report)) return undefined;
  const voters = managers.filter(({ Learner }) => !Learner);
  const total = voters.length;
  const up = voters.filter(isUp).length;
  const needed = quorumOf(total);
  const spare = up - needed;
  const evidence = `${up} of ${total} managers ${up === 1 ? "is" : "are"} up, ${needed} needed`;
  const well = `quorum (${evidence}: ${spare} more may fail)`;
  const found = (level: Finding["level"], cause: string, next: string): ReturnType<Check> => ({
    well,
    findings: [{ level, cause, evidence, next }],
  });
  const isLed = managers.some(({ Report }) => Report?.LeaderID);
  if (!isLed && spare < 0) {
    const cause = "the quorum is lost: tasks keep running, but nothing can be changed";
    return found("broken", cause, "swarm recover --plan");
  }
  if (!isLed) return found("broken", "there is no leader at the moment", "swarm doctor");
  if (spare < 0)
    return found(
      "warning",
      "there is a leader, but too few managers answer this node",
      "swarm doctor",
    );
  if (spare > 0 || total === 1) return { well, findings: [] };
  const cause = "the quorum is lost if one more manager fails";
  return found("warning", cause, "swarm join-token manager");
};

/** Checks that the managers can be reached at their addresses. */
export const ports: Check = (facts) => {
  const { managers = [] } = facts;
  if (managers.length === 0) return undefined;
  const findings = managers.flatMap((manager): Finding[] => {
    const { NodeID, Addr, RaftAddr = "", RaftReachable, Error: error } = manager;
    const name = nameOf(facts, NodeID) || Addr;
    if (error !== undefined) {
      const cause = `manager ${name} does not answer at ${Addr}`;
      return [
        {
          level: "warning",
          cause,
          evidence: error,
          next: on(facts, NodeID || Addr, "swarm doctor"),
        },
      ];
    }
    if (RaftReachable) return [];
    const { host, port } = splitHostPort(RaftAddr);
    return [
      {
        level: "warning",
        cause: `manager ${name} cannot be reached at its Raft port`,
        evidence: `it answers at ${Addr}, but there is no connection to ${RaftAddr}`,
        next: `nc -vz ${host} ${port}`,
      },
    ];
  });
  return { well: "ports", findings };
};

/** Checks that no manager's log lags behind. */
export const lag: Check = (facts) => {
  const reports = (facts.managers ?? []).filter(({ Report }) => Report);
  if (reports.length < 2) return undefined;
  const last = Math.max(...reports.map(({ Report }) => Report?.LastIndex ?? 0));
  const behind = reports.filter(({ Report }) => last - (Report?.LastIndex ?? 0) > LAG_ENTRIES_MAX);
  const findings = behind.map(({ NodeID, Report }): Finding => ({
    level: "warning",
    cause: `manager ${nameOf(facts, NodeID)} lags behind`,
    evidence: `its log ends at ${Report?.LastIndex}, another one's at ${last}`,
    next: on(facts, NodeID, "swarm doctor"),
  }));
  return { well: "logs", findings };
};

/** Checks that the managers' clocks agree. */
export const clocks: Check = (facts) => {
  const reports = (facts.managers ?? []).filter(({ Report }) => Report);
  if (reports.length < 2) return undefined;
  const findings = reports.flatMap(({ NodeID, Report }): Finding[] => {
    const { ClockAhead: ahead = 0, ClockError: error = 0 } = Report ?? {};
    if (Math.abs(ahead) - error <= CLOCK_MS_MAX * NS_PER_MS) return [];
    const seconds = (ns: number): string => `${(Math.abs(ns) / 1e9).toFixed(1)} s`;
    return [
      {
        level: "warning",
        cause: `the clock of manager ${nameOf(facts, NodeID)} is ${seconds(ahead)} ${ahead > 0 ? "ahead" : "behind"}`,
        evidence: `measured from this node, accurate to ${seconds(error)}`,
        next: on(facts, NodeID, "timedatectl set-ntp true"),
      },
    ];
  });
  return { well: "clocks", findings };
};

/** Checks that all nodes run the same build as this manager. */
export const versions: Check = (facts) => {
  // The swarmd that was asked may itself be of release 0.2.0, which does not correct the reports.
  const reported = new Map(
    (facts.managers ?? []).flatMap(({ NodeID, Report }) =>
      Report ? [[NodeID, versionAfterFirst(Report.Version)] as const] : [],
    ),
  );
  const own = reported.get(facts.swarm.NodeID);
  if (own === undefined) return undefined;
  const managers = [...reported]
    .filter(([, version]) => version !== own)
    .map(([nodeId, version]): Finding => ({
      level: "warning",
      cause: `manager ${nameOf(facts, nodeId)} runs another version`,
      evidence: `it runs ${version}, this node ${own}`,
      next: on(facts, nodeId, "swarmd --version"),
    }));
  const others = [...nodesByVersion((facts.nodes ?? []).filter(({ ID }) => !reported.has(ID)))]
    .filter(([version]) => version !== own)
    .map(([version, nodes]): Finding => ({
      level: "warning",
      cause: `another version runs on ${someNames(nodes)}`,
      evidence: `it is ${version}, this node runs ${own}`,
      next: "swarm node ls -o wide",
    }));
  const findings = [...managers, ...others];
  return { well: `versions (${own})`, findings };
};
