/**
 * The scheduled backups that this node keeps, mostly of other nodes' volumes. An archive is `volumes/ID`, as in Skep
 * 0.3.0. `volume-index/ID.json` holds its origin and checksum.
 */
import { createHash } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { parseBackupId } from "../../contract/backup-id.ts";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { replaceFile, syncPath } from "../../lib/durable-file.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { writeProved, type ProvedFileModules } from "../../lib/proved-file.ts";
import { formatBytes } from "../../lib/units.ts";
import { make } from "../../proto/codec.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import type { BackupStore } from "../runtime/node-data.ts";

const INDEX_FORMAT = 1;
/** Space kept free on the state directory's disk for the Raft log and tasks: a share of the disk, within limits. */
const RESERVE = { share: 0.1, bytesMin: 256 << 20, bytesMax: 5 * 2 ** 30 };
/** Free space is checked again after this many bytes. */
const LOOK_EVERY_BYTES = 16 << 20;

export interface BackupFilesOptions {
  readonly stateDir: string;
  /** `--backup-dir`. @default `backups` in the state directory */
  readonly chosenDir?: string | undefined;
}

function orElse<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isErrnoException(error, "ENOENT", "ENOTDIR") || error instanceof SyntaxError) return value;
    throw error;
  };
}

const archiveIn = (dir: string, id: string): string => join(dir, "volumes", id);
const indexIn = (dir: string, id: string): string => join(dir, "volume-index", `${id}.json`);

function checked(id: string): string {
  if (parseBackupId(id)) return id;
  throw invalid(`"${id}" is not the ID of a backup. Next: swarm volume backups`);
}

async function sha256Of(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest("hex");
}

async function crc32Of(chunks: AsyncIterable<Uint8Array>): Promise<number> {
  let crc = 0;
  for await (const chunk of chunks) crc = crc32(chunk, crc);
  return crc;
}

/** A backup's index entry; none for a backup made by Skep 0.3.0. */
async function describe(dir: string, id: string): Promise<StoredBackup> {
  const index = (await readFile(indexIn(dir, id), "utf8")
    .then((json) => JSON.parse(json))
    .catch(orElse(null))) as Readonly<Record<string, unknown>> | null;
  const text = (key: keyof StoredBackup): string => {
    const value = index?.["version"] === INDEX_FORMAT && index[key];
    return typeof value === "string" ? value : "";
  };
  const setVolumes = index?.["setVolumes"];
  return make("StoredBackup", {
    id,
    runtime: text("runtime"),
    teamId: text("teamId"),
    dataId: text("dataId"),
    sourceNodeId: text("sourceNodeId"),
    sourceHostname: text("sourceHostname"),
    sha256: text("sha256"),
    isEmpty: index?.["isEmpty"] === true,
    setVolumes: Array.isArray(setVolumes) ? setVolumes.map(String) : [],
    wasStopped: index?.["wasStopped"] === true,
    requestedBy: text("requestedBy"),
  });
}

/** The ids in a backup directory, of one service or of all. */
async function* idsIn(dir: string, service: string): AsyncIterable<string> {
  const namesIn = (path: string): Promise<readonly string[]> =>
    readdir(archiveIn(dir, path)).catch(orElse([]));
  for (const replica of await namesIn("")) {
    if (service !== "" && replica.slice(0, replica.lastIndexOf(".")) !== service) continue;
    for (const volume of await namesIn(replica)) {
      const ids = (await namesIn(`${replica}/${volume}`)).map(
        (name) => `${replica}/${volume}/${name}`,
      );
      yield* ids.filter((id) => parseBackupId(id));
    }
  }
}

export class BackupFiles implements BackupStore {
  readonly isChosen: boolean;
  readonly #stateDir: string;
  /** Where new backups go. */
  readonly #dir: string;
  /** Backups from before `--backup-dir` was set remain readable. */
  readonly #dirs: readonly string[];
  readonly #modules: ProvedFileModules;

  constructor({ stateDir, chosenDir }: BackupFilesOptions, modules: ProvedFileModules) {
    const usual = join(stateDir, "backups");
    this.isChosen = chosenDir !== undefined;
    this.#stateDir = stateDir;
    this.#dir = chosenDir ?? usual;
    this.#dirs = [...new Set([this.#dir, usual])];
    this.#modules = modules;
  }

