import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../../../lib/errors.ts";
import type { Logger } from "../../../../lib/log.ts";
import { replaceFileSync } from "../../../../lib/durable-file.ts";
import { readJsonSync } from "../../../../lib/stored-json.ts";

/** An image that this node has pulled or fetched for a task, or got from a build. */
export interface PulledImage {
  /** The engine's id, `sha256:…`. */
  readonly id: string;
  /** The references by which it was pulled. */
  readonly references: readonly string[];
  /** When a task last needed it, milliseconds since the epoch. */
  readonly usedAtMs: number;
  /** Whether `stack deploy --build` has sent it. @default false */
  readonly isBuilt?: boolean;
}

/**
 * Records that this node has tagged an image. An engine has one tag time for all tags of an image; a time up to
 * `untilMs` comes from this node's tag, not from a user's.
 */
export interface OwnTag {
  readonly id: string;
  readonly untilMs: number;
  /** The tag time before that. */
  readonly taggedAtMs: number;
}

/** The content of the file. An absent list is empty. */
interface Stored {
  readonly images?: readonly PulledImage[];
  readonly built?: readonly PulledImage[];
  readonly ownTags?: readonly OwnTag[];
}

/** Maximum images recorded. Beyond that, the least recently used one is forgotten and never removed automatically. */
const IMAGES_MAX = 1_000;

/**
 * Records in a file which images were pulled or built for tasks of this node: only these are ever removed. If the file is
 * lost, or swarmd ends between a pull and its record, the image is kept, which is the safe choice.
 */
export class ImageRecords {
  readonly #file: string;
  readonly #log: Logger;
  readonly #images: Map<string, PulledImage>;
  #ownTags: readonly OwnTag[];

  constructor(file: string, log: Logger) {
    this.#file = file;
    this.#log = log;
    const { images = [], ownTags = [] } = load(file, log);
    this.#images = new Map(images.map((image) => [image.id, image]));
    this.#ownTags = ownTags;
  }

  get(id: string): PulledImage | undefined {
    return this.#images.get(id);
  }

  all(): readonly PulledImage[] {
    return [...this.#images.values()];
  }

  has(id: string): boolean {
    return this.#images.has(id);
  }

  /** Records, also on disk, that the image was pulled as `reference`. */
  pulled(id: string, reference: string, nowMs: number): void {
    this.#add({ ...this.#images.get(id), id, references: [], usedAtMs: nowMs }, reference);
  }

  /** Records, also on disk, that a build has sent the image, which has the tag `reference`. */
  built(id: string, reference: string, nowMs: number): void {
    this.#add({ id, references: [], usedAtMs: nowMs, isBuilt: true }, reference);
  }

  #add(image: PulledImage, reference: string): void {
    const { id } = image;
    const references = new Set(this.#images.get(id)?.references).add(reference);
    // A reference names one image only: remove it from all others.
    for (const other of this.#images.values()) {
      if (other.id === id || !other.references.includes(reference)) continue;
      const left = other.references.filter((one) => one !== reference);
      this.#images.set(other.id, { ...other, references: left });
    }
    this.#images.set(id, { ...image, references: [...references] });
    this.#bound();
    this.save();
  }

  /** Records, also on disk, that this node tags an image. */
  tagged(tag: OwnTag): void {
    this.#ownTags = [tag, ...this.#ownTags.filter(({ id }) => id !== tag.id)].slice(0, IMAGES_MAX);
    this.save();
  }

  /** When a user last tagged the image, given the engine's tag time. */
  taggedAtMs(id: string, engineMs: number): number {
    const own = this.#ownTags.find((tag) => tag.id === id && engineMs <= tag.untilMs);
    return own?.taggedAtMs ?? engineMs;
  }

  /** Records that a task needs the image now. Does nothing for an image that was not pulled here. */
  used(id: string, nowMs: number): void {
    const known = this.#images.get(id);
    if (known) this.#images.set(id, { ...known, usedAtMs: Math.max(known.usedAtMs, nowMs) });
  }

  /** Corrects all last-use times after a clock jump. */
  retime(correct: (usedAtMs: number) => number): void {
    for (const image of this.all())
      this.#images.set(image.id, { ...image, usedAtMs: correct(image.usedAtMs) });
  }

  /** Forgets an image that is gone or now has another owner. */
  forget(id: string): void {
    this.#images.delete(id);
  }

  /** Writes the file. If that fails, the error is logged and the task goes on. */
  save(): void {
    try {
      mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
      const images = this.all().filter(({ isBuilt }) => !isBuilt);
      const built = this.all().filter(({ isBuilt }) => isBuilt);
      replaceFileSync(this.#file, JSON.stringify({ images, built, ownTags: this.#ownTags }));
    } catch (error) {
      this.#log.warn({ err: error }, "the list of pulled images could not be written");
    }
  }

  #bound(): void {
    while (this.#images.size > IMAGES_MAX) {
      const [oldest] = this.all().toSorted((a, b) => a.usedAtMs - b.usedAtMs);
      this.#images.delete(oldest?.id ?? "");
    }
  }
}

function load(file: string, log: Logger): Omit<Stored, "built"> {
  try {
    const stored = readJsonSync<Stored>(file, { advice: "It starts over" });
    if (!stored) return {};
    return {
      images: [...(stored.images ?? []), ...(stored.built ?? [])],
      ownTags: [...(stored.ownTags ?? [])],
    };
  } catch (error) {
    log.warn(
      { file, reason: messageOf(error) },
      "the list of pulled images is unreadable and starts over",
    );
    return {};
  }
}
