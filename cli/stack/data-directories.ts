/** Copies the data directories and data files of a project into their volumes, once. The folder itself is only read. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { send, type Api } from "../../client/api.ts";
import { operate } from "../../client/calls/operation.ts";
import { planService } from "../../client/calls/services.ts";
import { keepsToOneMachine } from "../../compose/compose-mode.ts";
import type { Stack } from "../../compose/load.ts";
import type { DataDirectory } from "../../compose/project-paths.ts";
import { linkedVolumes, volumesToPlace } from "../../manager/stacks/planner/linked-volumes.ts";
import { answerFor } from "../../manager/stacks/planner/answers.ts";
import type { Wishes } from "../../manager/stacks/planner/facts.ts";
import type { Plan } from "../../manager/stacks/planner/planner.ts";
import { judgeable, type Prepared } from "../../manager/stacks/planner/prepared.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import type { Work } from "../../client/work.ts";
import type { NodeVolume, WorkProgress } from "../../contract/api/data-types.ts";
import { FILE_SUBPATH } from "../../contract/file-volume.ts";
import { onErrno, tryOr } from "../../lib/errno.ts";
import { COMPOSE_PROJECT_LABEL, TASK_ID_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";
import { dataWorkOf } from "../data/data-work.ts";

/** The copies that the swarm knows, also those on nodes that are down. */
export async function knownVolumes(api: Api): Promise<readonly NodeVolume[]> {
  return (await send(api, "GET /skep/v1/volumes")).Volumes;
}

/** One that cannot be listed is not known to be empty. */
export function hasFiles(path: string): boolean {
  return existsSync(path) && tryOr(() => readdirSync(path).length > 0, true);
}

/** Whether a new volume would differ from it, as from one that was prepared for a container's user. */
function hasOwnAccess(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat !== undefined && (stat.uid !== 0 || (stat.mode & 0o777) !== 0o755);
}

