import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { getPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "./docs/blocks.ts";

const SETUP = `set -uo pipefail
PAIRED_PARTS=(a b c) RELEASE_PARTS=(a b c alone) SOAK_PARTS=(hours)
git() { case $1 in status) cat changes ;; rev-parse) cat commit ;; esac; }
. "$SCRIPTS/steps.sh"
. "$SCRIPTS/parts.sh"
for name in a b c alone hours; do eval "part_$name() { step $name seq 9; }"; done`;

describe("the runner of the release tests", () => {
  let home = "";
  beforeEach(() => {
    home = mkdtempSync(join(tmpdir(), "skep-parts-"));
    writeFileSync(join(home, "commit"), "first");
    writeFileSync(join(home, "changes"), "");
  });
  afterEach(() => rmSync(home, { recursive: true }));

  function run(definitions = "", ...args: string[]) {
    const script = `${SETUP}\n${definitions}\nread_arguments "$@"; run_parts; finish`;
    const { status, stdout } = spawnSync("bash", ["-c", script, "release", ...args], {
      cwd: home,
      env: { PATH: process.env.PATH, HOME: home, SCRIPTS: join(ROOT, ".ci") },
      encoding: "utf8",
    });
    return { status, stdout, started: stdout.match(/^\w+(?=: started)/gm)?.toSorted() ?? [] };
  }

  it("runs each part once, adds up the counts and keeps the whole output", () => {
    const { status, stdout, started } = run("part_a() { step a echo 5 passing; }");
    assert.deepEqual([status, started], [0, ["a", "alone", "b", "c"]]);
    assert.match(stdout, /alone: started\nalone: passed.*\nthe logs[^]*\n8 passed, 0 failed\n$/);
    const log = readFileSync(join(home, ".local/state/skep-release/first/b.log"), "utf8");
    assert.match(log, /== b\n( {2}\d\n){9}/);
  });

  it("resumes with the parts that have not passed on this commit", () => {
    assert.equal(run("part_b() { step one false; step two true; }").status, 1);
    assert.equal(run("", "--status").status, 1);
    assert.deepEqual(run().started, ["b"]);
    assert.equal(run("", "--status").status, 0);
    assert.deepEqual(run("", "c").started, ["c"]);
    assert.deepEqual(run("", "--soak").started, ["hours"]);
    writeFileSync(join(home, "commit"), "second");
    assert.equal(run("", "--status").status, 1);
  });

  it("records nothing for uncommitted changes", () => {
    writeFileSync(join(home, "changes"), " M file");
    assert.equal(run().status, 0);
    assert.equal(run("", "--status").status, 1);
  });

  it("fails if a suite is interrupted", function () {
    this.timeout(60_000);
    const test = 'it("ends", (_done) => process.kill(process.pid, "SIGINT"));';
    writeFileSync(join(home, "one.cjs"), test);
    // A flag of Node.js makes mocha run the tests in a child process, as the project's settings do.
    const part = `PATH=$SCRIPTS/../node_modules/.bin:$PATH; part_a() { step a suite --node-option no-warnings one.cjs; }`;
    const { status, stdout } = run(part, "a");
    assert.equal(status, 1);
    assert.match(stdout, /a: FAILED \(exit code 130\)/);
  });

  it("lists its parts without running them", () => {
    assert.equal(run("", "--list").stdout, "a\nb\nc\nalone\n");
    assert.equal(run("", "--soak", "--list").stdout, "hours\n");
  });

  it("refuses an unknown part", () => {
    const { status, started } = run("", "a", "d");
    assert.deepEqual([status, started], [2, []]);
  });

  for (const [fault, definitions] of Object.entries({
    "a log cannot be written": 'mkdir -p "$records/a.log"',
    "the counts are lost": 'part_a() { ln -s /dev/null "$scratch/counts"; step a false; }',
    "a part is killed": "part_a() { kill -KILL $BASHPID; }",
    "the checkout changes": "part_a() { echo second >commit; }",
  }))
    it(`fails if ${fault}`, () => {
      assert.equal(run(definitions).status, 1);
      writeFileSync(join(home, "commit"), "first");
      assert.equal(run("", "--status").status, 1);
    });
});

describe("steps beside each other", () => {
  function run(first: string, second: string) {
    const script = `set -uo pipefail; . .ci/steps.sh; mkfifo "$scratch/met"; export MET=$scratch/met
      first() { ${first}; }; second() { ${second}; }
      beside first second; step later nice; finish`;
    return spawnSync("bash", ["--norc", "-c", script], { cwd: ROOT, encoding: "utf8" });
  }

  it("run at the same time, the second at the lowest priority, and are all counted", () => {
    const { status, stdout } = run(
      `step a sh -c 'echo 5 passing >"$MET"'`,
      'step b cat "$MET"; step c nice',
    );
    assert.equal(status, 0);
    assert.match(stdout, new RegExp(`== c\\n  19\\n[^]*== later\\n  ${getPriority()}\\n`));
    assert.match(stdout, /a: ok\n.*b: ok\n.*c: ok\n.*later: ok\n.*in all\n8 passed, 0 failed\n$/);
  });

  for (const fault of ["step a false", "kill -KILL $BASHPID"])
    it(`fail after "${fault}" on either side`, () => {
      assert.deepEqual([run(fault, "true").status, run("true", fault).status], [1, 1]);
    });
});

describe("the gate and the release tests", () => {
  let home = "";
  let gate: readonly string[] = [];
  let release: readonly string[] = [];
  let soak: readonly string[] = [];

  /** The test files that the script would run. */
  function filesOf(script: string): readonly string[] {
    const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
      scripts: { test: string };
    };
    const env = { PATH: process.env.PATH, NPM_TEST: scripts.test };
    const options = { cwd: home, env, encoding: "utf8" } as const;
    const { stdout, stderr } = spawnSync("bash", ["--norc", "-c", `bash ${script}`], options);
    assert.equal(stderr, "");
    return stdout.trim().split("\n");
  }

  before(() => {
    home = mkdtempSync(join(tmpdir(), "skep-parts-"));
    cpSync(join(ROOT, ".ci"), join(home, ".ci"), { recursive: true });
    for (const script of ["steps.sh", "parts.sh"])
      cpSync(join(ROOT, "test/fakes/listing-steps.sh"), join(home, ".ci", script));
    symlinkSync(join(ROOT, "test"), join(home, "test"));
    gate = filesOf(".ci/run");
    release = filesOf(".ci/release");
    soak = filesOf(".ci/release --soak");
  });
  after(() => rmSync(home, { recursive: true }));

  it("run every test file, and name none that is missing, of which mocha would only warn", () => {
    const named = new Set([...gate, ...release, ...soak]);
    const present = readdirSync(join(ROOT, "test"), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".test.ts"))
      .map((file) => `test/${file}`);
    assert.deepEqual(
      {
        notRun: present.filter((file) => !named.has(file)),
        missing: [...named].filter((file) => !present.includes(file)),
      },
      { notRun: [], missing: [] },
    );
  });

  it("repeat nothing of the gate in test:release", () => {
    // The gate runs this one only as an ordinary user, and the release tests as root.
    const both = release.filter((file) => gate.includes(file));
    assert.deepEqual(both, ["test/system/errors.long.test.ts"]);
  });

  it("guard data and upgrades in test:release", () => {
    const guards = [
      "soak/upgrade",
      ...["upgrade", "data", "volume-backups", "off-site"].map((name) => `docker/lab/${name}`),
      ...["three-machines", "one-machine", "upgraded"].map((name) => `docker/lab/story/${name}`),
    ];
    assert.deepEqual(
      guards.filter((name) => !release.includes(`test/${name}.test.ts`)),
      [],
    );
  });
});
