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
import type { Stack } from "../../compose/load.ts";
import type { NodeVolume, WorkProgress } from "../../contract/api/data-types.ts";
import { FILE_SUBPATH } from "../../contract/file-volume.ts";
import { onErrno, tryOr } from "../../lib/errno.ts";
import { COMPOSE_PROJECT_LABEL, TASK_ID_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";
import { dataWorkOf } from "../data/data-work.ts";
import type { CopiedDirectory, LocalFacts, VolumeCopy } from "../../contract/api/stack-types.ts";
import { engineArchive } from "./engine-volumes.ts";

/** The volume copies that the swarm knows, including those on nodes that are down. */
export async function knownVolumes(api: Api): Promise<readonly NodeVolume[]> {
  return (await send(api, "GET /skep/v1/volumes")).Volumes;
}

/** Whether `path` exists and is not an empty directory. A path that cannot be listed counts as having files. */
function hasFiles(path: string): boolean {
  return existsSync(path) && tryOr(() => readdirSync(path).length > 0, true);
}

/** Whether the path's owner or mode differs from that of a new volume, as when it was prepared for a container's user. */
function hasOwnAccess(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat !== undefined && (stat.uid !== 0 || (stat.mode & 0o777) !== 0o755);
}

/** What this machine has at the paths that the stack mounts. */
export function readPaths({
  compose,
  shortPaths = new Set(),
}: Stack): Pick<LocalFacts, "FilledPaths" | "OwnedPaths"> {
  const data = [...(compose?.directories ?? []), ...(compose?.writable ?? [])].map(
    ({ path }) => path,
  );
  const filled = new Set([...data, ...shortPaths].filter(hasFiles));
  const OwnedPaths = data.filter((path) => !filled.has(path) && hasOwnAccess(path));
  return { FilledPaths: [...filled], OwnedPaths };
}

/** A file below `path` that has changed after that time; empty if there is none. */
async function newerFile(path: string, atMs: number, { env, signal }: Context): Promise<string> {
  const since = `${new Date(atMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  // Ignore the placeholder files that keep an empty directory in Git, since every fresh clone makes them look new.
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

/** A file of the directory that has changed since it was copied; empty if there is none. */
export async function changedSinceCopy(
  { Path, CopiedAt }: CopiedDirectory,
  context: Context,
): Promise<string> {
  const copiedMs = Date.parse(CopiedAt);
  // `find` compares whole seconds.
  return Number.isFinite(copiedMs) ? newerFile(Path, copiedMs + 1_000, context) : "";
}

/** Matches the message, because the `docker` command has the same exit status for every failure. */
function isDenied(message: string): boolean {
  return message.includes("permission denied");
}

/**
 * Refuses a first deployment with data while the project still runs under Docker Compose: files that its containers
 * are writing would be copied in a broken state.
 */
export async function checkComposeIsDown(
  name: string,
  hasData: boolean,
  { env, signal, err }: Context,
): Promise<void> {
  // The containers of swarm tasks have the project's label too, so the task label is printed to tell them apart.
  const command = [
    "docker",
    "ps",
    `--filter=label=${COMPOSE_PROJECT_LABEL}=${name}`,
    `--format=task={{.Label "${TASK_ID_LABEL}"}}`,
  ];
  // If `docker` is missing or its engine is off, Compose cannot be running here.
  const ran = await tryProgram(command, { env, signal }).catch(
    onErrno(undefined, "ENOENT", "EACCES"),
  );
  if (hasData && ran && isDenied(ran.messages))
    err.write(
      `Warning: you may not ask Docker whether project ${name} still runs under Compose. If it does, its data may be copied in a broken state. See: sudo docker compose ps\n`,
    );
  if (ran?.code !== 0 || !/^task=$/m.test(ran.out)) return;
  const text = `project ${name} still runs under Compose on this machine. Next: docker compose down`;
  if (hasData) throw failedPrecondition(text);
  err.write(`Note: ${text}\n`);
}

/**
 * The file or directory as a tar stream, with empty directories for the subpaths that it lacks. A stream that ends
 * with an error is not committed.
 */
async function* archiveOf(
  { From, Path: path = "", Subpaths: subpaths = [] }: VolumeCopy,
  { env, signal }: Context,
): AsyncIterable<Uint8Array> {
  const isFile = From === "file";
  const empty = mkdtempSync(join(tmpdir(), "skep-up-"));
  try {
    const missing = subpaths.filter((one) => !existsSync(join(path, one))).map((one) => `./${one}`);
    for (const one of missing) mkdirSync(join(empty, one), { recursive: true });
    // Rename the file through a symlink: every tar can follow links, but the options for renaming differ.
    if (isFile) symlinkSync(path, join(empty, FILE_SUBPATH));
    const parts = isFile
      ? ["-h", "-C", empty, `./${FILE_SUBPATH}`]
      : [
          ...(existsSync(path) ? ["-C", path, "."] : []),
          ...(missing.length > 0 ? ["-C", empty, ...missing] : []),
        ];
    // `COPYFILE_DISABLE` keeps the tar of macOS from adding `._*` files for extended attributes.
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

/** A node that can run the services of a new volume. */
async function nodeFor(api: Api, { Volume, Linked, Placement }: VolumeCopy): Promise<string> {
  const beside = (await knownVolumes(api)).find(
    ({ Name, State = "current" }) => Linked.includes(Name) && State === "current",
  );
  if (beside) return beside.NodeID;
  const { Placements, Explanation } = await planService(api, undefined, Placement);
  if (Placements[0]) return Placements[0].NodeID;
  throw failedPrecondition(`no node can have the volume ${Volume}: ${Explanation}`);
}

/**
 * Refuses to deploy on an unused volume if the project's directory, from which it was copied, has newer files, as after
 * the project has run under Compose again.
 */
export async function mustNotBeNewer(
  api: Api,
  { Path: path, Volume: volume }: CopiedDirectory,
  context: Context,
): Promise<void> {
  const { Volumes } = await send(api, "GET /skep/v1/volumes", {
    query: { name: volume, size: true },
  });
  const changedMs = Math.max(...Volumes.map(({ ChangedAt = "" }) => Date.parse(ChangedAt)));
  // The time is unknown if the node is down. The margin below allows for copies, which keep file times only to the second.
  if (!Number.isFinite(changedMs)) return;
  const newer = await newerFile(path, changedMs + 2_000, context);
  if (newer === "") return;
  throw failedPrecondition(
    `${newer} is newer than everything in the volume ${volume}, so nothing was deployed. ` +
      `To go on with the volume, add --data ${volume}=keep. To delete what the swarm has written and copy the folder again: swarm volume rm ${volume}`,
  );
}

/** A tar archive of an empty volume, with the root directory as the engine creates it. Nodes refuse an archive without entries. */
async function* emptyArchive(): AsyncIterable<Uint8Array> {
  const { packed } = await import("../../contract/volume-archive/tar-entries.ts");
  yield* packed([{ header: { name: "./", type: "directory", mode: 0o755, uid: 0, gid: 0 } }]);
}

function bytesOf(copy: VolumeCopy, context: Context): AsyncIterable<Uint8Array> {
  if (copy.From === "empty") return emptyArchive();
  return copy.From === "engine" ? engineArchive(copy.Volume, context) : archiveOf(copy, context);
}

/**
 * Creates the volume with its content, completely or not at all. Returns false if the user may not do that and the
 * copy is optional.
 */
export async function copyVolume(api: Api, copy: VolumeCopy, context: Context): Promise<boolean> {
  using work = dataWorkOf(api, context, {});
  // The upload uses the route for restores, so its last step is renamed: the user has asked for no restore.
  const onProgress = (progress: WorkProgress): void =>
    work.onProgress(progress.Step === "restored" ? { ...progress, Step: "created" } : progress);
  try {
    const query = { node: await nodeFor(api, copy), runtime: "docker" } as const;
    const request = { name: copy.Volume, query, body: {} };
    const bytes = bytesOf(copy, context);
    await operate({ ...work, onProgress }, "POST /skep/v1/volumes/:name/restore", request, {
      bytes,
    });
    return true;
  } catch (error) {
    if (!isSwarmError(error, "denied") || !copy.Path) throw error;
    if (copy.IsOptional) return false;
    throw new SwarmError(
      "denied",
      `${copy.Path} was not copied, so nothing was deployed: ${error.message}`,
    );
  }
}
