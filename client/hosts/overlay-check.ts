/** Tests that overlay traffic passes between nodes, which an open port does not prove. */
import { send, type Api } from "../api.ts";
import { removeIfThere, removeWhenUnused } from "../calls/remove.ts";
import { tasksOf } from "../calls/tasks.ts";
import { diagnosisOf } from "../views/network-diagnosis.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { PROCESS_IMAGE } from "../../contract/api/image.ts";
import type { NetworkReport } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { shortId } from "../../lib/ids.ts";
import { forEach } from "./each.ts";
import { listNodes } from "./membership.ts";
import { about, until, type HostWork } from "./until.ts";

/** How long a node may report a broken network while it sets it up. */
const EXAMINE_MS = 15_000;

/** The tasks end by themselves after this time, if the command is killed. */
const SLEEP_SECONDS = "600";

/**
 * A network report lists only the first few findings of each kind. This matches the entry after them, which counts the
 * rest.
 */
const REST = /^\d+ more like these$/;

/**
 * Runs an idle process on a temporary overlay, on each of the nodes and on one other, and lets the nodes probe each
 * other. Throws `deadline` with what a node has found. Paths to nodes that are not ready only cause a warning.
 */
export async function checkOverlays(
  work: HostWork,
  manager: Api,
  nodeIds: readonly string[],
): Promise<void> {
  const usable = (await listNodes(manager)).filter(
    ({ Spec, Status }) => Spec.Availability === "active" && Status.State === "ready",
  );
  const checked = usable.filter(({ ID }) => nodeIds.includes(ID));
  const others = usable.filter((node) => !checked.includes(node));
  // The leader is known to be up. Any other node may have failed a moment ago.
  const other = [...others.filter((node) => node.ManagerStatus?.Leader), ...others].slice(0, 1);
  if (checked.length === 0) return;
  // Derived from the nodes, so that a rerun removes the leftovers of a killed command.
  const name = `skep-check-${shortId(nodeIds[0] ?? "")}`;
  const clear = async (): Promise<void> => {
    await removeIfThere(manager, "services", name);
    await until(work, () => removeWhenUnused(manager, "networks", name));
  };
  const untested = new Set<string>();
  await clear();
  try {
    await startProbes(work, manager, name, [...checked, ...other]);
    await forEach(checked, work.signal, (node) =>
      about(
        nodeName(node),
        until(work, () => examine(manager, node, untested), EXAMINE_MS),
      ),
    );
    if (untested.size > 0)
      work.onWarning(
        `overlays were not tested with nodes that are not ready: ${[...untested].join(", ")}`,
      );
  } finally {
    if (!work.signal.aborted) await clear();
  }
}

async function startProbes(
  work: HostWork,
  manager: Api,
  Name: string,
  nodes: readonly Node[],
): Promise<void> {
  const network = { Name, Driver: "overlay" };
  await send(manager, "POST /networks/create", { body: network });
  const body = {
    Name,
    Labels: { "skep.runtime": "process" },
    TaskTemplate: {
      ContainerSpec: { Image: PROCESS_IMAGE, Command: ["sleep", SLEEP_SECONDS] },
      RestartPolicy: { Condition: "none" },
      Networks: [{ Target: Name }],
    },
    Mode: { Replicated: { Replicas: nodes.length } },
    Imported: { SlotNodes: nodes.map(({ ID }) => ID) },
  };
  await send(manager, "POST /services/create", { body });
  await until(work, async () => {
    const tasks = await tasksOf(manager, Name);
    const late = tasks.find(({ Status }) => Status.State !== "running");
    if (!late) return tasks.length === nodes.length || "the test service has no tasks";
    return `a test task on an overlay is ${late.Status.State}: ${late.Status.Err ?? ""}`;
  });
}

/** The report without its findings about the `absent` nodes. They are probed until their grace period ends, and cannot answer. */
function without(absent: readonly Node[], report: NetworkReport): NetworkReport {
  const isAbsent = (text: string): boolean => absent.some(({ ID }) => text.includes(ID));
  const doOthersAnswer = report.Peers.every(
    ({ NodeID, Lost, Sent }) => Lost < Sent || isAbsent(NodeID),
  );
  const Findings = report.Findings.filter(({ Cause }, at, all) =>
    REST.test(Cause) ? !(doOthersAnswer && isAbsent(all[at - 1]?.Cause ?? "")) : !isAbsent(Cause),
  );
  return { ...report, Findings };
}

/** Returns true, or what is broken on the node. Adds the names of the nodes that it excuses to `untested`. */
async function examine(manager: Api, node: Node, untested: Set<string>): Promise<true | string> {
  const report = await send(manager, "GET /skep/v1/nodes/:id/networks", { id: node.ID });
  const all = await listNodes(manager);
  const absent = all.filter(({ ID, Status }) => Status.State !== "ready" && ID !== node.ID);
  const nameOf = (id: string): string => nodeName(all.find(({ ID }) => ID === id) ?? node);
  const who = { nodeId: node.ID, name: nodeName(node) };
  const { findings } = diagnosisOf(who, without(absent, report), nameOf, "");
  const broken = findings.find(({ Level }) => Level === "broken");
  if (broken) return `${broken.Cause} (${broken.Evidence}). Next: ${broken.Next}`;
  for (const one of absent)
    if (report.Peers.some(({ NodeID, Lost }) => NodeID === one.ID && Lost > 0))
      untested.add(nodeName(one));
  return true;
}
