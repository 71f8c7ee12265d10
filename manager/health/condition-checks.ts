/** Findings from the conditions that nodes report about themselves. */
import { reportsConditions } from "../../contract/views/conditions.ts";
import { someNames } from "../../contract/views/node-versions.ts";
import { isMassFailure } from "../../contract/eviction-rate-limit.ts";
import type { KnownFinding, Subject } from "../../contract/api/skep-types.ts";
import type { Node, NodeCondition } from "../../contract/api/types.ts";
import { PRIVATE_MOUNTS_COMMAND } from "../../contract/engine-mounts.ts";
import { conditionText, ruleOf } from "../../contract/node-conditions.ts";
import type { ConditionEffect, ConditionReason } from "../../contract/node-conditions.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, CLUSTER, on, SET_CLOCK, SHOW_LOG, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

interface Advice {
  readonly level: KnownFinding["Level"];
  /** The command to run on the node. `subject` is that of the condition, quoted for a shell; `raw` is not quoted. */
  readonly command: (subject: string, raw: string) => string;
  /** The subject is the address of another machine, on which the command is to be run. @default false */
  readonly isElsewhere?: boolean;
}

const START_ENGINE = "systemctl reset-failed docker; systemctl restart docker";
/** Kills the daemons first, because one that hangs would keep systemd waiting for 90 s. */
const RESTART_ENGINE =
  "systemctl kill --kill-who=main --signal=KILL containerd docker; systemctl restart containerd docker";
const LEAVE = "swarm leave --force";
const SHOW_ENGINE_LOG = "journalctl --unit docker --lines 20";
const largest = (path: string): string =>
  `du -xh --max-depth=2 ${path} | sort -h | tail; docker system df -v`;
const mostFiles = (path: string): string => `du -x --inodes --max-depth=2 ${path} | sort -n | tail`;
const NETWORK_DOCTOR = "swarm network doctor";
const CONNTRACK_MAX = "net.netfilter.nf_conntrack_max";
const DOUBLE_CONNTRACK = `sysctl -w ${CONNTRACK_MAX}=$((2 * $(sysctl -n ${CONNTRACK_MAX})))`;

/** `subject` is an interface and the MTU that works, as in `eth0/1400`. */
function lowerMtu(subject: string): string {
  const [device = "", mtu = ""] = subject.split("/");
  return `ip link set dev ${shellWord(device)} mtu ${shellWord(mtu)}`;
}

/** Not reported here: address-checks.ts reports it, even while the node waits for the address and has no conditions. */
const ADDRESS_LOST = "address-lost";
type AdvisedReason = Exclude<ConditionReason, typeof ADDRESS_LOST>;

const ADVICE: Readonly<Record<AdvisedReason, Advice>> = {
  "engine-down": { level: "broken", command: () => `${START_ENGINE} || ${SHOW_ENGINE_LOG}` },
  "engine-hung": { level: "broken", command: () => RESTART_ENGINE },
  "engine-failing": { level: "broken", command: () => SHOW_ENGINE_LOG },
  "disk-failing": { level: "broken", command: (path) => `findmnt --target ${path}; dmesg | tail` },
  "disk-full": { level: "broken", command: largest },
  "inodes-exhausted": { level: "broken", command: mostFiles },
  "disk-pressure": { level: "warning", command: largest },
  "inode-pressure": { level: "warning", command: mostFiles },
  "disk-unknown": { level: "note", command: (path) => `df -h ${path}` },
  "engine-mounts-private": { level: "broken", command: () => PRIVATE_MOUNTS_COMMAND },
  "firewall-rules-lost": { level: "broken", command: () => START_ENGINE },
  "network-misconfigured": { level: "broken", command: () => `${NETWORK_DOCTOR} --fix` },
  "dns-down": {
    level: "broken",
    command: () => "journalctl --unit skep-fabric --unit swarmd --lines 50",
  },
  "mtu-too-large": { level: "broken", command: (_, raw) => lowerMtu(raw) },
  "conntrack-full": { level: "broken", command: () => DOUBLE_CONNTRACK },
  "conntrack-pressure": { level: "warning", command: () => DOUBLE_CONNTRACK },
  "network-unknown": { level: "note", command: () => NETWORK_DOCTOR },
  "probes-not-running": { level: "warning", command: () => `nsenter --version; ${SHOW_LOG}` },
  "clock-skew": { level: "warning", command: () => SET_CLOCK },
  "memory-pressure": { level: "warning", command: () => "ps -eo rss,comm --sort=-rss | head" },
  "node-cloned": { level: "broken", command: () => LEAVE, isElsewhere: true },
  "loop-failing": { level: "broken", command: () => SHOW_LOG },
  "process-hung": {
    level: "warning",
    command: (unit) => `journalctl --unit ${unit} | grep -B 20 'Watchdog request'`,
  },
  "metrics-unavailable": { level: "warning", command: (port) => `ss -ltnp sport = :${port}` },
  "node-is-clone": { level: "broken", command: () => LEAVE },
};

