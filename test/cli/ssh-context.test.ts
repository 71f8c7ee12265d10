import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { endpointOf } from "../../cli/connection.ts";
import { followSwarm } from "../../cli/contexts/follow-swarm.ts";
import { knownNodesFile } from "../../cli/contexts/known-nodes.ts";
import { readContext } from "../../cli/contexts/saved-context.ts";
import { storeFile, useContext, writeContext } from "../../cli/contexts/write-context.ts";
import { runProgram } from "../../cli/program.ts";
import { sharingClients } from "../../cli/shared-clients.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { withEnv } from "../with-env.ts";
import { contextOf, runSwarm, words, type World } from "./harness.ts";

/** Answers one request with the file that is named like the host, and notes it. A write is lost with its connection. */
const SSH = String.raw`#!/bin/sh
while [ "$1" != -- ]; do shift; done
[ -e "$HOME/$2" ] || { printf "A banner\nNo route to host\n" >&2; exit 255; }
read -r method target _
echo "$2 $method $target" >>"$HOME/requests"
[ "$method" = GET ] || { echo "Broken pipe" >&2; exit 255; }
status=200
case $target in
  /info) body=$(cat "$HOME/$2") ;;
  /swarm) body=$(grep -o '{"ID":"[a-z]*"}' "$HOME/$2") || status=503 ;;
  *) body='[]' ;;
esac
printf 'HTTP/1.1 %s X\r\nConnection: close\r\n\r\n%s' $status "$body"`;

const LIST = { method: "GET", path: "/secrets" } as const;
const OURS = { ControlAvailable: true, Cluster: { ID: "ours" } };
const FOREIGN = { ControlAvailable: true, Cluster: { ID: "theirs" } };
const UNSURE = { ControlAvailable: true, NodeID: "rejoined" };
const WORKER = { ControlAvailable: false };

