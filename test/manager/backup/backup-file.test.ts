import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { systemClock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { BackupOrigin } from "../../../contract/backup-summary.ts";
import {
  decodeBackup,
  encodeBackup,
  summaryOf,
  type Backup,
} from "../../../manager/state-backup/backup-file.ts";
import { encodeSnapshot } from "../../../manager/store/snapshot.ts";
import { Tables } from "../../../manager/store/tables.ts";
import { make } from "../../../proto/codec.ts";
import { aConfig, aNode, aSecret, aService, aTask } from "../../fakes/objects.ts";
import { errorWith } from "../../assert-error.ts";

const ORIGIN: BackupOrigin = {
  clusterId: "c1",
  takenAtMs: 1_700_000_000_000,
  nodeId: "n1",
  hostname: "one",
  managers: ["10.0.0.1:2377"],
  index: 42,
  isCurrent: true,
};

/** A backup of an empty cluster. */
const FORMAT_1 =
  "c2tlcC1iYWNrdXAgMSB7ImNsdXN0ZXJJZCI6ImMxIiwidGFrZW5BdE1zIjoxNzAwMDAwMDAwMDAwLCJub2RlSWQiOiJuMSIsImhvc3RuYW1lIjoib25lIiwi" +
  "bWFuYWdlcnMiOlsiMTAuMC4wLjE6MjM3NyJdLCJpbmRleCI6NDIsImlzQ3VycmVudCI6dHJ1ZX0KAAAACggqGgYqBAoCYzEAAAAGCCogASgBAAAAAAAAAKtX" +
  "YXFrRmMN3DB3is4Eho4CRfRzJqWhLooiokApsj8ezw==";

function someTables(): Tables {
  const tables = new Tables();
  const service = aService("web");
  tables.load("cluster", make("Cluster", { id: "c1" }));
  tables.load("node", aNode("n1"));
  tables.load("service", service);
  for (let at = 0; at < 600; at++) tables.load("task", aTask(`t${at}`, service));
  tables.load("secret", aSecret("s1"));
  tables.load("config", aConfig("k1"));
  return tables;
}

function encoded(tables: Tables): Promise<Buffer> {
  const snapshot = encodeSnapshot(
    tables.view,
    { index: ORIGIN.index, changeHash: "" },
    systemClock,
  );
  return buffer(Readable.from(encodeBackup(ORIGIN, snapshot)));
}

async function* inChunks(bytes: Buffer): AsyncIterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 4_099) yield bytes.subarray(at, at + 4_099);
}

const decoded = (bytes: Buffer): Promise<Backup> => decodeBackup(inChunks(bytes), systemClock);

describe("a backup", () => {
  it("restores every object", async () => {
    const tables = someTables();
    const backup = await decoded(await encoded(tables));
    assert.deepEqual(backup.origin, ORIGIN);
    for (const kind of ["cluster", "node", "service", "task", "secret", "config"] as const)
      assert.deepEqual([...backup.tables.view[kind].all()], [...tables.view[kind].all()], kind);
    const { objects, index } = summaryOf(backup);
    assert.equal(index, 42);
    assert.deepEqual([objects["task"], objects["secret"], objects["volume"]], [600, 1, 0]);
  });

  it("is reported as truncated if it ends early or has trailing data", async () => {
    const bytes = await encoded(someTables());
    const line = bytes.indexOf("\n") + 1;
    for (const end of [line, line + 10, line + 5_000, bytes.length - 41, bytes.length - 1])
      await assert.rejects(
        decoded(bytes.subarray(0, end)),
        /is damaged: it is truncated/,
        `${end}`,
      );
    await assert.rejects(
      decoded(Buffer.concat([bytes, Buffer.alloc(9)])),
      /or its end was modified/,
    );
  });

  it("is reported as modified when any byte differs", async () => {
    const bytes = await encoded(someTables());
    const line = bytes.indexOf("\n") + 1;
    for (const at of [20, line, line + 3, line + 5_000, bytes.length - 41, bytes.length - 1]) {
      const changed = Buffer.from(bytes);
      changed.writeUInt8(changed.readUInt8(at) ^ 1, at);
      await assert.rejects(decoded(changed), /is damaged: it was changed/, `byte ${at}`);
    }
  });

  it("is distinguished from other files and from backups of a newer version", async () => {
    for (const other of ["", "PK\u0003\u0004", "skep-backup x\n", "a line\n"])
      await assert.rejects(decoded(Buffer.from(other)), errorWith({ reason: "wrong-format" }));
    const newer = Buffer.from('skep-backup 2 {"a":1}\nsomething else');
    await assert.rejects(decoded(newer), (error) => {
      assert.ok(isSwarmError(error, "failed-precondition"));
      assert.match(error.message, /format 2, of a newer version: .* upgrade/);
      return true;
    });
  });

  it("is rejected if its objects violate the store's constraints", async () => {
    const tables = someTables();
    tables.load("service", { ...aService("web"), id: "another" });
    await assert.rejects(
      decoded(await encoded(tables)),
      errorWith({ mentions: ["service web already exists"] }),
    );
    const none = new Tables();
    none.load("node", aNode("n1"));
    await assert.rejects(decoded(await encoded(none)), /it holds 0 clusters, and should hold c1/);
  });

  it("is read and written in format 1", async () => {
    const bytes = Buffer.from(FORMAT_1, "base64");
    const { origin, tables } = await decoded(bytes);
    assert.deepEqual(origin, ORIGIN);
    assert.deepEqual([...tables.view.cluster.all()], [make("Cluster", { id: "c1" })]);
    assert.deepEqual(await encoded(tables), bytes);
  });
});
