import { createPrivateKey, createPublicKey } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import { replaceFile } from "../../../../lib/durable-file.ts";
import { FIRST_FORMAT } from "../../../../lib/file-format.ts";
import { onDamagedFile, readJson } from "../../../../lib/stored-json.ts";
import { wireguardKey } from "../../../../model/overlay.ts";
import type { Switched } from "../local-overlay.ts";

const KEY_BYTES = 32;
/** What precedes an X25519 key in PKCS #8 (RFC 8410 §7). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b656e04220420", "hex");

export interface StoredKey {
  /** In base64. It never leaves the node. */
  readonly privateKey: string;
  readonly switched: Switched;
}

export function publicKeyOf({ privateKey }: StoredKey): string {
  const der = Buffer.concat([PKCS8_PREFIX, Buffer.from(privateKey, "base64")]);
  const key = createPublicKey(createPrivateKey({ key: der, format: "der", type: "pkcs8" }));
  return key.export({ format: "der", type: "spki" }).subarray(-KEY_BYTES).toString("base64");
}

/** The stored key, or else a new one, which is stored first. A damaged key is replaced: the managers distribute the new one. */
export async function openKey(
  path: string,
  { random, log }: Pick<BaseModules, "random" | "log">,
): Promise<StoredKey> {
  const stored = await readJson<StoredKey>(path, {
    fits: ({ privateKey, switched }) =>
      wireguardKey(privateKey) !== "" && (Array.isArray(switched) || switched === "unknown"),
  }).catch(onDamagedFile(null));
  if (stored) return { privateKey: stored.privateKey, switched: stored.switched };
  const isDamaged = stored === null;
  if (isDamaged) log.warn({ file: path }, "the WireGuard key is damaged; making a new one");
  const privateKey = Buffer.from(random.bytes(KEY_BYTES)).toString("base64");
  const key: StoredKey = { privateKey, switched: isDamaged ? "unknown" : [] };
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await storeKey(path, key);
  return key;
}

export function storeKey(path: string, key: StoredKey): Promise<void> {
  return replaceFile(path, JSON.stringify({ version: FIRST_FORMAT, ...key }));
}
