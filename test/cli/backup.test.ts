import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { SwarmError } from "../../lib/errors.ts";
import type { BackupSummary } from "../../contract/backup-summary.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, type Run, type World } from "./harness.ts";

const SUMMARY: BackupSummary = {
  clusterId: "c1",
  takenAtMs: 1_700_000_000_000,
  nodeId: "n1",
  hostname: "one",
  managers: ["10.0.0.1:2377"],
  index: 42,
  isCurrent: true,
  objects: { cluster: 1, node: 2, service: 1, secret: 0 },
};
const SHOWN = `Cluster: c1
Taken at: 2023-11-14T22:13:20.000Z
Taken from: one (n1)
Raft index: 42
Objects:
 nodes: 2
 services: 1
`;

describe("swarm backup state save", () => {
  let api: FakeDockerApi;
  let dir: string;
  let file: string;
  let proved: string[];
  beforeEach(async () => {
    proved = [];
    dir = await mkdtemp(join(tmpdir(), "skep-backup-"));
    file = join(dir, "b");
    api = await FakeDockerApi.open();
    api.script(({ path }) =>
      path === "/skep/v1/backup" ? { raw: Buffer.from("the whole state") } : undefined,
    );
  });
  afterEach(async () => {
    await api.close();
    await rm(dir, { recursive: true });
  });

  function backup(args: readonly string[], world: World = {}): Promise<Run> {
    const proveBackup: World["proveBackup"] = async (chunks) => {
      proved.push(await text(Readable.from(chunks)));
      return SUMMARY;
    };
    return runSwarm(["backup", "state", ...(args[0] === "verify" ? [] : ["save"]), ...args], api, {
      proveBackup,
      ...world,
    });
  }

  it("writes a file, verifies it and prints a summary", async () => {
    const { status, out, err } = await backup([file]);
    assert.deepEqual([status, out], [0, `Backed up to ${file} (15B).\n${SHOWN}`]);
    assertMentions(err, "secrets", "--encrypt");
    assert.equal(await readFile(file, "utf8"), "the whole state");
    assert.deepEqual(proved, ["the whole state"]);
    const again = await backup([file]);
    assert.equal(again.status, 1);
    assertMentions(again.err, file, "--force");
    assert.equal((await backup(["-qf", file])).err, "");
  });

  it("says last that volumes are left out, and which command saves them", async () => {
    for (const target of [file, "-"])
      assert.match((await backup([target])).err, /no data of volumes.*backup create SERVICE\n$/);
  });

  describe("is not what any other line means", () => {
    const checkout = process.cwd();
    beforeEach(() => process.chdir(dir));
    afterEach(() => process.chdir(checkout));

    for (const [line, hint] of [
      ["backup db", /swarm backup create db\n.*swarm backup state save FILE\n/],
      ["backup ./state --force", /swarm backup create SERVICE\n.*swarm backup state save FILE\n/],
      ["backup -", /swarm backup state save FILE\n/],
      ["backup -q state.bak", /unknown flag: -q/],
      ["backup ls --force", /unknown flag: --force/],
      ["backup list", /"swarm backup ls"/],
      ["backup restor db", /Did you mean restore\?/],
      ["backup verify b", /"swarm backup state verify"/],
      ["backup", /needs a command/],
      ["restore b", /"swarm backup restore SERVICE".*"swarm backup state restore"/],
      ...[
        ...["backup", "restore", "files", "drill"].map((verb) => `service ${verb} db`),
        ...["backups", "backups rm", "backup", "restore", "recover", "operations"].map(
          (verb) => `volume ${verb} data`,
        ),
      ].map((wrong) => [wrong, /^(?!.*Did you mean).*"swarm backup --help"/s] as const),
    ] as const)
      it(`swarm ${line} sends and writes nothing, and says what to type`, async () => {
        const { status, out, err } = await runSwarm(line.split(" "), api);
        assert.notEqual(status, 0);
        assert.match(err, hint);
        assert.deepEqual([out, api.requests, await readdir(dir)], ["", [], []]);
      });
  });

  it("leaves no file when verification fails", async () => {
    const refuse = (): Promise<never> => Promise.reject(new SwarmError("invalid", "it is damaged"));
    const { status, err } = await backup([file], { proveBackup: refuse });
    assert.equal(status, 1);
    assert.match(err, /it is damaged/);
    assert.deepEqual(await readdir(dir), []);
  });

  it("encrypts with a passphrase file, and decrypts only with the same passphrase", async () => {
    const world = { files: { pw: "secret words\n", wrong: "other words\n" } };
    const made = await backup(["--passphrase-file", "pw", file], world);
    assert.equal(made.status, 0, made.err);
    assert.doesNotMatch(made.err, /The backup contains/);
    assert.deepEqual(proved, ["the whole state"], "proved as it is in clear");
    const content = await readFile(file);
    assert.match(content.toString("latin1"), /^skep-sealed 1\n/);
    const files = { ...world.files, [file]: content };
    const shown = await backup(["verify", file], { files, answer: "secret words" });
    const verdict = "The backup is complete and can be restored.\n";
    assert.deepEqual([shown.status, shown.out], [0, SHOWN + verdict], shown.err);
    const refused = await backup(["verify", "--passphrase-file", "wrong", file], { files });
    assert.equal(refused.status, 1);
    assert.match(refused.err, /the passphrase is wrong, or the file is damaged/);
  });

  it("prompts for a passphrase, and rejects an empty one", async () => {
    const { status, err } = await backup(["--encrypt", file]);
    assert.equal(status, 1);
    assertMentions(err, "empty", "--passphrase-file");
    assert.deepEqual(api.received("GET", "/skep"), [], "nothing is asked for before that");
  });

  it("writes the backup to standard output and messages to standard error", async () => {
    const { status, out, err } = await backup(["-"]);
    assert.deepEqual([status, out], [0, "the whole state"]);
    assert.ok(err.startsWith(SHOWN), err);
    const late = async (chunks: AsyncIterable<Uint8Array>): Promise<never> => {
      await text(Readable.from(chunks));
      throw new SwarmError("invalid", "it is damaged");
    };
    const bad = await backup(["-"], { proveBackup: late });
    assert.equal(bad.status, 1);
    assert.match(bad.err, /the output is not a valid backup: it is damaged/);
  });

  it("warns that a backup without a quorum may be stale", async () => {
    const proveBackup = async (): Promise<BackupSummary> => ({ ...SUMMARY, isCurrent: false });
    const { out } = await backup([file], { proveBackup });
    assert.match(out, /No quorum answered: .* later changes may be missing\./);
  });
});

describe("swarm backup volume save --force", () => {
  it("disregards skep.min-available only with --stop", async () => {
    const api = await FakeDockerApi.open();
    const forced: boolean[] = [];
    api.script(({ path, body }) => {
      if (path.endsWith("/volumes/data/backup"))
        forced.push(JSON.stringify(body).includes('"Force":true'));
      return undefined;
    });
    try {
      for (const flags of [["-f"], ["-f", "--stop"]])
        await runSwarm(["backup", "volume", "save", ...flags, "data", "-"], api);
    } finally {
      await api.close();
    }
    assert.deepEqual(forced, [false, true]);
  });
});
