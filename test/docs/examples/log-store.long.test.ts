import assert from "node:assert/strict";
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { IMAGE, useEngine } from "../../docker/engine.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { run } from "../../system/swarm-process.ts";
import { useExamples } from "../example.ts";

describe("keeping logs as in docs/monitoring.md", function () {
  this.timeout(180_000);
  before(function () {
    skipWhere(this, spawnSync("which", ["rsyslogd"]).status ? "rsyslog is not installed" : "");
  });
  const example = useExamples();
  const cluster = new SystemCluster();
  const servers: ChildProcess[] = [];
  after(() => {
    for (const server of servers) server.kill();
    return cluster.remove();
  });
  const engine = useEngine({ onHostNetwork: true });
  const file = (name: string): string => path.join(cluster.root, name);

  function startRsyslog(name: string, config: string): void {
    fs.writeFileSync(file(`${name}.conf`), `global(workDirectory="${cluster.root}")\n${config}\n`);
    const args = ["-n", "-f", file(`${name}.conf`), "-i", file(`${name}.pid`)];
    servers.push(spawn("rsyslogd", args, { stdio: "ignore" }));
  }

  it("keeps the lines of a removed service, although the store was away when it wrote them", async () => {
    const flags = ["--runtime", "docker", "--docker-host", engine().host];
    const manager = await cluster.add("m1", flags);
    await cluster.init(manager);
    const swarm = async (...args: string[]): Promise<string> => {
      const { code, out, err } = await manager.swarm(...args);
      assert.equal(code, 0, err);
      return out;
    };
    const storePort = await reservePort();
    const nodePort = await reservePort();
    const local = (text: string): string =>
      text
        .replaceAll("10.0.0.9", "127.0.0.1")
        .replaceAll("5514", `${storePort}`)
        .replaceAll("5140", `${nodePort}`)
        .replaceAll("/var/log/swarm", file("logs"));

    startRsyslog("node", local(example("docs/monitoring.md", "imudp").rest()));
    await until("the node's rsyslog listens", async () => {
      return (await run("ss", ["-Hlun", `sport = ${nodePort}`])).out || undefined;
    });
    const logging = local(example("docs/monitoring.md", "driver: syslog").rest());
    fs.writeFileSync(
      file("compose.yaml"),
      `networks: { default: { name: host, external: true } }
services:
  web:
    image: ${IMAGE}
    command: [sh, -c, "echo order 17 failed; exec sleep 600"]
    stop_grace_period: 0s
${logging.replaceAll(/^/gm, "    ")}\n`,
    );
    await swarm("stack", "deploy", "--resolve-image=never", "-c", file("compose.yaml"), "shop");
    await until("swarm logs has the line", async () => {
      return (await swarm("logs", "shop_web")).includes("order 17 failed") || undefined;
    });
    await swarm("stack", "rm", "shop");

    startRsyslog("store", local(example("docs/monitoring.md", "imtcp").rest()));
    const search = local(example("docs/monitoring.md", "grep --no-filename").rest());
    const found = await until("the store has the line", async () => {
      return (await run("sh", ["-c", search])).out || undefined;
    });
    assert.match(found, /^(?:\S+ \S+ shop_web\.1\.\S+ order 17 failed\n)+$/);
  });
});
