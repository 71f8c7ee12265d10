/**
 * Lists, reads and deletes the stored backups on all nodes and off-site. The files are the only record of them, so
 * backups outlive the cluster's state.
 */
import { parseBackupId, parseSetId } from "../../contract/backup-id.ts";
import { APPEND_ONLY } from "../../contract/offsite/repository.ts";
import { deadline } from "../../lib/deadline.ts";
import {
  failedPrecondition,
  hasReason,
  invalid,
  isSwarmError,
  SwarmError,
} from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { setOf, withLostSets } from "../../model/backup-sets.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  NodeState,
  type BackupFileWork,
  type Node,
  type StoredBackup,
  type StoredBackupWork,
  type Team,
  type SkippedNode,
} from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { hostnameOf, type End } from "../node-work/node-calls.ts";
import { listCopies, OFFSITE, readCopy, requireSite, siteOf } from "./offsite/copies.ts";
import { minAgeMsIn } from "./offsite/plan.ts";
import { madeAtMs } from "./retention.ts";
import { stacksByService } from "./stack-services.ts";
import { withReasons } from "./retention-state.ts";
import { noteDeletion } from "./deleted-sets.ts";
import { forgetDamage, noteDamage, noteMarks } from "./found-damage.ts";
import { openedBySwarm } from "./swarm-key.ts";

const ASKED_AT_ONCE = 32;
const LIST_WAIT_MS = 60_000;
const NODE_BACKUPS_MAX = 200_000;
/** Maximum number of backups in one message. */
const LISTED_AT_ONCE = 1_000;

export interface BackupNode {
  readonly node: Node;
  readonly hasBackupDir: boolean;
}

export interface Catalog {
  /** A backup appears once for each node that stores it. */
  readonly backups: readonly StoredBackup[];
  readonly backupNodes: readonly BackupNode[];
  readonly skippedNodes: readonly SkippedNode[];
}

/** A hint for a team member whose backup was not found. It does not reveal whether such a backup exists. */
export function hiddenFrom(team: Team | undefined): string {
  return team
    ? ". Your team does not see backups from before it got the volume. An admin can list and restore those"
    : "";
}

export function onFiles(nodeId: string, fields: Fields<BackupFileWork>): End {
  return { nodeId, work: { kind: "backupFile", backupFile: make("BackupFileWork", fields) } };
}

/** Lists the backups on a node, and records the damage that the listing shows. */
export async function listNode(
  modules: DataModules,
  node: Node,
  service: string,
  signal: AbortSignal,
): Promise<Partial<Catalog>> {
  const { nodes, clock, team } = modules;
  const nodeId = node.id;
  const hostname = hostnameOf(node);
  const skip = (reason: string): Partial<Catalog> => ({ skippedNodes: [{ nodeId, reason }] });
  if (node.status?.state !== NodeState.READY) return skip(`node ${hostname} is not ready`);
  using limit = deadline(clock, LIST_WAIT_MS, signal);
  const backups: StoredBackup[] = [];
  let hasBackupDir = false;
  try {
    const end = onFiles(nodeId, { step: Step.LIST, service });
    for await (const output of nodes.outputs(end, limit.signal)) {
      if (output.kind !== "inventory") continue;
      hasBackupDir = output.inventory.hasBackupDir;
      for (const backup of output.inventory.backups)
        if (parseBackupId(backup.id)) backups.push({ ...backup, nodeId, hostname });
      if (backups.length > NODE_BACKUPS_MAX)
        return skip(`node ${hostname} has more than ${NODE_BACKUPS_MAX} backups`);
    }
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    return skip(limit.signal.aborted ? `node ${hostname}: ${error.message}` : error.message);
  }
  await noteMarks(backups, modules, signal);
  const visible = backups.filter(({ teamId }) => !team || teamId === team.id);
  return { backups: visible, backupNodes: [{ node, hasBackupDir }] };
}

function joined(parts: readonly Partial<Catalog>[]): Catalog {
  return {
    backups: parts.flatMap(({ backups = [] }) => backups),
    backupNodes: parts.flatMap(({ backupNodes = [] }) => backupNodes),
    skippedNodes: parts.flatMap(({ skippedNodes = [] }) => skippedNodes),
  };
}

/** Asks all nodes for their backups of one service; empty = all services. */
export async function readCatalog(
  modules: DataModules,
  service: string,
  signal: AbortSignal,
): Promise<Catalog> {
  const limit = new Limit(ASKED_AT_ONCE);
  const all = await Promise.all(
    [...modules.store.view.node.all()].map((node) =>
      limit.run(() => listNode(modules, node, service, signal), signal),
    ),
  );
  const catalog = joined(all);
  // Readers take the first copy, so damaged ones come last. An encrypted one has to pass through the leader for decryption.
  const rank = ({ damage, isSealed }: StoredBackup): number => (damage ? 2 : 0) + Number(isSealed);
  const backups = withLostSets(catalog.backups).toSorted((a, b) => rank(a) - rank(b));
  return { ...catalog, backups };
}

