import type { PaxRecords } from "./tar-blocks.ts";

/** Linux's form of an ACL (`posix_acl_xattr.h`): a version, then a tag, permissions and an id for each entry. */
const VERSION = 2;
const VERSION_BYTES = 4;
const ENTRY_BYTES = 8;
const TAGS: Readonly<Record<number, (id: number) => string>> = {
  0x01: () => "user:",
  0x02: (id) => `user:${id}`,
  0x04: () => "group:",
  0x08: (id) => `group:${id}`,
  0x10: () => "mask:",
  0x20: () => "other:",
};

/** Undefined if `raw` is not such an ACL. */
function textOf(raw: Buffer): string | undefined {
  if (raw.length % ENTRY_BYTES !== VERSION_BYTES || raw.readUInt32LE() !== VERSION)
    return undefined;
  let text = "";
  for (let at = VERSION_BYTES; at < raw.length; at += ENTRY_BYTES) {
    const whom = TAGS[raw.readUInt16LE(at)]?.(raw.readUInt32LE(at + 4));
    if (whom === undefined) return undefined;
    const bits = raw.readUInt16LE(at + 2);
    text += `${whom}:${bits & 4 ? "r" : "-"}${bits & 2 ? "w" : "-"}${bits & 1 ? "x" : "-"}\n`;
  }
  return text;
}

/**
 * A file's records with numeric user and group ids in its ACLs. GNU tar 1.34 writes names despite `--numeric-owner`,
 * and they may have other ids on the next node. It also stores the raw attribute, which has the ids.
 */
export function withNumericAcls(records: PaxRecords): PaxRecords {
  let result = records;
  for (const kind of ["access", "default"]) {
    const raw = records.get(`SCHILY.xattr.system.posix_acl_${kind}`);
    const text = raw && records.has(`SCHILY.acl.${kind}`) ? textOf(raw) : undefined;
    if (text) result = new Map(result).set(`SCHILY.acl.${kind}`, Buffer.from(text));
  }
  return result;
}
