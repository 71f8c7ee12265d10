/** Checks of the node that is asked, and of the managers' disks. */
import { NOT_A_MEMBER } from "../../contract/unknown-node.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import { dataToolsText } from "../../contract/data-tools.ts";
import { installAdvice } from "../../contract/host-advice.ts";
import type { Disk, KnownFinding, Subject } from "../../contract/api/skep-types.ts";
import { formatBytes, NS_PER_MS } from "../../lib/units.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, on, SHOW_LOG, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";
import { isOutvoted } from "./unchecked.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";

/** Warn when free space falls below this multiple of what managers need to accept changes. */
const FREE_FACTOR = 8;

/** Slower writes delay every change. Writes that take a second cause elections. */
const SYNC_SLOW_NS = 100e6;
const SYNC_BROKEN_NS = 1e9;

const MEMBERSHIPS: Readonly<Record<string, Omit<KnownFinding, "Subject" | "Evidence">>> = {
  locked: {
    Code: "node-locked",
    Level: "broken",
    Cause: "this manager is locked",
    Next: "swarm unlock",
  },
  error: {
    Code: "node-inactive",
    Level: "broken",
    Cause: "this node is not active in its swarm",
    Next: "swarm info",
  },
  pending: {
    Code: "node-joining",
    Level: "warning",
    Cause: "this node is joining its swarm",
    Next: "swarm info",
  },
};

const aboutSelf = (facts: Facts): Subject => aboutNode(facts, facts.swarm.NodeID);

/** A leader change takes less time than this. */
const DISCONNECTED_NS_MIN = 10e9;

function disconnected(facts: Facts, forNs: number): KnownFinding {
  const common = { Code: "node-disconnected", Level: "broken", Subject: aboutSelf(facts) } as const;
  if (facts.swarm.Error?.includes(NOT_A_MEMBER))
    return {
      ...common,
      Cause: "the swarm does not know this node",
      Evidence:
        "its state may have been restored from before this node joined. The node's tasks keep running, but are not managed. Leaving stops them, and keeps their volumes",
      Next: 'swarm leave --force, then join again as "swarm join-token worker" on a manager says',
    };
  // Only this node knows that its certificate is not valid by its clock.
  const why = facts.swarm.Error ? `; ${facts.swarm.Error}` : "";
  return {
    ...common,
    Cause: "this node has no connection to a leader",
    Evidence: `for ${Math.round(forNs / 1e9)} s. Its tasks keep running, but are not managed${why}`,
    Next: "on a manager: swarm doctor",
  };
}

/** Checks that this node is a working member of its swarm. */
export const membership: Check = (facts) => {
  const { LocalNodeState: state, Error: error = "" } = facts.swarm;
  // A manager that waits for its address already has a finding for that.
  if (state === "pending" && facts.host?.LostAddresses?.length) return undefined;
  const aloneNs = facts.host?.Disconnected ?? 0;
  if (state === "active" && !facts.swarm.ControlAvailable && aloneNs >= DISCONNECTED_NS_MIN)
    return { passed: "", findings: [disconnected(facts, aloneNs)] };
  const found = MEMBERSHIPS[state];
  const Evidence = error || `its state is "${state}"`;
  return {
    passed: state === "inactive" ? "this node is not in a swarm" : "membership",
    findings: found ? [{ ...found, Subject: aboutSelf(facts), Evidence }] : [],
  };
};

/** Finds problems of a node's disk. `stateDir` is empty if it is not known. */
function diskFindings(facts: Facts, Subject: Subject, disk: Disk, stateDir = ""): KnownFinding[] {
  const { FreeBytes, NeededBytes, SyncTime, Error: error } = disk;
  const free = `${formatBytes(FreeBytes)} free, managers accept no changes below ${formatBytes(NeededBytes)}`;
  const found = (
    Code: FindingCode,
    Level: KnownFinding["Level"],
    what: string,
    Evidence: string,
    command = stateDir === "" ? "df -h" : `df -h ${shellWord(stateDir)}`,
  ): KnownFinding[] => {
    const Cause = `the disk of ${stateDir || `manager ${Subject.Name}`} ${what}`;
    return [{ Code, Level, Subject, Cause, Evidence, Next: on(facts, Subject, command) }];
  };
  const conditions = facts.nodes?.find(({ ID }) => ID === Subject.ID)?.Status.Conditions ?? [];
  const isReported = conditions.some(({ Reason }) => Reason === "disk-failing");
  if (error !== undefined)
    return isReported ? [] : found("disk-failing", "broken", "rejects writes", error);
  if (FreeBytes < NeededBytes) return found("disk-full", "broken", "is full", free);
  if (FreeBytes < NeededBytes * FREE_FACTOR)
    return found("disk-full", "warning", "is nearly full", free);
  if (SyncTime < SYNC_SLOW_NS) return [];
  const took = `a small write took ${Math.round(SyncTime / NS_PER_MS)} ms to become durable`;
  const level = SyncTime < SYNC_BROKEN_NS ? "warning" : "broken";
  return found("disk-slow", level, "is slow", took, "iostat -x 1 3");
}

