import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { abortable } from "../../../../lib/abort.ts";
import { BoundedMap } from "../../../../lib/bounded-map.ts";
import { configsOf, Documents } from "../../../../contract/api/image-config.ts";
import { layoutOf } from "../../../../contract/api/image-layout.ts";
import { aliasTag, copyTag, isCopyTag, pinnedTo } from "../../../../contract/api/image.ts";
import {
  failedPrecondition,
  isSwarmError,
  SwarmError,
  unavailable,
} from "../../../../lib/errors.ts";
import { make } from "../../../../proto/codec.ts";
import type { BuildImageWork, LoadImageWork, NodeImage } from "../../../../proto/generated.ts";
import type { FindUnneeded, ImageStore, ObtainImage } from "../../node-data.ts";
import { engineCall, engineCallIfFound } from "../engine-client.ts";
import { errorIn, linesOf } from "../engine-report.ts";
import { usesContainerd } from "../storage-paths.ts";
import { BaseImages, COMPARED_MAX, countCommon } from "./base-images.ts";
import { buildImage } from "./build.ts";
import type { Images, ImagesModules } from "./images.ts";

function baseRemoved(): SwarmError {
  return unavailable(
    "an older image with layers of the new one was removed from the node during the transfer: try again",
  );
}

/** Reads the engine's load report. containerd's store keeps an image that it failed to unpack, and only warns. */
function readLoadReport(report: string): Record<"id" | "error", string> {
  const lines = linesOf(report);
  const said = lines.map(({ stream = "" }) => stream).join("");
  return {
    id: /^Loaded image ID: (sha256:[0-9a-f]{64})$/m.exec(said)?.[1] ?? "",
    error: errorIn(lines) || (/^Error unpacking .*/m.exec(said)?.[0] ?? ""),
  };
}

export class EngineImageStore implements ImageStore {
  readonly #images: Images;
  readonly #modules: ImagesModules;
  readonly #dockerHost: string;
  readonly #bases: BaseImages;
  readonly #layers = new BoundedMap<string, readonly string[]>(COMPARED_MAX);

  constructor(images: Images, modules: ImagesModules, dockerHost: string) {
    this.#dockerHost = dockerHost;
    this.#images = images;
    this.#modules = modules;
    this.#bases = new BaseImages(modules);
  }

  async list(reference: string, signal: AbortSignal): Promise<readonly NodeImage[]> {
    const { engine } = this.#modules;
    if (reference === "") return engine.list(signal);
    const found = await engine.find(reference, signal);
    return found ? [found] : [];
  }

