/** The project's folder on this machine. */
import { lstatSync, readdirSync, statSync, type Stats } from "node:fs";
import { join } from "node:path";
import {
  PROJECT_FILES_MAX,
  type PathKind,
  type Project,
  type ProjectFile,
} from "../../compose/project-paths.ts";
import { BYTES_LIMITS } from "../../contract/api/object-rules.ts";
import { pathBytes, pathText } from "../../lib/byte-paths.ts";
import { invalid, messageOf } from "../../lib/errors.ts";

/** Ends the search in a folder with very many directories, or with links in a circle. */
const ENTRIES_MAX = 10_000;

function statOf(path: string): Stats | undefined {
  try {
    return statSync(pathBytes(path), { throwIfNoEntry: false });
  } catch (error) {
    throw invalid(`cannot read ${path}: ${messageOf(error)}`);
  }
}

function kindOf(path: string): PathKind {
  const stat = statOf(path);
  if (!stat) return "missing";
  if (stat.isDirectory()) return "directory";
  return stat.isFile() ? "file" : "other";
}

function sizeOf({ size }: Stats): Pick<ProjectFile, "Size"> {
  if (size === 0) return { Size: "empty" };
  return size >= BYTES_LIMITS.secrets ? { Size: "large" } : {};
}

interface Entries {
  readonly files: readonly ProjectFile[];
  readonly directories: readonly ProjectFile[];
  readonly others: readonly string[];
}

function entriesIn(root: string, except: readonly string[]): Entries {
  const others: string[] = [];
  const files: ProjectFile[] = [];
  const directories: ProjectFile[] = [];
  const paths = [""];
  // The loop also visits the paths that it appends.
  for (const Path of paths) {
    const full = join(root, Path);
    if (except.includes(full)) continue;
    const stat = statOf(full);
    if (Path !== "" && !stat?.isFile() && !stat?.isDirectory()) others.push(Path);
    if (!stat) continue;
    const entry = { Path, Mode: stat.mode & 0o777, UID: stat.uid, GID: stat.gid };
    if (stat.isFile()) files.push({ ...entry, ...sizeOf(stat) });
    if (files.length > PROJECT_FILES_MAX) break;
    if (!stat.isDirectory()) continue;
    directories.push(entry);
    for (const name of readdirSync(pathBytes(full), "buffer").map(pathText).toSorted())
      paths.push(join(Path, name));
    if (paths.length > ENTRIES_MAX)
      throw invalid(`${root} has more than ${ENTRIES_MAX} entries: build it into an image`);
  }
  return { files, directories, others };
}

/** Reads the files of this machine. Links are followed. */
export const PROJECT_FOLDER: Project = {
  kindOf,
  filesIn: (path, except) => entriesIn(path, except).files,
  directoriesIn: (path, except) => entriesIn(path, except).directories,
  othersIn: (path, except) => entriesIn(path, except).others,
  isLink: (path) => lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ?? false,
};