/** Checks free space and write latency of the disks that hold state. */
export const disks: Check = (facts) => {
  const { host, managers = [], swarm } = facts;
  if (!host) return undefined;
  const here = diskFindings(facts, aboutSelf(facts), host.Disk, host.StateDir);
  const elsewhere = managers.flatMap(({ NodeID, Report }) =>
    Report && NodeID !== swarm.NodeID
      ? diskFindings(facts, aboutNode(facts, NodeID), Report.Disk)
      : [],
  );
  const ms = (host.Disk.SyncTime / NS_PER_MS).toPrecision(2);
  const passed = `disk (${formatBytes(host.Disk.FreeBytes)} free, writes durable in ${ms} ms)`;
  return { passed, findings: [...here, ...elsewhere] };
};

/** Checks that the Docker Engine of this node answers. */
export const dockerEngine: Check = (facts) => {
  const { Version = "", Required = false } = facts.host?.Engine ?? {};
  if (Version !== "") return { passed: `engine ${Version}`, findings: [] };
  // In a swarm, the node's conditions say more.
  if (!Required || facts.host?.Conditions?.some(({ Type }) => Type === "Runtime")) return undefined;
  // When the checks run for notifications, wait for the node's condition instead, which distinguishes a stopped engine
  // from a hung one.
  if (facts.isReadElsewhere) return undefined;
  const finding: KnownFinding = {
    Code: "engine-down",
    Level: "broken",
    Subject: aboutSelf(facts),
    Cause: "the Docker Engine of this node does not answer",
    Evidence:
      "it is down or hangs, so the containers of this node cannot be started, stopped or listed",
    Next: "systemctl status docker",
  };
  return { passed: "", findings: [finding] };
};

/** Checks that the Docker Engine of this node is in no swarm of its own. */
export const dockerSwarm: Check = (facts) => {
  if (!facts.host?.Engine?.InSwarm) return undefined;
  const finding: KnownFinding = {
    Code: "engine-in-swarm",
    Level: facts.swarm.LocalNodeState === "inactive" ? "warning" : "broken",
    Subject: aboutSelf(facts),
    Cause: "the Docker Engine of this node is in Docker's own swarm mode",
    Evidence: "both use the same ports and network names, so overlays and published ports fail",
    Next: "swarm migrate plan",
  };
  return { passed: "", findings: [finding] };
};

/** Checks that this node can move and back up volumes, once a service has some. A single node moves nothing. */
export const dataTools: Check = (facts) => {
  const { host, nodes = [], services = [] } = facts;
  const missing = (host?.MissingDataTools ?? []).filter(
    (tool) => tool !== "rsync" || nodes.length > 1,
  );
  if (missing.length === 0 || !services.some(({ Spec }) => localVolumes(Spec).length > 0))
    return undefined;
  const finding: KnownFinding = {
    Code: "data-tools-missing",
    Level: "note",
    Subject: aboutSelf(facts),
    Cause: "this node lacks programs for volumes",
    Evidence: `they cannot be ${dataToolsText(missing)}`,
    Next: installAdvice(host?.PackageManager ?? "", missing),
  };
  return { passed: "", findings: [finding] };
};

/**
 * Reports the facts that could not be read. An outvoted manager, whose state differs from that of the majority, refuses
 * all reads, and has its own finding.
 */
export const answers: Check = (facts) => ({
  passed: "",
  findings: Object.entries(isOutvoted(facts) ? {} : facts.failures).map(([what, Evidence]) => ({
    Code: "check-failed",
    Level: "warning",
    Subject: aboutSelf(facts),
    Cause: `swarmd does not report ${what}`,
    Evidence,
    Next: SHOW_LOG,
  })),
});
