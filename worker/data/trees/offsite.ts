/**
 * Copies a tree (an incremental backup on this node) to the off-site repository with restic. Only files that changed
 * since the parent snapshot ("fresh" files) are read. Each file's tar header ("head") is saved too, so that a restore
 * can rebuild the exact archive.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import {
  decodeHeads,
  encodeHeads,
  HEADS_BYTES_MAX,
  readHeads,
  squeezed,
  TREE_FILES,
  type Head,
} from "../../../contract/offsite/tree-copy.ts";
import { linked } from "../../../lib/abort.ts";
import { BoundedQueue } from "../../../lib/bounded-queue.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { Restic } from "../../../programs/restic.ts";
import { make } from "../../../proto/codec.ts";
import type { AccessOutput, OffsiteTreeWork } from "../../../proto/generated.ts";
import { exists, mkdtemp, rename, writeChunks } from "../backup-disk.ts";
import { removeAll } from "../tool.ts";
import { nameOf, type Entry } from "./listing.ts";
import { contentOf, obstacleIn, planOffsite, type OffsitePlan } from "./offsite-plan.ts";
import { Cursor, sortByPath, without } from "./path-order.ts";
import { scan } from "./scan.ts";
import { mapped, Spool, type List } from "./spool.ts";
import { damageOf, type Damage, type StoredTree } from "./stored-tree.ts";
import { readMembers } from "./sums.ts";

/** `restic dump` fails at a header of 1 MiB, and at an attribute with `=` in its name, which tar writes as `%3D`. */
const HEAD_BYTES_MAX = 256 << 10;
const ODD_ATTRIBUTE = / SCHILY\.xattr\.[^=]*%3D/;

/** A restore has all headers of a tree in memory, compressed. This is enough for about half a million files. */
const HEADS_CHARS_MAX = 200 << 20;

interface Job {
  readonly tree: StoredTree;
  readonly index: List<Entry>;
  readonly spool: Spool;
  readonly work: OffsiteTreeWork;
  readonly restic: Restic;
  readonly scratch: string;
  /** Marks the tree as damaged, and returns the error to throw. */
  readonly noteDamage: (damage: Damage) => Promise<SwarmError>;
  readonly onProgress: (doneBytes: number) => void;
  readonly signal: AbortSignal;
}

async function mustBeIntact(job: Job, files: List<Entry>): Promise<void> {
  const damage = await job.tree.check(job.index, files, job.scratch, job.spool);
  if (damage) throw await job.noteDamage(damage);
}

/** The tar headers of the fresh files that match the index. */
async function* freshHeads(job: Job, plan: OffsitePlan): AsyncIterable<Head> {
  const planned = new Cursor(plan.files);
  for await (const member of readMembers(job.tree.data, plan.fresh, job.scratch, job.signal)) {
    const file = await planned.find(member.path);
    if (!file || file.linksTo !== ("linksTo" in member ? member.linksTo : undefined)) continue;
    if ("sum" in member && member.sum !== file.sum) continue;
    const head = squeezed(member.head);
    const bytes = member.head.reduce((sum, block) => sum + block.length, 0);
    if (bytes > HEAD_BYTES_MAX || ODD_ATTRIBUTE.test(head))
      throw new SwarmError(
        "unimplemented",
        `${nameOf(file.path)} has too many holes, or attributes that restic cannot give back`,
      );
    yield { ...file, head, parts: member.parts };
  }
}

function tooLong(): SwarmError {
  return new SwarmError("unimplemented", "the list of its files is too long");
}

/** Passes `heads` on while they are within the limit. */
function limited(heads: AsyncIterable<Head>): AsyncIterable<Head> {
  let chars = 0;
  return mapped(heads, (one) => {
    if ((chars += one.head.length) > HEADS_CHARS_MAX) throw tooLong();
    return one;
  });
}

/**
 * The tar headers of all files. Those of fresh files are read and verified. The others come from the parent snapshot,
 * so that later damage on this node cannot affect them.
 */
async function* headsOf(job: Job, plan: OffsitePlan, parent: List<Head>): AsyncIterable<Head> {
  const read = await job.spool.keep(limited(freshHeads(job, plan)));
  const damage = await damageOf(await job.spool.keep(without(plan.fresh, read)));
  if (damage) throw await job.noteDamage(damage);
  const [fresh, inherited] = [new Cursor(read), new Cursor(parent)];
  for await (const file of plan.files) {
    const { head = "", parts } =
      (await fresh.find(file.path)) ?? (await inherited.find(file.path)) ?? {};
    yield { ...file, head, parts };
  }
}

