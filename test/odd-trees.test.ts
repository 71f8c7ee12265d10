/** Sends trees with odd names through every path that carries files. GNU tar stands in for the engine. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type Docker from "dockerode";
import * as fc from "fast-check";
import { JsonObject } from "../api/json-object.ts";
import { readServiceSpec } from "../api/translate/service-spec.ts";
import { contextEntries } from "../cli/data/node-build.ts";
import { PROJECT_FOLDER } from "../cli/stack/project-folder.ts";
import { copyIn, copyOut } from "../client/copy/copy.ts";
import type { TaskFiles } from "../client/copy/task-files.ts";
import { readFilesWith } from "../client/stack/read-files.ts";
import { loadStack } from "../compose/load.ts";
import type { SetFile } from "../contract/api/data-types.ts";
import { plainFiles } from "../contract/volume-archive/plain-files.ts";
import { packed } from "../contract/volume-archive/tar-entries.ts";
import { pathBytes, pathText } from "../lib/byte-paths.ts";
import { onErrno } from "../lib/errno.ts";
import { readInput } from "../lib/read-input.ts";
import { readFiles, restoreFiles } from "../manager/backups/set-files.ts";
import { VolumeTransfer } from "../manager/volumes/moves/move-copy.ts";
import { codec, make, type Fields } from "../proto/codec.ts";
import type { AccessOutput, Messages } from "../proto/generated.ts";
import { toMounts } from "../worker/runtime/docker/mounts.ts";
import { withDirectories } from "../worker/runtime/docker/read-only-directories.ts";
import { renderTaskFiles, TaskFileDir } from "../worker/runtime/task-files.ts";
import { TreeWorld } from "./manager/backups/tree-world.ts";
import { noFiles } from "./worker/runtime/tasks.ts";

const { signal } = new AbortController();
const NAME_BYTES_MAX = 255;

/** In names and paths of this file, each character is one byte. */
const bytesOf = (path: string): Buffer => Buffer.from(path, "latin1");
const utf8 = (text: string): string => Buffer.from(text).toString("latin1");

/** A string is a file's content. */
type Entry = string | { readonly linksTo: string } | Tree;
type Tree = ReadonlyMap<string, Entry>;

const PIECES = [
  // Latin-1, a sequence that is cut off, an overlong slash, and a surrogate.
  ["\xfc", "\xe4", "\xe2\x82", "\xc0\xaf", "\xed\xa0\x80", "\xff".repeat(NAME_BYTES_MAX)],
  ["é", "e\u0301", "😀", "\uFFFD", "\uFEFF", "\uEFFC"].map(utf8),
  ["\n", "\r", "\t", " ", "*", "?", "[a]", "-", "--help", "\\", "\\374", "%41", "'", '"'],
  ["a", ".", ",", ":", "=", "#", "$HOME", "{{x}}", "__proto__", "x".repeat(120)],
].flat();

const names = fc
  .array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 3 })
  .map((pieces) => pieces.join("").slice(0, NAME_BYTES_MAX))
  .filter((name) => name !== "." && name !== "..");

function trees(depth: number): fc.Arbitrary<Tree> {
  const links = names.map((name) => ({ linksTo: `missing/${name}` }));
  const entries = fc.oneof(fc.string(), links, ...(depth > 0 ? [trees(depth - 1)] : []));
  return fc.array(fc.tuple(names, entries), { maxLength: 6 }).map((all) => new Map(all));
}

/** Every piece as a file, as a link to that, and as an empty folder. */
const EVERY_PIECE: Tree = new Map(
  Object.entries({
    "files\xfc": (name: string): Entry => name,
    links: (name: string): Entry => ({ linksTo: `../files\xfc/${name}` }),
    folders: (): Entry => new Map(),
  }).map(([folder, entryOf]) => [
    folder,
    new Map(PIECES.filter((name) => name !== ".").map((name) => [name, entryOf(name)])),
  ]),
);

function write(path: string, entry: Entry): void {
  if (typeof entry === "string") return fs.writeFileSync(bytesOf(path), entry);
  if ("linksTo" in entry) return fs.symlinkSync(bytesOf(entry.linksTo), bytesOf(path));
  fs.mkdirSync(bytesOf(path));
  for (const [name, inner] of entry) write(`${path}/${name}`, inner);
}

