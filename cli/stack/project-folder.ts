/** The project's folder on this machine. */
import { readdirSync, statSync, type Stats } from "node:fs";
import { join } from "node:path";
import {
  PROJECT_FILES_MAX,
  type PathKind,
  type Project,
  type ProjectFile,
} from "../../client/compose/project-paths.ts";
import { invalid, messageOf } from "../../lib/errors.ts";

/** Ends the search in a folder with very many directories, or with links in a circle. */
const ENTRIES_MAX = 10_000;

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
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

function filesIn(root: string, except: readonly string[]): readonly ProjectFile[] {
  const files: ProjectFile[] = [];
  const paths = [""];
  // The loop also visits the paths that it appends.
  for (const Path of paths) {
    const full = join(root, Path);
    const stat = except.includes(full) ? undefined : statOf(full);
    if (stat?.isFile()) files.push({ Path, Mode: stat.mode & 0o777, UID: stat.uid, GID: stat.gid });
    if (files.length > PROJECT_FILES_MAX) break;
    for (const name of stat?.isDirectory() ? readdirSync(full).toSorted() : [])
      paths.push(join(Path, name));
    if (paths.length > ENTRIES_MAX)
      throw invalid(`${root} has more than ${ENTRIES_MAX} entries: build it into an image`);
  }
  return files;
}

/** Reads the files of this machine. Links are followed. */
export const PROJECT_FOLDER: Project = { kindOf, filesIn };
