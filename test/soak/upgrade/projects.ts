import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { StackRecord } from "../../../contract/api/stack-record-types.ts";
import { runDocker } from "../../docker/docker-cli.ts";
import { until } from "../../system/cluster.ts";
import type { Client, MixedSwarm } from "./mixed-swarm.ts";

const SCHEDULE = "0 3 1 1 *";

export interface Projects {
  /** Adds the tests for a leader of the release, under which only the old command works on projects. */
  itAsksForUpgrade(): void;
  /** Adds the tests in which the new command deploys. */
  itDeploys(): void;
  /** Adds the tests in which both commands work on the same projects, for when all nodes are new. */
  itGoesOn(): void;
}

/** Has the release deploy projects in Compose mode. */
export function useProjects(mixed: MixedSwarm): Projects {
  const { cluster } = mixed;
  let stacks = 0;

  const swarm = (client: Client, line: string, ...more: readonly string[]): Promise<string> =>
    mixed.swarm(client, "m1", line, ...more);
  const fileOf = (stack: string): string => mixed.file(stack, "compose.yaml");
  const servicesOf = (stack: string): readonly string[] =>
    ["db", "web", "front"].map((one) => `${stack}_${one}`);

  /** Writes a project with a volume and a secret. Both the Compose file and the secret have the release. */
  function write(stack: string, release: number, fronts = 0): void {
    const service = (more: object, labels: object = {}, replicas = 1): object => ({
      image: "process",
      command: "sleep 100000",
      networks: ["host"],
      ...more,
      deploy: {
        replicas,
        labels: { "skep.runtime": "process", ...labels },
        placement: { constraints: ["node.role==manager"] },
        update_config: { monitor: "1s" },
      },
    });
    const backups = { "skep.backup.schedule": SCHEDULE, "skep.backup.stop": "true" };
    const services = {
      db: service({ volumes: [`data:${mixed.nodeDirectory}`] }, backups),
      web: service({ secrets: ["conf"], environment: [`RELEASE=${release}`] }),
      front: service({ networks: ["default"] }, {}, fronts),
    };
    fs.mkdirSync(mixed.file(stack), { recursive: true });
    fs.writeFileSync(mixed.file(stack, "web.conf"), `conf ${release}\n`);
    fs.writeFileSync(
      fileOf(stack),
      JSON.stringify({
        services,
        volumes: { data: {} },
        secrets: { conf: { file: "web.conf" } },
        networks: { host: { external: true } },
      }),
    );
  }

  /** These nodes have no engine and no overlays, so tasks of the proxy and of `front`, which has the site, would stay pending. */
  async function up(client: Client, stack: string, ...flags: readonly string[]): Promise<void> {
    const detach = client === "old" ? "--detach" : "--no-wait";
    await swarm(client, `up ${detach} --file ${fileOf(stack)}`, ...flags);
    await settled(stack);
  }

  async function settled(stack: string): Promise<void> {
    for (const name of [`${stack}_db`, `${stack}_web`]) {
      const state = `service inspect ${name}`;
      await until(
        `${name} is updated`,
        async () => !/updating|started/.test(await swarm("new", state)),
      );
      await cluster.running(name, 1);
    }
    await until(`the release of ${stack} has rolled out`, async () => {
      const { Record } = await cluster
        .node("m1")
        .get<{ Record: Partial<StackRecord> }>(`/skep/v1/stacks/${stack}`);
      // A manager of the release knows no states.
      return Record.Releases?.at(-1)?.State !== "rolling-out" || undefined;
    });
  }

  async function rollBack(client: Client, stack: string): Promise<void> {
    await swarm(client, `stack rollback --detach ${stack}`);
    await settled(stack);
  }

  /** Deploys the releases 1 and 2. Only the first is given the site, and a row is written in between. */
  async function deployTwice(client: Client, stack: string): Promise<void> {
    write(stack, 1);
    await up(client, stack, `--https=front=${stack}.example.com:8000`);
    await swarm(client, `service exec ${stack}_db sh -c`, `echo row >>${rows()}`);
    write(stack, 2);
    await up(client, stack);
  }

  const rows = (): string => path.join(mixed.nodeDirectory, "rows");

  /** Checks what runs, the data, the site, the schedule, and the files that each version's command shows. */
  async function assertRuns(stack: string, release: number): Promise<void> {
    const shown = 'echo $RELEASE; cat "$SKEP_SECRETS_DIR"/*';
    assert.equal(
      await swarm("new", `service exec ${stack}_web sh -c`, shown),
      `${release}\nconf ${release}\n`,
    );
    assert.equal(await swarm("new", `service exec ${stack}_db cat ${rows()}`), "row\n");
    const labels = await swarm(
      "new",
      "service inspect --format",
      "{{json .Spec.Labels}}",
      ...servicesOf(stack),
    );
    assert.ok(labels.includes(`"skep.https":"${stack}.example.com:8000"`), labels);
    assert.ok(labels.includes(`"skep.backup.schedule":"${SCHEDULE}"`), labels);
    for (const client of ["old", "new"] as const)
      assert.match(await swarm(client, `stack cat ${stack}`), new RegExp(`RELEASE=${release}`));
  }

  /** The specs of the stack's services, and all their tasks. */
  async function stateOf(stack: string): Promise<unknown> {
    const read = async (name: string): Promise<unknown> => ({
      spec: (await cluster.service(name)).Spec,
      tasks: (await cluster.tasks(name))
        .map(({ ID, DesiredState }) => `${ID} ${DesiredState}`)
        .toSorted(),
    });
    return Promise.all(servicesOf(stack).map(read));
  }

  async function assertUnchangedBy(client: Client, stack: string): Promise<void> {
    const before = await stateOf(stack);
    await up(client, stack);
    assert.deepEqual(await stateOf(stack), before);
  }

  async function assertRemovedBy(client: Client, stack: string): Promise<void> {
    await swarm(client, `stack rm ${stack}`);
    for (const kind of ["service", "secret", "config"])
      assert.equal(await swarm(client, `${kind} ls -q --filter name=${stack}`), "");
    assert.ok(!(await swarm(client, "stack ls")).includes(stack));
  }

  before(async () => {
    await swarm("old", "proxy enable --own-ca --detach");
    for (const stack of ["news", "blog", "wiki"]) await deployTwice("old", stack);
  });

  async function assertRefused(stack: string, line: string): Promise<void> {
    const before = await stateOf(stack);
    const { code, err } = await mixed.attempt("new", "m1", line);
    assert.match(err, /upgrade/i, `${line}: ${err}`);
    assert.deepEqual([code, await stateOf(stack)], [1, before], line);
  }

  /** The commands whose requests the managers store. */
  async function assertIntentsRefused(stack: string): Promise<void> {
    for (const verb of ["stop", "start", "restart"]) {
      await assertRefused(stack, `${verb} ${stack}_web`);
      await assertRefused(stack, `compose --file ${fileOf(stack)} ${verb}`);
    }
    await assertRefused(stack, `compose --file ${fileOf(stack)} down`);
    await assertRefused(stack, `stack rm ${stack}`);
  }

  function itAsksForUpgrade(): void {
    it("the new command changes no project, and asks for the upgrade", async () => {
      await assertRefused("wiki", `up --no-wait --file ${fileOf("wiki")}`);
      await assertRefused("wiki", "stack rollback --detach wiki");
      await assertIntentsRefused("wiki");
    });

    it("the old command deploys, rolls back and removes a project", async () => {
      const stack = `app${++stacks}`;
      await deployTwice("old", stack);
      await rollBack("old", stack);
      await assertRuns(stack, 1);
      await assertRemovedBy("old", stack);
    });
  }

  function itDeploys(): void {
    it("changes nothing in a project of the release", () => assertUnchangedBy("new", "wiki"));

    it("deploys and rolls back a project, which only the old command can remove yet", async () => {
      const stack = `app${++stacks}`;
      await deployTwice("new", stack);
      await assertUnchangedBy("old", stack);
      await rollBack("new", stack);
      await assertRuns(stack, 1);
      await assertRefused(stack, `stack rm ${stack}`);
      await assertRemovedBy("old", stack);
    });
  }

  function itGoesOn(): void {
    it("swarm up changes nothing in a project of the release, and it can be rolled back", async () => {
      await assertUnchangedBy("new", "news");
      await assertRuns("news", 2);
      await rollBack("new", "news");
      await assertRuns("news", 1);
    });

    it("a project of the release is rolled back before any deployment", async () => {
      await rollBack("new", "blog");
      await assertRuns("blog", 1);
    });

    it("the old command rolls back a project that the new one has deployed", async () => {
      await assertUnchangedBy("new", "wiki");
      await rollBack("old", "wiki");
      await assertRuns("wiki", 1);
    });

    it("a rollback to a release that has never served needs --force", async () => {
      for (const release of [1, 2]) {
        write("idle", release, 1);
        await swarm("new", `up --no-wait --file ${fileOf("idle")}`);
      }
      const { code, err } = await mixed.attempt("new", "m1", "stack rollback --detach idle");
      assert.match(err, /had failed or had not run.*add --force/);
      assert.equal(code, 1);
      await swarm("new", "stack rollback --detach --force idle");
      assert.match(await swarm("new", "stack cat idle"), /RELEASE=1/);
      await assertRemovedBy("new", "idle");
    });

    it("the commands take turns on one project", async () => {
      await deployTwice("new", "both");
      await assertUnchangedBy("old", "both");
      await rollBack("old", "both");
      await assertRuns("both", 1);
      write("both", 3);
      await up("old", "both");
      await assertRuns("both", 3);
      await assertUnchangedBy("new", "both");
      await rollBack("new", "both");
      await assertRuns("both", 1);
    });

    it("the old command removes a project, and the new one brings back its data and site", async () => {
      await assertRemovedBy("old", "both");
      await up("new", "both");
      await assertRuns("both", 3);
      await assertRemovedBy("new", "both");
    });

    it("docker stack lists, updates and removes a stack that has a record", async () => {
      const docker = (line: string): Promise<string> =>
        runDocker(`unix://${cluster.node("m1").socket}`, line.split(" "));
      const deployment = (release: number): string => {
        const web = {
          image: "process",
          command: "sleep 100000",
          networks: ["host"],
          environment: [`RELEASE=${release}`],
          deploy: { labels: { "skep.runtime": "process" } },
        };
        const file = mixed.file("stack.yaml");
        const stack = { version: "3.8", services: { web }, networks: { host: { external: true } } };
        fs.writeFileSync(file, JSON.stringify(stack));
        return `stack deploy --detach=false --resolve-image never -c ${file} docked`;
      };
      const release = (): Promise<string> =>
        swarm("new", "service exec docked_web printenv RELEASE");
      await swarm("new", deployment(1));
      assert.match(await docker("stack ls"), /^docked +1\b/m);
      await docker(deployment(2));
      assert.equal(await release(), "2\n");
      await swarm("new", deployment(3));
      assert.equal(await release(), "3\n");
      await docker("stack rm docked news");
      assert.doesNotMatch(await docker("stack ls"), /docked|news/);
      assert.doesNotMatch(await swarm("new", "stack ls"), /docked|news/);
    });
  }

  return { itAsksForUpgrade, itDeploys, itGoesOn };
}
