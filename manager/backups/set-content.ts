/** Reads what a backup has at one path: from its index if it is incremental, and otherwise from all of its archive. */
import { posix } from "node:path";
import type { SetFile } from "../../contract/api/data-types.ts";
import { joined, verified } from "../../contract/volume-archive/archive.ts";
import {
  isWithin,
  membersIn,
  selectFrom,
  type Listed,
} from "../../contract/volume-archive/selection.ts";
import { pathBytes, pathText, quotedPath } from "../../lib/byte-paths.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { setOf } from "../../model/backup-sets.ts";
import type { VolumePath } from "../../model/data/container-paths.ts";
import { BackupFileWorkStep as Step, type StoredBackup } from "../../proto/generated.ts";
import { withProgress, type Reporter } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { onFiles } from "./catalog.ts";
import { openFile } from "./transfer.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { convertedArchive } from "./old-backups.ts";

const NEAR_MAX = 8;
const TYPES: Readonly<Record<string, SetFile["Type"]>> = {
  f: "file",
  h: "hardlink",
  d: "directory",
  l: "symlink",
};

const textOf = (path: string): string => pathText(Buffer.from(path, "latin1"));

function sharedStart(a: string, b: string): number {
  let count = 0;
  while (count < a.length && a[count] === b[count]) count++;
  return count;
}

export class SetContent {
  readonly #file: StoredBackup;
  readonly #place: VolumePath;
  readonly #modules: DataModules;
  readonly #report: Reporter["report"];
  /** The wanted path, as Latin-1: each character is one byte, since file names need not be UTF-8. */
  readonly #path: string;
  #isFound = false;
  /** The paths with the longest prefix in common with the wanted one, best first. They are suggested if it is not found. */
  #near: readonly string[] = [];

  constructor(file: StoredBackup, place: VolumePath, modules: DataModules, { report }: Reporter) {
    this.#file = file;
    this.#place = place;
    this.#modules = modules;
    this.#report = report;
    this.#path = pathBytes(place.path).toString("latin1");
  }

  /** Throws `not-found` or `invalid` at its end if the path is missing, or the archive is damaged. */
  async *list(signal: AbortSignal): AsyncIterable<SetFile> {
    for await (const { path, type, size, mtime } of this.#entries(signal))
      yield {
        Path: this.#place.shown + textOf(path.slice(this.#path.length)).replace(/^[^/]/, "/$&"),
        Type: TYPES[type] ?? "special",
        Size: type === "f" ? size : undefined,
        // A task can set an mtime outside the range of `Date`, for which `toJSON` returns null.
        ModifiedAt: new Date(Number(mtime) * 1_000).toJSON() ?? undefined,
        Set: setOf(this.#file),
      };
  }

  /** The room that the files need; 0 if only reading all of the archive would tell. */
  async neededBytes(signal: AbortSignal): Promise<number> {
    if (!this.#hasIndex) return this.#path === "" ? this.#file.sizeBytes : 0;
    let bytes = 0;
    for await (const { usedBytes } of this.#entries(signal)) bytes += usedBytes;
    return bytes;
  }

  /** The files as a plain archive. Throws like {@link list}, before the archive's end. */
  async *archive(signal: AbortSignal): AsyncIterable<Uint8Array> {
    // Read the index first, so that the error for a missing path can suggest similar ones.
    if (!this.#isFound) await this.neededBytes(signal);
    yield* joined(selectFrom(() => this.#open(signal), this.#path, this));
  }

  see({ path }: Listed): void {
    const wanted = this.#path;
    this.#isFound ||= path === wanted;
    if (this.#isFound || path === "" || !isWithin(wanted, path.replace(/\/?[^/]*$/, ""))) return;
    this.#near = [...this.#near, path]
      .toSorted((a, b) => sharedStart(b, wanted) - sharedStart(a, wanted))
      .slice(0, NEAR_MAX);
  }

  mustBeFound(): void {
    if (this.#isFound) return;
    const { shown, path } = this.#place;
    const near = this.#near.map((one) =>
      quotedPath(posix.join(shown, posix.relative(`/${path}`, `/${textOf(one)}`))),
    );
    const hint = near.length > 0 ? ` Nearest: ${near.join(", ")}.` : "";
    const text = `set ${setOf(this.#file)} has no ${quotedPath(shown)}.${hint} For an earlier set, use --at or --set: swarm backup ls`;
    throw new SwarmError("not-found", text);
  }

  get #hasIndex(): boolean {
    const { isIncremental, nodeId } = this.#file;
    return isIncremental && nodeId !== OFFSITE;
  }

  async *#entries(signal: AbortSignal): AsyncIterable<Listed> {
    const all = this.#hasIndex ? this.#indexed(signal) : membersIn(this.#open(signal));
    for await (const entry of all) {
      this.see(entry);
      if (isWithin(entry.path, this.#path)) yield entry;
    }
    this.mustBeFound();
  }

  async *#indexed(signal: AbortSignal): AsyncIterable<Listed> {
    let rest = "";
    this.#report({ step: "read-set", subject: this.#file.id, node: this.#file.hostname });
    const decoder = new TextDecoder();
    for await (const chunk of this.#ask(Step.LIST_FILES, signal)) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) yield JSON.parse(line) as Listed;
    }
  }

  async *#ask(step: Step, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const end = onFiles(this.#file.nodeId, { step, backup: this.#file, path: this.#path });
    for await (const output of this.#modules.nodes.outputs(end, signal))
      if (output.kind === "stdout") yield output.stdout;
  }

  async *#open(signal: AbortSignal): AsyncIterable<Uint8Array> {
    const file = this.#file;
    const [stored, totalBytes] = this.#hasIndex
      ? [this.#ask(Step.READ_FILES, signal), 0]
      : [convertedArchive(file, openFile(file, this.#modules, signal)), file.sizeBytes];
    const progress = { step: "read-set", subject: file.id, node: file.hostname, totalBytes };
    let hasManifest = false;
    const counted = withProgress(stored, progress, { signal, report: this.#report });
    yield* verified(counted, () => (hasManifest = true));
    if (!hasManifest) throw invalid("it has no manifest");
  }
}
