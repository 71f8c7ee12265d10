import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { scrubbedLog } from "../../cli/doctor/scrubbed-log.ts";
import { SwarmError } from "../../lib/errors.ts";
import { openLog } from "../../lib/log.ts";
import type { Finding, Health } from "../../contract/api/skep-types.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm } from "./harness.ts";

const finding = (Level: Finding["Level"], Evidence = "it says so."): Finding => ({
  Code: "node-locked",
  Level,
  Subject: { Kind: "node", ID: "n1", Name: "one" },
  Cause: "this manager is locked",
  Evidence,
  Next: "swarm unlock",
});

describe("swarm doctor", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
  });
  afterEach(() => api.close());

  function doctor(Findings: readonly Finding[], ...flags: readonly string[]) {
    const json = { Findings, Passed: ["disk", "clocks"] };
    api.script(({ path }) => (path === "/skep/v1/health" ? { json } : undefined));
    return runSwarm(["doctor", ...flags], api);
  }

  it("exits with 0, 1 or 2 depending on the worst finding", async () => {
    assert.deepEqual(await doctor([]), { status: 0, out: "ok       disk, clocks\n", err: "" });
    assert.equal((await doctor([finding("note")])).status, 0);
    assert.equal((await doctor([finding("warning"), finding("note")])).status, 1);
    const { status, out } = await doctor(
      [finding("broken"), finding("warning")],
      "--format",
      "json",
    );
    assert.equal(status, 2);
    assert.deepEqual((JSON.parse(out) as Health).Findings[0], finding("broken"));
  });

  it("writes a bundle without texts that could quote a secret, and says what it lacks", async () => {
    const dir = mkdtempSync(join(tmpdir(), "skep-bundle-"));
    using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
    const file = join(dir, "report.json");
    const Status = { Conditions: [{ Reason: "engine-failing", Detail: "hunter2" }] };
    const answers: Record<string, unknown> = {
      "/skep/v1/health": {
        Findings: [{ ...finding("broken", "hunter2"), Cause: "hunter2" }],
        Passed: [],
      },
      "/nodes": [{ ID: "n1", Spec: { Labels: { a: "hunter2" } }, Description: {}, Status }],
      "/version": { Version: "9.9.9" },
    };
    api.script(({ path }) => (answers[path] ? { json: answers[path] } : undefined));
    const { status, err } = await runSwarm(["doctor", "--bundle", file], api);
    assert.deepEqual([status, statSync(file).mode & 0o777], [2, 0o600]);
    assert.match(err, /the bundle has no log/);
    assert.match(readFileSync(file, "utf8"), /9\.9\.9.*node-locked.*engine-failing/s);
    assert.doesNotMatch(readFileSync(file, "utf8"), /hunter2/);
    assert.match(
      (await runSwarm(["doctor", "--bundle", file], api)).err,
      /cannot write the bundle/,
    );
  });

  for (const format of ["text", "json"] as const)
    it(`keeps only messages, ids, error codes and frames of a ${format} log`, () => {
      let text = "";
      const log = openLog({ format, destination: { write: (line) => void (text += line) } });
      const err = new SwarmError("invalid", "PW=hunter2\nhunter2");
      log.error({ reason: "a hunter2\nhunter2", err }, "task step failed");
      log.error({ taskId: "a".repeat(25), err }, "task step failed");
      log.error({ err: new Error("hunter: hunter2") }, "a call failed");
      const kept = scrubbedLog(text.split("\n")).join("\n");
      assert.match(kept, /ERROR .*task step failed taskId=a{25} err=invalid\n.*doctor.test.ts/s);
      assert.doesNotMatch(kept, /hunter/);
    });

  it("tells users below admin which steps need one", async () => {
    for (const Role of ["viewer", "operator", "admin"]) {
      api.script(() => ({ json: { Role, Findings: [finding("broken")], Passed: [] } }));
      const { status, err } = await runSwarm(["doctor"], api);
      assert.deepEqual([status, err.includes("ask an admin")], [2, Role !== "admin"]);
    }
  });

  it("says what was not checked, which does not change its status", async () => {
    const json = { Findings: [], Passed: ["disk"], Unknown: ["services (no leader)"] };
    api.script(() => ({ json }));
    const out = "ok       disk\nunknown  services (no leader)\n";
    assert.deepEqual(await runSwarm(["doctor"], api), { status: 0, out, err: "" });
  });

  it("escapes control characters in a finding", async () => {
    const { out } = await doctor([finding("broken", "a\u001b[2J\nb")]);
    assert.equal(
      out.split("\n")[0],
      String.raw`broken   this manager is locked: a\u001b[2J\nb. Next: swarm unlock`,
    );
  });

  it("says that a Docker Engine does not report its health", async () => {
    api.script(() => ({ status: 404, json: { message: "page not found" } }));
    const { status, out } = await runSwarm(["doctor"], api);
    assert.equal(status, 1);
    assert.match(out, /Docker Engine/);
  });

  it("tells a user without a swarmd to ask root's", async () => {
    const run = await runSwarm(["doctor"], undefined, { systemSocket: "/run/swarm/swarm.sock" });
    assert.equal(run.status, 2);
    assert.match(run.out, /this user cannot ask swarmd: .* Next: sudo swarm doctor$/m);
    assert.doesNotMatch(run.out, /swarm init/);
  });

  it("reports an unresponsive swarmd as a finding", async () => {
    const run = await runSwarm(["doctor"], undefined, { socket: "/nowhere/else.sock" });
    assert.equal(run.status, 2);
    assert.match(run.out, /^broken {3}swarmd does not answer: .*\/nowhere\/else\.sock/);
  });
});
