import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { runSwarm, type Run } from "../cli/harness.ts";
import { useCluster } from "./cluster.ts";
import { run, SWARM } from "./swarm-process.ts";

/** A shell that runs until it is told to stop, and says when it starts and when it has stopped. */
const worker = (name: string, log: string, stopping = ""): string =>
  `echo '${name} starts' >>${log}; trap '${stopping} echo "${name} has stopped" >>${log}; exit 0' TERM; ` +
  "while :; do sleep 1 & wait $!; done";

/** A clock that runs faster, for waits of the command alone. */
const SPEED = 5;
const fastClock: Clock = {
  ...systemClock,
  monotonic: () => systemClock.monotonic() * SPEED,
  after: (ms, fire) => systemClock.after(ms / SPEED, fire),
};

describe("an application of processes", function () {
  const cluster = useCluster(1, 0);

  const swarm = async (...args: readonly string[]): Promise<string> => {
    const { code, out, err } = await run(process.execPath, [
      SWARM,
      "-H",
      `unix://${cluster.node("m1").socket}`,
      ...args,
    ]);
    assert.equal(code, 0, `${out}${err}`);
    return out;
  };

  it("starts its services in the order of their gates, and stops them in reverse", async () => {
    const log = path.join(cluster.root, "order");
    const file = path.join(cluster.root, "compose.json");
    const service = (script: string, more: object = {}, deploy: object = {}): object => ({
      image: "process",
      command: ["sh", "-c", script.replaceAll("$", "$$$$")],
      networks: ["host"],
      deploy: { labels: { "skep.runtime": "process" }, ...deploy },
      ...more,
    });
    const services = {
      web: service(worker("web", log, "sleep 1;"), {
        depends_on: { seed: { condition: "service_completed_successfully" } },
      }),
      seed: service(
        `echo 'seed runs' >>${log}`,
        { depends_on: ["store"] },
        { mode: "replicated-job" },
      ),
      store: service(worker("store", log)),
    };
    // JSON is YAML, too.
    fs.writeFileSync(file, JSON.stringify({ services, networks: { host: { external: true } } }));

    assert.match(
      await swarm("apply", "-f", file, "--yes", "shop"),
      /shop_seed has completed\.\nAll 2 other services run\.\n$/,
    );
    await swarm("stack", "rm", "shop");
    await cluster.noProcesses();
    assert.deepEqual(fs.readFileSync(log, "utf8").trim().split("\n"), [
      "store starts",
      "seed runs",
      "web starts",
      "web has stopped",
      "store has stopped",
    ]);
  });

  it("ends with a verdict on each service, and an exit status for the worst", async () => {
    const service = (script: string, deploy: string): string =>
      `{ image: process, command: [sh, -c, "${script}"], networks: [host],
        deploy: { labels: { skep.runtime: process }, ${deploy} } }`;
    const good = service("exec sleep 3600", "replicas: 1");
    const failed = service("exit 3", "restart_policy: { condition: none }");
    const unplaced = service(
      "exec sleep 3600",
      "placement: { constraints: [node.labels.no == 1] }",
    );
    const deploy = (services: string): Promise<Run> =>
      runSwarm(["stack", "deploy", "verdicts"], undefined, {
        env: { SWARM_HOST: `unix://${cluster.node("m1").socket}` },
        files: { "compose.yaml": `services: ${services}\nnetworks: { host: { external: true } }` },
        clock: fastClock,
      });

    const waiting = await deploy(`{ good: ${good}, unplaced: ${unplaced} }`);
    assert.match(waiting.out, /\nverdicts_unplaced unplaceable: .*no suitable node/);
    assert.equal(waiting.status, 2);
    const broken = await deploy(`{ good: ${good}, unplaced: ${unplaced}, failed: ${failed} }`);
    assert.match(broken.out, /\nverdicts_failed failed: 1 of 1 tasks failed.*\n/);
    assert.doesNotMatch(broken.out, /verdicts_good (?:failed|unplaceable)/);
    assert.equal(broken.status, 1);
    await swarm("stack", "rm", "verdicts");
    await cluster.noProcesses();
  });
});
