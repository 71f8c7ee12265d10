import { shellWord } from "../../lib/words.ts";
import { formatBytes, NS_PER_MS } from "../../lib/units.ts";
import type { Disk } from "../api/skep-types.ts";
import { someNames } from "../node-versions.ts";
import { humanDuration } from "../render/ago.ts";
import { nameOf, on, type Check, type Finding } from "./check.ts";

/** A certificate with less than this fraction of its lifetime left should have been renewed already. */
const CERTIFICATE_LEFT_MIN = 0.1;

/** Warn when free space falls below this multiple of what managers need to accept changes. */
const FREE_FACTOR = 8;

/** Slower writes delay every change. Writes that take a second cause elections. */
const SYNC_SLOW_NS = 100e6;

const SYNC_BROKEN_NS = 1e9;

/** Finds problems of a disk. `elsewhere` is the next command for the disk of another node. */
function diskFindings(disk: Disk, whose: string, elsewhere?: string): Finding[] {
  const { FreeBytes, NeededBytes, SyncTime, Error: error } = disk;
  const free = `${formatBytes(FreeBytes)} free, managers accept no changes below ${formatBytes(NeededBytes)}`;
  const found = (
    level: Finding["level"],
    cause: string,
    evidence: string,
    here = `df -h ${shellWord(whose)}`,
  ): Finding[] => [
    { level, cause: `the disk of ${whose} ${cause}`, evidence, next: elsewhere ?? here },
  ];
  if (error !== undefined) return found("broken", "rejects writes", error);
  if (FreeBytes < NeededBytes) return found("broken", "is full", free);
  if (FreeBytes < NeededBytes * FREE_FACTOR) return found("warning", "is nearly full", free);
  if (SyncTime < SYNC_SLOW_NS) return [];
  const took = `a small write took ${Math.round(SyncTime / NS_PER_MS)} ms to become durable`;
  const level = SyncTime < SYNC_BROKEN_NS ? "warning" : "broken";
  return found(level, "is slow", took, "iostat -x 1 3");
}

/** Checks free space and write latency of the disks that hold state. */
export const disks: Check = (facts) => {
  const { host, managers = [], swarm } = facts;
  if (!host) return undefined;
  const here = diskFindings(host.Disk, host.StateDir);
  const elsewhere = managers.flatMap(({ NodeID, Report }) =>
    Report && NodeID !== swarm.NodeID
      ? diskFindings(
          Report.Disk,
          `manager ${nameOf(facts, NodeID)}`,
          on(facts, NodeID, "swarm doctor"),
        )
      : [],
  );
  const ms = (host.Disk.SyncTime / NS_PER_MS).toPrecision(2);
  const well = `disk (${formatBytes(host.Disk.FreeBytes)} free, writes durable in ${ms} ms)`;
  return { well, findings: [...here, ...elsewhere] };
};

/** Checks that the container engine of this node answers. */
export const engine: Check = ({ host }) => {
  const { Version = "", Required = false } = host?.Engine ?? {};
  if (Version !== "") return { well: `engine ${Version}`, findings: [] };
  if (!Required) return undefined;
  const cause = "the Docker Engine of this node does not answer";
  const evidence = "swarmd runs tasks with --runtime docker";
  return {
    well: "",
    findings: [{ level: "broken", cause, evidence, next: "systemctl status docker" }],
  };
};

