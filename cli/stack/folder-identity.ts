import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { tryOr } from "../../lib/errno.ts";

/**
 * An identity for a folder that survives a rename. Inode numbers are reused, so it includes the birth time. Empty if
 * the file system has none.
 */
export function identityOf(path: string): string {
  const { ino, birthtimeNs } = tryOr(() => statSync(path, { bigint: true }), undefined) ?? {};
  if (!birthtimeNs) return "";
  const parts = [hostname(), ino, birthtimeNs].join();
  return createHash("sha256").update(parts).digest("hex").slice(0, 16);
}
