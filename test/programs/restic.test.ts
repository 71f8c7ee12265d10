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
  version) exec echo "restic 0.14.0 compiled with go1.19.8" ;;
  "list locks"*) if [ -e stale ] || [ -e live ]; then echo ${"a".repeat(64)}; fi; exit ;;
  "cat lock"*) exec echo '{"hostname":"m1.invalid","pid":7}' ;;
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
    prune: () => restic.prune(signal),
    check: () => restic.check({ number: 1, count: 1 }, signal),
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

describe("restic", () => {
  const { signal } = new AbortController();
  const { PATH } = process.env;
  let dir: string;
  const file = (name: string) => fs.readFileSync(join(dir, name), "utf8");
  function standIn(script: string, repository = "/r", env = {}): Restic {
    fs.writeFileSync(join(dir, "restic"), `#!/bin/sh\ncd ${dir}\n${script}`, { mode: 0o755 });
    return new Restic({ repository, password: "sesame", env });
  }

  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-restic-"));
    process.env["PATH"] = `${dir}:${PATH}`;
  });
  afterEach(() => {
    process.env["PATH"] = PATH;
    fs.rmSync(dir, { recursive: true });
  });

  it("is refused if it is too old", async () => {
    await assert.rejects(
      standIn("echo restic 0.12.1 compiled").open(signal),
      /restic 0.12.1 is too old.*0.14 or later/,
    );
  });

  it("gets a REST server's login in its environment and certificates as flags, and shows no password", async () => {
    const env = {
      RESTIC_REST_USERNAME: "m@e",
      RESTIC_REST_PASSWORD: "p/$&:%",
      RESTIC_CACERT: "/ca",
      RESTIC_TLS_CLIENT_CERT: "/own",
    };
    const restic = standIn(
      'echo "$* $RESTIC_REPOSITORY" | tee call >&2; exit 1',
      "rest:https://host/r",
      env,
    );
    await assert.rejects(restic.create(signal), /m%40e:\*\*\*@host/);
    assert.equal(
      file("call"),
      "init --cacert=/ca --tls-client-cert=/own rest:https://m%40e:p%2F%24%26%3A%25@host/r\n",
    );
  });

  it("is not believed if it ends with 0 and the snapshot is still there", async () => {
    const restic = standIn(
      `echo '[{"id":"abc","paths":[]}]'; echo "Remove(<snapshot/abc>) failed: (500)" >&2`,
    );
    await assert.rejects(restic.forget(["abc"], signal), /has not deleted the snapshots.*500/);
  });

  it("gives no strict list that lacks a snapshot", async () => {
    const restic = standIn(`echo "[]"; echo "could not load snapshot abc: timeout" >&2`);
    assert.deepEqual(await restic.list([], signal), []);
    await assert.rejects(restic.list([], signal, true), /could not load snapshot abc/);
  });

  it("lists the other snapshots if it stops at a damaged one", async () => {
    const ids = Array.from({ length: 700 }, (_, at) => String(at).padStart(64, "0"));
    fs.writeFileSync(join(dir, "ids"), `${ids.join("\n")}\n`);
    const restic = standIn(`[ $1 = list ] && exec cat ids
      echo >>runs; shift 3
      case "$*" in "" | --tag* | *${ids[5]}*)
        echo '{"message_type":"exit_error","code":1,"message":"failed to load snapshot 00000000: invalid data returned"}' >&2; exit 1
      esac
      printf '{"id":"%s","paths":[],"tags":["a"]},' "$@" | sed 's/1","paths":..,"tags":./&"b",/g; s/^/[/; s/,$/]/'`);
    const idsOf = async (tags: string[]) => (await restic.list(tags, signal)).map(({ id }) => id);
    assert.deepEqual(await idsOf([]), ids.toSpliced(5, 1));
    assert.ok(file("runs").length < 25);
    assert.deepEqual(
      await idsOf(["a,b", "c"]),
      ids.filter((id) => id.endsWith("1")),
    );
    await assert.rejects(restic.list([], signal, true), { code: "invalid" });
  });

  it("gives no list if it fails for another reason", async () => {
    await assert.rejects(standIn("[ $1 = list ] || exit 12").list([], signal), /exit code 12/);
  });

  it("tells a missing repository by its exit code", async () => {
    const restic = standIn("[ $1 = version ] && exec echo restic 0.19.0; exit 10");
    await assert.rejects(restic.open(signal), { code: "not-found" });
  });

  it("does not take a storage that is down for damage", async () => {
    const restic = standIn(
      `[ $1 = list ] && exit; echo "ReadFull(<data/ab>): connection refused; repository contains errors" >&2; exit 1`,
    );
    await assert.rejects(restic.check({ number: 1, count: 1 }, signal), {
      code: "failed-precondition",
    });
    await assert.rejects(restic.isIntact({ id: "a", file: "f" }, signal), {
      code: "failed-precondition",
    });
  });

  for (const cause of ["no such file or directory", "unexpected EOF"])
    it(`takes "${cause}" for damage only if a check names the pack`, async () => {
      const restic = standIn(`case $1 in
        check) cat found >&2; test ! -s found ;;
        *) echo "ReadFull(<data/abab>): ${cause}" >&2; exit 1 ;; esac`);
      const saved = { id: "a", file: "f" };
      const read = () => Readable.from(restic.read(saved, signal)).toArray();
      for (const found of ["", `pack ${"cd".repeat(32)}: does not exist`]) {
        fs.writeFileSync(join(dir, "found"), found);
        await assert.rejects(restic.isIntact(saved, signal), /Next: try again/);
        await assert.rejects(read(), { code: "failed-precondition" });
      }
      fs.writeFileSync(join(dir, "found"), `pack ${"ab".repeat(32)}: unexpected file size`);
      assert.equal(await restic.isIntact(saved, signal), false);
      await assert.rejects(read(), { code: "invalid" });
    });

  it("does not take a half-written lock for damage", async () => {
    const restic = standIn(
      `[ $1 = list ] && exit; echo "load <lock/ab>: invalid data returned" >&2; exit 1`,
    );
    await assert.rejects(restic.check({ number: 1, count: 1 }, signal), /restic failed/);
  });

  it("can print and remove its lock when it is stopped", async () => {
    const restic = standIn(`trap 'echo bye >&2 && echo done >cleaned; exit 130' INT
      case $1 in forget) echo "Remove(<snapshot/abc>) failed: denied" >&2; while :; do sleep 0.01; done; esac`);
    await assert.rejects(restic.forget(["abc"], signal), /append-only/);
    assert.equal(file("cleaned"), "done\n");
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