/** Checks that certificates are renewed in time. */
export const certificates: Check = (facts) => {
  const { nodes, times, nowMs } = facts;
  if (!nodes || !times) return undefined;
  // A node that is away renews its certificate when it comes back.
  const ready = new Set(nodes.filter(({ Status }) => Status.State === "ready").map(({ ID }) => ID));
  const findings = times.flatMap(({ ID, Certificate }): Finding[] => {
    const [begins, ends] = [Certificate.NotBefore, Certificate.NotAfter].map((time) =>
      Date.parse(time ?? ""),
    );
    if (!ready.has(ID) || begins === undefined || ends === undefined || Number.isNaN(ends))
      return [];
    const leftMs = ends - nowMs;
    if (leftMs > (ends - begins) * CERTIFICATE_LEFT_MIN) return [];
    const isOver = leftMs <= 0;
    const span = humanDuration(Math.abs(leftMs)).toLowerCase();
    return [
      {
        level: isOver ? "broken" : "warning",
        cause: `the certificate of node ${nameOf(facts, ID)} ${isOver ? "has expired" : "is not renewed"}`,
        evidence: isOver ? `${span} ago` : `it expires in ${span}`,
        next: on(facts, ID, "systemctl restart swarmd"),
      },
    ];
  });
  return { well: "certificates", findings };
};

/** Finds nodes that are away. */
export const nodesUp: Check = (facts) => {
  const { nodes, times, nowMs } = facts;
  if (!nodes) return undefined;
  const held = new Set(times?.flatMap(({ ID, Held }) => (Held ? ID : [])));
  const away = nodes.filter(({ ID, Status }) => Status.State !== "ready" && !held.has(ID));
  const findings = away.map(({ ID, Status }): Finding => {
    const since = Date.parse(times?.find((one) => one.ID === ID)?.StateSince ?? "");
    const span =
      since > 0 ? `for ${humanDuration(nowMs - since).toLowerCase()}` : "for a long time";
    return {
      level: "warning",
      cause: `node ${nameOf(facts, ID)} is ${Status.State}`,
      evidence: `${span}${Status.Message ? `, "${Status.Message}"` : ""}`,
      next: on(facts, ID, "swarm doctor"),
    };
  });
  if (held.size > 0)
    findings.unshift({
      level: "broken",
      cause: `${held.size} of ${nodes.length} nodes went silent together, so their tasks are replaced only slowly`,
      evidence: `the network or the leader may be at fault (${someNames(nodes.filter(({ ID }) => held.has(ID)))})`,
      next: "if the nodes are really gone: swarm node evict --held",
    });
  return { well: `nodes (${nodes.length})`, findings };
};

/** Finds nodes that other nodes do not reach, although the managers do. */
export const overlays: Check = ({ nodes }) => {
  const ready = (nodes ?? []).filter(({ Status }) => Status.State === "ready");
  if (ready.length < 2) return undefined;
  const findings = ready.flatMap(({ ID, Description, Status }): Finding[] => {
    const { Message: evidence = "" } = Status;
    const name = Description.Hostname || ID;
    if (evidence === "") return [];
    const cause = `other nodes do not reach node ${name}`;
    return [{ level: "broken", cause, evidence, next: `swarm network doctor ${name}` }];
  });
  return { well: "overlays", findings };
};

/** Finds services that have fewer running tasks than they should. */
export const services: Check = ({ services: all }) => {
  if (!all) return undefined;
  const findings = all.flatMap(({ ID, Spec, ServiceStatus, UpdateStatus }): Finding[] => {
    const { RunningTasks: running = 0, DesiredTasks: wanted = 0 } = ServiceStatus ?? {};
    // Jobs do not run all the time.
    if (Spec.Mode?.ReplicatedJob || Spec.Mode?.GlobalJob || running >= wanted) return [];
    const name = Spec.Name ?? ID;
    const update = UpdateStatus?.State ? `, its last update is ${UpdateStatus.State}` : "";
    return [
      {
        level: running === 0 ? "broken" : "warning",
        cause: `service ${name} is short of tasks`,
        evidence: `${running} of ${wanted} run${update}`,
        next: `swarm task why ${name}`,
      },
    ];
  });
  return { well: `services (${all.length})`, findings };
};

/** Reports the requests that failed. */
export const answers: Check = ({ failures }) => {
  const findings = Object.entries(failures).map(([what, evidence]): Finding => ({
    level: "warning",
    cause: `swarmd does not report ${what}`,
    evidence,
    next: "swarm doctor",
  }));
  return findings.length === 0 ? undefined : { well: "", findings };
};
