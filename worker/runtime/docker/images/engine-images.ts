/**
 * The images of the local engine, by either of their ids. The classic store names an image by the digest of its
 * configuration. containerd's store names it by that of its manifest or index, which differs between engines and between
 * equal builds, and its API does not show the configuration's (docs/decisions/0028-image-identity.md).
 */
import type { Readable } from "node:stream";
import type Docker from "dockerode";
import type { ImageInspectInfo } from "dockerode";
import { abortable, onAbort } from "../../../../lib/abort.ts";
import { BoundedMap } from "../../../../lib/bounded-map.ts";
import { configsOf, type ReadBlob } from "../../../../contract/api/image-config.ts";
import {
  aliasTag,
  copyTag,
  isCopyTag,
  nameIn,
  pinnedId,
  splitTag,
} from "../../../../contract/api/image.ts";
import { Limit } from "../../../../lib/limit.ts";
import { make } from "../../../../proto/codec.ts";
import type { NodeImage } from "../../../../proto/generated.ts";
import { engineCall, engineCallIfFound } from "../engine-client.ts";
import { contentDirs, usesContainerd, type StorageInfo } from "../storage-paths.ts";
import { filesIn } from "./content-files.ts";
import type { ImageRecords } from "./image-records.ts";

const IDS_MAX = 5_000;
/** How long after a request that was interrupted the engine may still add the tag. */
const TAG_DELAY_MAX_MS = 60_000;

/** The fields shared by the image list and image inspection. */
interface Named {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null | undefined;
  readonly RepoDigests?: readonly string[] | null | undefined;
  /** Since Engine 29.2. */
  readonly Identity?: { readonly Pull?: readonly unknown[] | null } | null;
}

type Inspected = ImageInspectInfo & { readonly Metadata?: { readonly LastTagTime?: string } };

export interface EngineImagesModules {
  readonly docker: Docker;
  readonly records: ImageRecords;
  /** @default containerd's usual directories */
  readonly contentDirs?: typeof contentDirs;
}

const timeOf = (text = ""): number => Math.max(0, Date.parse(text) || 0);

/** The classic store has no tag time for an image from `docker load`. */
const tagTimeOf = (image: Inspected | undefined): number =>
  timeOf(image?.Metadata?.LastTagTime) || timeOf(image?.Created);

/** Finds, lists, tags and saves images, and remembers which ids belong together. */
export class EngineImages {
  readonly #modules: EngineImagesModules;
  /** Keyed by the engine's id, and the reverse map. */
  readonly #configIds = new BoundedMap<string, string>(IDS_MAX);
  readonly #engineIds = new BoundedMap<string, string>(IDS_MAX);
  /** Archives that are being read, by the engine's id. */
  readonly #scans = new Map<string, Promise<string>>();
  readonly #tagging = new Limit(1);

  constructor(modules: EngineImagesModules) {
    this.#modules = modules;
  }

