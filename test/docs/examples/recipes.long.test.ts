import assert from "node:assert/strict";
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { IMAGE, useEngine } from "../../docker/engine.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { run, SWARM } from "../../system/swarm-process.ts";
import { useExamples } from "../example.ts";

const TOOLS = ["age", "cosign", "docker-registry", "jq", "openssl"];

describe("docs/ci.md: encrypted secrets and signed images", function () {
  this.timeout(180_000);
  before(function () {
    const missing = TOOLS.filter((tool) => spawnSync("which", [tool]).status !== 0);
    skipWhere(this, missing.map((tool) => `${tool} is not installed`).join(", "));
  });
  const example = useExamples();
  const cluster = new SystemCluster();
  let registry: ChildProcess | undefined;
  let socket = "";
  after(() => {
    registry?.kill();
    return cluster.remove();
  });
  const engine = useEngine({ onHostNetwork: true });
  const write = (name: string, text: string): void =>
    fs.writeFileSync(path.join(cluster.root, name), text);

  async function sh(script: string, fails = false): Promise<string> {
    const env = [
      `HOME=${cluster.root}`,
      `PATH=${cluster.root}:${process.env["PATH"]}`,
      `SWARM_HOST=unix://${socket}`,
      `DOCKER_HOST=${engine().host}`,
      "COSIGN_PASSWORD=test",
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

  /** Pushes an image that differs by `seconds`, and returns its digest. */
  async function push(name: string, seconds: number): Promise<string> {
    const out = await sh(
      `docker commit -c 'STOPSIGNAL KILL' $(docker create ${IMAGE} sleep ${seconds}) ${name}; docker push ${name}`,
    );
    return /digest: (\S+)/.exec(out)![1]!;
  }

  /** The engine of the tests has no overlay networks. */
  const compose = (text: string): void =>
    write("compose.yaml", `${text}networks: { default: { name: host, external: true } }\n`);
  let host = "";

  before(async () => {
    const manager = await cluster.add("m1", [
      "--runtime",
      "docker",
      "--docker-host",
      engine().host,
    ]);
    await cluster.init(manager);
    socket = manager.socket;
    fs.writeFileSync(
      path.join(cluster.root, "swarm"),
      `#!/bin/sh\nexec ${process.execPath} ${SWARM} "$@"\n`,
      { mode: 0o755 },
    );
    write(
      "registry.yml",
      "version: 0.1\nstorage: { inmemory: {} }\nhttp: { addr: '127.0.0.1:0' }\n",
    );
    registry = spawn("docker-registry", ["serve", "registry.yml"], {
      cwd: cluster.root,
      stdio: ["ignore", "ignore", "pipe"],
    });
    let log = "";
    registry.stderr?.on("data", (chunk) => (log += String(chunk)));
    host = await until("the registry listens", async () => /listening on ([\d.:]+)/.exec(log)?.[1]);
  });

  it("deploys an encrypted secret, rolls out a new value, and stops without the key", async () => {
    await push(`${host}/shop:1`, 600);
    await sh(example("docs/ci.md", "age-keygen").rest());
    const encrypt = example("docs/ci.md", "age --armor").rest();
    compose(example("docs/ci.md", "name: shop").rest().replace("shop:1", `${host}/shop:1`));
    const apply = example("docs/ci.md", "age --decrypt").rest();
    for (const version of ["shop_db-password", "shop_db-password.2"]) {
      await sh(encrypt);
      assert.ok((await sh(apply)).includes(version));
      assert.equal(
        await sh("swarm service exec shop_app cat /run/secrets/db-password"),
        await sh("age -d -i deploy.key db-password.age"),
      );
    }
    const tasks = await sh("swarm service ps -q shop_app");
    await sh(apply);
    assert.match(await sh(`rm deploy.key; ${apply}`, true), /DB_PASSWORD is empty/);
    assert.equal(await sh("swarm service ps -q shop_app"), tasks);
  });

  it("deploys the signed digest, but no image without that key's signature", async () => {
    const digest = await push(`${host}/web:1`, 601);
    const keys = example("docs/ci.md", "generate-key-pair").rest();
    const sign = example("docs/ci.md", "cosign sign --key").next({
      REGISTRY: host,
      DIGEST: digest,
    });
    await sh(keys + sign);
    compose(example("docs/ci.md", "name: site").rest().replace("REGISTRY", host));
    const apply = example("docs/ci.md", "cosign verify").rest().replace("REGISTRY", host);
    await sh(apply);
    const other = await push(`${host}/web:1`, 602);
    assert.match(await sh(apply, true), /no signatures found/);
    await sh(`mkdir other; cd other; ${keys}${sign.replace(digest, other)}`);
    assert.match(await sh(apply, true), /no matching/);
    assert.equal(
      await sh("docker inspect -f '{{.Config.Image}}' $(docker ps -q -f name=site_web)"),
      `${host}/web:1@${digest}`,
    );
  });

  it("pins the digest for a team's operator, with either CLI", async () => {
    await sh(
      `swarm access open --port ${await reservePort()}; swarm team create web; swarm access invite ada --team web >invitation`,
    );
    const ada = (script: string) =>
      sh(`unset SWARM_HOST DOCKER_HOST; export HOME=$HOME/ada DOCKER_CONTEXT=prod-web; ${script}`);
    await ada("swarm login --name prod invitation");
    const image = `${host}/team:1`;
    write("compose.yaml", `services: { app: { image: "${image}", deploy: { replicas: 0 } } }`);
    for (const [seconds, verb] of [
      [610, "create -d --replicas 0 --name $cli"],
      [611, "update -d $cli --image"],
    ] as const) {
      const digest = await push(image, seconds);
      for (const cli of ["swarm", "docker"]) {
        await ada(
          `cli=${cli}; $cli service ${verb} ${image}; $cli stack deploy -d -c compose.yaml $cli`,
        );
        const format = `{{index .Spec.Labels "skep.team"}} {{.Spec.TaskTemplate.ContainerSpec.Image}}`;
        const pinned = await sh(`swarm service inspect --format '${format}' ${cli} ${cli}_app`);
        assert.deepEqual(pinned.split("\n"), Array(2).fill(`web ${image}@${digest}`));
      }
    }
  });
});