/** With `fs.statSync`, links are followed, and those that lead nowhere are left out. */
function read(path: string, statOf: typeof fs.statSync = fs.lstatSync): Entry | undefined {
  const stat = statOf(bytesOf(path), { throwIfNoEntry: false });
  if (stat?.isSymbolicLink()) return { linksTo: fs.readlinkSync(bytesOf(path), "latin1") };
  if (!stat?.isDirectory()) return stat && fs.readFileSync(bytesOf(path), "utf8");
  const entries = fs.readdirSync(bytesOf(path), "latin1").flatMap((name) => {
    const entry = read(`${path}/${name}`, statOf);
    return entry === undefined ? [] : [[name, entry] as const];
  });
  return new Map(entries);
}

function pathsIn(entry: Entry, path: string): readonly string[] {
  const inner = entry instanceof Map ? [...(entry as Tree)] : [];
  return [path, ...inner.flatMap(([name, one]) => pathsIn(one, `${path}/${name}`))];
}

function overTheWire<K extends keyof Messages>(name: K, fields: Fields<Messages[K]>): Messages[K] {
  return codec(name).decode(codec(name).encode(make(name, fields)));
}

/** Returns the directory that the container gets for `./tree:/tree:ro`. */
async function deploy(project: string, dir: TaskFileDir): Promise<string> {
  const file = join(project, "compose.yaml");
  fs.writeFileSync(file, 'services: { web: { image: web, volumes: ["./tree:/tree:ro"] } }');
  const options = { stack: "app", profiles: [], variables: {}, project: PROJECT_FOLDER };
  const stack = await readFilesWith(loadStack, [file], options, (path) =>
    readInput(path).catch(onErrno(Buffer.alloc(0), "ENOENT")),
  );
  const given = readServiceSpec(JsonObject.parse(JSON.stringify(stack.services[0])), "");
  const { task } = overTheWire("ServiceSpec", given);
  assert(task?.runtime === "container");
  const { mounts, secrets, readOnlyDirectories: directories } = task.container;
  const secret = (id: string): Messages["Secret"] => {
    const { data, templating } = stack.secrets.find(({ name }) => name === id) ?? assert.fail(id);
    const driver = templating && make("Driver", { name: templating.Name });
    return make("Secret", { spec: make("SecretSpec", { data, templating: driver }) });
  };
  const named = secrets.map((one) => ({ ...one, secretId: one.secretName }));
  const request = { secrets: named, configs: [], scope: {}, env: {} };
  const files = dir.write("t1", renderTaskFiles(request, { ...noFiles, secret }), null);
  const docker = { getImage: () => ({ inspect: async () => ({}) }) } as unknown as Docker;
  const built = await withDirectories(
    { HostConfig: { Mounts: toMounts(mounts, files, {}) } },
    { directories, files, base: dir.notePath("t1", "directories"), shift: null },
    docker,
    signal,
  );
  const [mount, ...nested] = built.options.HostConfig?.Mounts ?? [];
  assert.deepEqual(nested, []);
  return mount?.Source ?? "";
}

async function extract(archive: AsyncIterable<Uint8Array>, into: string): Promise<void> {
  execFileSync("tar", ["-xC", into], { input: await buffer(archive) });
}

/** A task whose root is `root`. It takes archives as it does from an operator, and has only its root and `/tree`. */
function taskIn(root: string, format: string): TaskFiles {
  return {
    stat: async () => ({ Type: "directory", LinkTarget: "" }),
    read: () => Readable.from(execFileSync("tar", ["-cC", root, `--format=${format}`, "tree"])),
    write: (_, archive) => extract(plainFiles(archive), root),
  };
}

async function move(world: TreeWorld): Promise<string> {
  const volume = { runtime: "process", name: "data" };
  const [from, to] = [
    { nodeId: "w1", volume },
    { nodeId: "m1", volume },
  ];
  const transfer = new VolumeTransfer(from, to, world.modules, world.client());
  const replacement = { overwrite: false, dropReplaced: false };
  await transfer.prepare(replacement, 0);
  await transfer.complete();
  await transfer.commit(replacement);
  return world.path("m1/volumes/data/_data");
}

