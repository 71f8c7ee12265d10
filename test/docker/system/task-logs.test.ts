import assert from "node:assert/strict";
import type { ContainerInspectInfo } from "dockerode";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { IMAGE, useEngine } from "../engine.ts";

describe("the logs of containers", function () {
  this.timeout(120_000);
  const engineFlags: string[] = [];
  const engine = useEngine({ flags: engineFlags });
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  before(async () => {
    manager = await cluster.add("m1", [
      "--runtime",
      "docker",
      "--docker-host",
      engine().host,
      "--prefer-local-images",
    ]);
    await cluster.init(manager);
  });
  after(() => cluster.remove());

  /** Runs a script once. Returns its container when the task is in `state`. */
  async function ran(
    name: string,
    script: string,
    state: string,
    template: object = {},
  ): Promise<ContainerInspectInfo> {
    const ContainerSpec = { Image: IMAGE, Args: ["sh", "-c", script] };
    const TaskTemplate = { ContainerSpec, RestartPolicy: { Condition: "none" }, ...template };
    await manager.post("/services/create", { Name: name, TaskTemplate });
    const { ID } = await until(`the task is ${state}`, async () =>
      (await cluster.tasks(name)).find(({ Status }) => Status.State === state),
    );
    return engine().docker.getContainer(`${name}.1.${ID}`).inspect();
  }

  it("are limited by default without changing the service spec, and are followed across a rotation", async () => {
    const lines = 3_000;
    const script = `until [ -e /go ]; do echo waits; sleep 0.2; done; seq ${lines} | sed "s/$/ $(printf %08000d 0)/"; echo end; sleep 99`;
    const { Id, HostConfig } = await ran("loud", script, "running");
    assert.deepEqual(HostConfig.LogConfig, {
      Type: "json-file",
      Config: { "max-file": "5", "max-size": "20m" },
    });
    assert.doesNotMatch((await manager.swarm("service", "inspect", "loud")).out, /max-size/);
    assert.equal(
      (await engine().docker.listContainers({ all: true })).length,
      1,
      "no probe is left",
    );
    const follower = manager.follow("service", "logs", "-f", "--raw", "loud");
    try {
      await until("it is followed", async () => follower.text().includes("waits"));
      const exec = await engine()
        .docker.getContainer(Id)
        .exec({ Cmd: ["touch", "/go"] });
      await exec.start({ Detach: true });
      await until("the end is shown", async () => follower.text().endsWith("end\n"));
      assert.equal(follower.text().match(/^\d+ /gm)?.length, lines);
    } finally {
      await follower.stop();
      await engine().docker.getContainer(Id).remove({ force: true });
    }
  });

  it("keep a service's log options, even without a driver name", async () => {
    const Options = { "max-size": "1g" };
    const { HostConfig } = await ran("own", "true", "complete", { LogDriver: { Options } });
    assert.deepEqual(HostConfig.LogConfig?.Config, Options);
  });

  it("end with the last lines of a failed task after a prune, and are otherwise reported as gone", async () => {
    await ran("short", "echo why >&2; exit 3", "failed");
    await ran("long", "seq 500; exit 3", "failed");
    await ran("done", "echo fine", "complete");
    await engine().docker.pruneContainers();
    await manager.stop("SIGTERM");
    manager.start();
    await cluster.allReady();
    const logs = (...args: readonly string[]) => manager.swarm("service", "logs", "--raw", ...args);
    assert.deepEqual(await logs("short"), { code: 0, out: "", err: "why\n" });
    assert.deepEqual(await logs("--tail", "2", "long"), { code: 0, out: "499\n500\n", err: "" });
    const long = await logs("long");
    assert.deepEqual([long.code, long.out.split("\n")[0]], [1, "401"]);
    assert.match(long.err, /all but the last 100 lines are gone/);
    const done = await logs("done");
    assert.deepEqual([done.code, done.out], [1, ""]);
    assert.match(done.err, /they are gone, because its container was removed/);
    assert.match((await manager.swarm("task", "why", "short")).out, /Its last output:\n {2}why\n/);
  });

  it("keep the engine's log options as they are after a restart", async () => {
    engineFlags.push("--log-opt=max-size=3g");
    await engine().restart();
    const { HostConfig } = await ran("later", "true", "complete");
    assert.deepEqual(HostConfig.LogConfig?.Config, { "max-size": "3g" });
  });
});
