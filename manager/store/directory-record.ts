import { isDeepStrictEqual } from "node:util";
import { reportOn } from "../../model/bind-sources.ts";
import { make } from "../../proto/codec.ts";
import type { Directory } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import type { Transaction } from "./transaction.ts";

/** Beyond this many records, a new one replaces the oldest that no service mounts. */
const DIRECTORIES_MAX = 10_000;

/** The nodes of the swarm that have, or have had, a network file system at `path`. */
function mountersOf(
  { node }: StoreView,
  path: string,
  old: Directory | undefined,
): readonly string[] {
  const present = [...node.by("bindSource", path)].filter((one) => reportOn(one, path)?.isNetwork);
  const earlier = old?.shareNodeIds.filter((id) => node.get(id)) ?? [];
  return [...new Set([...earlier, ...present.map(({ id }) => id)])].toSorted();
}

/** Records where the data of the directory at `path` is: on `node`, or on a network file system if that is null. */
export function recordDirectory(tx: Transaction, path: string, node: Directory["node"]): void {
  const { directory, service } = tx.view;
  const old = directory.get(path);
  const shareNodeIds = node ? [] : mountersOf(tx.view, path, old);
  const fields = { id: path, isShared: node === null, node, shareNodeIds };
  if (old) {
    if (!isDeepStrictEqual([old.node, old.shareNodeIds], [node, shareNodeIds]))
      tx.update("directory", { ...old, ...fields });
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
