import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type Docker from "dockerode";
import type { ImageInspectInfo } from "dockerode";
import { onAbort } from "../../../../lib/abort.ts";
import { BoundedMap } from "../../../../lib/bounded-map.ts";
import { copyTag, isCopyTag, pinnedId, splitTag } from "../../../../lib/docker-api/image.ts";
import { isSwarmError, SwarmError } from "../../../../lib/errors.ts";
import { make } from "../../../../proto/codec.ts";
import type { LoadImageWork, NodeImage } from "../../../../proto/generated.ts";
import type { FindUnneeded, ImageStore, ObtainImage } from "../../node-data.ts";
import { engineCall } from "../engine-client.ts";
import type { Images, ImagesModules } from "./images.ts";

/** Most images whose layers are compared with those of a new one; the newest first. */
const COMPARED_MAX = 500;

function imageOf(found: ImageInspectInfo): NodeImage {
  const { Metadata: metadata } = found as { Metadata?: { LastTagTime?: string } };
  return make("NodeImage", {
    id: found.Id,
    tags: found.RepoTags ?? [],
    digests: found.RepoDigests ?? [],
    sizeBytes: found.Size,
    createdAtMs: Math.max(0, Date.parse(found.Created) || 0),
    taggedAtMs: Math.max(0, Date.parse(metadata?.LastTagTime ?? "") || 0),
    os: found.Os,
    architecture: found.Architecture,
    layers: found.RootFS.Layers ?? [],
  });
}

/** The id in the engine's report on a load. Throws the error that it contains. */
function loadedId(report: string): string {
  const lines = report.split("\n").filter((line) => line.trim() !== "");
  const parts = lines.map((line) => JSON.parse(line) as { stream?: string; error?: string });
  const error = parts.find((part) => part.error)?.error;
  if (error) throw new SwarmError("failed-precondition", `the engine refused the image: ${error}`);
  return /sha256:[0-9a-f]{64}/.exec(parts.at(-1)?.stream ?? "")?.[0] ?? "";
}

/** The images of the local engine, for other nodes. */
export class EngineImageStore implements ImageStore {
  readonly #images: Images;
  readonly #modules: ImagesModules;
  readonly #layers = new BoundedMap<string, readonly string[]>(COMPARED_MAX);

  constructor(images: Images, modules: ImagesModules) {
    this.#images = images;
    this.#modules = modules;
  }

  async list(reference: string, signal: AbortSignal): Promise<readonly NodeImage[]> {
    if (reference !== "") {
      const id = pinnedId(reference);
      const found = (await this.#find(reference, signal)) ?? (id && (await this.#find(id, signal)));
      return found ? [found] : [];
    }
    const all = await engineCall(() => this.#modules.docker.listImages(), signal);
    const named = (names: readonly string[] | null | undefined): readonly string[] =>
      (names ?? []).filter((name) => !name.startsWith("<none>"));
    return all.map(({ Id: id, RepoTags, RepoDigests, Size: sizeBytes, Created }) => {
      const names = { tags: named(RepoTags), digests: named(RepoDigests) };
      return make("NodeImage", { id, ...names, sizeBytes, createdAtMs: Created * 1000 });
    });
  }

  async save(id: string, signal: AbortSignal): Promise<Readable> {
    const archive = (await engineCall(() => this.#docker.getImage(id).get(), signal)) as Readable;
    const release = onAbort(signal, () => archive.destroy());
    return archive.once("close", release);
  }

  async countKnown(layers: readonly string[], signal: AbortSignal): Promise<number> {
    const { DriverStatus: status } = (await engineCall(() => this.#docker.info(), signal)) as {
      readonly DriverStatus?: readonly (readonly string[])[] | null;
    };
    // With containerd's image store, an archive must be complete.
    if (status?.some(([, value]) => value?.startsWith("io.containerd.snapshotter"))) return 0;
    let most = 0;
    for (const { id } of (await this.list("", signal)).slice(0, COMPARED_MAX)) {
      const own = this.#layers.get(id) ?? (await this.#find(id, signal))?.layers ?? [];
      this.#layers.set(id, own);
      const differs = layers.findIndex((layer, at) => layer !== own[at]);
      most = Math.max(most, differs < 0 ? layers.length : differs);
    }
    return most;
  }

  async load(
    { image, name, isPushed, isBuilt }: LoadImageWork,
    archive: Readable | null,
    signal: AbortSignal,
  ): Promise<NodeImage> {
    const id = archive ? await this.#loadArchive(archive, signal) : (image?.id ?? "");
    const found = id === "" ? undefined : await this.#find(id, signal);
    // The engine has checked the layers against the id. One with another kind of image store gives the user's image
    // another id.
    const isSame = id === image?.id || (isPushed && found?.layers.join() === image?.layers.join());
    if (!found || !isSame)
      throw new SwarmError(
        "failed-precondition",
        `image ${image?.id} arrived as ${id || "nothing"}: it is damaged, or the two engines have different image stores`,
      );
    if (name === "" || (!archive && !isPushed)) return found;
    const copy = copyTag(name, id);
    for (const [repo, tag] of (isPushed ? [copy, name] : [copy]).map(splitTag))
      await engineCall(() => this.#docker.getImage(id).tag({ repo, tag }), signal);
    const { records, clock } = this.#modules;
    // A copy that was here without a record was pushed to stay, and a build does not change that.
    const isKept = !records.has(id) && found.tags.some(isCopyTag);
    if (!isPushed) records.pulled(id, copy, clock.now());
    else if (isBuilt && !isKept) records.built(id, copy, clock.now());
    else records.forget(id);
    return found;
  }

  usePeers(obtain: ObtainImage, findUnneeded?: FindUnneeded): () => void {
    return this.#images.usePeers(obtain, findUnneeded);
  }

  get #docker(): Docker {
    return this.#modules.docker;
  }

  async #loadArchive(archive: Readable, signal: AbortSignal): Promise<string> {
    const { nameless } = await import("../../../../lib/docker-api/image-archive.ts");
    const body = nameless(archive);
    const broken = new Promise<never>((_, reject) => body.once("error", reject));
    const options = { quiet: true, abortSignal: signal };
    const report = async (): Promise<string> => text(await this.#docker.loadImage(body, options));
    return loadedId(await engineCall(() => Promise.race([report(), broken]), signal));
  }

  async #find(reference: string, signal: AbortSignal): Promise<NodeImage | undefined> {
    try {
      return imageOf(await engineCall(() => this.#docker.getImage(reference).inspect(), signal));
    } catch (error) {
      if (isSwarmError(error, "not-found")) return undefined;
      throw error;
    }
  }
}