  async needed(signal: AbortSignal): Promise<readonly string[]> {
    const all = await this.list("", signal);
    // An image that a registry has is needed only by a service that is pinned to its configuration id.
    const asked = all.map((image) =>
      image.digests.length === 0 ? image : make("NodeImage", { id: image.configId || image.id }),
    );
    try {
      const free = new Set(await this.#images.unneeded(asked, signal));
      return all.filter((_, at) => !free.has(asked[at]?.id ?? "")).map(({ id }) => id);
    } catch (error) {
      // Without the leader, only images that were pulled and never pinned by their id are known to be safe.
      const isPulled = ({ digests, tags }: NodeImage): boolean =>
        digests.length > 0 && !tags.some(isCopyTag);
      if (isSwarmError(error) && all.every(isPulled)) return [];
      throw error;
    }
  }

  async save(id: string, signal: AbortSignal): Promise<Readable> {
    const { engine } = this.#modules;
    return engine.save((await engine.find(id, signal))?.id ?? id, signal);
  }

  async countKnown(
    layers: readonly string[],
    signal: AbortSignal,
    among?: readonly string[],
  ): Promise<number> {
    const { engine } = this.#modules;
    if (usesContainerd(await engine.info(signal)))
      return (await this.#bases.find(layers, signal, among))?.known.length ?? 0;
    let most = 0;
    for (const id of await this.#bases.compared(signal, among)) {
      const own = this.#layers.get(id) ?? (await engine.find(id, signal))?.layers ?? [];
      this.#layers.set(id, own);
      most = Math.max(most, countCommon(layers, own));
    }
    return most;
  }

  async load(
    work: LoadImageWork,
    archive: Readable | null,
    signal: AbortSignal,
    known = 0,
  ): Promise<NodeImage> {
    const { image, name, isPushed, isBuilt } = work;
    const found = archive
      ? await this.#receive(work, archive, known, signal)
      : await this.#modules.engine.find(pinnedTo(name, image?.id ?? ""), signal);
    if (!found) throw new SwarmError("not-found", `image ${image?.id} was removed meanwhile`);
    if (name !== "" && (archive || isPushed || isBuilt)) await this.#name(found, work, signal);
    return found;
  }

  async *build(
    work: BuildImageWork,
    context: Readable,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array | NodeImage> {
    for await (const output of buildImage(work, context, this.#dockerHost, signal))
      if (output instanceof Uint8Array) yield output;
      else yield await this.#built(work.name, output.ids, signal);
  }

  async #built(name: string, ids: readonly string[], signal: AbortSignal): Promise<NodeImage> {
    for (const reference of ids.length > 0 ? ids : [name]) {
      const found = await this.#modules.engine.find(reference, signal);
      if (found) return found;
    }
    throw new SwarmError("not-found", `the new image was removed meanwhile: build ${name} again`);
  }

  usePeers(obtain: ObtainImage, findUnneeded?: FindUnneeded): () => void {
    return this.#images.usePeers(obtain, findUnneeded);
  }

  /** The engine checks the layers against the configuration. This checks the configuration against the expected id. */
  async #receive(
    { image, isPushed }: LoadImageWork,
    archive: Readable,
    known: number,
    signal: AbortSignal,
  ): Promise<NodeImage> {
    const documents = new Documents();
    const { nameless } = await import("../../../../contract/api/image-archive.ts");
    const id =
      known > 0 && usesContainerd(await this.#modules.engine.info(signal))
        ? await this.#loadOnto(image?.layers.slice(0, known) ?? [], archive, documents, signal)
        : await this.#loadArchive(nameless(archive, documents), signal);
    const found = id === "" ? undefined : await this.#modules.engine.find(id, signal);
    const expected = image?.id ?? "";
    const configs = await configsOf(expected, documents.read);
    const allowed = [expected, ...configs.map(({ digest }) => digest)];
    // An image that a user has pushed is recognized by its layers, because the user's engine may have ids of another
    // kind.
    const isUpload = isPushed && !image?.nodeId && found?.layers.join() === image?.layers.join();
    if (found && (isUpload || allowed.includes(found.configId || id))) return found;
    const text = `image ${expected} arrived as ${found?.configId || id || "nothing"}: it is damaged`;
    throw failedPrecondition(text);
  }

  async #name(
    { id, configId, tags }: NodeImage,
    { image, name, isPushed, isBuilt }: LoadImageWork,
    signal: AbortSignal,
  ): Promise<void> {
    const { engine, records, clock } = this.#modules;
    const sentAs = image?.nodeId ? image.id : id;
    const alias = sentAs === id || sentAs === configId ? [] : [aliasTag(name, sentAs)];
    const copies = [copyTag(name, configId || id), ...alias];
    await engine.tag(id, isPushed ? [...copies, name] : copies, clock.now(), signal);
    // An image that already has one of Skep's tags (`NAME:skep-HEX`), but no record, was pushed to be kept. It stays
    // unrecorded, so that only a user removes it.
    const isKept = !records.has(id) && tags.some(isCopyTag);
    if (isKept || (isPushed && !isBuilt)) return records.forget(id);
    for (const copy of copies)
      if (isBuilt) records.built(id, copy, clock.now());
      else records.pulled(id, copy, clock.now());
  }

  /**
   * Loads an archive that may lack the `lowest` layers into containerd's store. Only an older image keeps their blobs
   * until the new one exists, and the engine reports success without them if a container still has them unpacked.
   */
  async #loadOnto(
    lowest: readonly string[],
    archive: Readable,
    documents: Documents,
    signal: AbortSignal,
  ): Promise<string> {
    const { withLayout } = await import("../../../../contract/api/partial-archive.ts");
    const base = await this.#bases.find(lowest, signal);
    if (base?.known.length !== lowest.length) throw baseRemoved();
    let id = "";
    const parts = withLayout(archive, documents, async (image) => {
      if (!(await this.#bases.isIntact(base, signal))) throw baseRemoved();
      const layout = layoutOf(image, base.known);
      id = layout.id;
      return layout;
    });
    // It outlives an aborted caller, because the engine may have the image by then.
    const check = async ({ signal: lasting } = new AbortController()): Promise<void> => {
      if (id === "" || (await this.#bases.isIntact(base, lasting))) return;
      if (await this.#bases.isComplete({ id, manifest: id }, lasting)) return;
      const image = this.#modules.docker.getImage(id);
      await engineCallIfFound(() => image.remove({ force: true }), lasting);
      throw baseRemoved();
    };
    const load = async (): Promise<string> => {
      try {
        return await this.#loadArchive(Readable.from(parts, { objectMode: false }), signal);
      } finally {
        await check();
      }
    };
    return abortable(load(), signal);
  }

  async #loadArchive(body: Readable, signal: AbortSignal): Promise<string> {
    const { docker } = this.#modules;
    const broken = new Promise<never>((_, reject) => body.once("error", reject));
    const options = { quiet: true, abortSignal: signal };
    const report = async (): Promise<string> => text(await docker.loadImage(body, options));
    const said = await engineCall(() => Promise.race([report(), broken]), signal);
    const { id, error } = readLoadReport(said);
    if (error === "") return id;
    if (id !== "") await engineCall(() => docker.getImage(id).remove(), signal);
    throw failedPrecondition(`the engine refused the image: ${error}`);
  }
}
