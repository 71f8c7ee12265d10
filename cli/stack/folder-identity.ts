import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { tryOr } from "../../lib/errno.ts";

/** Inodes are used again, so only one with a time of birth identifies a folder. Empty without that. */
export function identityOf(path: string): string {
  const { ino, birthtimeNs } = tryOr(() => statSync(path, { bigint: true }), undefined) ?? {};
  if (!birthtimeNs) return "";
  const parts = [hostname(), ino, birthtimeNs].join();
  return createHash("sha256").update(parts).digest("hex").slice(0, 16);
}
