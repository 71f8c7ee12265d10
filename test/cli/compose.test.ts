import assert from "node:assert/strict";
import { join, resolve } from "node:path";
import { SwarmCommand } from "../../cli/command.ts";
import { RefusedOption } from "../../cli/flags/refused.ts";
import { buildProgram } from "../../cli/program.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { contextOf, runSwarm } from "./harness.ts";

const service = (name: string, more = "", version = 1) =>
  `  ${name}: { image: "${name}:${version}", ${more} }\n`;

describe("swarm compose", function () {
  this.timeout(30_000);
  let rig: ComposeRig;

  beforeEach(async () => (rig = await openComposeRig()));
  afterEach(() => rig.close());

  const images = () => rig.labels("com.docker.stack.image");

  it("refuses each flag that has no meaning in a swarm, with the reason", async () => {
    const compose = buildProgram(contextOf(undefined)).commands.find(
      (one) => one.name() === "compose",
    );
    assert.ok(compose instanceof SwarmCommand);
    await compose.load();
    for (const command of [compose, ...compose.commands] as SwarmCommand[]) {
      await command.load();
      for (const option of command.options.filter((one) => one instanceof RefusedOption)) {
        const words = [option.long!, ...(option.required ? ["1"] : [])];
        const line: string[] = command === compose ? [...words, "up"] : [command.name(), ...words];
        const { status, err } = await runSwarm(["compose", ...line], undefined);
        assert.equal(status, 125, line.join(" "));
        assert.ok(err.includes(`${option.long} is not supported: ${option.reason}`), err);
      }
    }
  });

  it("takes the name and the paths of a project from --project-directory", async () => {
    rig.project(service("web", "environment: [A=$A]"));
    rig.write("store/.env", "A=1");
    await rig.deploy(`--project-directory ${join(rig.root, "store")}`);
    const [spec] = await rig.specs();
    assert.deepEqual([spec?.Name, spec?.TaskTemplate.ContainerSpec?.Env], ["store_web", ["A=1"]]);
  });

  it("takes COMPOSE_FILE from the file that replaces .env", async () => {
    const files = {
      [resolve(".env")]: "COMPOSE_FILE=production.yaml",
      [resolve("staging.env")]: "COMPOSE_FILE=staging.yaml",
      "staging.yaml": `services:\n${service("trial")}`,
    };
    const line = "compose -p staging --env-file staging.env config --services".split(" ");
    assert.equal((await runSwarm(line, undefined, { files })).out, "trial\n");
  });

  it("finds the file in a folder above", async () => {
    const files = { "a/compose.yaml": `services:\n${service("web")}` };
    const env = { SWARM_HOST: rig.cluster.server.addresses[0]! };
    const line = ["up", "--no-wait", "--resolve-image=never", "-p", "shop"];
    const run = await runSwarm([...line, "--project-directory", "a/b"], undefined, { env, files });
    assert.equal(run.status, 0, run.err);
    assert.equal(await rig.names(), "web");
  });

  describe("up SERVICE", () => {
    const all = (version: number) =>
      service("db", "", version) +
      service("web", "depends_on: [db]", version) +
      service("worker", "depends_on: [web]", version);

    it("deploys the service with what it depends on, and leaves the others as they are", async () => {
      rig.project(all(1));
      await rig.deploy("web");
      assert.equal(await rig.names(), "db web");
      await rig.deploy();
      rig.project(all(2));
      assert.doesNotMatch(await rig.deploy("--remove-orphans --no-deps web"), /not in the files/);
      assert.equal(await images(), "shop_db=db:1 shop_web=web:2 shop_worker=worker:1");
      assert.deepEqual(await rig.findings(), []);
    });

    it("does not wait for a dependency that --no-deps has left out", async () => {
      rig.project(all(1));
      await rig.deploy("--no-deps web");
      assert.equal(await rig.labels("skep.depends-on"), "");
      await rig.deploy();
      assert.equal(await rig.labels("skep.depends-on"), "shop_web=shop_db shop_worker=shop_web");
    });

    it("turns on the profile of the service, for that service alone", async () => {
      rig.project(all(1) + service("a", "profiles: [tools]") + service("b", "profiles: [tools]"));
      await rig.deploy("a");
      assert.equal(await rig.names(), "a");
    });

    it("takes a tool that was deployed first for no earlier name of a service with its image", async () => {
      const app = (name: string, more = "") =>
        `  ${name}: { image: app, command: ${name}, volumes: ["./up:/up"], ${more} }\n`;
      rig.project(app("web") + app("tool", "profiles: [tools]"));
      await rig.deploy("tool");
      await rig.deploy();
      assert.equal(await rig.names(), "tool web");
    });

    it("deploys nothing if one of the names is wrong", async () => {
      rig.project(all(1));
      await rig.deploy("db wbe", { code: "not-found", mentions: ["wbe", "db, web"] });
      assert.equal(await rig.names(), "");
    });

    it("says nothing of the data, backups and site of the others, and keeps them", async () => {
      const labels =
        'deploy: { labels: { skep.backup.schedule: "0 3 * * *", skep.backup.stop: "true" } }';
      rig.project(
        service("db", `volumes: ["./data:/data"], ${labels}`) + service("web") + service("a"),
      );
      await rig.deploy("--https web=shop.test:80");
      assert.doesNotMatch(await rig.deploy("a"), /behind|end/);
      assert.match(await rig.deploy("--plan"), /Nothing would change/);
    });

    it("begins to use no volume for which one of the others would leave its data", async () => {
      const project = (volume: string, more = "") =>
        `${service("db", `volumes: ["${volume}:/data"]`)}${more}volumes: { ${volume}: }`;
      rig.project(project("rows"));
      await rig.deploy();
      rig.project(project("data", service("tool", 'volumes: ["data:/in"]')));
      const refusal = { reason: "open-questions", service: "shop_db", name: "shop_rows" } as const;
      for (const flags of ["tool", "--data keep tool"]) await rig.deploy(flags, refusal);
      const up = `up -d --no-recreate --resolve-image never -f ${rig.root}/${rig.file}`;
      await rig.swarm(up, refusal);
      await rig.swarm(`${up} --no-wait`, 125);
      await rig.deploy("--data keep db");
      await rig.deploy("tool");
      assert.equal(await rig.mounts(), "shop_db:shop_rows shop_tool:shop_rows");
    });

    it("gives no second writer to a volume that the files pass from one of the others", async () => {
      const data = 'volumes: ["./data:/data"]';
      rig.project(service("old", data) + service("new"));
      await rig.deploy();
      rig.project(service("old") + service("new", data));
      assert.match(
        await rig.deploy("new", 1),
        /pass the volume shop_dir.data from shop_old to shop_new/,
      );
      await rig.deploy("old new");
      assert.equal(await rig.mounts(), "shop_new:shop_dir.data");
    });
  });
});
