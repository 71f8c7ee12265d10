/**
 * Brings back a swarm whose machines are all lost, once its state is restored on a new one. Each step looks at what is left to do,
 * so that the whole can be repeated after an interruption.
 */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import { listVolumes } from "../calls/inventory.ts";
import { readNode, writeNode } from "../calls/nodes.ts";
import { operate, type DataWork } from "../calls/operation.ts";
import { isBackedUp } from "../../contract/views/backups.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { needsNoBackup, outsideBackups } from "../../contract/views/unsaved-data.ts";
import { hostnameOf, successions, toPromote } from "./replacement-nodes.ts";
import { changeNode, listNodes } from "./membership.ts";
import { until, type HostWork } from "./until.ts";
import { isImageVolume } from "../../contract/image-volume.ts";

/** On a new node: the ID of the lost node whose place it has taken. */
const REPLACES_LABEL = "skep.replaces";

/** How long services may take to run once their data is there. They have to pull their images. */
const START_MS = 5 * 60_000;
const PROGRESS_MS = 15_000;

/** Gives the new machines the labels and roles of the lost nodes, and removes those. Their tasks are then scheduled on all new ones at once. */
export async function replaceLostNodes(
  work: HostWork,
  api: Api,
  restoredAtMs: number,
): Promise<void> {
  const nodes = await listNodes(api);
  // An old machine that has survived and reconnected keeps its place.
  const isOld = ({ CreatedAt }: Node): boolean => Date.parse(CreatedAt) < restoredAtMs;
  const lost = nodes.filter((node) => isOld(node) && node.Status.State !== "ready");
  const fresh = nodes.filter((node) => !isOld(node));
  const isSettled = ({ Spec }: Node): boolean =>
    Spec.Labels?.[REPLACES_LABEL] !== undefined &&
    !lost.some(({ ID }) => ID === Spec.Labels?.[REPLACES_LABEL]);
  const pairs = successions(
    lost,
    fresh.filter((node) => !isSettled(node)),
  );
  const promoted = toPromote(pairs, fresh);
  for (const { lost: old, replacement } of pairs) {
    if (!replacement) {
      work.onWarning(
        `no new machine takes the place of ${hostnameOf(old)}, so its labels are gone, and its tasks go to the others`,
      );
      continue;
    }
    work.onStep(`takes the place of ${hostnameOf(old)}`, hostnameOf(replacement));
    await changeNode(work, api, replacement.ID, (spec) => ({
      ...spec,
      Role: promoted.includes(replacement) ? "manager" : spec.Role,
      Labels: { ...spec.Labels, ...old.Spec.Labels, [REPLACES_LABEL]: old.ID },
    }));
  }
  for (const { ID: id } of lost)
    await until(work, async () => {
      const node = await readNode(api, id);
      if (node.Spec.Role === "manager")
        await writeNode(api, node, { ...node.Spec, Role: "worker" });
      // The user has said that these machines are lost. Evict them, so that replacement tasks need not wait for the old
      // ones, which could otherwise still be writing to shared storage.
      if (node.Status.State !== "ready")
        await send(api, "POST /skep/v1/nodes/evict", { body: { Nodes: [id] } });
      await send(api, "DELETE /nodes/:id", { id, query: { force: 1 } });
      return true;
    });
}

/**
 * The data that no backup includes, so that the off-site repository cannot restore it. Only the tasks of the lost nodes
 * tell which files were changed, so call this before those nodes are removed.
 */
export async function neverCopied(api: Api): Promise<readonly string[]> {
  return outsideBackups(await send(api, "GET /services"), await send(api, "GET /tasks"));
}

/** The message of the step's failure, if it fails. The restore goes on without what the step brings. */
async function failuresOf(work: DataWork, step: Promise<void>): Promise<readonly string[]> {
  try {
    await step;
    return [];
  } catch (error) {
    if (work.signal.aborted || !isSwarmError(error)) throw error;
    return [error.message];
  }
}

/** Gives the new nodes the images that no registry has. Returns what has failed. */
export async function restoreImages(
  work: HostWork,
  data: DataWork,
  api: Api,
): Promise<readonly string[]> {
  const isReady = async (): Promise<true | string> =>
    (await listNodes(api)).some(({ Status }) => Status.State === "ready") || "no node is ready";
  await until(work, isReady);
  return failuresOf(data, operate(data, "POST /skep/v1/offsite/restore-images", {}));
}

