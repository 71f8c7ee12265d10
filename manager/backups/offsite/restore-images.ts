/** Loads images onto nodes from the off-site repository, when neither a node nor a registry has them. */
import { imagesAmong, type ImageSnapshot } from "../../../contract/offsite/image-snapshots.ts";
import { BoundedMap } from "../../../lib/bounded-map.ts";
import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition, hasReason, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import type { KeptImage, NodeImage } from "../../../proto/generated.ts";
import type { ImageCopies } from "../../images/images.ts";
import { warn, type Reporter } from "../../node-work/client.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { listSnapshots, OFFSITE, requireSite, siteOf, type Site } from "./copies.ts";
import { pinnedReference, presentReferences, shownName } from "./copy-images.ts";

/** How many nodes are tried for one copy, and how long an image may take. */
const TARGETS_MAX = 3;
const IMAGE_LIMIT_MS = 6 * 3_600_000;
/** How long a failure is cached. Failing tasks ask every few seconds, and each start of restic is expensive. */
const RETRY_MS = 60_000;
const FAILURES_MAX = 1_000;

/** Marks an error whose message contains no output of restic, and so may be shown to teams. */
const NO_COPY = "no-offsite-copy";

type Images = Pick<ImageCopies, "list" | "targetNodesFor" | "loadArchive">;

export class ImageRestorer {
  readonly #modules: DataModules;
  readonly #images: Images;
  /** The latest failure, by image ID. The times are from the monotonic clock. */
  readonly #failures = new BoundedMap<string, { error: SwarmError; atMs: number }>(FAILURES_MAX);

  constructor(modules: DataModules, images: Images) {
    this.#modules = modules;
    this.#images = images;
  }

  /** Restores an image that a task needs and no node has. Undefined if the swarm has no repository. */
  async forTask(kept: KeptImage, signal: AbortSignal): Promise<NodeImage | undefined> {
    const { clock } = this.#modules;
    const site = siteOf(this.#modules);
    if (!site) return undefined;
    const failure = this.#failures.get(kept.imageId);
    if (failure && clock.monotonic() < failure.atMs + RETRY_MS) throw failure.error;
    try {
      const copies = imagesAmong(await listSnapshots(site, signal));
      return await this.#restore(kept, site, copies, { signal, report: () => {} });
    } catch (cause) {
      if (signal.aborted || !isSwarmError(cause)) throw cause;
      // A team reads its task's error, and restic's messages name the repository, which only admins may know.
      const why = hasReason(cause, NO_COPY)
        ? cause.message
        : "it could not be loaded from the off-site repository. Next: build and deploy it again, or ask an admin to run swarm doctor";
      const text = `no node that answers has the image ${shownName(kept)}: ${why}`;
      const error = new SwarmError("not-found", text, { cause });
      this.#failures.set(kept.imageId, { error, atMs: clock.monotonic() });
      throw error;
    }
  }

  /**
   * Restores every image that the swarm should keep on its nodes, but that no node has. Throws at the end if a
   * service's current image is missing; a rollback's is a warning.
   */
  async restoreAll(reporter: Reporter): Promise<void> {
    const { store } = this.#modules;
    const { signal } = reporter;
    const site = requireSite(this.#modules);
    const all = [...store.view.keptImage.all()];
    const copies = all.length === 0 ? [] : imagesAmong(await listSnapshots(site, signal));
    const present = presentReferences(store.view);
    const failures: string[] = [];
    for (const kept of all)
      try {
        const { images } = await this.#images.list(pinnedReference(kept), signal);
        const { nodeId } = images[0] ?? (await this.#restore(kept, site, copies, reporter));
        const node = this.#modules.nodes.nameOf(nodeId);
        reporter.report({ step: "image-restored", subject: shownName(kept), node });
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        if (present.has(kept.id)) failures.push(`\n  ${shownName(kept)}: ${error.message}`);
        else warn(reporter, `A rollback lacks its build of ${shownName(kept)}: ${error.message}`);
      }
    if (failures.length > 0)
      throw failedPrecondition(`not all images are back:${failures.join("")}`);
  }

  /** Loads the image onto one node. The image replicator then makes the second copy, and other nodes fetch theirs on demand. */
  async #restore(
    kept: KeptImage,
    { repository }: Site,
    copies: readonly ImageSnapshot[],
    { signal, report }: Reporter,
  ): Promise<NodeImage> {
    const { clock } = this.#modules;
    using limit = deadline(clock, IMAGE_LIMIT_MS, signal);
    let reason = "the off-site repository has no copy of it";
    let failure: SwarmError | undefined;
    for (const copy of copies.filter(({ image }) => image.id === kept.imageId)) {
      const image = make("NodeImage", { ...copy.image, nodeId: OFFSITE });
      const targets = this.#images.targetNodesFor(image);
      reason = `its off-site copy is for ${image.os}/${image.architecture}, which no node is ready to run`;
      for (const { id: nodeId } of targets.slice(0, TARGETS_MAX))
        try {
          return await this.#images.loadArchive(
            { nodeId, reference: kept.id, image },
            (_, inner) => repository.read(copy, inner),
            { signal: limit.signal, report },
          );
        } catch (error) {
          if (signal.aborted || !isSwarmError(error)) throw error;
          failure = failedPrecondition(`its off-site copy could not be loaded: ${error.message}`);
        }
    }
    throw failure ?? failedPrecondition(reason, { details: { reason: NO_COPY } });
  }
}
