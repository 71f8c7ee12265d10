import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import { join } from "node:path";
import { StateDir, type SavedMembership } from "../../node/state-dir.ts";

describe("a state directory of a release before 0.6.0", () => {
  let dir: string;
  beforeEach(() => void (dir = fs.mkdtempSync(join(os.tmpdir(), "skep-conversion-"))));
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  function unpack(release: string): void {
    const archive = join(import.meta.dirname, "../golden", release, "worker-stopped.tar.gz");
    execFileSync("tar", ["-xzf", archive, "-C", dir, "--no-same-owner"]);
  }

  async function opened<T>(use: (state: StateDir) => Promise<T>): Promise<T> {
    const state = await StateDir.open(dir);
    try {
      return await use(state);
    } finally {
      await state.close();
    }
  }

  /** Gives the golden worker's membership other fields, and returns the text of its file. */
  function store(listenPort: number, advertisedPort: number, more: object = {}): string {
    const file = join(dir, "node.json");
    const golden = JSON.parse(fs.readFileSync(file, "utf8")) as SavedMembership;
    const listen = { ...golden.listen, port: listenPort };
    const advertise = { ...golden.advertise, port: advertisedPort };
    const text = `${JSON.stringify({ ...golden, listen, advertise, ...more }, null, 2)}\n`;
    fs.writeFileSync(file, text);
    return text;
  }

  for (const left of [["key.tmp", "key.next.tmp"], ["key.next.tmp"], ["key.tmp"], []])
    it(`loses the unfinished keys of 0.1.0 and no other file, if a kill has left [${left.join(", ")}]`, async () => {
      unpack("0.1.0");
      const certificates = join(dir, "certificates");
      const contents = (): readonly string[][] =>
        fs
          .readdirSync(certificates)
          .map((name) => [name, fs.readFileSync(join(certificates, name), "utf8")]);
      fs.writeFileSync(join(certificates, "swarm-node.key.next"), "the key of a renewal");
      const before = contents();
      for (const name of left) fs.writeFileSync(join(certificates, `swarm-node.${name}`), "a key");
      await opened((state) => state.load());
      assert.deepEqual(contents(), before);
    });

  it("says whether a worker of 0.3.0 has chosen its address itself", async () => {
    unpack("0.3.0");
    for (const [listenPort, advertisedPort, more, expected] of [
      [2_377, 0, {}, true],
      [2_377, 2_377, {}, false],
      [0, 0, {}, false],
      [2_377, 0, { isDetected: false }, false],
    ] as const) {
      store(listenPort, advertisedPort, more);
      const saved = await opened((state) => state.load());
      assert.equal(saved?.isDetected ?? false, expected);
    }
  });

  it("writes the converted membership only with its next change, so that a full disk stops no start", async () => {
    unpack("0.3.0");
    const text = store(2_377, 0);
    const file = join(dir, "node.json");
    await opened(async (state) => {
      const saved = (await state.load())!;
      await state.save(saved);
      assert.equal(fs.readFileSync(file, "utf8"), text);
      await state.save({ ...saved, managers: [] });
    });
    const expected = { ...(JSON.parse(text) as object), isDetected: true, managers: [] };
    assert.deepEqual(JSON.parse(fs.readFileSync(file, "utf8")), expected);
  });
});