describe("a context that knows its swarm", () => {
  let dir: string;
  beforeEach(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-ssh-"));
    fs.writeFileSync(path.join(dir, "ssh"), SSH, { mode: 0o755 });
    fs.writeFileSync(path.join(dir, "requests"), "");
    writeContext(dir, "prod", { host: "ssh://a", swarmId: "ours" }, true);
    useContext(dir, "prod");
    const nodes = ["w", "a", "b", "c"].map((id) => ({
      id,
      destination: id,
      isManager: id !== "w",
    }));
    storeFile(knownNodesFile(dir, "ours"), JSON.stringify({ nodes }));
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  type Machines = Readonly<Record<string, object>>;
  function among<T>(machines: Machines, work: () => Promise<T>): Promise<T> {
    for (const [name, Swarm] of Object.entries(machines))
      fs.writeFileSync(path.join(dir, name), JSON.stringify({ Swarm }));
    return withEnv({ PATH: `${dir}:${process.env["PATH"]}`, HOME: dir }, work);
  }

  const sent = (): string[] =>
    fs
      .readFileSync(path.join(dir, "requests"), "utf8")
      .split("\n")
      .filter((line) => line !== "" && !/GET \/(info|swarm)$/.test(line));

  async function run(line: string, machines: Machines = {}) {
    let [out, err] = ["", ""];
    const context = contextOf(undefined, { configDir: dir }, (stream, text) => {
      if (stream === "err") err += text;
      else out += text;
    });
    const { status } = await among(machines, () => runProgram(words(line), context));
    return { code: status, out, err };
  }

  for (const [what, machines, used, warning] of [
    ["its own manager while that is up", { a: OURS, b: OURS }, "a", /^$/],
    ["another if that is down", { c: OURS, w: OURS }, "c", /^WARNING: .*ssh:\/\/c: .*No route/],
    ["another if that was demoted", { a: WORKER, b: OURS }, "b", /a is not an active manager/],
    ["no manager of another swarm", { a: FOREIGN, b: FOREIGN, c: OURS }, "c", /another swarm/],
    ["a worker that was promoted", { w: OURS }, "w", /ssh:\/\/w/],
    ["its own machine if none is a manager", { a: WORKER, b: FOREIGN }, "a", /^$/],
    [
      "its manager if that cannot read its state",
      { a: { ControlAvailable: true, NodeID: "a" } },
      "a",
      /^$/,
    ],
    ["another if its own cannot tell its swarm", { a: UNSURE, b: OURS }, "b", /a is not an active/],
    ["its own manager that cannot tell its swarm, if there is no other", { a: UNSURE }, "a", /^$/],
  ] as const)
    it(`uses ${what}`, async () => {
      const { code, err } = await run("secret ls", machines);
      assert.match(err, warning);
      assert.deepEqual([code, sent()], [0, [`${used} GET /secrets`]]);
    });

  it("says of each machine why it is not used", async () => {
    const { code, err } = await run("secret ls", { a: FOREIGN, b: WORKER });
    assert.match(err, /a is a manager of another swarm\n.*b is not an active.*\n.*c: No route/);
    assert.deepEqual([code, sent()], [1, []]);
  });

  it("names the manager that answers in its information", async () => {
    assert.match(
      (await run("info", { b: { ...OURS, Cluster: undefined, NodeID: "b" } })).out,
      /^Host: ssh:\/\/b\n/,
    );
  });

  it("does not pass the lack of a manager off as a refusal", () =>
    among({}, async () => {
      const context = contextOf(undefined, { configDir: dir });
      const api = await openApi(endpointOf({}, context), context.signal);
      await assert.rejects(api.request(LIST), { details: { errno: "", endpoint: "ssh://a" } });
    }));

  it("gives the doctor the time to pass two machines that are off, but not for ever", async () => {
    async function doctor(delayMs: number): Promise<number> {
      const clock = new SimClock();
      const connect: World["connect"] = async (endpoint, signal) => ({
        ...(await openApi(endpoint, signal)),
        request: async <T>() => {
          await clock.advance(delayMs);
          return { Findings: [], Passed: [] } as T;
        },
      });
      return (await runSwarm(["doctor"], undefined, { configDir: dir, clock, connect })).status;
    }
    assert.equal(await doctor(38_000), 0);
    assert.notEqual(await doctor(300_000), 0);
  });

  it("does not repeat a write that got no answer, and sends the next request elsewhere", () =>
    among({ a: OURS, b: OURS }, async () => {
      const context = contextOf(undefined, { configDir: dir });
      const api = await openApi(endpointOf({}, context), context.signal);
      await assert.rejects(api.request({ method: "POST", path: "/x" }), /Broken pipe/);
      fs.rmSync(path.join(dir, "a"));
      await api.request({ method: "GET", path: "/y" });
      assert.deepEqual(sent(), ["a POST /x", "b GET /y"]);
    }));

  for (const line of ["leave --force", "node demote self", "node drain self"]) {
    it(`sends ${line} to no other manager`, async () => {
      assert.deepEqual([(await run(line, { b: OURS })).code, sent()], [1, []]);
    });

    it(`does not send ${line} to its machine if that manages another swarm`, async () => {
      const { code, err } = await run(line, { a: FOREIGN });
      assert.match(err, /another swarm/);
      assert.deepEqual([code, sent()], [1, []]);
    });
  }

  it("looks for a manager once, however many parts of a command connect", () =>
    among({ b: OURS }, async () => {
      const context = sharingClients(contextOf(undefined, { configDir: dir }));
      for (const _ of [1, 2])
        await (await context.connect(endpointOf({}, context), context.signal)).request(LIST);
      const requests = fs.readFileSync(path.join(dir, "requests"), "utf8");
      assert.equal(requests, "b GET /swarm\nb GET /secrets\nb GET /secrets\n");
    }));

  it("stands for a new swarm that the user has made through it", () =>
    among({ a: FOREIGN }, async () => {
      const context = contextOf(undefined, { configDir: dir });
      await followSwarm(await openApi(parseEndpoint("ssh://a"), context.signal), "prod", context);
      assert.equal(readContext(dir, "prod").swarmId, "theirs");
    }));

  it("keeps its swarm when it is changed, unless it gets an unknown address", async () => {
    await run("context update prod --description d");
    assert.equal(readContext(dir, "prod").swarmId, "ours");
    await run("context update prod -H ssh://b");
    const kept = { host: "ssh://b", description: "d", sudo: true, swarmId: "ours" };
    assert.deepEqual(readContext(dir, "prod"), kept);
    await run("context update prod -H ssh://new");
    assert.deepEqual(readContext(dir, "prod"), { host: "ssh://new", description: "d" });
  });
});
