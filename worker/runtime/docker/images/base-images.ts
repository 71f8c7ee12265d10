/** Finds the image in containerd's store whose blobs can serve as the lowest layers of a new one. */
import { configsOf } from "../../../../contract/api/image-config.ts";
import type { KnownLayer } from "../../../../contract/api/image-layout.ts";
import { engineCallIfFound } from "../engine-client.ts";
import { blobIn, filesIn } from "./content-files.ts";
import type { ImagesModules } from "./images.ts";

/** Maximum number of images, newest first, whose layers are compared with those of a new image. */
export const COMPARED_MAX = 500;

/** One platform of an image: the engine's id, and the digest of the platform's manifest. */
interface Variant {
  readonly id: string;
  readonly manifest: string;
}

interface Base extends Variant {
  readonly known: readonly KnownLayer[];
  readonly dirs: readonly string[];
}

interface Inspected {
  /** Since Engine 28. */
  readonly Manifests?: readonly { readonly ID: string; readonly Available: boolean }[] | null;
}

/** How many of their lowest layers two images have in common. */
export function countCommon(layers: readonly string[], others: readonly string[]): number {
  const differs = layers.findIndex((layer, at) => layer !== others[at]);
  return differs < 0 ? layers.length : differs;
}

/** `layers` up to the first without its blob. A pull does not fetch the blob of a layer that is unpacked already. */
async function storedOf(
  layers: readonly string[],
  blobs: readonly string[],
  dirs: readonly string[],
): Promise<readonly KnownLayer[]> {
  const known: KnownLayer[] = [];
  for (const [at, layer] of layers.entries()) {
    const blob = blobs[at] && (await blobIn(dirs, blobs[at]));
    if (!blob) break;
    known.push({ layer, blob });
  }
  return known;
}

export class BaseImages {
  readonly #modules: Pick<ImagesModules, "docker" | "engine">;

  constructor(modules: Pick<ImagesModules, "docker" | "engine">) {
    this.#modules = modules;
  }

  /** The ids of the images whose layers are compared with those of a new one. */
  async compared(signal: AbortSignal, among?: readonly string[]): Promise<readonly string[]> {
    const all = (await this.#modules.engine.list(signal)).map(({ id }) => id);
    const allowed = new Set(among ?? all);
    return all.filter((id) => allowed.has(id)).slice(0, COMPARED_MAX);
  }

  /** The image that has most of the lowest `layers`, if any has one. */
  async find(
    layers: readonly string[],
    signal: AbortSignal,
    among?: readonly string[],
  ): Promise<Base | undefined> {
    const { engine } = this.#modules;
    const dirs = engine.contentDirs(await engine.info(signal));
    let best: Base | undefined;
    for (const id of await this.compared(signal, among))
      for (const { layers: own, manifest } of await configsOf(id, filesIn(dirs))) {
        const most = best?.known.length ?? 0;
        const common = layers.slice(0, countCommon(layers, own.split(",")));
        if (!manifest || common.length <= most) continue;
        const known = await storedOf(common, manifest.blobs, dirs);
        const base = { id, manifest: manifest.digest, known, dirs };
        // A file may also belong to another of containerd's namespaces, which the engine cannot use.
        if (known.length <= most || (await this.isComplete(base, signal)) === false) continue;
        if (known.length === layers.length) return base;
        best = base;
      }
    return best;
  }

  /** Whether the image and its known blobs are still there. */
  async isIntact(base: Base, signal: AbortSignal): Promise<boolean> {
    for (const { blob } of base.known) if (!(await blobIn(base.dirs, blob.digest))) return false;
    return (await this.isComplete(base, signal)) !== false;
  }

  /** Whether the engine has an image with all its blobs; undefined if it has the image and does not tell more. */
  async isComplete({ id, manifest }: Variant, signal: AbortSignal): Promise<boolean | undefined> {
    const image = this.#modules.docker.getImage(id);
    const inspect = (): Promise<Inspected> =>
      image.inspect({ manifests: true }) as Promise<Inspected>;
    const found = await engineCallIfFound(inspect, signal);
    return found ? found.Manifests?.find(({ ID }) => ID === manifest)?.Available : false;
  }
}