  info(signal: AbortSignal): Promise<StorageInfo> {
    return engineCall(() => this.#modules.docker.info() as Promise<StorageInfo>, signal);
  }

  /**
   * All images, without platforms and layers. `configId` is empty if it is not cached and containerd's files cannot be
   * read, since finding it would then take a `docker save` of the image.
   */
  async list(signal: AbortSignal): Promise<readonly NodeImage[]> {
    const all = await engineCall(() => this.#modules.docker.listImages(), signal);
    const info = await this.info(signal);
    const read = filesIn(this.contentDirs(info));
    const images: NodeImage[] = [];
    for (const one of all) {
      const configId = usesContainerd(info) ? await this.#configId(one.Id, read, signal) : one.Id;
      const facts = { sizeBytes: one.Size, createdAtMs: Math.max(0, one.Created * 1000) };
      images.push({ ...this.#described(one, configId), ...facts });
    }
    return images;
  }

  /** The local image that a name, a registry digest or either id refers to. */
  async find(reference: string, signal: AbortSignal): Promise<NodeImage | undefined> {
    const found = await this.#look(reference, signal);
    const pinned = pinnedId(reference);
    if (found || pinned === undefined) return found;
    const name = nameIn(reference);
    const likely = [this.#engineIds.get(pinned), pinned, name && copyTag(name, pinned), name];
    for (const one of likely) {
      const image = one && one !== reference ? await this.#look(one, signal) : undefined;
      if (image?.id === pinned || image?.configId === pinned) return image;
    }
    const copy = name === "" ? undefined : await this.#look(aliasTag(name, pinned), signal);
    if (copy || !usesContainerd(await this.info(signal))) return copy;
    const unnamed = (await this.list(signal)).find(({ configId }) => configId === pinned);
    return unnamed && this.#look(unnamed.id, signal);
  }

  async save(id: string, signal: AbortSignal): Promise<Readable> {
    const image = this.#modules.docker.getImage(id);
    const archive = (await engineCall(() => image.get(), signal)) as Readable;
    const release = onAbort(signal, () => archive.destroy());
    return archive.once("close", release);
  }

  /**
   * Adds tags. The tags that Skep gives to images that it copies between nodes (`NAME:skep-HEX`) leave `taggedAtMs`
   * unchanged: otherwise an old build would look like the newest of its name.
   */
  tag(id: string, names: readonly string[], nowMs: number, signal: AbortSignal): Promise<void> {
    const { docker, records } = this.#modules;
    return this.#tagging.run(async () => {
      const before = await this.#inspect(id, signal);
      const taggedAtMs = records.taggedAtMs(id, tagTimeOf(before));
      records.tagged({ id, taggedAtMs, untilMs: nowMs + TAG_DELAY_MAX_MS });
      for (const [repo, tag] of names.map(splitTag))
        await engineCall(() => docker.getImage(id).tag({ repo, tag }), signal);
      const after = await this.#inspect(id, signal);
      const added = (after?.RepoTags ?? []).filter((name) => !before?.RepoTags?.includes(name));
      const isOwn = [...names, ...added].every(isCopyTag);
      records.tagged({ id, taggedAtMs, untilMs: isOwn ? tagTimeOf(after) : 0 });
    }, signal);
  }

  /** Where containerd may keep the blobs; nowhere for the classic store. */
  contentDirs(info: StorageInfo): readonly string[] {
    return usesContainerd(info) ? (this.#modules.contentDirs ?? contentDirs)(info) : [];
  }

  async #inspect(reference: string, signal: AbortSignal): Promise<Inspected | undefined> {
    return engineCallIfFound(() => this.#modules.docker.getImage(reference).inspect(), signal);
  }

  /** The image that the engine itself finds by `reference`. */
  async #look(reference: string, signal: AbortSignal): Promise<NodeImage | undefined> {
    const found = await this.#inspect(reference, signal);
    if (!found) return undefined;
    const configId = this.#configIds.get(found.Id) ?? (await this.#identify(found.Id, signal));
    return {
      ...this.#described(found, configId),
      sizeBytes: found.Size,
      createdAtMs: timeOf(found.Created),
      taggedAtMs: this.#modules.records.taggedAtMs(found.Id, tagTimeOf(found)),
      os: found.Os,
      architecture: found.Architecture,
      layers: found.RootFS.Layers ?? [],
    };
  }

  async #identify(id: string, signal: AbortSignal): Promise<string> {
    const info = await this.info(signal);
    if (!usesContainerd(info)) return this.#remember(id, id);
    const configId = await this.#configId(id, filesIn(this.contentDirs(info)), signal);
    return configId || abortable(this.#scan(id), signal);
  }

  /** Fallback without access to containerd's files. It outlives an aborted caller, so the next gets the result. */
  #scan(id: string): Promise<string> {
    const read = async ({ signal } = new AbortController()): Promise<string> => {
      const { documentsIn } = await import("../../../../contract/api/image-archive.ts");
      const documents = await engineCall(
        async () => documentsIn(await this.save(id, signal)),
        signal,
      );
      return this.#remember(id, await this.#configId(id, documents.read, signal));
    };
    const scan = this.#scans.get(id) ?? read().finally(() => this.#scans.delete(id));
    this.#scans.set(id, scan);
    return scan;
  }

  /** Empty if `read` cannot provide it. For a multi-platform image, uses the platform that the engine would run. */
  async #configId(id: string, read: ReadBlob, signal: AbortSignal): Promise<string> {
    const known = this.#configIds.get(id);
    if (known !== undefined) return known;
    const configs = await configsOf(id, read);
    const own = configs.length > 1 ? await this.#inspect(id, signal) : undefined;
    const config = configs.find(
      ({ architecture, layers }) =>
        !own || (architecture === own.Architecture && layers === (own.RootFS.Layers ?? []).join()),
    );
    return config ? this.#remember(id, config.digest) : "";
  }

  #remember(id: string, configId: string): string {
    this.#configIds.set(id, configId);
    this.#engineIds.set(configId, id);
    return configId;
  }

  /** containerd's store lists images pulled by digest as tags, and invents a digest for every tag. */
  #described({ Id: id, RepoTags, RepoDigests, Identity }: Named, configId: string): NodeImage {
    const given = (names: Named["RepoTags"]): readonly string[] =>
      (names ?? []).filter((name) => !name.startsWith("<none>"));
    const tags = given(RepoTags).filter((name) => !name.includes("@"));
    const digests = given(RepoDigests);
    if (configId === id) return make("NodeImage", { id, tags, digests });
    const isPulled =
      given(RepoTags).length > tags.length ||
      Boolean(Identity?.Pull?.length) ||
      this.#modules.records.get(id)?.references.some((name) => !isCopyTag(name));
    return make("NodeImage", { id, configId, tags, digests: isPulled ? digests : [] });
  }
}
