import { isDeepStrictEqual } from "node:util";
import { make } from "../../proto/codec.ts";
import type { Directory } from "../../proto/generated.ts";
import type { Transaction } from "./transaction.ts";

/** Beyond this many records, a new one replaces the oldest that no service mounts. */
const DIRECTORIES_MAX = 10_000;

/** Records where the data of the directory at `path` is: on `node`, or on a network file system if that is null. */
export function recordDirectory(tx: Transaction, path: string, node: Directory["node"]): void {
  const { directory, service } = tx.view;
  const fields = { id: path, isShared: node === null, node };
  const old = directory.get(path);
  if (old) {
    if (!isDeepStrictEqual(old.node, node)) tx.update("directory", { ...old, ...fields });
    return;
  }
  if (directory.size >= DIRECTORIES_MAX) {
    const [oldest] = [...directory.all()]
      .filter(({ id }) => service.by("bindSource", id).size === 0)
      .sort((a, b) => (a.meta?.updatedAtMs ?? 0) - (b.meta?.updatedAtMs ?? 0));
    if (!oldest) return;
    tx.remove("directory", oldest);
  }
  tx.create("directory", make("Directory", fields));
}
