import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { blockWith } from "../docs/blocks.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "./cluster.ts";
import { run, SWARM } from "./swarm-process.ts";

const example = (words: string): string => blockWith("docs/access.md#set-up-teams", words).text;

const COMPOSE = `
version: "3.8"
services:
  web:
    image: web:1
    networks: [default, proxy]
    secrets: [key]
    configs: [page]
    deploy: { replicas: 0 }
secrets:
  key: { file: ./compose.yaml }
configs:
  page: { file: ./compose.yaml }
networks:
  proxy: { external: true }
`;

describe("two teams with the same Compose file", () => {
  const cluster = useCluster(1, 0);
  const file = (name: string): string => path.join(cluster.root, name);

  /** Runs a script as a person with their own home. */
  async function sh(who: string, script: string, fails = false): Promise<string> {
    const env = [
      `HOME=${file(who)}`,
      `PATH=${file("bin")}:${process.env["PATH"]}`,
      ...(who === "admin" ? [`SWARM_HOST=unix://${cluster.node("m1").socket}`] : []),
      ...(script.includes("docker ") ? ["DOCKER_CONTEXT=prod-pay"] : []),
    ];
    const { code, out, err } = await run("env", [
      "-i",
      "-C",
      cluster.root,
      ...env,
      "sh",
      "-ec",
      script,
    ]);
    assert.equal(code !== 0, fails, `${script}\n${out}${err}`);
    return fails ? err : out.trim();
  }
  async function invite(script: string): Promise<void> {
    fs.writeFileSync(file("invitation"), /^skep_.*/m.exec(await sh("admin", script))![0]);
  }

  it("start as in the manual", async () => {
    fs.mkdirSync(file("bin"));
    fs.writeFileSync(file("bin/swarm"), `#!/bin/sh\nexec '${process.execPath}' '${SWARM}' "$@"\n`, {
      mode: 0o755,
    });
    fs.writeFileSync(file("compose.yaml"), COMPOSE);
    await invite(example("swarm team create"));
    assert.match(
      await sh("ada", `exec <invitation\n${example("swarm login")}`),
      /demo_web +replicated/,
    );
  });

  it("stay apart with Docker's client", async function () {
    skipWhere(
      this,
      spawnSync("docker", ["--version"]).status !== 0 ? "docker is not installed" : "",
    );
    await invite("swarm access invite bob --team pay");
    await sh("bob", "swarm login --name prod <invitation");
    const deploy = "docker stack deploy -c compose.yaml";
    await sh("bob", `${deploy} till; ${deploy} --prune till; docker service rollback -d till_web`);
    const listed = await sh(
      "bob",
      "for kind in service network secret config; do docker $kind ls --format {{.Name}}; done",
    );
    assert.deepEqual(listed.split("\n"), [
      "till_web",
      "ingress",
      "proxy",
      "till_default",
      "till_key",
      "till_page",
    ]);
    assert.match(await sh("bob", `${deploy} --prune demo`, true), /belongs to team web/);
    for (const command of [
      "service rm demo_web",
      "config inspect demo_page",
      "service update -d --network-add demo_default till_web",
    ])
      assert.match(await sh("bob", `docker ${command}`, true), /does not belong to the team/);
    await sh("bob", "docker stack rm till");
    await sh("admin", "swarm team rm pay");
  });

  it("have their own record of changes, and lose what an admin takes", async () => {
    const history = await sh("ada", "swarm history");
    assert.match(history, /demo_web/);
    assert.doesNotMatch(history, /till|proxy/);
    await sh(
      "admin",
      "swarm team unassign stack demo; swarm team unshare network proxy; swarm team assign network demo_default web",
    );
    assert.equal(
      await sh("ada", "swarm service ls -q; swarm network ls --format {{.Name}}"),
      "demo_default\ningress",
    );
  });
});
