/** A {@link TreeWorld} whose managers copy their sets to a real repository, with the restic in the PATH. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { listEntries } from "../../../contract/offsite/entries.ts";
import { backupsAmong } from "../../../manager/backups/offsite/copies.ts";
import { OFFSITE_RUN } from "../../../manager/backups/offsite/schedule.ts";
import { setOffsite } from "../../../manager/backups/offsite/settings.ts";
import { Restic } from "../../../programs/restic.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, type OffsiteStatus, type StoredBackup } from "../../../proto/generated.ts";
import { TreeWorld } from "./tree-world.ts";

/** Its key is quick to derive, so each world's repository has it. */
export const GOLDEN = path.join(import.meta.dirname, "../../golden/offsite-2/tree.tar.gz");

/** Changes a file's content, and leaves its size and mtime. */
export const rewrite = (name: string, text = "XY"): string =>
  `t=$(stat -c %y ${name}); printf ${text} | dd of=${name} conv=notrunc status=none; touch -d "$t" ${name}`;

export class OffsiteTreeWorld extends TreeWorld {
  readonly #spec = {
    repository: this.path("repository"),
    password: "sesame",
    env: { RESTIC_CACHE_DIR: this.path("cache") },
  };
  readonly #programs = process.env["PATH"];
  readonly restic = new Restic(this.#spec);
  /** The nodes that were given the password for a copy. */
  readonly trusted: string[] = [];
  copyOffsite: () => Promise<void> = () => assert.fail("the world is not open");

  override async open(...backupNodes: readonly string[]): Promise<this> {
    await super.open(...backupNodes);
    await this.store.update((tx) => {
      tx.create("cluster", make("Cluster", { id: "c1" }));
      for (const node of backupNodes.map((id) => tx.view.node.resolve(id)))
        tx.update("node", { ...node, spec: { ...node.spec!, desiredRole: NodeRole.MANAGER } });
    });
    this.sh(`tar -xzf '${GOLDEN}' repository/config repository/keys`, this.path());
    this.sh("mkdir bin repository/{data,index,locks,snapshots}", this.path());
    process.env["PATH"] = `${this.path("bin")}:${this.#programs}`;
    this.onWork = (nodeId, work) =>
      work.kind === "backupFile" && work.backupFile.offsite && this.trusted.push(nodeId);
    Object.assign(this, { repository: this.restic });
    const operations = await this.lead();
    this.copyOffsite = () => operations.perform(OFFSITE_RUN, this.client());
    await setOffsite(this.#spec, this.modules, "m1", this.client());
    return this;
  }

  status(): OffsiteStatus {
    return [...this.store.view.offsite.all()][0]?.status ?? assert.fail();
  }

  async copies(): Promise<readonly StoredBackup[]> {
    return backupsAmong(await listEntries(this.restic, this.client().signal));
  }

  /** Sets scripts that run before and after each restic that saves a tree, in the set's directory. */
  around(before: string, after = ""): void {
    const script = `#!/bin/bash\nPATH='${this.#programs}'\n[ "\${*: -1}" = headers.gz ] || exec restic "$@"\n${before}\nrestic "$@" || exit\n${after}\n`;
    fs.writeFileSync(this.path("bin/restic"), script, { mode: 0o755 });
  }

  /** Copies a set, which must then be a tree that gives the backup node's archive, byte for byte. */
  async mustCopy(set: StoredBackup, archive?: Buffer): Promise<StoredBackup> {
    const wanted = archive ?? (await this.archiveOf(set));
    await this.copyOffsite();
    assert.deepEqual(this.status().fullCopies, []);
    const made = (await this.copies()).find(({ id }) => id === set.id) ?? assert.fail("no copy");
    assert.ok(made.isTreeCopy);
    assert.ok((await this.archiveOf(made)).equals(wanted), "the archives differ");
    return made;
  }

  override async close(): Promise<void> {
    process.env["PATH"] = this.#programs;
    await super.close();
  }
}