/** Returns the ID of the snapshot. */
async function save(job: Job, parentId: string): Promise<string> {
  const { tree, index, work, restic, scratch, spool, signal } = job;
  const inParent = parentId === "" ? [] : decodeHeads(await readHeads(restic, parentId, signal));
  const parent = await sortByPath<Head>(inParent, spool);
  const plan = await planOffsite(index, (await scan(tree.data, spool)).files, parent, spool);
  const draft = join(scratch, TREE_FILES.heads);
  const written = createHash("sha256");
  const list = mapped(
    encodeHeads(limited(headsOf(job, plan, parent))),
    (chunk) => (written.update(chunk), chunk),
  );
  const listBytes = await writeChunks(draft, list);
  if (listBytes > HEADS_BYTES_MAX) throw tooLong();
  await rename(draft, join(tree.dir, TREE_FILES.heads));
  const source = { cwd: tree.dir, names: Object.values(TREE_FILES), parentId };
  const saved = await restic.saveFiles(
    work,
    { ...source, detection: plan.detection },
    job.onProgress,
    signal,
  );
  // Verify again: restic has read the fresh files itself, perhaps hours after the first verification.
  await mustBeIntact(job, plan.fresh);
  const content = await contentOf(index);
  const [files, bytes] = [content.count + 1, content.size + listBytes];
  if (saved.files !== files || saved.bytes !== bytes)
    throw failedPrecondition(
      `restic has saved ${saved.files} files with ${saved.bytes} bytes, instead of ${files} with ${bytes}`,
    );
  const stored = createHash("sha256");
  for await (const chunk of restic.read({ id: saved.id, file: TREE_FILES.heads }, signal))
    stored.update(chunk);
  if (!stored.digest().equals(written.digest()))
    throw failedPrecondition("restic has saved another list of files than it was given");
  return saved.id;
}

/**
 * Returns the ID of a snapshot that has all of `tree`. A failure may leave other snapshots, which the leader never
 * marks as complete.
 * @throws SwarmError `unimplemented` if the backup must go off-site as an archive, `invalid` if it or the repository is
 *   damaged
 */
async function copyTree(
  tree: StoredTree,
  work: OffsiteTreeWork,
  { noteDamage, onProgress }: Pick<Job, "noteDamage" | "onProgress">,
  signal: AbortSignal,
): Promise<string> {
  const damageNoted = async (): Promise<string> => (await tree.facts()).damage;
  if (!work.spec) throw invalid("the request names no repository");
  const damage = await damageNoted();
  if (damage !== "") throw invalid(`backup ${tree.id} is damaged: ${damage}`);
  await using spool = new Spool(signal);
  const index = await tree.index(spool);
  const obstacle = await obstacleIn(index);
  if (obstacle !== "") throw new SwarmError("unimplemented", obstacle);
  const restic = new Restic(work.spec);
  await restic.open(signal);
  if (!(await restic.list([], signal)).some(({ id }) => id === work.witnessId))
    throw failedPrecondition("the repository's address leads to another place than on the leader");
  // Inside the tree's directory, so that leftovers of a killed process are deleted with the backup.
  const scratch = await mkdtemp(join(tree.dir, "offsite-"));
  const job = { tree, index, spool, work, restic, scratch, noteDamage, onProgress, signal };
  try {
    await mustBeIntact(job, await spool.keep([]));
    return await save(job, work.parentId).catch(async (error: unknown) => {
      const isFinal = signal.aborted || !isSwarmError(error) || error.code === "unimplemented";
      if (isFinal || work.parentId === "" || (await damageNoted()) !== "") throw error;
      // Retry without the parent. If the parent has lost data, restic reads files that were not verified.
      return save(job, "");
    });
  } catch (error) {
    if (await exists(tree.dir)) throw error;
    throw new SwarmError("not-found", `backup ${tree.id} was removed`, { cause: error });
  } finally {
    await removeAll(scratch);
    await removeAll(join(tree.dir, TREE_FILES.heads));
  }
}

/** Yields the progress of {@link copyTree}, and then the ID of the snapshot. */
export async function* offsiteOutputs(
  tree: StoredTree,
  work: OffsiteTreeWork,
  noteDamage: Job["noteDamage"],
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  using link = linked(signal);
  const reports = new BoundedQueue<number>(1, () => 1);
  const onProgress = (doneBytes: number): void => {
    if (!reports.isFull) reports.add(doneBytes);
  };
  const copy = copyTree(tree, work, { noteDamage, onProgress }, link.signal);
  const ended = Promise.allSettled([copy]).then(() => reports.end());
  try {
    for (let taken; (taken = await reports.take(signal));)
      for (const doneBytes of taken)
        yield { kind: "progress", progress: make("WorkProgress", { doneBytes }) };
    const backups = [make("StoredBackup", { id: tree.id, snapshotId: await copy })];
    yield { kind: "inventory", inventory: make("Inventory", { backups }) };
  } finally {
    link.abort();
    await ended;
  }
}
