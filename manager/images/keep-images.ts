/** Keeps each image that a service or its rollback needs, and that no registry has, on two nodes. */
import { deadline } from "../../lib/deadline.ts";
import { isCopyTag, listedName, pinnedId } from "../../contract/api/image.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import { NodeRole, type KeptImage, type Node, type NodeImage } from "../../proto/generated.ts";
import { runController, type Controller } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreView } from "../store/tables.ts";
import { copiesOf, keptFor, lastTagged, sourcesOf } from "./image-sources.ts";
import type { ImageCopies } from "./images.ts";
import { engineNodes, listImages } from "./list-images.ts";
import {
  COPIES_KEPT,
  holdersOf,
  isFromRegistry,
  taggedAtMsOf,
  targetsFor,
  type Found,
} from "./keep-plan.ts";
import type { WithNodes } from "../node-work/node-calls.ts";
import { imagesOf } from "../../model/containers.ts";

/** The interval between rounds, between checks of a replicated image, and between checks of other images that may change. */
const ROUND_MS = 3_000;
const KEPT_PERIOD_MS = 15_000;
const OTHER_PERIOD_MS = 600_000;
/** Maximum number of images examined in one round. */
const EXAMINED_MAX = 50;
/** Maximum concurrent copies, nodes tried per copy, the timeout of each, and the pause after a failure. */
const COPYING_MAX = 2;
const TARGETS_MAX = 3;
const COPY_LIMIT_MS = 3_600_000;
const RETRY_MS = 300_000;
const TAG_LIMIT_MS = 10_000;
const ERROR_CHARS_MAX = 500;

type ReplicatorModules = WithNodes & { readonly images: Pick<ImageCopies, "keepOn" | "tagOwn"> };

/** The images of all services and of their rollbacks, each with a service that names it. */
function referencesIn(view: StoreView): ReadonlyMap<string, string> {
  const references = new Map<string, string>();
  for (const { id, spec, previousSpec } of view.service.all())
    for (const task of [spec?.task, previousSpec?.task])
      for (const image of imagesOf(task)) references.set(image, id);
  return references;
}

/** Some nodes on which the service runs the image. */
function runnersOf(view: StoreView, serviceId: string, reference: string): readonly string[] {
  const ids = new Set<string>();
  for (const { spec, nodeId } of view.task.by("service", serviceId)) {
    if (nodeId && imagesOf(spec).includes(reference)) ids.add(nodeId);
    if (ids.size === COPIES_KEPT) break;
  }
  return [...ids];
}

/** Runs while this manager leads. It writes to the store only when the holders of an image change. */
export class ImageReplicator {
  readonly #modules: ReplicatorModules;
  /** By reference: when it was examined, monotonic, and how long after that it is due again. */
  readonly #visits = new Map<string, { readonly atMs: number; readonly waitMs: number }>();
  /** By reference: the last copy that failed. */
  readonly #failures = new Map<string, { readonly error: string; readonly atMs: number }>();
  readonly #copying = new Set<string>();
  readonly #isolation: Isolation;

  constructor(modules: ReplicatorModules) {
    this.#modules = modules;
    this.#isolation = new Isolation({ loop: "keptImages", kind: "image" }, modules);
  }

