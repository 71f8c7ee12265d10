import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import Docker from "dockerode";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";

const COMMON = `image: "${IMAGE}", command: sleep 300, stop_grace_period: 0s`;
const FILE = `services:
  web: { ${COMMON}, networks: [bridge], environment: { PW: "secret://pw" }, volumes: [/shared],
    deploy: { update_config: { monitor: 1ms } },
    pre_start: [{ command: [sh, -c, 'printf %s "$$PW" >/shared/seen'], per_replica: true }] }
  proxy: { ${COMMON}, network_mode: "service:web", environment: { OWN: "secret://pw" } }
secrets: { pw: { file: pw.txt } }
networks: { bridge: { external: true } }
`;
const STOCK_FILE = `services: { web: { ${COMMON}, networks: [bridge], volumes: [/shared] } }
networks: { bridge: { external: true } }
`;

describe("secret variables, on an engine", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  async function swarm(line: string, ...more: readonly string[]): Promise<string> {
    const run = await manager.swarm(...line.split(" "), ...more);
    assert.equal(run.code, 0, run.out + run.err);
    return run.out;
  }
  const docker = (line: string, input = "") =>
    runDocker(`unix://${manager.socket}`, line.split(" "), { input });

  before(async () => {
    const flags = ["--runtime", "docker", "--docker-host", engine().host, "--prefer-local-images"];
    manager = await cluster.add("m1", flags);
    await cluster.init(manager);
  });
  after(() => cluster.remove());

  it("reach each container, rotate, stay hidden, and survive docker stack deploy", async () => {
    const path = join(engine().dir, "compose.yaml");
    const deploy = () => swarm("stack deploy --detach=false --resolve-image never app -c", path);
    await writeFile(path, FILE);
    for (const value of ["hunter2 {{.Task.ID}}\né=", "hunter3"]) {
      await writeFile(join(engine().dir, "pw.txt"), `${value}\n`);
      const plan = await deploy();
      const seen = await swarm(
        "service exec app_web sh -c",
        'printf "%s|" "$PW"; cat /shared/seen',
      );
      assert.equal(seen, `${value}|${value}`);
      assert.equal(
        await swarm("service exec --container proxy app_web sh -c", 'printf %s "$OWN"'),
        value,
      );
      const containers = await docker(`inspect ${(await docker("ps -aq")).replaceAll("\n", " ")}`);
      for (const name of ["PW", "OWN"])
        assert.match(containers, new RegExp(`"${name}=.{1,6}redacted`));
      const specs = [
        await swarm("service inspect app_web"),
        await swarm("service history app_web"),
      ];
      assert.doesNotMatch([plan, containers, ...specs].join(), /hunter/);
    }
    await assert.rejects(
      docker("stack deploy --resolve-image never -c - app", STOCK_FILE),
      /skep.sidecars.* would remove/,
    );
    const labels = () => docker("service inspect -f {{.Spec.Labels}} app_web");
    await docker("service update -d --label-add skep.sidecars= app_web");
    assert.doesNotMatch(await labels(), /sidecars/);
    await writeFile(path, STOCK_FILE);
    await deploy();
    assert.doesNotMatch(await labels(), /pre-start|secret-env/);
  });

  it("reach the command of swarm run, which outlasts a sidecar that keeps failing", async () => {
    await docker("secret create once -", "hunter5");
    const sidecar = `--sidecar name=broken,image=${IMAGE},command=false`;
    await swarm(
      `service create -d --no-resolve-image --name idle --replicas 0 --secret once --secret-env PW=once ${sidecar} ${IMAGE}`,
    );
    const run = await manager.swarm("run", "idle", "sh", "-c", "sleep 35; echo $PW");
    assert.deepEqual([run.code, run.out], [0, "hunter5\n"]);
    assert.match(run.err, /sidecar broken failed/);
  });

  it("fail a task whose default log options would record them", async () => {
    const api = new Docker({ socketPath: manager.socket });
    const { Version, Spec } = await api.swarmInspect();
    const TaskDefaults = { LogDriver: { Name: "json-file", Options: { env: "PW" } } };
    await api.swarmUpdate({ _query: { version: Version.Index }, _body: { ...Spec, TaskDefaults } });
    await docker("secret create other -", "hunter4");
    await swarm(
      `service create -d --no-resolve-image --name logged --secret other --secret-env PW=other ${IMAGE} true`,
    );
    const error = await until(
      "the task fails",
      async () => (await cluster.tasks("logged")).find(({ Status }) => Status.Err)?.Status.Err,
    );
    assert.match(error, /the log option env could write a secret variable/);
    await swarm("service update -d --secret-env QUIET=other logged");
    assert.match(await swarm("service inspect logged"), /PW=other,QUIET=other/);
    await swarm("service update -d --env-rm PW logged");
    await until("a task completes", async () =>
      (await cluster.tasks("logged")).find(({ Status }) => Status.State === "complete"),
    );
  });
});
