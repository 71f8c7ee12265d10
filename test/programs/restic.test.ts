import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { causeIn } from "../../programs/restic-messages.ts";
import { Restic } from "../../programs/restic.ts";

const LOCKED = [
  "unable to create lock in backend: repository is already locked exclusively by PID 7 on m1 by root (UID 0, GID 0)",
  "lock was created at 2027-01-02 11:25:18 (5s ago)",
  "storage ID cf372cb4",
  "the `unlock` command can be used to remove stale locks",
].join("\n");

/** Treats the files `stale` and `live` as restic treats such locks. restic.long.test.ts has the real program. */
const STAND_IN = `#!/bin/sh
cd "$RESTIC_REPOSITORY"
case "$*" in
  unlock) exec rm -f stale ;;
  unlock*) exec rm -f stale live ;;
  snapshots*) if [ -e live ]; then echo '[{"id":"abc","paths":[]}]'; else echo "[]"; fi; exit ;;
  *--no-lock*) exec echo "[]" ;;
esac
if [ -e stale ] || [ -e live ]; then cat refusal >&2; exit 1; fi
cat >input
echo '{"snapshot_id":"abc"}'
`;

describe("restic's locks", () => {
  const { signal } = new AbortController();
  const { PATH } = process.env;
  const label = { host: "swarm", file: "rows", tags: [] };
  let dir: string;
  let restic: Restic;
  const calls = {
    save: () => restic.save(label, Readable.from([Buffer.from("row")]), signal),
    forget: () => restic.forget(["abc"], signal),
    pruneAndCheck: () => restic.pruneAndCheck(signal),
  };

  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-restic-"));
    fs.writeFileSync(join(dir, "restic"), STAND_IN, { mode: 0o755 });
    fs.writeFileSync(join(dir, "refusal"), LOCKED);
    process.env["PATH"] = `${dir}:${PATH}`;
    restic = new Restic({ repository: dir, password: "sesame", env: {} });
  });
  afterEach(() => {
    process.env["PATH"] = PATH;
    fs.rmSync(dir, { recursive: true });
  });

  for (const [name, call] of Object.entries(calls)) {
    it(`do not stop ${name} if they are stale`, async () => {
      fs.writeFileSync(join(dir, "stale"), "");
      await call();
      assert.equal(fs.readFileSync(join(dir, "input"), "utf8"), name === "save" ? "row" : "");
    });

    it(`stay if they are live, and ${name} names their holder`, async () => {
      fs.writeFileSync(join(dir, "live"), "");
      await assert.rejects(call(), /locked exclusively by PID 7 on m1.*after half an hour/);
      assert.ok(fs.existsSync(join(dir, "live")));
    });
  }

  it("do not stop what a restore needs", async () => {
    fs.writeFileSync(join(dir, "live"), "");
    await restic.open(signal);
    assert.equal((await restic.list(["tag"], signal)).length, 1);
    const read = Readable.from(restic.read({ id: "abc", file: "rows" }, signal));
    assert.equal((await read.toArray()).join(""), "[]\n");
  });
});

describe("the cause of restic's failure", () => {
  it("is found before a stack trace, and after many retries", () => {
    const retry = (ms: number) => `Remove(<lock/1>) returned error, retrying after ${ms}ms: 403`;
    const frames = "main.runForget\n\tcmd/restic/cmd_forget.go:236\n".repeat(8);
    const messages = [retry(1), retry(2), "blob not removed: 403 Forbidden", frames].join("\n");
    assert.equal(causeIn(messages), `${retry(2)}; blob not removed: 403 Forbidden`);
  });

  it("is the same if restic prints it as JSON", () => {
    const printed = JSON.stringify({ message_type: "exit_error", code: 11, message: LOCKED });
    assert.equal(causeIn(printed), causeIn(LOCKED));
    assert.equal(causeIn(printed.slice(0, 40)), printed.slice(0, 40));
  });

  it("keeps the end of a long report", () => {
    const packs = Array.from({ length: 70 }, (_, at) => `pack ${at}: does not exist`);
    const cause = causeIn([...packs, "Fatal: repository contains errors"].join("\n"));
    assert.match(
      cause,
      /^pack \d\d: .*pack 69: does not exist; Fatal: repository contains errors$/,
    );
    assert.ok(cause.length <= 800);
  });
});
