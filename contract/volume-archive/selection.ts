/** Lists a volume's archive, and takes one file or folder out of it. In paths, each character is one byte, and the root is empty. */
import { failedPrecondition } from "../../lib/errors.ts";
import {
  BLOCK_BYTES,
  damaged,
  decodeRecords,
  END,
  numberIn,
  paxMember,
  TarReader,
  type PaxRecords,
} from "./tar-blocks.ts";

/** Maximum number of hard links to files outside a selection. Their names are kept in memory. */
const OUTER_LINKS_MAX = 200_000;
/** Fields of a header, as start and end. */
const FIELDS = {
  name: [0, 100],
  size: [124, 136],
  mtime: [136, 148],
  type: [156, 157],
  link: [157, 257],
} as const;
const HARD_LINK = "h";
const TYPES: Readonly<Record<string, string>> = {
  0: "f",
  1: HARD_LINK,
  2: "l",
  3: "c",
  4: "b",
  5: "d",
  6: "p",
};

export interface Listed {
  readonly path: string;
  /** As `find` prints it, or `h` for a further name of a file, whose size an archive does not tell. */
  readonly type: string;
  readonly size: number;
  /** Without holes. */
  readonly usedBytes: number;
  /** In seconds. */
  readonly mtime: string;
}

interface Member extends Listed {
  readonly header: Buffer;
  readonly records: PaxRecords;
  readonly linksTo: string;
  /** Padded to whole blocks. It is skipped unless it is read to its end before the next member. */
  readonly content: () => AsyncIterable<Uint8Array>;
}

export function isWithin(path: string, folder: string): boolean {
  return folder === "" || path === folder || path.startsWith(`${folder}/`);
}

/** Whether `path` is `chosen`, is below it, or is one of the directories that lead to it. */
export function isSelected(path: string, chosen: string): boolean {
  return isWithin(path, chosen) || isWithin(chosen, path);
}

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
const relative = (name: string): string => name.replace(/^\.(?:\/|$)|\/$/g, "");

function textIn(header: Buffer, [from, to]: readonly [number, number]): string {
  return header.toString("latin1", from, to).split("\0")[0] ?? "";
}

function describe(header: Buffer, records: PaxRecords): Omit<Member, "content"> {
  const record = (key: string): string | undefined => records.get(key)?.toString("latin1");
  const path = relative(record("GNU.sparse.name") ?? record("path") ?? textIn(header, FIELDS.name));
  const type = TYPES[textIn(header, FIELDS.type)];
  if (type === undefined) throw damaged("it is not in the POSIX format");
  if (path !== "" && /(?:^|\/)\.{0,2}(?:\/|$)/.test(path))
    throw damaged("a name is not below the volume");
  const usedBytes = type === "f" ? Number(record("size") ?? numberIn(header, FIELDS.size)) : 0;
  return {
    header,
    records,
    path,
    type,
    usedBytes,
    size: Number(record("GNU.sparse.realsize") ?? usedBytes),
    mtime: record("mtime") ?? String(numberIn(header, FIELDS.mtime)),
    linksTo: relative(record("linkpath") ?? textIn(header, FIELDS.link)),
  };
}

/** Reads all of `archive`, which has passed through `verified`, so that its failure at the very end counts too. */
export async function* membersIn(archive: AsyncIterable<Uint8Array>): AsyncIterable<Member> {
  const reader = new TarReader(archive);
  try {
    let records: PaxRecords = new Map();
    for (let header; (header = await reader.header());) {
      const flag = textIn(header, FIELDS.type);
      if (flag === "x" || flag === "g") {
        const size = numberIn(header, FIELDS.size);
        const content = await reader.take(padded(size));
        if (flag === "x") records = decodeRecords(content.subarray(0, size));
        continue;
      }
      const member = describe(header, records);
      const parts = reader.pass(padded(member.usedBytes));
      yield { ...member, content: () => parts };
      for await (const _ of parts);
      records = new Map();
    }
    await reader.skipRest();
  } finally {
    await reader.close();
  }
}

/** The headers of a member, with other names in its records. */
function headersOf(
  { header, records }: Pick<Member, "header" | "records">,
  names: Readonly<Record<string, string>> = {},
): Buffer {
  const all = new Map(records);
  for (const [key, name] of Object.entries(names)) all.set(key, Buffer.from(`./${name}`, "latin1"));
  return all.size === 0 ? header : Buffer.concat([paxMember(all), header]);
}

/**
 * An archive of `chosen` with the directories that lead to it, but without the root. It gets its end only if all is sound.
 * @param open is called again if a hard link's content is stored under a name outside the selection
 * @param watcher sees all members, and may then refuse the result
 */
export async function* selectFrom(
  open: () => AsyncIterable<Uint8Array>,
  chosen: string,
  watcher: { see(entry: Listed): void; mustBeFound(): void },
): AsyncIterable<Uint8Array> {
  const outer = new Map<string, Pick<Member, "header" | "records" | "path">[]>();
  let outerLinks = 0;
  for await (const member of membersIn(open())) {
    const { path, type, linksTo, header, records } = member;
    watcher.see(member);
    if (path === "" || !isSelected(path, chosen)) continue;
    if (type !== HARD_LINK || isWithin(linksTo, chosen)) {
      yield headersOf(member);
      yield* member.content();
      continue;
    }
    if (++outerLinks > OUTER_LINKS_MAX)
      throw failedPrecondition(
        `more than ${OUTER_LINKS_MAX} files are hard links to other folders: choose a smaller folder, or one that has both`,
      );
    // Copies, because a part of a chunk would keep all of it in memory.
    const own = new Map([...records].map(([key, value]) => [key, Buffer.from(value)]));
    const links = outer.get(linksTo) ?? [];
    links.push({ path, header: Buffer.from(header), records: own });
    outer.set(linksTo, links);
  }
  watcher.mustBeFound();
  if (outer.size > 0)
    for await (const member of membersIn(open())) {
      const [first, ...others] = outer.get(member.path) ?? [];
      if (!first) continue;
      outer.delete(member.path);
      const key = member.records.has("GNU.sparse.name") ? "GNU.sparse.name" : "path";
      yield headersOf(member, { [key]: first.path });
      yield* member.content();
      for (const link of others) yield headersOf(link, { linkpath: first.path });
    }
  if (outer.size > 0) throw damaged("a hard link leads to no file");
  yield END;
}
