import { readFile, rm } from "node:fs/promises";
import { replaceFile } from "../../lib/durable-file.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { sha256Hex } from "../../lib/sha256.ts";
import { codec } from "../../proto/codec.ts";
import type { NetworkMapMessage } from "../../proto/generated.ts";

/** Incremented when earlier versions can no longer read the file. */
const FORMAT = 1;
/** First line of the file: its format and the SHA-256 hash of the rest. */
const HEADER = /^skep network maps (\d+) ([0-9a-f]{64})\n/;
const HEADER_BYTES_MAX = 128;

/** The node's saved network maps, for a restart without a reachable manager. */
export interface SavedMaps {
  /** The maps that were saved last; undefined if there are none or they cannot be used. */
  load(): Promise<NetworkMapMessage | undefined>;
  save(maps: NetworkMapMessage): Promise<void>;
  remove(): Promise<void>;
}

/** Stores the maps in one private file, which is replaced as a whole. */
export class MapsFile implements SavedMaps {
  readonly #path: string;
  readonly #log: Logger;

  constructor(path: string, log: Logger) {
    this.#path = path;
    this.#log = log;
  }

  async load(): Promise<NetworkMapMessage | undefined> {
    const file = this.#path;
    try {
      return decode(await readFile(file));
    } catch (error) {
      if (isErrnoException(error, "ENOENT")) return undefined;
      // The managers send everything again.
      this.#log.warn({ file, reason: messageOf(error) }, "the saved network maps cannot be read");
      return undefined;
    }
  }

  async save(maps: NetworkMapMessage): Promise<void> {
    const body = codec("NetworkMapMessage").encode(maps);
    const header = `skep network maps ${FORMAT} ${sha256Hex(body)}\n`;
    await replaceFile(this.#path, Buffer.concat([Buffer.from(header), body]));
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
  }
}

function decode(content: Buffer): NetworkMapMessage {
  const header = HEADER.exec(content.toString("latin1", 0, HEADER_BYTES_MAX));
  if (!header) throw new Error("the file is damaged");
  const format = Number(header[1]);
  if (format !== FORMAT)
    throw new Error(`the file has format ${format}, this version reads ${FORMAT}`);
  const body = content.subarray(header[0].length);
  if (sha256Hex(body) !== header[2]) throw new Error("the file is damaged");
  return codec("NetworkMapMessage").decode(body);
}
