import { isDeepStrictEqual } from "node:util";
import { reportOn } from "../../model/data/bind-sources.ts";
import { ownerInRecord } from "../../model/data/directory-use.ts";
import { make } from "../../proto/codec.ts";
import type { Directory, DirectoryUse, ReplicaDirectory } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import type { Transaction } from "./transaction.ts";

/**
 * Beyond this many records of bind-mounted directories, a new one replaces the oldest that no service needs. Records
 * that say where data is are replaced last.
 */
const DIRECTORIES_MAX = 10_000;

/** The most replicas whose nodes are recorded for one directory. Further replicas are known only from their tasks. */
const REPLICAS_MAX = 1_000;

/** The most directories that are recorded for one node as those of which each replica has its own. */
const SEPARATE_MAX = 1_000;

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
  const old = tx.view.directory.get(path);
  const shareNodeIds = node ? [] : mountersOf(tx.view, path, old);
  const replicas = (node && old?.replicas) ?? [];
  put(tx, path, { isShared: node === null, node, shareNodeIds, replicas });
}

/** Records where these replicas of a service have the directory. Once all of them have it on one node, they are forgotten. */
export function recordReplicas(
  tx: Transaction,
  path: string,
  service: string,
  places: readonly Omit<ReplicaDirectory, "path" | "service">[],
): void {
  const old = tx.view.directory.get(path)?.replicas ?? [];
  const all = [
    ...old.filter((one) => one.service === service),
    ...places.map((one) => ({ ...one, path, service })),
  ];
  const own = [...new Map(all.map((one) => [one.slot, one])).values()];
  const isDivided = new Set(own.map(({ nodeId }) => nodeId)).size > 1;
  if (!isDivided && old.length === 0) return;
  const replicas = [...old.filter((one) => one.service !== service), ...(isDivided ? own : [])]
    .toSorted(
      (a, b) => Number(a.service > b.service) - Number(a.service < b.service) || a.slot - b.slot,
    )
    .slice(0, REPLICAS_MAX);
  put(tx, path, { replicas });
}

/** Records that replicas have written to directories of their own on that node. A transaction may do so once for each node. */
export function recordSeparate(tx: Transaction, nodeId: string, paths: Iterable<string>): void {
  const node = tx.view.node.get(nodeId);
  if (!node) return;
  const all = [...new Set([...node.separateDirectories, ...paths])].slice(0, SEPARATE_MAX);
  if (all.length > node.separateDirectories.length)
    tx.update("node", { ...node, separateDirectories: all });
}

/** Records how a service has last mounted a directory. `id` is from `directoryUsesOf`. */
export function recordUse(tx: Transaction, id: string, lastUse: DirectoryUse): void {
  const old = tx.view.directory.get(id)?.lastUse;
  if (!isDeepStrictEqual({ ...old }, lastUse)) put(tx, id, { lastUse });
}

function put(tx: Transaction, id: string, fields: Partial<Directory>): void {
  const { directory, service } = tx.view;
  const old = directory.get(id);
  if (old) {
    if (!isDeepStrictEqual({ ...old }, { ...old, ...fields }))
      tx.update("directory", { ...old, ...fields });
    return;
  }
  if (directory.size >= DIRECTORIES_MAX) {
    const usersOf = (one: Directory): { readonly size: number } =>
      ownerInRecord(one.id) === ""
        ? service.by("bindSource", one.id)
        : service.by("imageOwner", ownerInRecord(one.id));
    const [oldest] = [...directory.all()]
      .filter((one) => usersOf(one).size === 0)
      .sort(
        (a, b) =>
          Number(a.id.startsWith("/")) - Number(b.id.startsWith("/")) ||
          (a.meta?.updatedAtMs ?? 0) - (b.meta?.updatedAtMs ?? 0),
      );
    if (!oldest) return;
    tx.remove("directory", oldest);
  }
  tx.create("directory", make("Directory", { ...fields, id }));
}
