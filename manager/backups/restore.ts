import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { originalName } from "../../contract/local-volume.ts";
import { plainFiles } from "../../contract/volume-archive/plain-files.ts";
import { verified, type Manifest } from "../../contract/volume-archive/archive.ts";
import { shellWord } from "../../lib/words.ts";
import { isCurrent, roleOf } from "../../model/data/copy-state.ts";
import { hasKnownOwner, hasRecordedOwner, TEAM_ID_LABEL } from "../../model/data/volume-access.ts";
import { copyId, volumeKey } from "../../model/data/volume-copies.ts";
import { generationAbove } from "../../model/data/volume-generations.ts";
import type { Fields } from "../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type UserVolumeWork,
  type VolumeCopy,
  type VolumeWork,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { discardIncoming, leaseVolume } from "../volumes/incoming.ts";
import { type Client, warn, withProgress } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { volumeWork } from "../node-work/node-calls.ts";
import { type PlacedVolume, placeOf } from "../volumes/records/copy-draft.ts";
import {
  noteReplaced,
  noteRestored,
  ownershipOf,
  type Ownership,
} from "../volumes/records/operation-records.ts";
import { mustBeHoldable } from "../volumes/replicas.ts";
import { mustOwnAlone, mustOwnServices } from "../volumes/team-scope.ts";
import { findCopy } from "./find-copy.ts";
import { mustBeUnused, StoppedReplicas, tasksOn } from "./stopped-replicas.ts";
import { upload } from "./upload.ts";

const USE_STOP = "add --stop to stop it while the data is replaced";

type StepFields = Omit<Fields<VolumeWork>, "step" | "volume">;

/**
 * Unpacks a backup into the temporary volume `NAME.skep-incoming`, and leaves the volume NAME unchanged. Throws unless
 * the backup is intact.
 */
export async function fillIncoming(
  { nodeId, volume }: PlacedVolume,
  backup: StepFields & { readonly content: (signal: AbortSignal) => AsyncIterable<Uint8Array> },
  modules: DataModules,
  client: Client,
): Promise<Manifest | undefined> {
  const { content, ...fields } = backup;
  const endOf = (step: Step) => ({ nodeId, work: volumeWork({ step, volume, ...fields }) });
  const progress = { step: "restore", subject: volume.name, node: modules.nodes.nameOf(nodeId) };
  let manifest: Manifest | undefined;
  const sound = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
    verified(content(signal), (found) => (manifest = found));
  const counted = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
    withProgress(sound(signal), { ...progress, totalBytes: fields.neededBytes ?? 0 }, client);
  await modules.nodes.call(endOf(Step.PREPARE), client.signal);
  await upload(modules, endOf(Step.IMPORT), counted, client.signal);
  return manifest;
}

interface Commit extends Pick<StepFields, "overwrite" | "labels" | "source"> {
  /** Whose data is replaced. @default what the volume's record says */
  readonly ownership?: Ownership | undefined;
}

/**
 * Replaces the volume's data with what {@link fillIncoming} unpacked, or with that of the volume `source`. The caller
 * holds the volume's lease.
 * @returns the name of the volume that now has the old data, which is also reported to the client; empty if there was
 * none
 */
export async function commitIncoming(
  placed: PlacedVolume,
  { ownership, ...fields }: Commit,
  modules: DataModules,
  client: Client,
): Promise<string> {
  const { nodeId, volume } = placed;
  await modules.records.lock(placed, client.signal);
  mustBeUnused(modules, placed, "it has started meanwhile. Try again");
  const { view, version } = modules.store;
  const generation = generationAbove(view.volumeCopy.by("volume", volumeKey(volume)), version);
  const former = ownership ?? ownershipOf(view, placed);
  const step = fields.source ? Step.PUT_BACK : Step.COMMIT;
  const commit = { step, generation, ...fields, requireUnmounted: true };
  const { volumes } = await modules.nodes.onVolume(placed, commit, client.signal);
  const node = modules.nodes.nameOf(nodeId);
  for (const kept of volumes) client.report({ step: "replaced", subject: kept.volume?.name, node });
  const replaced = volumes[0]?.volume;
  if (replaced && former.teamId)
    await modules.store.update(
      (tx) => noteReplaced(tx, { nodeId, volume: replaced }, former, () => newId(modules.random)),
      decidedBy("a restore of a volume", client.signal),
    );
  return replaced?.name ?? "";
}

/** Brings the records up to date after volumes have changed. If that fails, the node's next heartbeat does it. */
export async function refreshRecords(
  { records }: DataModules,
  nodeId: string,
  { signal }: Client,
): Promise<void> {
  await records.refresh(nodeId, signal).catch(() => signal.throwIfAborted());
}

/** Where a volume that does not exist yet is restored. */
function newPlace(request: UserVolumeWork, { store }: DataModules): PlacedVolume {
  const { name = "", runtime = "" } = request.volume ?? {};
  const [only, other] = store.view.node.all();
  const node =
    request.node === "" ? (other ? undefined : only) : store.view.node.resolve(request.node);
  if (!node) throw invalid(`no node has a volume ${name} yet: choose one with --node`);
  const usual = node.description?.runtimes.includes("docker") ? "docker" : "process";
  return { nodeId: node.id, volume: { runtime: runtime || usual, name } };
}

