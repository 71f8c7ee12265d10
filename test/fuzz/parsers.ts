/** Skep's own parsers, each as a function of its input alone, and valid input for them. */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { parseAccessList } from "../../api/access/access-list.ts";
import { readDotEnv } from "../../compose/dot-env.ts";
import { loadStack, type Stack } from "../../compose/load.ts";
import { Problems } from "../../compose/problems.ts";
import { systemClock } from "../../lib/clock.ts";
import { nameless } from "../../contract/api/image-archive.ts";
import { verifyArchive } from "../../contract/volume-archive/archive.ts";
import { END, tarMember } from "../../contract/volume-archive/tar-blocks.ts";
import { decodeBackup, encodeBackup, summaryOf } from "../../manager/state-backup/backup-file.ts";
import { encodeSnapshot } from "../../manager/store/snapshot.ts";
import { Tables } from "../../manager/store/tables.ts";
import { expand } from "../../model/template.ts";
import { make } from "../../proto/codec.ts";
import {
  emptyResponse,
  isResponseTo,
  nameResponse,
  readQuestion,
} from "../../worker/network/names/core/message.ts";
import { aNode, aSecret, aService, aTask } from "../fakes/objects.ts";
import { inPieces } from "../fakes/tar.ts";
import { composeFilesOf, type Files } from "./large-stacks.ts";

/** Reads a stack whose files are in the root directory. */
export function readCompose(files: Files): Stack {
  const readFile = (path: string): Buffer | undefined =>
    Object.hasOwn(files, path.slice(1)) ? Buffer.from(files[path.slice(1)] ?? "") : undefined;
  const sources = composeFilesOf(files).map((path) => ({
    path,
    bytes: Buffer.from(files[path] ?? ""),
  }));
  return loadStack(sources, {
    stack: "app",
    profiles: [],
    directory: "/",
    variables: { SET: "1", EMPTY: "" },
    readFile,
  });
}

/** Reads a `.env` file, with its variables. */
export function readEnv(text: string): void {
  const problems = new Problems();
  const values = readDotEnv(text, ".env", (name) => (name === "SET" ? "1" : undefined), problems);
  problems.throwErrors();
  assert.ok([...values.values()].every((value) => typeof value === "string"));
}

/** Expands the template of a task. */
export function readTemplate(text: string): string {
  return expand(text, {
    Service: { Name: "web", Labels: { a: "1", b: "2" } },
    Task: { Slot: "1" },
  });
}

/** Reads an access file, and looks for a client that no valid line can name. */
export function readAccess(text: string): void {
  const list = parseAccessList(text, "access");
  assert.equal(list.find({ token: "unknown" }), undefined);
  assert.equal(list.find({ certificate: { cn: "", ous: [""] } }), undefined);
}

/** Answers a DNS query. False if it is refused or dropped. */
export function readDns(query: Buffer): boolean {
  const question = readQuestion(query);
  assert.equal(typeof isResponseTo(query, query), "boolean");
  if (question === undefined) return false;
  if (typeof question === "number") {
    assert.ok(emptyResponse(query, question).length <= query.length);
    return false;
  }
  assert.ok(isResponseTo(nameResponse(query, question, "web.1"), query));
  return true;
}

/** Verifies the backup of a volume. */
export async function readVolumeBackup(bytes: Buffer): Promise<void> {
  await verifyArchive(inPieces(bytes));
}

/** Passes on the archive of an image, as a node does that receives it. */
export function readImage(bytes: Buffer): Promise<Buffer> {
  return buffer(nameless(Readable.from(inPieces(bytes))));
}

/** Verifies the backup of a swarm. */
export async function readBackup(bytes: Buffer): Promise<void> {
  summaryOf(await decodeBackup(inPieces(bytes), systemClock));
}

/** The archive of an image with this number of layers. */
export function anImage(layers: number): Buffer {
  const names = Array.from(
    { length: layers },
    (_, i) => `blobs/sha256/${String(i).padStart(64, "0")}`,
  );
  const manifest = [{ Config: names[0], RepoTags: ["a:b"], Layers: names.slice(0, 100) }];
  const file = (name: string, json: unknown): Buffer =>
    tarMember(name, "0", Buffer.from(JSON.stringify(json)));
  return Buffer.concat([
    tarMember("blobs/", "5", Buffer.alloc(0)),
    ...names.map((name) => file(name, {})),
    file("index.json", {
      schemaVersion: 2,
      manifests: [{ digest: "sha256:0", annotations: { a: "b" } }],
    }),
    file("manifest.json", manifest),
    file("oci-layout", { imageLayoutVersion: "1.0.0" }),
    END,
  ]);
}

/** The store of a swarm with this number of tasks. */
export function aSnapshot(tasks: number): Promise<Buffer> {
  const [tables, service] = [new Tables(), aService("web")];
  tables.load("cluster", make("Cluster", { id: "c1" }));
  tables.load("node", aNode("n1"));
  tables.load("service", service);
  tables.load("secret", aSecret("s1"));
  for (let at = 0; at < tasks; at++) tables.load("task", aTask(`t${at}`, service));
  return buffer(
    Readable.from(encodeSnapshot(tables.view, { index: 1, changeHash: "" }, systemClock)),
  );
}

/** A backup with a correct checksum, whatever `snapshot` is. */
export function aBackup(snapshot: Buffer): Promise<Buffer> {
  const origin = {
    clusterId: "c1",
    takenAtMs: 1,
    nodeId: "n1",
    hostname: "one",
    managers: [],
    index: 1,
    isCurrent: true,
  };
  return buffer(Readable.from(encodeBackup(origin, inPieces(snapshot, 1 << 16))));
}