  run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const scope = new Scope(signal);
    let roundAtMs = clock.monotonic() + ROUND_MS;
    const controller: Controller = {
      kinds: ["service"],
      isolation: this.#isolation,
      // A service's new image is examined at once: until it has Skep's own tag, the next build may take its only name
      // and delete it.
      mark: (event) => {
        const task = event.kind === "service" ? event.object.spec?.task : undefined;
        if (imagesOf(task).some((image) => !this.#visits.has(image))) roundAtMs = 0;
      },
      act: async () => {
        if (clock.monotonic() >= roundAtMs) {
          roundAtMs = clock.monotonic() + ROUND_MS;
          await this.#round(scope);
        }
        return roundAtMs - clock.monotonic();
      },
    };
    scope.run((inner) => runController(controller, this.#modules, inner));
    return scope.join();
  }

  async #round(scope: Scope): Promise<void> {
    const { store, clock } = this.#modules;
    const references = referencesIn(store.view);
    for (const known of [this.#visits, this.#failures])
      for (const reference of known.keys()) if (!references.has(reference)) known.delete(reference);
    const unneeded = [...store.view.keptImage.all()].filter(({ id }) => !references.has(id));
    for (const { id } of unneeded) await this.#record(id, undefined, scope.signal);
    const dueMs = ([reference]: readonly [string, string]): number => {
      const { atMs = 0, waitMs = 0 } = this.#visits.get(reference) ?? {};
      return atMs + waitMs;
    };
    const due = [...references].filter((one) => dueMs(one) <= clock.monotonic());
    for (const [reference, serviceId] of due
      .toSorted((a, b) => dueMs(a) - dueMs(b))
      .slice(0, EXAMINED_MAX)) {
      let waitMs = 0;
      try {
        waitMs = await this.#examine(reference, serviceId, scope);
        this.#isolation.passed(reference);
      } catch (error) {
        scope.signal.throwIfAborted();
        this.#isolation.setAside(reference, error);
      }
      this.#visits.set(reference, { atMs: clock.monotonic(), waitMs });
    }
  }

  /**
   * Finds the nodes that have the image, records them, and starts a copy if they are too few. Returns the time until
   * the image is due again.
   */
  async #examine(reference: string, serviceId: string, scope: Scope): Promise<number> {
    const { store } = this.#modules;
    const { signal } = scope;
    const kept = store.view.keptImage.get(reference);
    const likely = kept?.nodeIds ?? runnersOf(store.view, serviceId, reference);
    const found = await this.#find(reference, likely, signal);
    if (isFromRegistry(reference, found)) {
      await this.#record(reference, undefined, signal);
      return pinnedId(reference) === undefined ? OTHER_PERIOD_MS : Infinity;
    }
    const { images } = found;
    const newest = lastTagged(images);
    // No node has the image. A pull or build may be in progress, or its node may be coming back, so look again with a
    // growing delay.
    if (!kept && !newest)
      return Math.min(OTHER_PERIOD_MS, 2 * (this.#visits.get(reference)?.waitMs ?? ROUND_MS));
    const targets =
      newest && images.length < COPIES_KEPT
        ? targetsFor(newest, engineNodes(store.view), found)
        : [];
    if (targets.length === 0) this.#failures.delete(reference);
    const error = this.#failures.get(reference)?.error ?? "";
    const isKnown = images.some(({ id }) => id === kept?.imageId) && images.length >= COPIES_KEPT;
    const imageId = (isKnown ? undefined : newest?.id) ?? kept?.imageId ?? "";
    const records = [kept, keptFor(reference, store.view.keptImage.all())];
    const taggedAtMs = taggedAtMsOf(reference, imageId, found, records);
    const nodeIds = holdersOf(kept, found);
    if (pinnedId(reference) !== undefined) await this.#tag(reference, images, signal);
    await this.#record(reference, { imageId, nodeIds, error, taggedAtMs }, signal);
    this.#startCopy(reference, images, targets, scope);
    return KEPT_PERIOD_MS;
  }

  /** Asks the `likely` nodes, and all others unless that is enough. */
  async #find(reference: string, likely: readonly string[], signal: AbortSignal): Promise<Found> {
    const { store } = this.#modules;
    const kept = keptFor(reference, store.view.keptImage.all());
    const ask = async (nodes: readonly Node[]): Promise<Found> => {
      const named = await listImages(this.#modules, reference, nodes, signal);
      if (!kept || named.images.length >= COPIES_KEPT) return named;
      const done = new Set([...named.images, ...named.skippedNodes].map(({ nodeId }) => nodeId));
      const rest = nodes.filter(({ id }) => !done.has(id));
      const copies = await listImages(this.#modules, copiesOf(kept), rest, signal);
      // After a new build, the replicated copies are of the old image.
      const isOutdated = named.images.some(({ id }) => id !== kept.imageId) && !pinnedId(reference);
      return isOutdated ? named : joined(named, copies);
    };
    const first = await ask(likely.flatMap((id) => store.view.node.get(id) ?? []));
    if (first.images.length >= COPIES_KEPT || isFromRegistry(reference, first)) return first;
    return joined(
      first,
      await ask(engineNodes(store.view).filter(({ id }) => !likely.includes(id))),
    );
  }

  /**
   * Gives the originals of a pinned image the tag of replicated images (`NAME:skep-HEX`); otherwise a build or a prune
   * at the engine deletes them.
   */
  async #tag(reference: string, images: readonly NodeImage[], signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const name = listedName(reference);
    for (const image of images.filter(({ tags }) => name !== "" && !tags.some(isCopyTag))) {
      using limit = deadline(clock, TAG_LIMIT_MS, signal);
      await this.#modules.images.tagOwn(reference, image, limit.signal).catch((error: unknown) => {
        if (signal.aborted || !isSwarmError(error)) throw error;
        log.warn({ err: error, image: reference }, "an image could not be tagged");
      });
    }
  }

  /** Copies run concurrently with the rounds, which pick up their results. */
  #startCopy(
    reference: string,
    images: readonly NodeImage[],
    targets: readonly Node[],
    scope: Scope,
  ): void {
    const failedAtMs = this.#failures.get(reference)?.atMs ?? -Infinity;
    const isPaused = this.#modules.clock.monotonic() < failedAtMs + RETRY_MS;
    const isBusy = this.#copying.has(reference) || this.#copying.size >= COPYING_MAX;
    if (isPaused || isBusy || targets.length === 0) return;
    this.#copying.add(reference);
    scope.run((signal) =>
      this.#copyToOne(reference, images, targets, signal).finally(() =>
        this.#copying.delete(reference),
      ),
    );
  }

  async #copyToOne(
    reference: string,
    images: readonly NodeImage[],
    targets: readonly Node[],
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, log } = this.#modules;
    const isTrusted = (nodeId: string): boolean =>
      store.view.node.get(nodeId)?.role === NodeRole.MANAGER;
    const trusted = sourcesOf(reference, images, isTrusted);
    const sources = trusted.length > 0 ? trusted : images;
    let error = "";
    for (const { id: nodeId } of targets.slice(0, TARGETS_MAX)) {
      using limit = deadline(clock, COPY_LIMIT_MS, signal);
      try {
        await this.#modules.images.keepOn(nodeId, reference, sources, limit.signal);
        error = "";
        break;
      } catch (cause) {
        if (signal.aborted || !isSwarmError(cause)) throw cause;
        log.warn({ nodeId, image: reference, reason: cause.message }, "an image could not be kept");
        error = cause.message.slice(0, ERROR_CHARS_MAX);
      }
    }
    if (error === "") this.#failures.delete(reference);
    else this.#failures.set(reference, { error, atMs: clock.monotonic() });
    this.#visits.delete(reference);
  }

  /** Without `facts`, the record is removed. */
  async #record(
    id: string,
    facts: Omit<KeptImage, "id" | "meta"> | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, log } = this.#modules;
    const textOf = (one: typeof facts): string =>
      [one?.imageId, one?.nodeIds, one?.error, one?.taggedAtMs].join();
    if (textOf(store.view.keptImage.get(id)) === textOf(facts)) return;
    await store
      .update((tx) => {
        const kept = tx.view.keptImage.get(id);
        if (facts && kept) tx.update("keptImage", { ...kept, ...facts });
        else if (facts) tx.create("keptImage", make("KeptImage", { id, ...facts }));
        else if (kept) tx.remove("keptImage", kept);
      }, signal)
      .catch((error: unknown) => {
        // Ignore a write that is refused for lack of space, so that images are copied even while the leader's disk is
        // full.
        if (!isSwarmError(error, "exhausted")) throw error;
        log.debug({ err: error }, "the holders of an image could not be recorded");
      });
  }
}

function joined(a: Found, b: Found): Found {
  return {
    images: [...a.images, ...b.images],
    skippedNodes: [...a.skippedNodes, ...b.skippedNodes],
  };
}
