import { nodesByVersion, someNames } from "../client/views/node-versions.ts";
import type { Finding, Manager } from "../lib/docker-api/skep-types.ts";
import { splitHostPort } from "../lib/host-port.ts";
import { quorumOf } from "../lib/quorum.ts";
import { NS_PER_MS } from "../lib/units.ts";
import { aboutNode, CLUSTER, on, SHOW_LOG, type Check, type Checked } from "./check.ts";

/** Number of log entries that a manager may lag behind: about a second's worth under load. */
const LAG_ENTRIES_MAX = 1_000;

/** A larger difference between two clocks makes timestamps misleading and breaks what depends on the time. */
const CLOCK_MS_MAX = 1_000;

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
  const Evidence = `${up} of ${total} managers ${up === 1 ? "is" : "are"} up, ${needed} needed`;
  const well = `quorum (${Evidence}: ${spare} more may fail)`;
  const found = (Code: string, Level: Finding["Level"], Cause: string, Next: string): Checked => ({
    well,
    findings: [{ Code, Level, Subject: CLUSTER, Cause, Evidence, Next }],
  });
  const isLed = managers.some(({ Report }) => Report?.LeaderID);
  if (!isLed && spare < 0) {
    const cause = "the quorum is lost: tasks keep running, but nothing can be changed";
    return found("quorum-lost", "broken", cause, "swarm recover --plan");
  }
  if (!isLed) return found("no-leader", "broken", "there is no leader at the moment", SHOW_LOG);
  if (spare < 0) {
    const cause = "there is a leader, but too few managers answer this node";
    return found("quorum-at-risk", "warning", cause, "swarm node ls --filter role=manager");
  }
  if (spare > 0 || total === 1) return { well, findings: [] };
  const cause = "one more manager failure loses quorum";
  return found("quorum-at-risk", "warning", cause, "swarm join-token manager");
};

function probeCommand(addr: string): string {
  const { host, port } = splitHostPort(addr);
  return `nc -vz ${host} ${port}`;
}

/** Checks that the managers can be reached at their addresses. */
export const ports: Check = (facts) => {
  const { managers = [] } = facts;
  if (managers.length === 0) return undefined;
  const findings = managers.flatMap((manager): Finding[] => {
    const { NodeID, Addr, RaftAddr = "", RaftReachable, Error: error } = manager;
    if (error === undefined && RaftReachable) return [];
    const Subject = { ...aboutNode(facts, NodeID), ...(NodeID === "" && { Name: Addr }) };
    const seen =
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
  return { well: "ports", findings };
};

/** Checks that no manager's log lags behind. */
export const lag: Check = (facts) => {
  const reports = (facts.managers ?? []).filter(({ Report }) => Report);
  if (reports.length < 2) return undefined;
  const last = Math.max(...reports.map(({ Report }) => Report?.LastIndex ?? 0));
  const behind = reports.filter(({ Report }) => last - (Report?.LastIndex ?? 0) > LAG_ENTRIES_MAX);
  const findings = behind.map(({ NodeID, Report }): Finding => {
    const Subject = aboutNode(facts, NodeID);
    return {
      Code: "manager-lags",
      Level: "warning",
      Subject,
      Cause: `manager ${Subject.Name} lags behind`,
      Evidence: `its log ends at ${Report?.LastIndex}, another one's at ${last}`,
      Next: on(facts, Subject, SHOW_LOG),
    };
  });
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
    const Subject = aboutNode(facts, NodeID);
    return [
      {
        Code: "clock-skew",
        Level: "warning",
        Subject,
        Cause: `the clock of manager ${Subject.Name} is ${seconds(ahead)} ${ahead > 0 ? "ahead" : "behind"}`,
        Evidence: `measured from this node, accurate to ${seconds(error)}`,
        Next: on(facts, Subject, "timedatectl set-ntp true"),
      },
    ];
  });
  return { well: "clocks", findings };
};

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
    .map(([nodeId, version]): Finding => {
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
    .map(([version, nodes]): Finding => ({
      ...kind,
      Subject: CLUSTER,
      Cause: `another version runs on ${someNames(nodes)}`,
      Evidence: `it is ${version}, this node runs ${own}`,
      Next: "swarm node ls -o wide",
    }));
  return { well: `versions (${own})`, findings: [...managers, ...others] };
};
