/** A world in which `w1` has the volume `data` of the service `db`, and makes incremental sets of it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { verifyArchive } from "../../../contract/volume-archive/archive.ts";
import { readCatalog, readFile } from "../../../manager/backups/catalog.ts";
import type { Fields } from "../../../proto/codec.ts";
import {
  VolumeWorkStep,
  type NodeWork,
  type StoredBackup,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { BackupWorld } from "./backup-world.ts";

const never = new AbortController().signal;

/** Everything about the files below `dir`, as GNU tar sees it. */
export function pictureOf(dir: string): string {
  const options = `--format=posix --pax-option=exthdr.name=%f,delete=atime,delete=ctime --sort=name --numeric-owner --xattrs --xattrs-include='*'`;
  const script = `find . -printf '%p %y %m %U %G %T@ %l\\n' | LC_ALL=C sort; tar -c ${options} . | sha256sum`;
  return execFileSync("bash", ["-c", script], {
    cwd: dir,
    encoding: "latin1",
    maxBuffer: 16 << 20,
  });
}

export class TreeWorld extends BackupWorld {
  /** Runs before a node does a piece of work. */
  onWork: (nodeId: string, work: NodeWork) => unknown = () => {};
  /** Runs after the early passes, while the volume's node waits to begin the last. */
  beforeLastPass: () => unknown = () => {};
  /** Whether files count as being at rest as soon as they are older than the mark, so that no test waits for that. */
  isImpatient = true;
  readonly volume = this.path("w1/volumes/data/_data");

  async open(...backupNodes: readonly string[]): Promise<this> {
    await this.addNodes(...backupNodes, "w1");
    for (const id of [...backupNodes, "w1"]) this.withRsync.add(id);
    await this.addService("db", ["data"]);
    await this.fill("w1", "data", "row 1", "db");
    let isMarked = false;
    let isLastDue = false;
    this.beforeWork = async (nodeId, work) => {
      await this.onWork(nodeId, work);
      if (work.kind !== "volume") return;
      if (work.volume.step === VolumeWorkStep.MARK) isMarked = true;
      // Where no task is held, the last pass begins with a fingerprint.
      const isTree = work.volume.step === VolumeWorkStep.SEND_TREE;
      if (isLastDue && !isMarked && (isTree || work.volume.step === VolumeWorkStep.FINGERPRINT)) {
        isLastDue = false;
        await this.beforeLastPass();
      }
      if (!isTree) return;
      isLastDue = isMarked;
      isMarked = false;
      const [markMs = 0, monotonicMs = 0] = work.volume.mark.split(" ").map(Number);
      if (this.isImpatient)
        Object.assign(work.volume, { mark: `${markMs + 5_000} ${monotonicMs + 5_000}` });
    };
    return this;
  }

  /** Runs a script in the volume. */
  sh(script: string, cwd = this.volume): string {
    return execFileSync("bash", ["-ec", script], { cwd, encoding: "utf8" });
  }

  /** Makes a set, and returns its file on `m1`. */
  async save(rule: Fields<VolumeBackup> = {}): Promise<StoredBackup> {
    await this.backUp("db", "w1", "data", { keep: 100, stop: true, ...rule });
    return (await this.sets()).at(-1) ?? assert.fail("m1 has no set");
  }

  async sets(nodeId = "m1"): Promise<readonly StoredBackup[]> {
    const { backups } = await readCatalog(this.modules, "db", never);
    return backups
      .filter((one) => one.nodeId === nodeId)
      .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  }

  dataOf({ nodeId, id }: StoredBackup, ...names: readonly string[]): string {
    return this.path(nodeId, "backups/volume-trees", id, "data", ...names);
  }

  archiveOf(file: StoredBackup): Promise<Buffer> {
    return buffer(readFile(this.modules, file, never));
  }

  /** Verifies the set's archive, and extracts it into a new directory. */
  async extract(file: StoredBackup): Promise<string> {
    const input = await this.archiveOf(file);
    assert.equal((await verifyArchive(Readable.from([input])))?.volume, "data");
    const dir = fs.mkdtempSync(this.path("extracted-"));
    const exact = [
      "--numeric-owner",
      "--xattrs",
      "--xattrs-include=*",
      "--delay-directory-restore",
    ];
    // tar stops at the end of the archive, which would break a pipe that still has the manifest.
    fs.writeFileSync(`${dir}.tar`, input);
    execFileSync("tar", ["-xpf", `${dir}.tar`, ...exact, "-C", dir]);
    fs.rmSync(`${dir}.tar`);
    return dir;
  }

  async mustRestore(file: StoredBackup, picture = pictureOf(this.volume)): Promise<void> {
    assert.equal(pictureOf(await this.extract(file)), picture);
  }

  warnings(): string {
    return this.told.flatMap(({ step, message }) => (step === "warning" ? message : [])).join("\n");
  }

  override async close(): Promise<void> {
    // Node cannot remove names that are not UTF-8.
    this.sh("rm -rf ./*", this.path());
    await super.close();
  }
}