async function listed(world: TreeWorld): Promise<readonly string[]> {
  const chunks: Uint8Array[] = [];
  const send = async (output: AccessOutput): Promise<void> => {
    if (output.kind === "stdout") chunks.push(output.stdout);
  };
  const request = make("SetFilesWork", { service: "db", path: "/data/tree" });
  await readFiles(request, world.modules, { ...world.client(), send });
  const lines = Buffer.concat(chunks).toString().trim().split("\n");
  return lines.map((line) => (JSON.parse(line) as SetFile).Path);
}

async function throughClient(tree: Tree, format: string): Promise<void> {
  using temporary = fs.mkdtempDisposableSync(join(tmpdir(), "skep-odd-"));
  const at = (path: string): string => join(temporary.path, path);
  for (const name of ["project", "task", "back", "builder"]) fs.mkdirSync(at(name));
  write(at("project/tree"), tree);

  const dir = new TaskFileDir(at("files"));
  const followed = read(at("project/tree"), fs.statSync);
  assert.deepEqual(read(await deploy(at("project"), dir)), followed, "deploy");
  dir.remove("t1");
  assert(!fs.existsSync(at("files")), "the files go with their task");

  const task = taskIn(at("task"), format);
  const options = { followsLink: false, keepsOwners: false };
  await copyIn(task, [at("project/tree"), "/"], options);
  assert.deepEqual(read(at("task/tree")), tree, "copy in");
  await copyOut(task, ["/tree", at("back")], options, ".partial");
  assert.deepEqual(read(at("back/tree")), tree, "copy out");

  await extract(packed(contextEntries(at("project"), "Dockerfile")), at("builder"));
  assert.deepEqual(read(at("builder/tree")), tree, "build");
}

async function throughVolume(tree: Tree, isIncremental: boolean, pick: number): Promise<void> {
  const world = await new TreeWorld().open("m1");
  try {
    const path = `${world.volume}/tree`;
    write(path, tree);
    assert.deepEqual(read(`${await move(world)}/tree`), tree, "move");

    if (!isIncremental) world.withRsync.delete("m1");
    assert.equal((await world.save()).isIncremental, isIncremental);
    const all = pathsIn(tree, "/data/tree");
    const texts = (await listed(world)).toSorted();
    assert.deepEqual(texts, all.map((one) => pathText(bytesOf(one))).toSorted(), "list");

    const restore = (one: string): Promise<void> =>
      restoreFiles(
        overTheWire("SetFilesWork", { service: "db", path: one }),
        world.modules,
        world.client(),
      );
    const chosen = texts.at(-1 - (pick % texts.length)) ?? "";
    fs.rmSync(path, { recursive: true });
    await restore(chosen);
    const wanted = pathBytes(chosen).toString("latin1");
    const isPart = (one: string): boolean =>
      `${one}/`.startsWith(`${wanted}/`) || wanted.startsWith(`${one}/`);
    const restored = pathsIn(read(path) ?? "", "/data/tree");
    assert.deepEqual(restored.toSorted(), all.filter(isPart).toSorted(), "restore one path");
    await restore("/data");
    assert.deepEqual(read(path), tree, "restore the rest");

    fs.rmSync(path, { recursive: true });
    const restoreService = make("RestoreServiceWork", {
      service: "db",
      which: make("RestoreOperation"),
    });
    await world.ask({ kind: "restoreService", restoreService });
    assert.deepEqual(read(path), tree, "restore the set");
  } finally {
    await world.close();
  }
}

describe("a tree with odd names", function () {
  this.timeout(120_000);

  it("stays the same when it is deployed, copied, built, moved, backed up and restored", async () => {
    const formats = fc.constantFrom("gnu", "posix");
    const property = fc.asyncProperty(
      fc.record({ tree: trees(2), format: formats, isIncremental: fc.boolean(), pick: fc.nat() }),
      async ({ tree, format, isIncremental, pick }) => {
        await throughClient(tree, format);
        await throughVolume(tree, isIncremental, pick);
      },
    );
    await fc.assert(property, {
      numRuns: 4,
      examples: [
        [{ tree: EVERY_PIECE, format: "gnu", isIncremental: true, pick: 0 }],
        [{ tree: EVERY_PIECE, format: "posix", isIncremental: false, pick: 1 }],
      ],
    });
  });
});
