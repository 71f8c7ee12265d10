/** Copies a tree that this node keeps to the off-site repository. Only what has changed since the parent snapshot is read. */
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
import { exists, mkdtemp, readFile, rename, stat, writeFile } from "../backup-disk.ts";
import { removeAll } from "../tool.ts";
import { nameOf, type Entry } from "./listing.ts";
import { contentBytes, obstacleIn, planOffsite, type OffsitePlan } from "./offsite-plan.ts";
import { scan } from "./scan.ts";
import { damageOf, type Damage, type StoredTree } from "./stored-tree.ts";
import { readMembers } from "./sums.ts";

/** `restic dump` fails at a header of 1 MiB, and at an attribute with `=` in its name, which tar writes as `%3D`. */
const HEAD_BYTES_MAX = 256 << 10;
const ODD_ATTRIBUTE = / SCHILY\.xattr\.[^=]*%3D/;

/** All headers of a set are in memory, and those of its parent too. This is enough for about half a million files. */
const HEADS_CHARS_MAX = 200 << 20;

type Heads = ReadonlyMap<string, Head>;

interface Job {
  readonly tree: StoredTree;
  readonly index: readonly Entry[];
  readonly work: OffsiteTreeWork;
  readonly restic: Restic;
  readonly scratch: string;
  /** Returns the error to report. */
  readonly noteDamage: (damage: Damage) => Promise<SwarmError>;
  readonly onProgress: (doneBytes: number) => void;
  readonly signal: AbortSignal;
}

async function mustBeIntact(job: Job, files: readonly Entry[]): Promise<void> {
  const damage = await job.tree.check(job.index, files, job.scratch, job.signal);
  if (damage) throw await job.noteDamage(damage);
}

/** The headers of fresh files are verified as they are read. The others are the parent's, so later damage here cannot reach them. */
async function headsOf(job: Job, plan: OffsitePlan, parent: Heads): Promise<readonly Head[]> {
  const planned = new Map(plan.files.map((file) => [file.path, file]));
  const read = new Map<string, Head>();
  const fresh = new Set(plan.fresh.map(({ path }) => path));
  const inherited = plan.files.filter(({ path }) => !fresh.has(path));
  let chars = inherited.reduce((sum, { path }) => sum + (parent.get(path)?.head.length ?? 0), 0);
  for await (const member of readMembers(job.tree.data, plan.fresh, job.scratch, job.signal)) {
    const file = planned.get(member.path);
    if (!file || file.linksTo !== ("linksTo" in member ? member.linksTo : undefined)) continue;
    if ("sum" in member && member.sum !== file.sum) continue;
    const head = squeezed(member.head);
    if ((chars += head.length) > HEADS_CHARS_MAX)
      throw new SwarmError("unimplemented", "the list of its files is too long");
    const bytes = member.head.reduce((sum, block) => sum + block.length, 0);
    if (bytes > HEAD_BYTES_MAX || ODD_ATTRIBUTE.test(head))
      throw new SwarmError(
        "unimplemented",
        `${nameOf(file.path)} has too many holes, or attributes that restic cannot give back`,
      );
    read.set(file.path, { ...file, head, parts: member.parts });
  }
  const damage = damageOf(plan.fresh.filter(({ path }) => !read.has(path)));
  if (damage) throw await job.noteDamage(damage);
  return plan.files.map((file) => {
    const { head = "", parts } = read.get(file.path) ?? parent.get(file.path) ?? {};
    return { ...file, head, parts };
  });
}

/** Returns the ID of the snapshot. */
async function save(job: Job, parentId: string): Promise<string> {
  const { tree, index, work, restic, scratch, signal } = job;
  const parent = new Map<string, Head>();
  if (parentId !== "")
    for await (const one of decodeHeads(await readHeads(restic, parentId, signal)))
      parent.set(one.path, one);
  const inodes = new Map((await scan(tree.data, signal)).map(({ path, inode }) => [path, inode]));
  const plan = planOffsite(index, inodes, parent);
  const draft = join(scratch, TREE_FILES.heads);
  await writeFile(draft, encodeHeads(await headsOf(job, plan, parent)), { mode: 0o600 });
  if ((await stat(draft)).size > HEADS_BYTES_MAX)
    throw new SwarmError("unimplemented", "the list of its files is too long");
  const list = await readFile(draft);
  await rename(draft, join(tree.dir, TREE_FILES.heads));
  const source = { cwd: tree.dir, names: Object.values(TREE_FILES), parentId };
  const saved = await restic.saveFiles(
    work,
    { ...source, detection: plan.detection },
    job.onProgress,
    signal,
  );
  // restic has read the fresh files by itself, perhaps hours after they were verified.
  await mustBeIntact(job, plan.fresh);
  const files = index.filter(({ type }) => type === "f").length + 1;
  const bytes = contentBytes(index) + list.length;
  if (saved.files !== files || saved.bytes !== bytes)
    throw failedPrecondition(
      `restic has saved ${saved.files} files with ${saved.bytes} bytes, instead of ${files} with ${bytes}`,
    );
  if (!list.equals(await readHeads(restic, saved.id, signal)))
    throw failedPrecondition("restic has saved another list of files than it was given");
  return saved.id;
}

/**
 * Returns the ID of a snapshot that has all of `tree`. A failure may leave others, which no marker will name.
 * @throws SwarmError `unimplemented` if the set must go as an archive, `invalid` if it or the repository is damaged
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
  const index = await tree.index();
  const obstacle = obstacleIn(index);
  if (obstacle !== "") throw new SwarmError("unimplemented", obstacle);
  const restic = new Restic(work.spec);
  await restic.open(signal);
  if (!(await restic.list([], signal)).some(({ id }) => id === work.witnessId))
    throw failedPrecondition("the repository's address leads to another place than on the leader");
  // What a kill leaves of this goes with the set.
  const scratch = await mkdtemp(join(tree.dir, "offsite-"));
  const job = { tree, index, work, restic, scratch, noteDamage, onProgress, signal };
  try {
    await mustBeIntact(job, []);
    return await save(job, work.parentId).catch(async (error: unknown) => {
      const isFinal = signal.aborted || !isSwarmError(error) || error.code === "unimplemented";
      if (isFinal || work.parentId === "" || (await damageNoted()) !== "") throw error;
      // The parent may have lost data. restic then reads files that nobody has verified.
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
