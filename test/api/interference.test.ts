import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { HUNG_MS, PING_AFTER_MS } from "../../api/local/engine-watch.ts";
import { ExecStreams } from "../../api/local/exec-streams.ts";
import { GLANCE_AGAIN_MS, GLANCE_MS, LocalEngine } from "../../api/local/local-engine.ts";
import { NODE_ID_LABEL, TASK_ID_LABEL } from "../../contract/api/labels.ts";
import { silentLog } from "../../lib/log.ts";
import { FakeContainerEngine } from "../fakes/container-engine.ts";
import { eventually } from "../fakes/eventually.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { assertRefusal } from "../assert-error.ts";
import { Rig, type RawReply } from "./rig.ts";

describe("the API under outside interference", () => {
  let engine: FakeContainerEngine;
  let clock: SimClock;
  let passthrough: LocalEngine;
  let dir: string;
  let rig: Rig;

  const open = async (): Promise<Rig> => {
    const opened = await Rig.open({ passthrough, clock, execs: new ExecStreams(dir, silentLog) });
    opened.node.activate();
    return opened;
  };

  /** The reply to a GET after `ms` have passed since the engine got its part of it. */
  async function afterWait(path: string, ms: number): Promise<RawReply> {
    const count = engine.seen.length;
    const reply = rig.get(path);
    await eventually("the engine is asked", () => engine.seen.length > count);
    await clock.advance(ms);
    return reply;
  }

  async function exec(id: string): Promise<Duplex> {
    const headers = { Connection: "Upgrade", Upgrade: "tcp" };
    const to = { socketPath: rig.socketPath, method: "POST", path: `/v1.41/exec/${id}/start` };
    const [, socket] = await once(http.request({ ...to, headers }).end(), "upgrade");
    engine.replies[`/exec/${id}/json`] = { ExitCode: 0 };
    return (socket as Duplex).resume();
  }

  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "skep-execs-"));
    clock = new SimClock();
    engine = await FakeContainerEngine.open();
    passthrough = new LocalEngine(engine.host, { clock, log: silentLog });
    await passthrough.greet(new AbortController().signal);
    rig = await open();
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
    rmSync(dir, { recursive: true });
  });

  it("answers swarm requests while the engine hangs, and says what is missing", async () => {
    await rig.post("/networks/create", { Name: "ov", Driver: "overlay" });
    engine.isHung = true;
    for (const path of ["/_ping", "/nodes", "/services", "/tasks"])
      assert.equal((await rig.get(path)).status, 200, path);
    assert.match((await rig.get('/networks?filters={"scope":["swarm"]}')).text, /"ov"/);
    for (const [path, status, waitMs] of [
      ["/info", 200, GLANCE_MS],
      ["/version", 200, GLANCE_AGAIN_MS],
      ["/events?since=1&until=2", 200, GLANCE_AGAIN_MS],
      ["/networks", 503, GLANCE_AGAIN_MS],
      ["/distribution/nginx/json", 503, GLANCE_AGAIN_MS],
      ["/volumes", 503, GLANCE_AGAIN_MS],
    ] as const) {
      const reply = await afterWait(path, waitMs);
      assert.equal(reply.status, status, path);
      assert.match(reply.text, /Docker Engine.*does not answer/, path);
    }
    engine.isHung = false;
    assert.match((await rig.get("/networks")).text, /"bridge"/);
  });

  it("aborts a request to a hung engine, and forwards no more until it recovers", async () => {
    engine.isHung = true;
    const first = await afterWait("/containers/json", PING_AFTER_MS + HUNG_MS);
    assertRefusal(first, 503, { reason: "outcome-unknown" });
    const second = await afterWait("/images/json", PING_AFTER_MS);
    assertRefusal(second, 503, { reason: "engine-silent" });
    assert.ok(!engine.seen.some((line) => line.includes("/images/")));
    engine.isHung = false;
    await clock.advance(HUNG_MS);
    assert.equal((await rig.get("/containers/json")).status, 200);
  });

  it("returns an exec's exit code only if no exit of swarmd has truncated its output", async () => {
    await once((await exec("whole")).end(), "close");
    await eventually("it is forgotten", () => readdirSync(dir).length === 0);
    const cut = await exec("cut");
    const closing = Promise.all([rig.close(), once(cut, "close")]);
    await clock.advance(60_000);
    await closing;
    rig = await open();
    assert.deepEqual((await rig.get("/v1.41/exec/whole/json")).json(), { ExitCode: 0 });
    const reply = await rig.get("/v1.41/exec/cut/json");
    assert.equal(reply.status, 502);
    assert.match(reply.message(), /may be incomplete/);
  });

  it("refuses to start the container of an ended task, and no other", async () => {
    const Labels = { [NODE_ID_LABEL]: rig.node.localState().nodeId, [TASK_ID_LABEL]: "t1" };
    for (const [Name, Status, status] of [
      ["/web.1.t1", "exited", 409],
      ["/web.1.t1", "running", 200],
      ["/from-a-commit", "exited", 200],
    ] as const)
      for (const verb of ["start", "restart"]) {
        engine.replies["/containers/c1/json"] = { Name, State: { Status }, Config: { Labels } };
        engine.replies[`/containers/c1/${verb}`] = {};
        const reply = await rig.post(`/containers/c1/${verb}`);
        assert.equal(reply.status, status, `${verb} ${Name} ${Status}`);
        assert.equal(engine.seen.at(-1)?.startsWith("POST"), status === 200);
      }
  });
});
