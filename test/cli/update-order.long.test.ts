import assert from "node:assert/strict";
import { IMAGE_PATH_LABEL } from "../../contract/image-volume.ts";
import { isWanted, stateOf } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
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
  const tasks = (): readonly Task[] =>
    [...rig.cluster.store.view.task.all()].filter(
      (task) => task.serviceAnnotations?.name.startsWith("shop_") && isWanted(task),
    );
  const change = (changed: (task: Task, at: number) => Task) =>
    rig.cluster.store.update((tx) => {
      for (const [at, task] of tasks().entries()) tx.update("task", changed(task, at));
    });
  /** Waits until the project's tasks run, and puts them on the rig's nodes, whose IDs repeat one letter. */
  async function run(count: number, letterOf: (at: number) => string = () => "m"): Promise<void> {
    const runs = (task: Task): boolean => stateOf(task) === TaskState.RUNNING;
    await eventually("the tasks run", () => tasks().filter(runs).length === count);
    await change((task, at) => ({ ...task, nodeId: letterOf(at).repeat(25) }));
  }
  const complete = (name: string) =>
    change((task) =>
      task.serviceAnnotations?.name === name
        ? { ...task, status: make("TaskStatus", { state: TaskState.COMPLETE }) }
        : task,
    );

  it("is start-first only for a site whose image has several writers on each volume", async () => {
    const own = (name: string, more = ""): string => `volumes: ["./${name}:/data"], ${more}x-a: 1`;
    const always = (name: string): string => own(name, "restart: always, ");
    const two = (name: string, deploy = "", more = ""): string =>
      site(name, `replicas: 2, ${deploy}`, own(name, more));
    const part = (subpath: string): string =>
      `volumes: [{ type: volume, source: parts, target: /d, volume: { subpath: ${subpath} } }]`;
    const services = (isFirst: boolean): readonly string[] => [
      two("replicas"),
      site("worked", "", own("worked")) + service("worker", always("worked")),
      site("alone", "", own("alone")),
      service("nosite", `${own("nosite")}, deploy: { replicas: 2 }`),
      site("foreign", "", own("foreign")) + service("saver", always("foreign"), "restic:1"),
      site("migrated", "", own("migrated")) +
        service("migrate", `volumes: ["./migrated:/data", "./untold:/u"]`),
      site("read", "", own("read")) +
        service("reader", 'volumes: ["./read:/data:ro"], restart: always'),
      site("partly", "", 'volumes: ["./worked:/data", "./index:/index"]'),
      site("unnamed", "replicas: 2", 'volumes: ["/data"]'),
      site("bound", "replicas: 2", 'volumes: ["/srv/data:/data"]'),
      site("spread", "replicas: 2, placement: { max_replicas_per_node: 1 }", "volumes: [own:/d]"),
      site("parted", "", part("a")) + service("other", part("b")),
      site("remote", "replicas: 2", 'volumes: ["./remote:/data", "nfs:/nfs"]'),
      site("swapped", "", own("swapped")) +
        service("swapper", own("swapped"), isFirst ? "restic:1" : "app:1"),
      site("untold", isFirst ? "update_config: { order: start-first }" : "", own("untold")),
      site("grown", `replicas: ${isFirst ? 1 : 2}`, own("grown")),
      two("told", "update_config: { order: stop-first }"),
      two("hosted", "", "ports: [{ target: 80, mode: host }], "),
      two("device", "", "devices: [/dev/fuse], "),
      site("redis-server", "", own("redis"), "redis:7") +
        service("cli", always("redis"), "redis:7"),
    ];
    const file = (isFirst: boolean): string =>
      `${services(isFirst).join("")}volumes: { own:, parts:, nfs: { driver_opts: { type: nfs } } }`;
    await rig.up(file(true));
    // The reader writes no data. The others have not shown yet what they can share.
    assert.equal(await startingFirst(), "shop_reader shop_untold");
    await run(36);
    await complete("shop_migrate");
    await rig.up(file(false), "--force-recreate");
    assert.equal(await startingFirst(), "shop_reader shop_replicas shop_worked");
  });

  it("changes with the first release that finds two writers, and ends with them", async () => {
    const web = (n: number): string => site("web", "", UPLOADS, `app:${n}`);
    const both = (n: number): string => web(n) + service("worker", UPLOADS, `app:${n}`);
    await rig.up(both(1));
    await run(2);
    assert.match(await rig.up(both(1), "--plan"), /Nothing would change/);
    // On two nodes, each would have a copy of its own.
    await run(2, (at) => (at === 0 ? "m" : "w"));
    assert.match(await rig.up(both(2), "--plan"), /shop_web stops first/);
    await run(2);
    // A release of only one of them gives it another image.
    assert.doesNotMatch(await rig.up(both(2), "web"), /stops first/);
    assert.equal(await startingFirst(), "shop_web");
    await complete("shop_worker");
    assert.match(await rig.up(both(2), "--plan web"), /Nothing would change/);
    assert.match(await rig.up(web(3), "--prune --yes"), /shop_web stops first.*site wait/);
    assert.equal(await startingFirst(), "");
  });

  it("is stop-first as soon as the files have no second writer", async () => {
    const both = site("web") + service("worker", UPLOADS);
    await rig.up(both);
    await run(2);
    await rig.up(both, "--force-recreate");
    assert.equal(await startingFirst(), "shop_web");
    await rig.up(site("web"), "--prune --yes");
    assert.equal(await startingFirst(), "");
  });

  it("counts builds as one image, whatever their services depend on", async () => {
    const file = (imageOf: (key: string) => string): string =>
      `  web: { ${imageOf("web")}, ${UPLOADS}, deploy: { labels: { skep.https: "a.test:80" } } }\n` +
      `  worker: { ${imageOf("worker")}, ${UPLOADS}, depends_on: [web] }`;
    await rig.up(file((key) => `image: shop-${key}`));
    await run(2);
    assert.match(
      await rig.up(
        file(() => "build: ., init: true"),
        "--plan",
      ),
      /Order stop-first → start-first/,
    );
  });

  it("is stop-first after a service update that ends its reason", async () => {
    const updates = {
      tag: "--image app:3",
      volume: "--mount-add source=rows,target=/r",
      part: "--mount-add source=shop_dir.up,target=/r,volume-subpath=rows",
      image: "--image other:1",
      alone: "--replicas 1",
    };
    const file = Object.keys(updates)
      .map((key) => site(key, "replicas: 2"))
      .join("");
    await rig.up(file);
    await run(10);
    await rig.up(file, "--force-recreate");
    assert.equal(await startingFirst(), "shop_alone shop_image shop_part shop_tag shop_volume");
    for (const [key, flags] of Object.entries(updates))
      await rig.swarm(`service update -d --no-resolve-image ${flags} shop_${key}`);
    assert.equal(await startingFirst(), "shop_tag");
  });

  it("stays as a user has set it for a service without a site", async () => {
    await rig.up(service("web", UPLOADS));
    await rig.swarm("service update -d --no-resolve-image --update-order start-first shop_web");
    await rig.swarm("service update -d --no-resolve-image --image other:1 shop_web");
    assert.equal(await startingFirst(), "shop_web");
  });

  it("is named for a global service with one task, and for ports in host mode", async () => {
    const everywhere = (name: string, port: string, more = ""): string =>
      service(
        name,
        `ports: [${port}], deploy: { mode: global, update_config: { order: stop-first }, ${more} }`,
      );
    const file =
      everywhere("one", '"81:80"', "placement: { constraints: [node.role == manager] }") +
      everywhere("all", '"82:80"') +
      everywhere("hosted", "{ target: 80, published: 83, mode: host }");
    await rig.up(file);
    await run(5);
    const named = (await rig.up(file, "--force-recreate")).match(/\w+(?= stops first)/g);
    assert.deepEqual(named?.toSorted(), ["shop_hosted", "shop_one"]);
  });

  it("is named for a service that may write to a file of the project", async () => {
    rig.write("shop/web.conf", "settings");
    const file = (n: number, mode = ""): string =>
      service("web", `ports: ["81:80"], volumes: ["./web.conf:/etc/web.conf${mode}"]`, `app:${n}`);
    await rig.up(file(1));
    assert.match(await rig.up(file(2)), /shop_web stops first.* \/etc\/web.conf .* Add :ro/);
    assert.doesNotMatch(await rig.up(file(3, ":ro")), /stops first/);
  });

  it("is named for a service whose image declares a volume", async () => {
    const file = service("web", 'ports: ["81:80"]');
    await rig.up(file);
    await run(1);
    assert.doesNotMatch(await rig.up(file, "--plan"), /stops first/);
    const volume = { runtime: "docker", name: "shop_web.1.up-0.skep-image" };
    const labels = { [IMAGE_PATH_LABEL]: "/up" };
    rig.cluster.volumes = [make("NodeVolume", { volume, labels, isMounted: true })];
    assert.match(
      await rig.up(file, "--plan"),
      /shop_web stops first.* volume at \/up\..* name the path/,
    );
  });

  it("is named once for what a site depends on through others, also around a release of other services", async () => {
    const file = (n: number): string =>
      site("front", "", "depends_on: [between, postgres]") +
      service("between", "depends_on: [app]") +
      service("app", UPLOADS, `app:${n}`) +
      service("postgres", 'volumes: ["./db:/db"]', "postgres:17") +
      service("other", "init: true", `other:${n}`);
    const notes = async (n: number, flags = ""): Promise<string> =>
      ((await rig.up(file(n), flags)).match(/shop_\w+ stops first.*/g) ?? []).join("\n");
    assert.equal(await notes(1), "");
    assert.match(await notes(2), /^shop_app .* depend on it cannot reach it .*start-first.*$/);
    assert.deepEqual([await notes(3, "other"), await notes(4)], ["", ""]);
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
