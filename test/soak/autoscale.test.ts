import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { useCluster, until, type ServiceShape } from "../system/cluster.ts";
import type { Run, SwarmProcess } from "../system/swarm-process.ts";
import { reservePort } from "../fakes/reserve-port.ts";

/** Time for a step: two samples of the tasks, the cool-down, and a busy machine. */
const STEP_LIMIT_MS = 110_000;

const FORM_LIMIT_MS = 240_000;
/** Each node answers published ports at an address of its own. */
const ADDRESSES = { m1: "127.0.82.1", w1: "127.0.82.2" } as const;

interface Scaling {
  readonly Planned: number;
  readonly Reason: string;
  readonly Steps: readonly {
    readonly Before: number;
    readonly After: number;
    readonly Reason: string;
  }[];
}

describe("scaling by load", () => {
  const cluster = useCluster(0, 0);

  before(async function () {
    this.timeout(FORM_LIMIT_MS);
    for (const [name, address] of Object.entries(ADDRESSES))
      cluster.place(name, ["--runtime", "process"], { address, prefix: [] }).start();
    const [manager, worker] = cluster.nodes as [SwarmProcess, SwarmProcess];
    await Promise.all([cluster.answering(manager), cluster.answering(worker)]);
    await cluster.init(manager);
    await cluster.join(worker, "Worker");
    await cluster.allReady();
  });

  const swarm = async (...args: readonly string[]): Promise<Run> => {
    const run = await (await cluster.leader()).swarm("service", ...args);
    assert.equal(run.code, 0, run.err);
    return run;
  };
  const scaling = async (name = "burner"): Promise<Scaling> =>
    JSON.parse((await swarm("autoscale", "--format", "json", name)).out) as Scaling;
  /** Its tasks use all the CPU that they get while the file `busy` exists; on a busy machine that may be little. */
  const burner = (autoscale: string): ServiceShape => ({
    script: `while :; do test -f "${path.join(cluster.root, "busy")}" || sleep 3; done`,
    replicas: 1,
    spec: { Labels: { "skep.runtime": "process", "skep.autoscale": autoscale } },
  });

  it("only reports in a dry run; then scales up, scales down after the cool-down, and obeys a user", async function () {
    this.timeout(4 * STEP_LIMIT_MS);
    const busy = path.join(cluster.root, "busy");
    fs.writeFileSync(busy, "");
    await cluster.create("burner", burner("max=2,cpu=2%,cool-down=10s,dry-run"));
    await cluster.running("burner", 1);
    await until(
      "the dry run plans more tasks",
      async () => ((await scaling()).Planned > 1 ? true : undefined),
      STEP_LIMIT_MS,
    );
    assert.deepEqual((await scaling()).Steps, []);
    assert.match(
      (await swarm("autoscale", "burner")).out,
      /^burner would go from 1 to 2 tasks: CPU /,
    );
    await cluster.running("burner", 1);

    await swarm("update", "--detach", "--autoscale", "max=2,cpu=2%,cool-down=10s", "burner");
    await cluster.running("burner", 2, STEP_LIMIT_MS);
    fs.rmSync(busy);
    await cluster.running("burner", 1, STEP_LIMIT_MS);
    const { Steps } = await scaling();
    assert.deepEqual(
      Steps.map(({ Before, After }) => [Before, After]),
      [
        [1, 2],
        [2, 1],
      ],
    );
    for (const { Reason } of Steps)
      assert.match(Reason, /^CPU is at \d+% on average, and should be/);

    await swarm("scale", "--detach", "burner=0");
    await cluster.running("burner", 0);
    fs.writeFileSync(busy, "");
    await until(
      "the user's 0 is respected",
      async () =>
        (await scaling()).Reason.startsWith("a user has scaled it to 0") ? true : undefined,
      STEP_LIMIT_MS,
    );
    await cluster.running("burner", 0);
  });

  it("scales to zero without connections, and holds the first client on any node until a task serves", async function () {
    this.timeout(4 * STEP_LIMIT_MS);
    const port = await reservePort();
    const program = `require("http").createServer((_, response) => response.end("hello")).listen(process.env.PORT)`;
    await cluster.create("web", {
      script: `exec "${process.execPath}" -e '${program}'`,
      replicas: 1,
      spec: {
        Labels: { "skep.runtime": "process", "skep.autoscale": "min=0,max=2,cool-down=10s" },
        EndpointSpec: { Ports: [{ Protocol: "tcp", PublishedPort: port, TargetPort: 80 }] },
      },
    });
    await cluster.running("web", 1);
    for (const address of Object.values(ADDRESSES)) {
      await cluster.running("web", 0, STEP_LIMIT_MS);
      const response = await fetch(`http://${address}:${port}/`);
      assert.equal(await response.text(), "hello");
    }
    const { Steps } = await scaling("web");
    assert.deepEqual(
      Steps.slice(0, 4).map(({ Before, After }) => [Before, After]),
      [
        [1, 0],
        [0, 1],
        [1, 0],
        [0, 1],
      ],
    );
    assert.equal(Steps[1]?.Reason, "clients wait for a task");
  });
});