function otherCopies(view: StoreView, { nodeId, volume }: PlacedVolume): readonly VolumeCopy[] {
  const all = [...view.volumeCopy.by("volume", volumeKey(volume))];
  return all.filter((copy) => copy.nodeId !== nodeId && isCurrent(copy));
}

/**
 * The team that owns the volume after the restore. An existing volume keeps its team. A new one gets the team of its
 * other copies, or else of the services that mount it, if they agree.
 */
function teamAfter(view: StoreView, placed: PlacedVolume): string {
  const copy = view.volumeCopy.get(copyId(placed.nodeId, placed.volume));
  if (copy && hasRecordedOwner(copy)) return copy.teamId;
  const others = otherCopies(view, placed);
  const users = [...view.service.by("volume", placed.volume.name)].map(
    ({ volumeAccess }) => volumeAccess,
  );
  const [only = "", second] = new Set(
    (others.length > 0 ? others : users).map((one) => one?.teamId ?? ""),
  );
  return second === undefined ? only : "";
}

/**
 * Records the restore. The volume gets `known`, its backup's data ID, which identifies data across moves and restores.
 * It gets a new ID if `known` is empty, or a current copy of the volume on another node has it.
 */
export async function noteRestore(
  placed: PlacedVolume & { readonly teamId: string },
  known: string,
  { store, clock, random }: DataModules,
  { signal }: Client,
): Promise<void> {
  await store.update(
    (tx) => {
      const isFree = otherCopies(tx.view, placed).every(({ dataId }) => dataId !== known);
      const dataId = (isFree && known) || newId(random);
      noteRestored(tx, placed, { dataId, teamId: placed.teamId, nowMs: clock.now() });
    },
    decidedBy("a restore of a volume", signal),
  );
}

function warnIfUnused(placed: PlacedVolume, { store }: DataModules, client: Client): void {
  const copy = store.view.volumeCopy.get(copyId(placed.nodeId, placed.volume));
  const used = otherCopies(store.view, placed).find((other) => roleOf(other) === "in-use");
  if (!copy || !used || roleOf(copy) === "in-use") return;
  const message = `Replicas go on with the copy on ${used.hostname}. To use the restored one: swarm volume choose ${shellWord(copy.name)} --node ${shellWord(copy.hostname)}`;
  warn(client, message);
}

async function* sentBy({ inputs }: Client): AsyncIterable<Uint8Array> {
  for await (const input of inputs)
    if (input.kind === "data") yield input.data;
    else if (input.kind === "end") return;
  throw new SwarmError("aborted", "the client has not sent all of the archive");
}

/**
 * Throws unless the volume is new, since a team member may not overwrite one. A name that another team's service mounts
 * counts as taken.
 */
function mustBeNew(
  { stop, overwrite }: UserVolumeWork,
  placed: PlacedVolume,
  modules: DataModules,
): void {
  const { view } = modules.store;
  const { name, runtime } = placed.volume;
  const isTaken = [...view.volumeCopy.by("volume", volumeKey(placed.volume))].some(hasKnownOwner);
  if (stop || overwrite || isTaken || runtime !== "docker" || originalName(name) !== name)
    throw new SwarmError(
      "denied",
      `only an admin may restore into ${name}: a team can fill only a new volume of containers`,
    );
  mustOwnAlone(modules, placed);
  mustOwnServices(modules, volumeLookupOf(view).mounting(placed.volume));
}

/** Fills the volume from the client's archive. Its data is replaced only when all new data is verified and on disk. */
export async function restoreVolume(
  request: UserVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { stop, overwrite, sizeBytes: neededBytes } = request;
  const { team } = modules;
  const { found, recorded } = await findCopy(request, modules, false, client.signal);
  const placed = found ?? (recorded ? placeOf(recorded) : newPlace(request, modules));
  const node = modules.nodes.nameOf(placed.nodeId);
  if (team) {
    // Refresh first: the node may have an unreported volume of that name, which a team member's search does not show.
    await modules.records.refresh(placed.nodeId, client.signal);
    mustBeNew(request, placed, modules);
  }
  if (stop) for (const task of tasksOn(modules, placed)) mustBeHoldable(modules, task);
  else mustBeUnused(modules, placed, USE_STOP);
  using stopped = new StoppedReplicas(modules, client);
  {
    // The volume is locked against tasks until this lease ends, so the block must end before the replicas start.
    using _ = leaseVolume(modules, placed);
    try {
      const backup = {
        overwrite,
        requireUnmounted: !stop,
        neededBytes,
        content: () => (team ? plainFiles(verified(sentBy(client))) : sentBy(client)),
      };
      const manifest = await fillIncoming(placed, backup, modules, client);
      if (stop) await stopped.stop(tasksOn(modules, placed));
      if (team) mustBeNew(request, placed, modules);
      const teamId = team?.id ?? teamAfter(modules.store.view, placed);
      const labels = team && {
        [TEAM_LABEL]: team.spec?.annotations?.name ?? "",
        [TEAM_ID_LABEL]: teamId,
      };
      await commitIncoming(placed, { overwrite, labels }, modules, client);
      const known = manifest?.volume === placed.volume.name ? manifest.dataId : "";
      await noteRestore({ ...placed, teamId }, known, modules, client);
    } finally {
      await discardIncoming(modules, placed);
    }
  }
  await refreshRecords(modules, placed.nodeId, client);
  await stopped.start();
  client.report({ step: "restored", subject: placed.volume.name, node, totalBytes: neededBytes });
  warnIfUnused(placed, modules, client);
}
