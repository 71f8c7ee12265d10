/**
 * Lists the files in a service's backup set (one backup of all volumes of a replica), and downloads or restores one
 * file or directory of it. The replicas keep running.
 */
import { joined } from "../../contract/volume-archive/archive.ts";
import { invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { locate, type VolumePath } from "../../model/data/container-paths.ts";
import { nodeScopeOf, replicaOf } from "../../model/data/volume-mounts.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type Service,
  type SetFilesWork,
  type StoredBackup,
} from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import { volumeWork } from "../node-work/node-calls.ts";
import { mustNotBeHalfRestored } from "../volumes/holds.ts";
import { discardIncoming, leaseVolume } from "../volumes/incoming.ts";
import type { DataModules } from "../volumes/modules.ts";
import { mustOwnAlone, mustOwnServices } from "../volumes/team-scope.ts";
import { warnOfDrill } from "./catalog.ts";
import { replicaVolumesOf, type ReplicaVolumes } from "../store/backup-coverage.ts";
import { inconsistencyOf, liveAmong } from "./live-copies.ts";
import { filesFor, restorableOf } from "./restore-service.ts";
import { noteDamage } from "./found-damage.ts";
import { SetContent } from "./set-content.ts";
import { upload } from "./upload.ts";
import { warnOfConversion } from "./old-backups.ts";

interface Meant extends ReturnType<typeof locate> {
  readonly service: Service;
  readonly own: ReplicaVolumes;
}

/** The one replica that has volumes at or below the path. */
function meantBy({ service: ref, place, path }: SetFilesWork, modules: DataModules): Meant {
  const { view } = modules.store;
  const service = view.service.resolve(ref);
  mustOwnServices(modules, [service]);
  const name = nameOf(service);
  const replicas = replicaVolumesOf(view, service).filter((own) => !place || own.place === place);
  const find = (asked: string): readonly Meant[] =>
    replicas
      .map((own) => {
        const node = nodeScopeOf(view.node.get(own.nodeId));
        return { service, own, ...locate(asked, own.volumes, replicaOf(service, own.slot), node) };
      })
      .filter(({ at, below }) => at || below.length > 0);
  const [meant, other] = find(path);
  if (meant && other) {
    const how = meant.own.slot === 0 ? "" : `name one, such as ${name}.${meant.own.slot}, or `;
    throw invalid(`several replicas of ${name} have their own volumes: ${how}use --set`);
  }
  if (meant) return meant;
  const mounted = new Set(find("/").flatMap(({ below }) => below.map(({ shown }) => shown)));
  const text =
    mounted.size > 0
      ? `${JSON.stringify(path)} is in no local volume of ${name}. Those are at ${[...mounted].join(", ")}`
      : `${place ? `${name}.${place}` : name} does not exist, or has no local volumes. Next: swarm volume ls`;
  throw new SwarmError("not-found", text, { details: { reason: "outside-volumes" } });
}

/** The one file or folder that is to be sent or restored. */
function onlyPlace({ at, below }: Meant, client: Client): VolumePath {
  const others = below.map(({ shown }) => shown).join(", ");
  if (!at)
    throw invalid(`name a path in one volume: ${others}`, {
      details: { reason: "outside-volumes" },
    });
  if (others !== "") warn(client, `These are mounts of their own, and are left out: ${others}`);
  return at;
}

/** For each of `places`, the copies of its backup in the chosen set, the best first. */
async function backupsOf(
  places: readonly VolumePath[],
  { service, own }: Meant,
  { latestMs, isExact }: SetFilesWork,
  modules: DataModules,
  client: Client,
): Promise<(place: VolumePath) => readonly StoredBackup[]> {
  const all = await restorableOf(service, modules, client);
  const nowMs = modules.clock.now();
  const which = make("RestoreOperation", { latestMs: latestMs || nowMs, isExact });
  const volumes = [...new Set(places.map(({ volume }) => volume))];
  const { view } = modules.store;
  const known = { all, view, asker: modules.team, client };
  const found = [...filesFor({ ...own, volumes }, service, which, known)];
  for (const [{ nodeId, volume }, [file]] of found) {
    if (file && liveAmong(view, view.volumeCopy.get(copyId(nodeId, volume)), [file]).size > 0)
      warn(client, inconsistencyOf(file));
    if (file) warnOfDrill(file, modules, client);
    if (file) warnOfConversion(file, client);
  }
  return ({ volume }) => found.find(([to]) => to.volume.name === volume.name)?.[1] ?? [];
}

