import assert from "node:assert/strict";
import { listTasks } from "../../client/calls/tasks.ts";
import { eventually } from "../fakes/eventually.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";

const UPLOADS = 'volumes: ["./up:/up"]';
const service = (name: string, more: string, image = "app:1"): string =>
  `  ${name}: { image: "${image}", command: ${name}, ${more} }\n`;
const site = (name: string, deploy = "", more = UPLOADS, image = "app:1"): string =>
  service(name, `${more}, deploy: { labels: { skep.https: "${name}.test:80" }, ${deploy} }`, image);

describe("the order of a release in Compose mode", function () {
  this.timeout(30_000);
  let rig: ProjectRig;
  beforeEach(async () => (rig = await openProjectRig()));
  afterEach(() => rig.close());

  const startingFirst = async (): Promise<string> =>
    (await rig.specs())
      .flatMap(({ Name = "", UpdateConfig }) => (UpdateConfig?.Order === "start-first" ? Name : []))
      .toSorted()
      .join(" ");
  const run = (count: number) =>
    eventually("the tasks run", async () => {
      const filters = { label: ["com.docker.stack.namespace"], "desired-state": ["running"] };
      const tasks = await listTasks(rig.admin, filters);
      return tasks.filter(({ Status }) => Status.State === "running").length === count;
    });

  /** Puts the project's tasks on the rig's nodes, whose IDs repeat one letter. */
  const place = (letterOf: (at: number) => string) =>
    rig.cluster.store.update((tx) => {
      const own = [...tx.view.task.all()].filter(({ serviceAnnotations }) =>
        serviceAnnotations?.name.startsWith("shop_"),
      );
      for (const [at, task] of own.entries())
        tx.update("task", { ...task, nodeId: letterOf(at).repeat(25) });
    });

  it("is start-first only for a site whose image has several writers on each volume", async () => {
    const own = (name: string, more = ""): string => `volumes: ["./${name}:/data"], ${more}x-a: 1`;
    const always = (name: string): string => own(name, "restart: always, ");
    const two = (name: string, deploy = "", more = ""): string =>
      site(name, `replicas: 2, ${deploy}`, own(name, more));
    const services = [
      two("replicas"),
      site("worked", "", own("worked")) + service("worker", always("worked")),
      site("alone", "", own("alone")),
      service("nosite", `${own("nosite")}, deploy: { replicas: 2 }`),
      site("foreign", "", own("foreign")) + service("saver", always("foreign"), "restic:1"),
      site("migrated", "", own("migrated")) + service("migrate", own("migrated")),
      site("read", "", own("read")) +
        service("reader", 'volumes: ["./read:/data:ro"], restart: always'),
      site("partly", "", 'volumes: ["./worked:/data", "./index:/index"]'),
      site("unnamed", "replicas: 2", 'volumes: ["/data"]'),
      site("bound", "replicas: 2", 'volumes: ["/srv/data:/data"]'),
      site("spread", "replicas: 2, placement: { max_replicas_per_node: 1 }", "volumes: [own:/d]"),
      two("told", "update_config: { order: stop-first }"),
      two("hosted", "", "ports: [{ target: 80, mode: host }], "),
      two("device", "", "devices: [/dev/fuse], "),
      site("redis-server", "", own("redis"), "redis:7") +
        service("cli", always("redis"), "redis:7"),
    ];
    await rig.up(`${services.join("")}volumes: { own: }`);
    // The reader writes no data.
    assert.equal(await startingFirst(), "shop_reader shop_replicas shop_worked");
  });

  it("changes with the first release that finds two writers, and ends with them", async () => {
    const web = (n: number): string => site("web", "", UPLOADS, `app:${n}`);
    const both = (n: number): string => web(n) + service("worker", UPLOADS, `app:${n}`);
    await rig.up(both(1));
    await run(2);
    await place(() => "m");
    assert.match(await rig.up(both(1), "--plan"), /Nothing would change/);
    // On two nodes, each would have a copy of its own.
    await place((at) => (at === 0 ? "m" : "w"));
    assert.match(await rig.up(both(2), "--plan"), /shop_web stops first/);
    await place(() => "m");
    assert.doesNotMatch(await rig.up(both(2)), /stops first/);
    assert.equal(await startingFirst(), "shop_web");
    assert.match(await rig.up(both(2), "--plan"), /Nothing would change/);
    await rig.up(both(3), "web");
    assert.equal(await startingFirst(), "shop_web");
    assert.match(await rig.up(web(4), "--prune --yes"), /shop_web stops first.*site wait/);
    assert.equal(await startingFirst(), "");
  });

  it("is stop-first for the release that brings the second writer", async () => {
    await rig.up(site("web"));
    await run(1);
    await rig.up(site("web", "replicas: 2", UPLOADS, "app:2"));
    assert.equal(await startingFirst(), "");
  });

  for (const change of ["--mount-add source=rows,target=/r", "--image other:1"])
    it(`is stop-first after service update ${change}`, async () => {
      await rig.up(site("web", "replicas: 2"));
      await rig.swarm("service update -d --no-resolve-image --image app:2 shop_web");
      assert.equal(await startingFirst(), "shop_web");
      await rig.swarm(`service update -d --no-resolve-image ${change} shop_web`);
      assert.equal(await startingFirst(), "");
    });

  it("is named once by a release that interrupts clients, and not advised for a database", async () => {
    const file = (n: number): string =>
      service("web", `${UPLOADS}, ports: ["82:80"]`, `app:${n}`) +
      service("postgres", 'volumes: ["./db:/db"], ports: ["5432:5432"]', `postgres:17.${n}`) +
      service("inner", 'volumes: ["./in:/in"]', `app:${n}`) +
      service("pair", 'volumes: ["./p:/p"], ports: ["81:80"], deploy: { replicas: 2 }', `app:${n}`);
    const notes = async (n: number): Promise<readonly string[]> =>
      ((await rig.up(file(n))).match(/shop_\w+ stops first.*/g) ?? []).toSorted();
    assert.deepEqual(await notes(1), []);
    const [database = "", web = "", ...others] = await notes(2);
    assert.match(database, /^shop_postgres .* is ready\. A database needs that\.$/);
    assert.match(web, /^shop_web .* refuse connections .* uploads .* order: start-first/);
    assert.deepEqual([others, await notes(2), await notes(3)], [[], [], []]);
  });
});
