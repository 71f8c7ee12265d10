import { statfs } from "node:fs/promises";
import type Docker from "dockerode";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import { readClocks, sleep } from "../../../../lib/clock.ts";
import { deadline } from "../../../../lib/deadline.ts";
import { isCopyTag } from "../../../../contract/api/image.ts";
import { isSwarmError } from "../../../../lib/errors.ts";
import { make } from "../../../../proto/codec.ts";
import type { FindUnneeded } from "../../node-data.ts";
import { Timeline } from "../../../../lib/timeline.ts";
import { engineCall } from "../engine-client.ts";
import { storagePaths, type StorageInfo } from "../storage-paths.ts";
import { candidates, type Candidate, type CollectionRules } from "./collection.ts";
import type { ImageRecords } from "./image-records.ts";

const PERIOD_MS = 300_000;
/** Maximum images removed per round, because removals keep the engine's disk busy. */
const REMOVALS_PER_ROUND = 20;
/** How long the leader may take to say which images are needed. */
const ASK_TIMEOUT_MS = 10_000;

export interface CollectorModules extends Pick<BaseModules, "clock" | "log"> {
  readonly docker: Docker;
  readonly records: ImageRecords;
  readonly unneeded: FindUnneeded;
  /** Percentage of the engine's disk that is in use; null if unknown. */
  readonly diskUse: (signal: AbortSignal) => Promise<number | null>;
}

/** The percentage in use of the disk on which a local engine keeps its images, as `df` reports it. */
export async function engineDiskUse(docker: Docker, signal: AbortSignal): Promise<number | null> {
  const info = (await engineCall(() => docker.info(), signal)) as StorageInfo;
  for (const dir of [storagePaths(info).at(-1), info.DockerRootDir])
    try {
      const { blocks, bfree, bavail } = await statfs(dir ?? "");
      const used = blocks - bfree;
      return used + bavail === 0 ? null : (100 * used) / (used + bavail);
    } catch {
      // The engine is on another machine, or its directory is not accessible.
    }
  return null;
}

/** Removes unused images periodically until `signal` aborts. A failed round is logged, and the next one tries again. */
export async function runImageCollector(
  rules: CollectionRules,
  modules: CollectorModules,
  signal: AbortSignal,
): Promise<void> {
  let time = readClocks(modules.clock);
  for (;;) {
    const timeline = new Timeline(time);
    await sleep(modules.clock, PERIOD_MS, signal);
    time = readClocks(modules.clock);
    timeline.observe(time);
    // A clock jump must not change the age of images.
    modules.records.retime((usedAtMs) => timeline.at(usedAtMs));
    try {
      await collectImages(rules, modules, signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      modules.log.warn({ err: error }, "unused images could not be removed");
    }
  }
}

/**
 * Runs one round: removes images that this node has recorded and no container needs. These are the expired ones and,
 * while the disk is too full, the least recently used ones. Returns the ids of the removed images.
 */
export async function collectImages(
  rules: CollectionRules,
  modules: CollectorModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { docker, clock, records } = modules;
  const containers = await engineCall(() => docker.listContainers({ all: true }), signal);
  const needed = new Set(containers.map(({ ImageID }) => ImageID));
  for (const id of needed) records.used(id, clock.now());
  const gone: string[] = [];
  const unused = candidates(records.all(), needed, rules, clock.now());
  const isFull =
    unused.some(({ isExpired }) => !isExpired) && (await isDiskFull(rules, modules, signal));
  const due = unused.filter(({ isExpired }) => isExpired || isFull);
  for (const candidate of await withoutNeededCopies(due, modules, signal)) {
    if (gone.length >= REMOVALS_PER_ROUND) break;
    if (!candidate.isExpired && !(await isDiskFull(rules, modules, signal))) break;
    if (await removeImage(candidate, modules, signal)) gone.push(candidate.image.id);
  }
  records.save();
  return gone;
}

/**
 * Excludes images that came from a build or another node, unless the leader reports them as unneeded: no registry has
 * them, so this may be the only copy.
 */
async function withoutNeededCopies(
  due: readonly Candidate[],
  { unneeded, records, clock, log }: CollectorModules,
  signal: AbortSignal,
): Promise<readonly Candidate[]> {
  const isCopy = ({ image }: Candidate): boolean => image.references.some(isCopyTag);
  const copies = due
    .filter(isCopy)
    .map(({ image }) => make("NodeImage", { id: image.id, tags: image.references }));
  if (copies.length === 0) return due;
  using limit = deadline(clock, ASK_TIMEOUT_MS, signal);
  let free: readonly string[] = [];
  try {
    free = await unneeded(copies, limit.signal);
    for (const { id } of copies) if (!free.includes(id)) records.used(id, clock.now());
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    log.debug({ err: error }, "images are kept, because the leader cannot tell which are needed");
  }
  return due.filter((candidate) => !isCopy(candidate) || free.includes(candidate.image.id));
}

async function isDiskFull(
  { diskPercent }: CollectionRules,
  { diskUse }: CollectorModules,
  signal: AbortSignal,
): Promise<boolean> {
  return ((await diskUse(signal)) ?? 0) > diskPercent;
}

/** Removes an image; returns whether it is gone. */
async function removeImage(
  { image: { id, references, usedAtMs, isBuilt }, isExpired }: Candidate,
  { docker, records, log }: CollectorModules,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const { RepoTags } = await engineCall(() => docker.getImage(id).inspect(), signal);
    // containerd's store lists images pulled by digest among the tags.
    const tags = (RepoTags ?? []).filter((name) => !name.includes("@"));
    const isOurs = tags.every((tag) => references.some((one) => isTag(one, tag)));
    // It was used or pushed during this round.
    if (records.get(id)?.usedAtMs !== usedAtMs) return false;
    // The newest build also has the image's plain name. Keep it, and its record, until the next build takes that name.
    if (!isOurs && isBuilt) return false;
    if (!isOurs) {
      log.info({ image: id, tags }, "a pulled image has another name now and is kept");
      records.forget(id);
      return false;
    }
    for (const name of tags) await engineCall(() => docker.getImage(name).remove(), signal);
    // Removing the last tag deletes the image, unless it was also pulled by its digest.
    await engineCall(() => docker.getImage(id).remove(), signal);
  } catch (error) {
    // A container was created from it meanwhile: the engine refuses.
    if (isSwarmError(error, "exists")) return false;
    if (!isSwarmError(error, "not-found")) throw error;
  }
  log.info({ image: id, references, reason: isExpired ? "age" : "disk" }, "unused image removed");
  records.forget(id);
  return true;
}

/** Whether a task's image reference matches the engine's tag: `nginx` is `nginx:latest`. */
function isTag(reference: string, tag: string): boolean {
  const name = reference.replace(/@.*$/, "").replace(/^(?:docker\.io\/)?(?:library\/)?/, "");
  return tag === name || tag === `${name}:latest`;
}