/** Recovers the volumes of all removed nodes, each on its replacement node. Returns what has failed. */
export async function recoverVolumes(work: DataWork, api: Api): Promise<readonly string[]> {
  const nodes = await listNodes(api);
  const replacementFor = (id: string): Node | undefined =>
    nodes.find(({ Spec }) => Spec.Labels?.[REPLACES_LABEL] === id);
  const disposable = new Set(
    (await send(api, "GET /services")).filter(needsNoBackup).map(serviceName),
  );
  const isAwaited = ({ NodeID, Users }: NodeVolume): boolean =>
    !nodes.some(({ ID }) => ID === NodeID) && Users.some(({ HasLeft }) => !HasLeft);
  const { Volumes } = await listVolumes(api, { recorded: true, size: false });
  const awaited = Volumes.filter(isAwaited);
  // Also recover the volumes that images declare, even if their replica has moved on: a replica does not wait for one
  // that was empty when the swarm's state was backed up.
  const ofImages = Volumes.filter(
    ({ Name, NodeID, Users }) =>
      isImageVolume(Name) && Users.length > 0 && !nodes.some(({ ID }) => ID === NodeID),
  );
  const failures: string[] = [];
  const attempt = async (step: Promise<void>): Promise<void> =>
    void failures.push(...(await failuresOf(work, step)));
  // Recover the lost nodes first. A node that was removed before the loss has no replacement node, and its old data
  // must not take the place of a lost node's.
  const ids = [...new Set([...awaited, ...ofImages].map(({ NodeID }) => NodeID))];
  for (const id of ids.toSorted((a, b) => Number(!replacementFor(a)) - Number(!replacementFor(b))))
    await attempt(
      operate(work, "POST /skep/v1/nodes/:id/recover-volumes", {
        id,
        body: { To: replacementFor(id)?.ID },
      }),
    );
  for (const { Name: name, Runtime: runtime, NodeID, Users } of awaited) {
    if (!Users.every(({ Service: service, Slot }) => disposable.has(service) && Slot > 0)) continue;
    const query = { runtime, node: (replacementFor(NodeID) ?? nodes[0])?.ID };
    const body = { Service: Users[0]?.Service, Slot: Users[0]?.Slot, Empty: true };
    await attempt(operate(work, "POST /skep/v1/volumes/:name/choose", { name, query, body }));
  }
  return failures;
}

/**
 * The IDs of the nodes that have volumes, and were removed before the loss. Once a restore has begun to remove the lost
 * nodes, those cannot be told from them, so there are none.
 */
export async function retiredNodes(api: Api, restoredAtMs: number): Promise<ReadonlySet<string>> {
  const nodes = await listNodes(api);
  const hasBegun = nodes.some(
    ({ CreatedAt, Spec }) =>
      Date.parse(CreatedAt) >= restoredAtMs && Spec.Labels?.[REPLACES_LABEL] !== undefined,
  );
  if (hasBegun) return new Set();
  const present = new Set(nodes.map(({ ID }) => ID));
  const { Volumes } = await listVolumes(api, { recorded: true, size: false });
  return new Set(Volumes.map(({ NodeID }) => NodeID).filter((id) => !present.has(id)));
}

/**
 * The volumes of global services that no node has got. Nothing waits for them, so their recovery only warns.
 * @param isMeant chooses among the volumes of removed nodes
 */
export async function notPlaced(
  api: Api,
  isMeant: (volume: NodeVolume) => boolean,
): Promise<readonly string[]> {
  const nodes = new Set((await listNodes(api)).map(({ ID }) => ID));
  const saved = new Set((await send(api, "GET /services")).filter(isBackedUp).map(serviceName));
  const { Volumes } = await listVolumes(api, { recorded: true, size: false });
  return Volumes.filter(isMeant)
    .filter(
      ({ Name, IsEmpty, NodeID, Users }) =>
        !nodes.has(NodeID) &&
        !(IsEmpty && isImageVolume(Name)) &&
        Users.some(({ Service: name, Slot, HasLeft }) => !Slot && !HasLeft && saved.has(name)),
    )
    .map(({ Name, Node: host, NodeID }) => `volume ${Name} of the former node ${host} (${NodeID})`);
}

/** Waits until all services have their replicas. Throws `deadline` with those that do not. */
export async function untilServicesRun(work: HostWork, api: Api): Promise<void> {
  const isShort = ({ Spec: { Mode }, ServiceStatus: status }: Service): boolean =>
    Boolean(Mode?.Replicated ?? Mode?.Global) &&
    (status?.RunningTasks ?? 0) + (status?.CompletedTasks ?? 0) - (status?.NotReadyTasks ?? 0) <
      (status?.DesiredTasks ?? 0);
  let toldMs = -Infinity;
  const onMissing = (text: string): void => {
    if (work.clock.monotonic() - toldMs < PROGRESS_MS) return;
    toldMs = work.clock.monotonic();
    work.onStep(`Waiting: ${text}`);
  };
  const look = async (): Promise<true | string> => {
    const short = (await send(api, "GET /services", { query: { status: true } })).filter(isShort);
    return short.length === 0 || `not all replicas of ${short.map(serviceName).join(", ")} run`;
  };
  await until(work, look, START_MS, { pollMs: 1_000, steadyMs: 2_000, onMissing });
}
