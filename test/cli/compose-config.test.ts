import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { runSwarm } from "./harness.ts";

const PROJECT = `
include: [part/compose.yaml]
services:
  web:
    image: web:\${TAG:-1}
    command: echo "$$HOME" 010
    env_file: web.env
    environment: [UNSET, "ON=yes", "PRICE=5$$", "BRACES={{x}}", EMPTY=]
    labels: [version=1.10]
    ports: ["8080-8081:80-81", "53:53/udp", 90]
    volumes: ["./uploads:/uploads", "data:/data:ro", /anonymous, "/srv:/srv"]
    secrets: [{ source: key, mode: 0440 }]
    depends_on: [db]
    networks: [default, back]
  tool: { build: ., profiles: [tools], volumes: ["spare:/spare"] }
networks: { back: }
volumes: { data: , spare: }
secrets: { key: { file: ./key } }
`;

describe("swarm compose config", function () {
  this.timeout(30_000);
  let rig: ComposeRig;

  before(async () => {
    rig = await openComposeRig();
    rig.write(rig.file, PROJECT);
    rig.write(
      "shop/part/compose.yaml",
      'services: { db: { image: "db:1", volumes: ["./db:/db"] } }',
    );
    rig.write("shop/.env", "TAG=2");
    rig.write("shop/web.env", "PASSWORD='a$b'");
    rig.write("shop/key", "secret");
  });
  after(() => rig.close());

  const web = async (flags: string) =>
    parse(await rig.compose(`config --no-consistency ${flags}`)).services.web;
  /** Without a swarm. */
  const config = (text: string, ...flags: readonly string[]) =>
    runSwarm(["compose", "-p", "shop", "-f", "-", "config", ...flags], undefined, {
      files: { "-": text },
    });

  for (const format of ["yaml", "json"])
    it(`prints with --format ${format} what deploys the same`, async () => {
      await rig.deploy();
      const path = join(rig.root, "printed");
      await rig.compose(`config --format ${format} --output ${path}`);
      rig.write("printed", readFileSync(path, "utf8"));
      const plan = await rig.swarm(
        `up --plan --resolve-image never -f ${path} --project-directory ${join(rig.root, "shop")}`,
      );
      assert.match(plan, /Nothing would change/);
    });

  it("has the long forms that scripts read", async () => {
    const { image, environment, env_file, ports, depends_on, volumes } = await web("");
    assert.deepEqual([image, environment.PASSWORD, env_file], ["web:2", "a$$b", undefined]);
    assert.deepEqual(ports[1], { target: 81, published: "8081", protocol: "tcp" });
    assert.deepEqual(depends_on, { db: { condition: "service_started", required: true } });
    assert.deepEqual(volumes[1], {
      type: "volume",
      source: "data",
      target: "/data",
      read_only: true,
      volume: {},
    });
  });

  it("leaves out the steps that it is told to", async () => {
    assert.equal((await web("--no-interpolate")).image, "web:${TAG:-1}");
    assert.deepEqual((await web("--no-normalize")).depends_on, ["db"]);
    assert.deepEqual((await web("--no-env-resolution")).env_file, [join(rig.root, "shop/web.env")]);
    assert.deepEqual((await web("--no-env-resolution --no-path-resolution")).env_file, ["web.env"]);
  });

  for (const [line, expected] of Object.entries({
    "config --services": "db web",
    "config --services db": "db",
    "config --volumes": "data",
    "config --networks": "back default",
    "config --profiles": "tools",
    "--profile tools config --images": "db:1 shop-tool web:2",
  }))
    it(`lists names for ${line}`, async () => {
      assert.equal(await rig.compose(line), `${expected.replaceAll(" ", "\n")}\n`);
    });

  it("checks with --quiet, without a swarm and before the file of a secret exists", async () => {
    const valid = "services: { a: { image: a, secrets: [s] } }\nsecrets: { s: { file: ./s } }";
    assert.deepEqual(await config(valid, "--quiet"), { status: 0, out: "", err: "" });
    const { status, err } = await config("services: { a: { image: a, ports: [x] } }", "-q");
    assert.equal(status, 1);
    assert.match(err, /not a valid port/);
    assert.match((await config(valid, "b")).err, /no such service: b/);
  });
});
