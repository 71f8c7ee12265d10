/**
 * Copies the images that no registry has to the off-site repository. Each snapshot is a full image archive whose layers
 * are not compressed again, so restic deduplicates the layers that earlier builds share.
 */
import { Readable } from "node:stream";
import { nameIn, pinnedTo } from "../../../contract/api/image.ts";
import { wholeImage } from "../../../contract/api/partial-archive.ts";
import { markWhole } from "../../../contract/offsite/entries.ts";
import { imageLabel, imagesAmong } from "../../../contract/offsite/image-snapshots.ts";
import { hostOf } from "../../../contract/offsite/snapshots.ts";
import { linked } from "../../../lib/abort.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { imagesOf } from "../../../model/containers.ts";
import type { KeptImage, NodeImage, NodeWork } from "../../../proto/generated.ts";
import { askAll, LIST_WAIT_MS } from "../../node-work/ask-all.ts";
import type { Reporter } from "../../node-work/client.ts";
import type { StoreView } from "../../store/tables.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { listSnapshots, type Site } from "./copies.ts";

/**
 * How long a copy may make no progress. A stalled copy delays that of the swarm's state, but the limit must be long,
 * because a Docker Engine sends nothing until it has read the whole image.
 */
const STALL_MINUTES_MAX = 15;

/**
 * An append-only repository is pruned by age from outside, so a needed image is saved again after this time.
 * Deduplication makes that free.
 */
const RENEW_AFTER_MS = 30 * 24 * 3_600_000;

export interface CopiedImages {
  /** Of the images that the swarm needs, those that the repository has. */
  readonly imageIds: readonly string[];
  /** Why each of the other images is missing. */
  readonly problems: readonly string[];
}

/** The IDs of the images that services and their rollbacks need, and that no registry has. */
export function neededImageIds(view: StoreView): readonly string[] {
  return [...new Set([...view.keptImage.all()].map(({ imageId }) => imageId))];
}

export function shownName({ id }: KeptImage): string {
  return nameIn(id) || id;
}

/** A reference that is pinned to the image's ID, so that nodes find the image even if its tag has moved. */
export function pinnedReference({ id, imageId }: KeptImage): string {
  return pinnedTo(nameIn(id), imageId);
}

/**
 * The references in the services' present specs. The other images that the swarm keeps on its nodes are needed only by
 * rollbacks.
 */
export function presentReferences(view: StoreView): ReadonlySet<string> {
  return new Set([...view.service.all()].flatMap(({ spec }) => imagesOf(spec?.task)));
}

async function* archiveOn(
  image: NodeImage,
  { nodes }: DataModules,
  onBytes: (count: number) => void,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const work: NodeWork = { kind: "saveImage", saveImage: { image, knownLayers: 0 } };
  for await (const output of nodes.outputs({ nodeId: image.nodeId, work }, signal)) {
    if (output.kind !== "stdout") continue;
    onBytes(output.stdout.length);
    yield output.stdout;
  }
}

async function copyFrom(
  source: NodeImage,
  kept: KeptImage,
  site: Site,
  modules: DataModules,
  { signal, report }: Reporter,
): Promise<void> {
  using link = linked(signal);
  const stalled = new SwarmError("deadline", `it has not moved for ${STALL_MINUTES_MAX} minutes`);
  let doneBytes = 0;
  let endWatch = (): void => {};
  const onBytes = (count: number): void => {
    endWatch();
    if (link.signal.aborted) return;
    endWatch = modules.clock.after(STALL_MINUTES_MAX * 60_000, () => link.abort(stalled));
    report({ step: "offsite-image", subject: shownName(kept), doneBytes: (doneBytes += count) });
  };
  onBytes(0);
  try {
    const parts = archiveOn(source, modules, onBytes, link.signal);
    const content = wholeImage(Readable.from(parts, { objectMode: false }), kept.imageId);
    const label = imageLabel(site.writer, { ...source, id: kept.imageId });
    const saved = await site.repository.save(label, content, link.signal);
    await markWhole(site, [saved], link.signal);
  } finally {
    link.abort();
    endWatch();
  }
}

/** Copies the image from the first node that can send it. Returns why none could, or "" on success. */
async function copyImage(
  kept: KeptImage,
  site: Site,
  modules: DataModules,
  reporter: Reporter,
): Promise<string> {
  // Always ask the nodes in the same order: they may compress a layer differently, which defeats deduplication.
  const holders = kept.nodeIds.toSorted().flatMap((id) => modules.store.view.node.get(id) ?? []);
  const work: NodeWork = { kind: "listImages", listImages: { reference: pinnedReference(kept) } };
  const query = { work, waitMs: LIST_WAIT_MS };
  const { images, skippedNodes } = await askAll(modules, holders, query, reporter.signal);
  let reason = skippedNodes[0]?.reason ?? "no node has it. Next: build and deploy it again";
  for (const source of images)
    try {
      await copyFrom(source, kept, site, modules, reporter);
      return "";
    } catch (error) {
      if (reporter.signal.aborted || !isSwarmError(error)) throw error;
      reason = error.message;
    }
  return reason;
}

/** Copies what the repository lacks. An image that fails holds up no other. */
export async function copyImages(
  site: Site,
  modules: DataModules,
  reporter: Reporter,
): Promise<CopiedImages> {
  const { view } = modules.store;
  const byId = groupBy([...view.keptImage.all()], ({ imageId }) => imageId);
  const imageIds: string[] = [];
  const problems: string[] = [];
  if (byId.size === 0) return { imageIds, problems };
  const present = presentReferences(view);
  const copies = imagesAmong(await listSnapshots(site, reporter.signal));
  const [offsite] = modules.store.view.offsite.all();
  const sinceMs = offsite?.status?.isAppendOnly ? modules.clock.now() - RENEW_AFTER_MS : -Infinity;
  for (const [imageId, records] of byId) {
    const found = copies.filter(({ image }) => image.id === imageId);
    const kept = records.find(({ nodeIds }) => nodeIds.length > 0) ?? records[0];
    // A restored swarm makes its own copy, because the original swarm may still run and expire the inherited one.
    const isOwn = found.some(
      ({ host, timeMs }) => host === hostOf(site.writer) && timeMs > sinceMs,
    );
    const reason = isOwn ? "" : await copyImage(kept, site, modules, reporter);
    if (reason === "" || found.length > 0) imageIds.push(imageId);
    // An image that no node has and only a rollback needs is not reported: it cannot be recovered, and services run
    // without it.
    else if (kept.nodeIds.length > 0 || records.some(({ id }) => present.has(id)))
      problems.push(`the image ${shownName(kept)} is not off-site: ${reason}`);
  }
  return { imageIds, problems };
}