/** Runs `use` on each copy in turn until one is not damaged. It gives up early if `mayRepeat` returns false. */
async function withSoundCopy(
  files: readonly StoredBackup[],
  modules: DataModules,
  client: Client,
  use: (file: StoredBackup) => Promise<void>,
  mayRepeat: () => boolean = () => true,
): Promise<void> {
  for (const file of files)
    try {
      return await use(file);
    } catch (cause) {
      if (!isSwarmError(cause, "invalid")) throw cause;
      const { message } = await noteDamage(file, cause, modules, client.signal);
      const text = `backup ${file.id} on ${file.hostname} cannot be used: ${message}`;
      if (file === files.at(-1) || !mayRepeat()) throw invalid(text, { cause });
      warn(client, `Trying another copy, because ${text}`);
    }
  throw new SwarmError("not-found", "there is no such backup. Next: swarm backup ls");
}

function withPassphrase({ passphrase }: SetFilesWork, modules: DataModules): DataModules {
  return passphrase ? { ...modules, backupPassphrase: () => Promise.resolve(passphrase) } : modules;
}

async function* linesOf(content: SetContent, signal: AbortSignal): AsyncIterable<Uint8Array> {
  for await (const file of content.list(signal)) yield Buffer.from(`${JSON.stringify(file)}\n`);
}

/** Sends a line of JSON for each file, or the files as an archive. */
export async function readFiles(
  request: SetFilesWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { signal } = client;
  const meant = meantBy(request, modules);
  const places = request.asArchive
    ? [onlyPlace(meant, client)]
    : [...(meant.at ? [meant.at] : []), ...meant.below];
  const copiesOf = await backupsOf(places, meant, request, modules, client);
  for (const place of places) {
    if (place !== meant.at && copiesOf(place).length === 0) {
      warn(client, `The set does not have ${place.shown}.`);
      continue;
    }
    let hasSent = false;
    const send = async (file: StoredBackup): Promise<void> => {
      const content = new SetContent(file, place, withPassphrase(request, modules), client);
      const chunks = request.asArchive ? content.archive(signal) : joined(linesOf(content, signal));
      for await (const stdout of chunks) {
        hasSent = true;
        await client.send({ kind: "stdout", stdout });
      }
    };
    await withSoundCopy(copiesOf(place), modules, client, send, () => !hasSent);
  }
}

/** Unpacks and verifies the files beside the volume, and only then moves them into it. */
export async function restoreFiles(
  request: SetFilesWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { nodes, store } = modules;
  const { signal } = client;
  const meant = meantBy(request, modules);
  const place = onlyPlace(meant, client);
  const { nodeId } = meant.own;
  const to = { nodeId, volume: place.volume };
  mustOwnAlone(modules, to);
  mustNotBeHalfRestored(store.view, [{ serviceId: meant.service.id, slot: meant.own.slot }]);
  using _ = leaseVolume(modules, to);
  const copiesOf = await backupsOf([place], meant, request, modules, client);
  const endOf = (step: Step) => ({
    nodeId,
    work: volumeWork({ step, volume: to.volume, existing: request.existing }),
  });
  let backup = "";
  try {
    await withSoundCopy(copiesOf(place), modules, client, async (file) => {
      const content = new SetContent(file, place, withPassphrase(request, modules), client);
      const neededBytes = await content.neededBytes(signal);
      await nodes.onVolume(to, { step: Step.PREPARE, overwrite: true, neededBytes }, signal);
      await upload(modules, endOf(Step.IMPORT), (own) => content.archive(own), signal);
      backup = file.id;
    });
    mustOwnAlone(modules, to);
    for await (const output of nodes.outputs(endOf(Step.MERGE), signal))
      if (output.kind === "progress")
        client.report({
          ...output.progress,
          subject: place.shown,
          node: nodes.nameOf(nodeId),
          backup,
        });
  } finally {
    await discardIncoming(modules, to);
  }
}
