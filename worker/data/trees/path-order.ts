/** Lists of files are sorted as tar and restic walk: depth first, by the bytes of the names. So they are compared by reading them side by side. */
import { SwarmError } from "../../../lib/errors.ts";
import {
  listFrom,
  mapped,
  picked,
  type List,
  type Sequence,
  type Spool,
  type Spooled,
} from "./spool.ts";

export interface Placed {
  readonly path: string;
}

/** Replaces each slash by NUL, which sorts before every byte of a name. That gives depth-first order. */
export const sortKey = (path: string): string => path.replaceAll("/", "\0");

const SLASH = 0x2f;

/** Like a comparison of the {@link sortKey}s, in a fraction of the time. */
export function precedes(a: string, b: string): boolean {
  for (let at = 0; at < a.length && at < b.length; at++) {
    const mine = a.charCodeAt(at);
    const theirs = b.charCodeAt(at);
    if (mine !== theirs) return mine === SLASH || (theirs !== SLASH && mine < theirs);
  }
  return a.length < b.length;
}

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

export function sortByPath<T extends Placed>(
  values: Sequence<T>,
  spool: Spool,
): Promise<Spooled<T>> {
  return spool.sort(values, ({ path }) => sortKey(path));
}

/** Looks up paths, in ascending order, in a sorted list. */
export class Cursor<T extends Placed> {
  readonly #rest: AsyncIterator<T>;
  #next: IteratorResult<T> | undefined;
  #asked = "";

  constructor(list: List<T>) {
    this.#rest = list[Symbol.asyncIterator]();
  }

  async find(path: string): Promise<T | undefined> {
    // An error rather than an assertion, since the list may come from another program.
    if (precedes(path, this.#asked))
      throw new SwarmError("internal", "a list of files is out of order");
    this.#asked = path;
    for (
      this.#next ??= await this.#rest.next();
      !this.#next.done;
      this.#next = await this.#rest.next()
    ) {
      const { value } = this.#next;
      if (value.path === path) return value;
      if (precedes(path, value.path)) break;
    }
    return undefined;
  }
}

/** A view of the sorted `list` without the paths that `others` has. */
export function without<T extends Placed>(list: List<T>, others: List<Placed>): List<T> {
  return listFrom(async function* () {
    const cursor = new Cursor(others);
    for await (const one of list) if (!(await cursor.find(one.path))) yield one;
  });
}

/** The stack of parent directories at the current position in a sorted list. The root is always included. */
export class Ancestors {
  readonly #paths: string[] = [];

  /** Goes on to `path`, and returns whether its parent was entered. */
  reach(path: string): boolean {
    while (this.#paths.length > 0 && !path.startsWith(`${this.#paths.at(-1)}/`)) this.#paths.pop();
    return (this.#paths.at(-1) ?? "") === parentOf(path);
  }

  enter(path: string): void {
    if (path !== "") this.#paths.push(path);
  }
}

/**
 * The hard links among `files`, grouped by file. Within a group they are sorted by `rankOf`, a single digit, and then
 * by path.
 */
export function sortLinks<T extends Placed & { readonly group: string }>(
  files: List<T>,
  spool: Spool,
  rankOf: (file: T) => number = () => 0,
): Promise<Spooled<T>> {
  return spool.sort(
    picked(files, (file) => (file.group === "" ? undefined : file)),
    (file) => `${JSON.stringify(file.group)}${rankOf(file)}${sortKey(file.path)}`,
  );
}

/** For each hard link among `files`, the first one of its file in the order of {@link sortLinks}. */
export async function firstLinks<T extends Placed & { readonly group: string }>(
  files: List<T>,
  spool: Spool,
  rankOf?: (file: T) => number,
): Promise<Spooled<Placed & { readonly first: T }>> {
  let first: T | undefined;
  const links = mapped(await sortLinks(files, spool, rankOf), (file) => {
    if (first?.group !== file.group) first = file;
    return { path: file.path, first };
  });
  return await sortByPath(links, spool);
}
