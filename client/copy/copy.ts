/** The rules of `docker cp`: what a copy is called, and in which directory it ends up. */
import fs from "node:fs/promises";
import nodePath, { posix } from "node:path";
import type { PathInfo } from "../../contract/api/archive-types.ts";
import { pathBytes, pathText } from "../../lib/byte-paths.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { packPath } from "./pack.ts";
import type { TaskFiles } from "./task-files.ts";
import { lstatIfThere, unpack } from "./unpack.ts";

export interface CopyOptions {
  /** Whether a source that is a link stands for what it leads to. */
  readonly followsLink: boolean;
  readonly keepsOwners: boolean;
}

interface End {
  readonly path: string;
  readonly Type: PathInfo["Type"];
}

/** `.` for a path that means the content of a directory. */
function nameOf(path: string, paths: typeof posix): string {
  const name = paths.basename(path);
  return name === "" || name === ".." ? "." : name;
}

function landingOf(
  source: { readonly name: string; readonly isDirectory: boolean },
  { path, Type }: End,
  paths: typeof posix,
): { readonly directory: string; readonly name: string } {
  if (Type === "directory") return { directory: path, name: source.name };
  if (Type !== "missing" && source.isDirectory)
    throw invalid(`cannot copy a directory to the file ${path}`);
  if (
    !source.isDirectory &&
    (path.endsWith("/") || path.endsWith(paths.sep) || paths.basename(path) === ".")
  )
    throw new SwarmError("not-found", `no such directory: ${path}`);
  const whole = path.replace(/(?<=.)\/\.$/, "");
  return { directory: paths.dirname(whole), name: paths.basename(whole) };
}

/** Paths in a task are relative to its root. */
const absolute = (path: string): string => (path.startsWith("/") ? path : `/${path}`);

async function inTask(files: TaskFiles, given: string, followsLink: boolean): Promise<End> {
  const path = absolute(given);
  const { Type, LinkTarget } = await files.stat(path);
  if (Type !== "link" || !followsLink) return { path, Type };
  const target = await files.stat(LinkTarget);
  // The engine answers in JSON, so it has replaced the bytes of the link's target that are not UTF-8 with U+FFFD.
  if (target.Type === "missing" && LinkTarget.includes("\uFFFD"))
    throw invalid(`${given} is a link to a path that is not UTF-8: name that path instead`);
  return { path: LinkTarget, Type: target.Type };
}

async function sourceIn(files: TaskFiles, path: string, followsLink: boolean): Promise<End> {
  const source = await inTask(files, path, followsLink);
  if (source.Type !== "missing") return source;
  throw new SwarmError("not-found", `could not find the file ${path} in the container`);
}

async function realPath(path: string): Promise<string> {
  return pathText(await fs.realpath(pathBytes(path), "buffer"));
}

/** The user has named it, so a link is followed. */
async function localTarget(given: string): Promise<End> {
  const path = await realPath(given).catch((error: unknown) => {
    if (isErrnoException(error, "ENOENT")) return undefined;
    throw error;
  });
  if (path === undefined) return { path: given, Type: "missing" };
  const stat = await fs.stat(pathBytes(path));
  if (stat.isDirectory() || stat.isFile())
    return { path, Type: stat.isFile() ? "file" : "directory" };
  throw invalid(`${given} is neither a directory nor a regular file. For standard output, use -`);
}

/** The source as a tar stream. */
export async function* archiveFrom(
  files: TaskFiles,
  path: string,
  { followsLink }: CopyOptions,
): AsyncIterable<Uint8Array> {
  yield* files.read((await sourceIn(files, path, followsLink)).path);
}

/** @param temporary a name that no local file has */
export async function copyOut(
  files: TaskFiles,
  [from, to]: readonly [string, string],
  { followsLink, keepsOwners }: CopyOptions,
  temporary: string,
): Promise<void> {
  const source = await sourceIn(files, from, followsLink);
  const isDirectory = source.Type === "directory";
  const end = await localTarget(to);
  const { directory, name } = landingOf({ name: nameOf(from, posix), isDirectory }, end, nodePath);
  if ((await localTarget(directory)).Type !== "directory")
    throw new SwarmError("not-found", `no such directory: ${directory}`);
  const inArchive = nameOf(source.path, posix);
  // Engines differ in what they call the entries of `/` and `..`.
  const path =
    inArchive === "." ? `${posix.resolve(source.path)}/.`.replace("//", "/") : source.path;
  await unpack(files.read(path), {
    name: inArchive,
    target: nodePath.join(await realPath(directory), name),
    // Do not create the destination itself as a symbolic link. Repeating the command would follow that link, and write
    // to a place that the task has chosen.
    mayBeLink: end.Type === "directory",
    keepsOwners,
    temporary,
  });
}

async function mustBeDirectory(files: TaskFiles, given: string): Promise<string> {
  const { path, Type } = await inTask(files, given, true);
  if (Type === "directory") return path;
  throw new SwarmError("not-found", `no such directory in the container: ${given}`);
}

/** Unpacks a tar stream into a directory of the task. */
export async function archiveInto(
  files: TaskFiles,
  archive: AsyncIterable<Uint8Array>,
  to: string,
  { keepsOwners }: CopyOptions,
): Promise<void> {
  await files.write(await mustBeDirectory(files, to), archive, keepsOwners);
}

export async function copyIn(
  files: TaskFiles,
  [from, to]: readonly [string, string],
  { followsLink, keepsOwners }: CopyOptions,
): Promise<void> {
  if (!(await lstatIfThere(from)))
    throw new SwarmError("not-found", `no such file or directory: ${from}`);
  const path = followsLink ? await realPath(from) : from;
  const isDirectory = (await fs.lstat(pathBytes(path))).isDirectory();
  const end = await inTask(files, to, true);
  const { directory, name } = landingOf({ name: nameOf(from, nodePath), isDirectory }, end, posix);
  const into = end.Type === "directory" ? directory : await mustBeDirectory(files, directory);
  await files.write(into, packPath(path, name), keepsOwners);
}
