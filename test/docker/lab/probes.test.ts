import assert from "node:assert/strict";
import type { Task } from "../../../contract/api/types.ts";
import { useLab } from "../../lab/lab.ts";
import { OverlayLab } from "../../lab/overlay-lab.ts";
import { until } from "../../system/cluster.ts";
import { IMAGE } from "../busybox-image.ts";

/** Answers `/` with its host name, and `/cgi-bin/probe?NAME` with 503 while the file /tmp/NAME exists. */
const SERVER = `cd /tmp; hostname >index.html; busybox mkdir cgi-bin
cat >cgi-bin/probe <<'END'
#!/bin/sh
test -e /tmp/$QUERY_STRING && code=503
busybox printf 'HTTP/1.0 %s X\\r\\n\\r\\n' \${code:-200}
END
busybox chmod +x cgi-bin/probe; touch \${FILE:-none}; exec busybox httpd -f`;

const probe = (kind: string, target: string): string =>
  `-l skep.${kind}=${target} -l skep.${kind}.interval=1s -l skep.${kind}.timeout=20s`;

describe("readiness and liveness probes", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });
  const overlayLab = new OverlayLab(lab);
  const docker = (line: string, ...rest: readonly string[]) =>
    overlayLab.docker([...line.split(" "), ...rest]);
  const create = (options: string, ...command: readonly string[]) =>
    docker(
      `service create -d -q --no-resolve-image --stop-grace-period 0s --restart-delay 0s ${options}`,
      ...command,
    );
  const get = async (path: string) => (await lab.cluster.manager()).get(path);
  const shows = (path: string, pattern: RegExp) =>
    until(`${path} shows ${pattern}`, async () => {
      assert.match(JSON.stringify(await get(path)), pattern);
      return true;
    });
  const ids = async () => (await lab.cluster.running("web", 2)).map(({ ID }) => ID).sort();
  const containerOf = async (id: string) =>
    ((await get(`/tasks/${id}`)) as Task).Status.ContainerStatus!.ContainerID!.slice(0, 12);
  const answering = (...containers: readonly string[]) =>
    until(`exactly ${containers.join()} answer`, async () => {
      const said = await docker(
        "exec asker sh -ec",
        "for i in $(seq 30); do busybox wget -qO- web; done",
      );
      assert.deepEqual(new Set(said.split("\n")), new Set(containers));
      return true;
    });

  before(async () => {
    await docker("network create -d overlay --attachable shop");
    await docker(`run -d --name asker --network shop ${IMAGE} sleep 1000`);
    const probes = `${probe("ready", "http:80/cgi-bin/probe?busy")} ${probe("live", "http:80/cgi-bin/probe?dead")}`;
    await create(
      `--name web --replicas 2 --network shop ${probes} -l skep.live.start-period=5m ${IMAGE} sh -c`,
      SERVER,
    );
  });

  it("send no connections to a replica that answers 503, which keeps its task and returns", async () => {
    const before = await ids();
    const [sick = "", well = ""] = await Promise.all(before.map(containerOf));
    await answering(sick, well);
    await docker(`exec ${sick} touch /tmp/busy`);
    await shows(`/tasks/${before[0]}`, /"NotReady":"readiness probe \S+ HTTP status 503"/);
    await answering(well);
    await shows("/services?status=true", /"NotReadyTasks":1/);
    await shows(`/skep/v1/tasks/${before[0]}/why`, /HTTP status 503/);
    await shows("/skep/v1/health?fresh=true", /task-not-ready/);
    const manager = await lab.cluster.manager();
    await manager.stop("SIGKILL");
    await manager.start();
    await lab.cluster.allReady(1);
    await answering(well);
    await docker(`exec ${sick} rm /tmp/busy`);
    await answering(sick, well);
    assert.deepEqual(await ids(), before);
  });

  it("roll back an update that never gets ready", async () => {
    const before = await ids();
    const how =
      "--update-order start-first --update-failure-action rollback --label-add skep.update.deadline=10s";
    await docker(`service update -d --no-resolve-image ${how} --env-add FILE=busy web`);
    await shows("/services/web", /rollback_completed/);
    assert.deepEqual(await ids(), before);
  });

  it("replace a task whose liveness probe fails", async () => {
    const [dead = "", other = ""] = await ids();
    await docker(`exec ${await containerOf(dead)} touch /tmp/dead`);
    await shows(`/tasks/${dead}`, /"State":"failed".*liveness probe \S+ HTTP status 503/);
    assert.deepEqual(
      (await ids()).filter((id) => id === dead || id === other),
      [other],
    );
  });

  it("reach the port of a sidecar", async () => {
    const ContainerSpec = { Image: IMAGE, Args: ["sh", "-c", `sleep 2; ${SERVER}`] };
    const sidecars = JSON.stringify([{ Name: "proxy", TaskTemplate: { ContainerSpec } }]);
    await create(
      `--name both ${probe("ready", "http:80")} -l`,
      `skep.sidecars=${sidecars}`,
      IMAGE,
      "sleep",
      "1000",
    );
    await lab.cluster.running("both", 1);
  });

  it("find a container or process whose published port is only on localhost", async () => {
    for (const [n, kind] of [IMAGE, "-l skep.runtime=process process"].entries()) {
      const name = `hidden${n}`;
      await create(
        `--name ${name} -p ${8090 + n}:80 ${probe("ready", "tcp:80")} ${kind} busybox httpd -f -p 127.0.0.1:80`,
      );
      await shows(`/tasks?filters={"service":["${name}"]}`, /"NotReady":"[^"]*only on loopback/);
      await docker(`service rm ${name}`);
    }
  });

  it("reach containers and processes that listen on localhost, on any network", async () => {
    const kinds = [
      IMAGE,
      `-p 8080:80 ${IMAGE}`,
      `--network host ${IMAGE}`,
      "-l skep.runtime=process process",
      "--network shop -l skep.runtime=process process",
    ];
    for (const [n, kind] of kinds.entries()) {
      const port = 8100 + n;
      await create(
        `--name s${n} ${probe("ready", `tcp:${port}`)} ${kind} busybox httpd -f -p 127.0.0.1:${port}`,
      );
    }
    for (const n of kinds.keys()) await lab.cluster.running(`s${n}`, 1);
  });
});