/** A file below `path` that has changed after that time; empty if there is none. */
async function newerFile(path: string, atMs: number, { env, signal }: Context): Promise<string> {
  const since = `${new Date(atMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  // Every fresh clone has new copies of the files that only keep an empty directory in Git.
  const others = [".gitkeep", ".gitignore", ".keep"].flatMap((name) => ["!", "-name", name]);
  const command = [
    "find",
    "-H",
    path,
    "-type",
    "f",
    ...others,
    "-newermt",
    since,
    "-print",
    "-quit",
  ];
  return (await tryProgram(command, { env, signal })).out.trim();
}

/**
 * The notes on which volume each directory is, and that the files of the folder do not reach one that exists. Where those
 * have changed, somebody may expect them to, so that is a warning every time.
 */
export async function explainDirectories(
  { api, onWarning }: Work,
  { stack }: Plan,
  context: Context,
): Promise<readonly string[]> {
  const { directories = [] } = stack.compose ?? {};
  const notes = directories.map(({ shown, volume }) => `${shown} is the volume ${volume}`);
  const filled = directories.filter(({ path }) => hasFiles(path));
  const volumes = filled.length > 0 ? await knownVolumes(api) : [];
  for (const { path, volume } of filled) {
    const copies = volumes.filter(({ Name }) => Name === volume);
    if (copies.length === 0) continue;
    const kept = `${path} is not copied again: its data is in the volume ${volume}`;
    const copiedMs = Math.min(...copies.map(({ RecordedAt = "" }) => Date.parse(RecordedAt)));
    // `find` compares whole seconds.
    const newer = Number.isFinite(copiedMs) && (await newerFile(path, copiedMs + 1_000, context));
    if (!newer) notes.push(kept);
    else
      onWarning(
        `${kept}. ${newer} has changed since, which does not reach the swarm. Only if it has code or settings and no data, mount it with :ro to send it along`,
      );
  }
  return notes;
}

/** The `docker` command has one exit status for every failure. */
function isDenied(message: string): boolean {
  return message.includes("permission denied");
}

/** Before a first deployment. Files that Compose's containers are writing to would be copied in a broken state. */
export async function checkComposeIsDown(
  { name, compose }: Stack,
  { env, signal, err }: Context,
): Promise<void> {
  // The containers of tasks have the project's label too.
  const command = [
    "docker",
    "ps",
    `--filter=label=${COMPOSE_PROJECT_LABEL}=${name}`,
    `--format=task={{.Label "${TASK_ID_LABEL}"}}`,
  ];
  // Without the program, or while its engine is off, Compose runs nothing here.
  const ran = await tryProgram(command, { env, signal }).catch(
    onErrno(undefined, "ENOENT", "EACCES"),
  );
  const hasData = compose?.directories.some(({ path }) => hasFiles(path));
  if (hasData && ran && isDenied(ran.messages))
    err.write(
      `Warning: you may not ask Docker whether project ${name} still runs under Compose. If it does, its data may be copied in a broken state. See: sudo docker compose ps\n`,
    );
  if (ran?.code !== 0 || !/^task=$/m.test(ran.out)) return;
  const text = `project ${name} still runs under Compose on this machine. Next: docker compose down`;
  if (hasData) throw failedPrecondition(text);
  err.write(`Note: ${text}\n`);
}

/** The file, or the directory, as a tar stream, with the subpaths that it lacks. A stream that ends with an error is not committed. */
async function* archiveOf(
  { path, subpaths, isFile }: DataDirectory,
  { env, signal }: Context,
): AsyncIterable<Uint8Array> {
  const empty = mkdtempSync(join(tmpdir(), "skep-up-"));
  try {
    const missing = subpaths.filter((one) => !existsSync(join(path, one))).map((one) => `./${one}`);
    for (const one of missing) mkdirSync(join(empty, one), { recursive: true });
    // Every tar can follow a link, but each renames a file in its own way.
    if (isFile) symlinkSync(path, join(empty, FILE_SUBPATH));
    const parts = isFile
      ? ["-h", "-C", empty, `./${FILE_SUBPATH}`]
      : [
          ...(existsSync(path) ? ["-C", path, "."] : []),
          ...(missing.length > 0 ? ["-C", empty, ...missing] : []),
        ];
    // The variable keeps macOS from adding files with its own attributes.
    const options = { env: { ...env, COPYFILE_DISABLE: "1" }, signal };
    const tar = startProgram(["tar", "--numeric-owner", "-cf", "-", ...parts], options);
    yield* tar.child.stdout as Readable;
    if ((await tar.exit) === 0) return;
    throw failedPrecondition(
      `${path} could not be copied, so nothing was deployed: ${tar.messages()}. ` +
        "Stop what writes to it, as with docker compose down, and run this as a user who may read it",
    );
  } finally {
    rmSync(empty, { recursive: true, force: true });
  }
}

/** A node that can run a service with the volume. Services that share volumes need them all on one node. */
async function nodeFor(api: Api, volume: string, prepared: Prepared): Promise<string> {
  const all = [...prepared.services.map(({ spec }) => spec), ...(prepared.stack.unselected ?? [])];
  const linked = linkedVolumes(volume, all);
  const together = all.filter(keepsToOneMachine);
  const beside = (await knownVolumes(api)).find(
    ({ Name, State = "current" }) => linked.has(Name) && State === "current",
  );
  if (beside) return beside.NodeID;
  const mounting = all.filter((spec) => localVolumes(spec).some((name) => linked.has(name)));
  const isTogether = mounting.some((one) => together.includes(one));
  const users = isTogether ? [...mounting, ...together] : mounting;
  const constraints = users.flatMap((spec) => spec.TaskTemplate.Placement?.Constraints ?? []);
  const devices = users.flatMap((spec) => spec.Labels?.["skep.devices"] ?? []).join();
  const { TaskTemplate: task } = judgeable(users[0] ?? { TaskTemplate: {} }, prepared);
  const TaskTemplate = { ...task, Placement: { ...task.Placement, Constraints: constraints } };
  const { Placements, Explanation } = await planService(api, undefined, {
    Name: `${prepared.stack.name}_placement`,
    Labels: { "skep.devices": devices },
    TaskTemplate,
  });
  if (Placements[0]) return Placements[0].NodeID;
  throw failedPrecondition(`no node can have the volume ${volume}: ${Explanation}`);
}

/** Refuses to start on a volume that nothing uses, if the folder has gone on since, as it does under Compose. */
async function mustNotBeNewer(
  api: Api,
  { path, volume }: DataDirectory,
  context: Context,
): Promise<void> {
  const { Volumes } = await send(api, "GET /skep/v1/volumes", {
    query: { name: volume, size: true },
  });
  const changedMs = Math.max(...Volumes.map(({ ChangedAt = "" }) => Date.parse(ChangedAt)));
  // A copy keeps the times of files to the second. Nothing is known of a node that is down.
  if (!Number.isFinite(changedMs)) return;
  const newer = await newerFile(path, changedMs + 2_000, context);
  if (newer === "") return;
  throw failedPrecondition(
    `${newer} is newer than everything in the volume ${volume}, so nothing was deployed. ` +
      `To go on with the volume, add --data ${volume}=keep. To delete what the swarm has written and copy the folder again: swarm volume rm ${volume}`,
  );
}

/** Creates a volume from a tar stream, on a node that can run its services. */
export async function fillVolume(
  api: Api,
  { name, bytes }: { readonly name: string; readonly bytes: AsyncIterable<Uint8Array> },
  prepared: Prepared,
  context: Context,
): Promise<void> {
  const query = { node: await nodeFor(api, name, prepared), runtime: "docker" } as const;
  using work = dataWorkOf(api, context, {});
  // The route is that of a restore, but the user has asked for none.
  const onProgress = (progress: WorkProgress): void =>
    work.onProgress(progress.Step === "restored" ? { ...progress, Step: "created" } : progress);
  const request = { name, query, body: {} };
  await operate({ ...work, onProgress }, "POST /skep/v1/volumes/:name/restore", request, { bytes });
}

/** Fills the volumes that do not exist yet. Each is committed whole or not at all, so this can be repeated. */
export async function copyDirectories(
  api: Api,
  prepared: Prepared,
  wishes: Wishes,
  context: Context,
): Promise<void> {
  const isNeeded = ({ path, subpaths }: DataDirectory): boolean =>
    hasFiles(path) || subpaths.length > 0;
  const filled =
    prepared.stack.compose?.directories.filter((one) => isNeeded(one) || hasOwnAccess(one.path)) ??
    [];
  const known = new Set(filled.length > 0 ? (await knownVolumes(api)).map(({ Name }) => Name) : []);
  const inUse = new Set(prepared.present.services.flatMap(({ Spec }) => localVolumes(Spec)));
  for (const one of filled.filter(({ volume }) => answerFor(volume, wishes) !== "keep"))
    if (known.has(one.volume) && !inUse.has(one.volume) && hasFiles(one.path))
      await mustNotBeNewer(api, one, context);
  for (const directory of filled.filter(({ volume }) => !known.has(volume))) {
    const { path, volume: name } = directory;
    try {
      await fillVolume(api, { name, bytes: archiveOf(directory, context) }, prepared, context);
    } catch (error) {
      if (!isSwarmError(error, "denied")) throw error;
      if (!isNeeded(directory)) continue;
      throw new SwarmError(
        "denied",
        `${path} was not copied, so nothing was deployed: ${error.message}`,
      );
    }
  }
}

/** A tar archive of a volume as the engine creates it. Nodes refuse one without any entry. */
async function* emptyArchive(): AsyncIterable<Uint8Array> {
  const archive = (await import("tar-stream")).default.pack();
  archive.entry({ name: "./", type: "directory", mode: 0o755, uid: 0, gid: 0 });
  archive.finalize();
  yield* archive;
}

/** In a deployment of some services, creates those of their volumes that the others will need on one node. Call it after all copies. */
export async function placeVolumes(api: Api, prepared: Prepared, context: Context): Promise<void> {
  const { unselected, compose } = prepared.stack;
  if (!unselected || !compose) return;
  const selected = prepared.services.map(({ spec }) => spec);
  const inUse = prepared.present.services.flatMap(({ Spec }) => localVolumes(Spec));
  const existing = new Set([...inUse, ...(await knownVolumes(api)).map(({ Name }) => Name)]);
  for (const name of volumesToPlace(selected, unselected, existing))
    await fillVolume(api, { name, bytes: emptyArchive() }, prepared, context);
}