  async list(service: string): Promise<readonly StoredBackup[]> {
    const found = new Map<string, StoredBackup>();
    for (const dir of this.#dirs)
      for await (const id of idsIn(dir, service)) {
        const file = await stat(archiveIn(dir, id)).catch(orElse(undefined));
        if (file?.isFile() && !found.has(id))
          found.set(id, { ...(await describe(dir, id)), sizeBytes: file.size });
      }
    return [...found.values()];
  }

  async mustHaveRoom(bytes: number): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const { bavail, bsize, blocks } = await statfs(this.#dir);
    const isShared = (await stat(this.#dir)).dev === (await stat(this.#stateDir)).dev;
    const share = Math.max(RESERVE.bytesMin, blocks * bsize * RESERVE.share);
    const reserve = isShared ? Math.min(RESERVE.bytesMax, share) : 0;
    if (bavail * bsize >= bytes + reserve) return;
    const kept = isShared
      ? `, and ${formatBytes(reserve)} must stay free for the node's state`
      : "";
    const text = `${this.#dir} has no room for the backup: ${formatBytes(bavail * bsize)} are free${kept}. Free some space, or give swarmd a --backup-dir on another disk`;
    throw new SwarmError("exhausted", text);
  }

  async write(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const id = checked(backup.id);
    const path = archiveIn(this.#dir, id);
    const index = indexIn(this.#dir, id);
    if (existsSync(path)) return this.#mustBeSame(id, content);
    for (const file of [path, index]) await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    const hash = createHash("sha256");
    // Reading back looks only for a faulty disk. A CRC finds that in a tenth of the time of a second SHA-256.
    let crc = 0;
    const prove = async (written: AsyncIterable<Uint8Array>): Promise<void> => {
      if ((await crc32Of(written)) !== crc)
        throw new SwarmError("aborted", `${path} differs from what was written: check the disk`);
      // Written before the archive gets its final name, so that it is never listed without its origin.
      const { runtime, teamId, dataId, sourceNodeId, sourceHostname, isEmpty, setVolumes } = backup;
      const facts = {
        runtime,
        teamId,
        dataId,
        sourceNodeId,
        sourceHostname,
        isEmpty,
        setVolumes,
        wasStopped: backup.wasStopped,
        requestedBy: backup.requestedBy,
        sha256: hash.digest("hex"),
      };
      await replaceFile(index, `${JSON.stringify({ version: INDEX_FORMAT, ...facts })}\n`);
    };
    const chunks = this.#whileRoom(content, (chunk) => {
      hash.update(chunk);
      crc = crc32(chunk, crc);
    });
    await writeProved({ path, replace: false, signal }, chunks, prove, this.#modules);
    for (const file of [path, index])
      for (const up of ["../..", "../../..", "../../../.."]) await syncPath(join(file, up));
  }

  async *read(id: string): AsyncIterable<Uint8Array> {
    const dir = this.#dirs.find((one) => existsSync(archiveIn(one, checked(id))));
    if (dir === undefined) throw new SwarmError("not-found", `there is no backup ${id}`);
    const { sha256 } = await describe(dir, id);
    const hash = createHash("sha256");
    const file = createReadStream(archiveIn(dir, id), { highWaterMark: CHUNK_BYTES });
    for await (const chunk of file as AsyncIterable<Buffer>) {
      hash.update(chunk);
      yield chunk;
    }
    if (sha256 !== "" && sha256 !== hash.digest("hex"))
      throw invalid(`backup ${id} is damaged: its checksum has changed`);
  }

  async remove(id: string): Promise<void> {
    for (const dir of this.#dirs) {
      await rm(archiveIn(dir, checked(id)), { force: true });
      await rm(indexIn(dir, id), { force: true });
    }
  }

  /** Nodes may share a directory, so another node may have just written the same backup. */
  async #mustBeSame(id: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    if ((await sha256Of(content)) !== (await describe(this.#dir, id)).sha256)
      throw new SwarmError("exists", `there is another backup ${id} already`);
  }

  async *#whileRoom(
    content: AsyncIterable<Uint8Array>,
    onChunk: (chunk: Uint8Array) => void,
  ): AsyncIterable<Uint8Array> {
    let allowedBytes = 0;
    for await (const chunk of content) {
      if (allowedBytes < chunk.length) {
        allowedBytes = chunk.length + LOOK_EVERY_BYTES;
        await this.mustHaveRoom(chunk.length);
      }
      allowedBytes -= chunk.length;
      onChunk(chunk);
      yield chunk;
    }
  }
}