async function listOffsite(
  modules: DataModules,
  service: string,
  signal: AbortSignal,
  waitMs: number,
): Promise<Partial<Catalog>> {
  const { clock, team } = modules;
  const site = siteOf(modules);
  if (!site) return {};
  using limit = deadline(clock, waitMs, signal);
  const isWanted = ({ id, teamId }: StoredBackup): boolean =>
    (service === "" || parseBackupId(id)?.service === service) && (!team || teamId === team.id);
  const list = async (isStrict: boolean): Promise<readonly StoredBackup[]> => {
    const copies = (await listCopies(site, limit.signal, isStrict)).filter(isWanted);
    // A damaged snapshot may have an intact duplicate. Readers take the first, so the intact one comes first.
    return copies.toSorted((a, b) => Number(a.isDamaged) - Number(b.isDamaged));
  };
  const skippedFor = (error: unknown, what: string): readonly SkippedNode[] => {
    if (signal.aborted || !isSwarmError(error)) throw error;
    // Restic's messages name the repository, which only admins may know.
    const reason = `${what} cannot be read${team ? "" : `: ${error.message}`}`;
    return [{ nodeId: OFFSITE, reason }];
  };
  try {
    return await list(true).then(
      (backups) => ({ backups }),
      async (error: unknown) => {
        if (limit.signal.aborted) throw error;
        // One snapshot that restic cannot load must not hide the others.
        const skippedNodes = skippedFor(error, "a part of the off-site repository");
        return { backups: await list(false), skippedNodes };
      },
    );
  } catch (error) {
    return { skippedNodes: skippedFor(error, "the off-site repository") };
  }
}

/**
 * Like {@link readCatalog}, with the off-site copies after the nodes' files. Making a backup uses `readCatalog`, so
 * that it never waits for the repository.
 */
export async function findBackups(
  modules: DataModules,
  service: string,
  signal: AbortSignal,
  offsiteWaitMs: number = LIST_WAIT_MS,
): Promise<Catalog> {
  const parts = [
    readCatalog(modules, service, signal),
    listOffsite(modules, service, signal, offsiteWaitMs),
  ];
  return joined(await Promise.all(parts));
}

/** Reads the file of a backup. Throws `invalid` at the end if the file is damaged, and records that damage. */
export async function* readFile(
  modules: DataModules,
  backup: StoredBackup,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  if (backup.nodeId === OFFSITE) return yield* readCopy(modules, backup, signal);
  const end = onFiles(backup.nodeId, { step: Step.READ, backup });
  async function* stored(): AsyncGenerator<Uint8Array> {
    for await (const output of modules.nodes.outputs(end, signal))
      if (output.kind === "stdout") yield output.stdout;
  }
  try {
    // The content shows whether the swarm's key encrypted the file. `isSealed` is unreliable, since the index entry may be
    // lost.
    const hasPassphrase = parseBackupId(backup.id)?.isEncrypted;
    yield* hasPassphrase ? stored() : openedBySwarm(stored(), modules);
  } catch (error) {
    throw isSwarmError(error, "invalid") ? await noteDamage(backup, error, modules, signal) : error;
  }
}

/** Deletes the file of a backup on one node, or its off-site copy. */
export async function removeFile(
  modules: DataModules,
  backup: StoredBackup,
  signal: AbortSignal,
): Promise<void> {
  if (backup.nodeId === OFFSITE)
    await requireSite(modules).repository.forget([backup.snapshotId], signal);
  else {
    await modules.nodes.call(onFiles(backup.nodeId, { step: Step.REMOVE, backup }), signal);
    await forgetDamage(backup, modules, signal);
  }
}

/** Sends the client the backups of one volume; empty = all volumes. */
export async function listBackups(
  volume: string,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { backups, skippedNodes } = await findBackups(modules, "", client.signal);
  const found = backups.filter(({ isDamaged }) => !isDamaged);
  const isMeant = ({ id }: StoredBackup): boolean =>
    volume === "" || parseBackupId(id)?.volume === volume;
  const { store, clock } = modules;
  const all = [
    { files: found.filter(({ nodeId }) => nodeId !== OFFSITE), minAgeMs: 0 },
    { files: found.filter(({ nodeId }) => nodeId === OFFSITE), minAgeMs: minAgeMsIn(store.view) },
  ].flatMap((place) => withReasons(store.view, place, clock.now()));
  const stacks = stacksByService(store.view);
  const wanted = all
    .filter(isMeant)
    .map((file) => ({ ...file, stack: stacks.get(parseBackupId(file.id)?.service ?? "") ?? "" }));
  const damaged = backups
    .filter((one) => one.isDamaged && isMeant(one))
    .slice(0, LISTED_AT_ONCE)
    .map(({ id }) => ({
      nodeId: OFFSITE,
      reason: `the off-site copy of ${id} is damaged`,
    }));
  await client.send({
    kind: "inventory",
    inventory: make("Inventory", { skippedNodes: [...skippedNodes, ...damaged] }),
  });
  for (let at = 0; at < wanted.length; at += LISTED_AT_ONCE) {
    const backups = wanted.slice(at, at + LISTED_AT_ONCE);
    await client.send({ kind: "inventory", inventory: make("Inventory", { backups }) });
  }
}

