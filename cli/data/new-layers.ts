/**
 * Gets the upper layers of an image out of the user's engine. `docker save` always reads the whole image, so the engine pushes it
 * to this process instead (docs/decisions/0028-image-identity.md).
 */
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf, DOCUMENT_BYTES_MAX, isDigest } from "../../contract/api/image-config.ts";
import {
  BLOCK_BYTES,
  END,
  fileHeader,
  tarMember,
} from "../../contract/volume-archive/tar-blocks.ts";
import type { Clock } from "../../lib/clock.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { BRIEF, runProgram, startProgram, tryProgram } from "../../lib/run-program.ts";
import { PushReceiver, type Blob } from "./push-receiver.ts";

/**
 * The port of the temporary registry. Docker's classic image store remembers the layers that it has pushed by the
 * registry's address, so the port must not change.
 */
const PORT = 23_779;
/**
 * How long the engine has to connect. One in a virtual machine or on another host has its own loopback interface, so it
 * cannot; its connection is usually refused at once.
 */
const CONTACT_MAX_MS = 3_000;
/**
 * Limits what is received to this multiple of the image's size. An engine may report the compressed size, and the
 * layers' tar files have headers.
 */
const BYTES_PER_IMAGE_BYTE_MAX = 3;

export interface Wish {
  /**
   * The image's ID in the engine. The image must already have a tag: otherwise removing the temporary tag would delete
   * it.
   */
  readonly id: string;
  readonly sizeBytes: number;
  readonly layerCount: number;
  /** How many of the lowest layers the receiver has. */
  readonly known: number;
}

export interface Surroundings {
  readonly env: NodeJS.ProcessEnv;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called with the size of the new layers, if that is known before they are sent. */
  readonly onSize?: ((bytes: number) => void) | undefined;
  /** Called with the reason, in one line, if the engine cannot give only the new layers. */
  readonly onFailure: (reason: string) => void;
  /** @default 23779 */
  readonly port?: number;
}

/** The digests of a manifest. */
interface Parts {
  readonly config: string;
  readonly layers: readonly string[];
}

const fileOf = (digest: string): string => `blobs/${digest.replace(":", "/")}`;

interface Manifest {
  readonly config?: { readonly digest: string };
  readonly layers?: readonly { readonly digest: string }[];
}

/** The image's ID is the digest of its configuration or of its manifest. Undefined if it is that of an index. */
function partsOf(manifests: readonly Buffer[], { id, layerCount }: Wish): Parts | undefined {
  const all = manifests.flatMap((content): readonly Parts[] => {
    const manifest = JSON.parse(content.toString()) as Manifest;
    const config = manifest.config?.digest ?? "";
    const layers = (manifest.layers ?? []).map(({ digest }) => digest);
    const isValid = [config, ...layers].every(isDigest);
    const isOurs = config === id || digestOf(content) === id;
    return isValid && isOurs && layers.length === layerCount ? [{ config, layers }] : [];
  });
  return all.at(-1);
}

/** Pushes until `receiver` has the configuration and the new layers. Throws if that fails. */
async function collect(
  receiver: PushReceiver,
  wish: Wish,
  push: () => Promise<void>,
): Promise<Parts> {
  receiver.wanted.add(wish.id);
  // Only the manifest, which comes last, tells which blobs are needed.
  await push();
  const parts = partsOf(receiver.manifests, wish);
  if (!parts) throw failedPrecondition("the engine has pushed no manifest with the image's ID");
  const needed = [parts.config, ...parts.layers.slice(wish.known)];
  const isComplete = (): boolean => needed.every((digest) => receiver.blobs.has(digest));
  for (const digest of needed) receiver.wanted.add(digest);
  if (!isComplete()) await push();
  const config = receiver.blobs.get(parts.config);
  if (!isComplete() || !config || config.size > DOCUMENT_BYTES_MAX)
    throw failedPrecondition("the engine has not pushed the new layers and a usable configuration");
  // The node's engine checks the layers against the configuration.
  if (digestOf(await readFile(config.path)) === parts.config) return parts;
  throw failedPrecondition("the engine has pushed the configuration of another image");
}

/** Runs {@link collect} with a server for `receiver`, and a tag that leads there. */
async function receive(
  receiver: PushReceiver,
  wish: Wish,
  { env: given, clock, signal, port = PORT }: Surroundings,
): Promise<Parts> {
  const server = createServer({ requestTimeout: 0 }, receiver.handle);
  const tag = `127.0.0.1:${port}/skep-upload:latest`;
  const env = { ...given, DOCKER_CONTENT_TRUST: "0" };
  let isReached = false;
  server.once("connection", () => (isReached = true));
  const push = async (): Promise<void> => {
    const { exit, stop, messages } = startProgram(
      ["docker", "push", tag],
      { env, signal },
      () => {},
    );
    const late = failedPrecondition(`the engine does not reach 127.0.0.1:${port} of this machine`);
    const cancel = clock.after(CONTACT_MAX_MS, () => isReached || stop(late));
    const code = await exit.finally(cancel);
    if (code !== 0)
      throw failedPrecondition(`docker push failed: ${messages() || `exit code ${code}`}`);
  };
  // Listen first: the port also acts as a lock, so that only one process at a time uses the tag.
  await once(server.listen(port, "127.0.0.1"), "listening");
  try {
    await runProgram(["docker", "image", "tag", wish.id, tag], { env, signal });
    return await collect(receiver, wish, push);
  } finally {
    const untag = ["docker", "image", "rm", "--no-prune", tag];
    await tryProgram(untag, { env, ...BRIEF }).finally(() => server.close().closeAllConnections());
  }
}

async function* archiveOf(
  { config, layers }: Parts,
  known: number,
  blobs: ReadonlyMap<string, Blob>,
  onSize: Surroundings["onSize"],
): AsyncIterable<Uint8Array> {
  const needed = new Set([config, ...layers.slice(known)]);
  const sent = [...blobs].filter(([digest]) => needed.has(digest));
  onSize?.(sent.reduce((sum, [, { size }]) => sum + size, 0));
  for (const [digest, { path, size }] of sent) {
    yield fileHeader(fileOf(digest), size);
    yield* createReadStream(path);
    yield Buffer.alloc(-size & (BLOCK_BYTES - 1));
  }
  const list = [{ Config: fileOf(config), Layers: layers.map(fileOf) }];
  yield tarMember("manifest.json", "0", Buffer.from(JSON.stringify(list)));
  yield END;
}

/** An archive of the image without the known layers. It is that of `otherwise` if the engine cannot give it in this way. */
export async function* newLayers(
  wish: Wish,
  surroundings: Surroundings,
  otherwise: () => AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  const dir = await mkdtemp(join(tmpdir(), "skep-layers-"));
  try {
    const receiver = new PushReceiver(dir, BYTES_PER_IMAGE_BYTE_MAX * wish.sizeBytes);
    const parts = await receive(receiver, wish, surroundings).catch((error: Error) => {
      surroundings.signal.throwIfAborted();
      surroundings.onFailure(error.message.replaceAll(/\s+/g, " "));
    });
    if (parts) return yield* archiveOf(parts, wish.known, receiver.blobs, surroundings.onSize);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
  yield* otherwise();
}