/** For condition reasons from a newer version. */
const OTHER: Advice = { level: "warning", command: () => SHOW_LOG };

const EFFECTS: Readonly<Record<ConditionEffect, string>> = {
  "no-tasks": "it gets no new tasks",
  "no-containers": "it gets no new containers",
  "last-choice": "new tasks go to other nodes where possible",
  none: "",
};

function findingOf(facts: Facts, about: Subject, condition: NodeCondition): KnownFinding {
  const { Reason, Subject: subject = "", Detail = "" } = condition;
  const rule = ruleOf(Reason);
  const { level, command, isElsewhere } = rule ? ADVICE[Reason as AdvisedReason] : OTHER;
  const next = command(shellWord(subject || "/"), subject);
  return {
    // The unknown reason of a newer node is passed on.
    Code: Reason as ConditionReason,
    Level: level,
    Subject: about,
    Cause: `on node ${about.Name}, ${conditionText(Reason, subject)}`,
    Evidence: [Detail, EFFECTS[rule?.effect ?? "none"]].filter(Boolean).join("; "),
    Next: isElsewhere ? `on ${subject}: ${next}` : on(facts, about, next),
  };
}

/** Reports that the eviction rate limit delays replacing the tasks of nodes whose engines failed together. */
function rateLimitFindings(nodes: readonly Node[]): readonly KnownFinding[] {
  const up = nodes.filter(({ Status }) => Status.State !== "down");
  const failed = up.filter(({ Status }) =>
    Status.Conditions?.some(({ Type }) => Type === "Runtime"),
  );
  if (!isMassFailure(failed.length, up.length)) return [];
  return [
    {
      Code: "many-engines-failed",
      Level: "broken",
      Subject: CLUSTER,
      Cause: `the engines of ${failed.length} of ${up.length} nodes have failed, so their tasks are replaced only slowly`,
      Evidence: `they may have a common cause, such as an upgrade (${someNames(failed)})`,
      Next: "repair the engines. To move the tasks of one node now: swarm node drain NODE",
    },
  ];
}

/** Reports the conditions of every node that is ready. Those of this node are known without a leader. */
export const conditions: Check = (facts) => {
  const { nodes = [], host, swarm } = facts;
  const byNode = new Map(nodes.map(({ ID, Status }) => [ID, Status.Conditions ?? []]));
  if (host?.Conditions) byNode.set(swarm.NodeID, host.Conditions);
  if (byNode.size === 0) return undefined;
  const findings = [...byNode].flatMap(([nodeId, all]) =>
    all
      .filter(({ Reason }) => Reason !== ADDRESS_LOST)
      .map((condition) => findingOf(facts, aboutNode(facts, nodeId), condition)),
  );
  const checked = facts.nodes ? `${nodes.filter(reportsConditions).length} checked` : "this node";
  return {
    passed: `conditions (${checked})`,
    findings: [...rateLimitFindings(nodes), ...findings],
  };
};