async function filesOf(
  { id, node }: StoredBackupWork,
  modules: DataModules,
  { signal }: Client,
): Promise<{
  readonly files: readonly [StoredBackup, ...StoredBackup[]];
  readonly silent: readonly SkippedNode[];
}> {
  const name = parseBackupId(id) ?? parseSetId(id);
  if (!name) throw invalid(`"${id}" is not the ID of a backup. Next: swarm backup ls`);
  const only = node === "" || node === OFFSITE ? node : modules.store.view.node.resolve(node).id;
  const isMeant = ({ nodeId }: { readonly nodeId: string }): boolean =>
    only === "" || nodeId === only;
  const { backups, skippedNodes } = await findBackups(modules, name.service, signal);
  const [first, ...others] = backups.filter(
    (backup) => [backup.id, setOf(backup)].includes(id) && isMeant(backup),
  );
  const silent = skippedNodes.filter(isMeant);
  if (first) return { files: [first, ...others], silent };
  const but = silent[0] ? `, but ${silent[0].reason}` : "";
  const text = `no backup ${id} was found${but}${hiddenFrom(modules.team)}. Next: swarm backup ls`;
  throw new SwarmError("not-found", text);
}

export function warnOfDrill(file: StoredBackup, { store }: DataModules, client: Client): void {
  const [service] = store.view.service.named(parseBackupId(file.id)?.service ?? "");
  const message = `${setOf(file)} has failed its drill. For other sets: swarm backup ls`;
  if (service?.drillStatus?.failedSets.includes(setOf(file))) warn(client, message);
}

export async function sendBackup(
  request: StoredBackupWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  if (parseSetId(request.id))
    throw invalid(`${request.id} is a set: name one of its backups. Next: swarm backup ls`);
  const [file, other] = (await filesOf(request, modules, client)).files;
  if (file.nodeId === OFFSITE && parseBackupId(file.id)?.isEncrypted)
    warn(client, "This archive comes from the off-site repository, so it is not encrypted.");
  warnOfDrill(file, modules, client);
  try {
    for await (const stdout of readFile(modules, file, client.signal))
      await client.send({ kind: "stdout", stdout });
  } catch (cause) {
    if (!other || !isSwarmError(cause, "invalid")) throw cause;
    throw invalid(`${cause.message}. Try --node ${other.hostname}`, { cause });
  }
}

/** Deletes a backup on all nodes that answer, and sends the client the nodes that do not. */
export async function removeBackup(
  request: StoredBackupWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { files, silent } = await filesOf(request, modules, client);
  // An inherited copy was written by the swarm that this one was restored from. If that restore was a rehearsal, the
  // original swarm still needs it.
  const isInherited = (file: StoredBackup): boolean => file.isInherited && request.node !== OFFSITE;
  // An off-site copy below the minimum age stays, so that one mistaken command cannot delete a backup set everywhere.
  const minAgeMs = minAgeMsIn(modules.store.view);
  const isYoung = (file: StoredBackup): boolean =>
    file.nodeId === OFFSITE &&
    request.node !== OFFSITE &&
    minAgeMs > 0 &&
    modules.clock.now() - madeAtMs(file) < minAgeMs;
  const going = files.filter((file) => !isInherited(file) && !isYoung(file));
  for (const file of going) await noteDeletion(file, modules, client.signal);
  for (const file of going)
    await removeFile(modules, file, client.signal).catch((cause: unknown) => {
      if (!hasReason(cause, APPEND_ONLY)) throw cause;
      // The files on nodes are deleted before the off-site copy, so they are gone by now.
      const done = going.some(({ nodeId }) => nodeId !== OFFSITE)
        ? "is deleted on the nodes, but "
        : "";
      const text = `${request.id} ${done}stays off-site, because the repository is append-only. Only a machine that may delete there can remove it`;
      throw failedPrecondition(text, { cause, details: { reason: APPEND_ONLY } });
    });
  const reason = `its off-site copy is from before this swarm was restored, and another swarm may need it. To delete it, add --node ${OFFSITE}`;
  const kept = files.some(isInherited) ? [{ nodeId: OFFSITE, reason }] : [];
  if (files.some(isYoung))
    kept.push({
      nodeId: OFFSITE,
      reason: `its off-site copy has not reached the minimum age. To delete it, add --node ${OFFSITE}`,
    });
  const inventory = make("Inventory", { skippedNodes: [...silent, ...kept] });
  await client.send({ kind: "inventory", inventory });
}
