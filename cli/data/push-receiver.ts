/**
 * As much of a registry (OCI distribution specification) as `docker push` needs. It claims to have every blob that it does not
 * want, so the engine does not read those. It serves no content, and its caller trusts only what matches a digest.
 */
import { createWriteStream } from "node:fs";
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { digestOf, DOCUMENT_BYTES_MAX } from "../../contract/api/image-config.ts";

/** An image has at most 128 layers, and the engine may try each a few times. */
const UPLOADS_MAX = 1_000;
const MANIFESTS_MAX = 8;

export interface Blob {
  readonly path: string;
  size: number;
}

type Answer = readonly [status: number, headers?: OutgoingHttpHeaders];

export class PushReceiver {
  /**
   * The digests that the receiver asks for. Docker's classic image store also sends each layer that it has never pushed
   * or pulled.
   */
  readonly wanted = new Set<string>();
  /** By the digests that their sender has given. */
  readonly blobs = new Map<string, Blob>();
  readonly manifests: Buffer[] = [];
  readonly #uploads: Blob[] = [];
  readonly #dir: string;
  #bytesLeft: number;

  /** It keeps up to `bytesMax` in `dir`. */
  constructor(dir: string, bytesMax: number) {
    this.#dir = dir;
    this.#bytesLeft = bytesMax;
  }

  readonly handle = (request: IncomingMessage, response: ServerResponse): void =>
    void this.#answer(request).then(
      ([status, headers]) => response.writeHead(status, headers).end(),
      // Fail with 403, because the engine would try again after a broken connection or a status from 500 on.
      () => response.writeHead(403, { Connection: "close" }).end(),
    );

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    if (pathname === "/v2/") return [200];
    const [, name, kind, last = ""] =
      /^\/v2\/([\w-]+)\/(blobs\/uploads|blobs|manifests)\/(.*)$/.exec(pathname) ?? [];
    const location = (id: number | string): string => `/v2/${name}/blobs/uploads/${id}`;
    const upload = this.#uploads[Number(last)];
    switch (`${request.method} ${kind}`) {
      case "HEAD blobs": {
        const blob = this.blobs.get(last);
        if (!blob && this.wanted.has(last)) return [404];
        return [200, { "Docker-Content-Digest": last, "Content-Length": blob?.size ?? 1 }];
      }
      case "POST blobs/uploads": {
        const id = this.#uploads.length;
        if (id >= UPLOADS_MAX) return [403];
        this.#uploads.push({ path: join(this.#dir, `${id}`), size: 0 });
        return [202, { Location: location(id), "Docker-Upload-UUID": id }];
      }
      case "PATCH blobs/uploads":
        if (!upload) return [404];
        await this.#append(request, upload);
        return [202, { Location: location(last), Range: `0-${Math.max(0, upload.size - 1)}` }];
      case "PUT blobs/uploads": {
        const digest = searchParams.get("digest") ?? "";
        if (!upload) return [404];
        await this.#append(request, upload);
        this.blobs.set(digest, upload);
        return [201, { "Docker-Content-Digest": digest }];
      }
      case "PUT manifests":
        return this.#takeManifest(request);
      default:
        return [404];
    }
  }

  async #append(request: IncomingMessage, upload: Blob): Promise<void> {
    const count = ({ length }: Buffer): void => {
      upload.size += length;
      if ((this.#bytesLeft -= length) < 0) throw new Error("more than the image has");
    };
    async function* counted(): AsyncIterable<Buffer> {
      for await (const chunk of request.iterator({ destroyOnReturn: false })) {
        count(chunk as Buffer);
        yield chunk as Buffer;
      }
    }
    await pipeline(counted, createWriteStream(upload.path, { flags: "a" }));
  }

  async #takeManifest(request: IncomingMessage): Promise<Answer> {
    const isSmall = Number(request.headers["content-length"]) <= DOCUMENT_BYTES_MAX;
    if (!isSmall || this.manifests.length >= MANIFESTS_MAX) return [403];
    const content = Buffer.concat((await request.toArray()) as Buffer[]);
    this.manifests.push(content);
    return [201, { "Docker-Content-Digest": digestOf(content) }];
  }
}
