import assert from "node:assert/strict";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { send } from "../../client/api.ts";
import { invalid } from "../../lib/errors.ts";
import { auditFields, checkAsk } from "../../manager/task-access/ask.ts";
import { make } from "../../proto/codec.ts";
import { NodeState, TaskState, type ExecAsk, type Task } from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { assertMentions } from "../assert-error.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { serveRuns } from "./serve-runs.ts";

const SHOP = `  db: { image: db }
  web: { image: "web:1", command: serve, depends_on: [db], volumes: ["media:/media"], ports: ["8080:80"], labels: [a=b] }
  tool: { image: tool, profiles: [tools], deploy: { mode: replicated-job } }
volumes: { media: {} }`;

describe("swarm compose run", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  let stop: () => Promise<unknown>;
  let task: Task;
  let ask: ExecAsk;
  let whileRunning: () => Promise<unknown>;
  let ports: readonly number[];
  /** `volume node service` of each claim when the command started. */
  let claims: readonly string[];

  const view = () => rig.cluster.store.view;
  const container = () =>
    task.spec?.runtime === "container" ? task.spec.container : assert.fail();
  const runningOf = (name: string) =>
    [...view().task.all()].find(
      (one) => one.serviceAnnotations?.name === name && one.status?.state === TaskState.RUNNING,
    );

  beforeEach(async () => {
    rig = await openComposeRig();
    rig.project(SHOP);
    stop = whileRunning = async () => {};
    stop = serveRuns(rig, (one, asked) => {
      [task, ask] = [one, asked];
      const { spec } = view().service.resolve(one.serviceId);
      ports = spec?.endpoint?.ports.map(({ publishedPort }) => publishedPort) ?? [];
      claims = [...view().volumeCopy.all()].flatMap(({ name, nodeId, claims: all }) =>
        all.map(({ service }) => `${name} ${nodeId} ${service}`),
      );
      return whileRunning();
    });
  });
  afterEach(() => stop().then(() => rig.close()));

  it("starts only the dependencies, and claims the volumes for the service before the command starts", async () => {
    await rig.compose("run --rm web");
    assert.equal(await rig.names(), "db");
    assert.ok(runningOf("shop_db"));
    assert.deepEqual([container().args, container().labels, ports], [["serve"], {}, []]);
    assert.deepEqual(claims, [`shop_media ${task.nodeId} shop_web`]);
    await rig.deploy();
    await eventually("web runs", () => runningOf("shop_web") !== undefined);
    assert.equal(runningOf("shop_web")?.volumeNodeId, task.nodeId);
  });

  it("runs for an admin in the folder of a team's project that is down", async () => {
    await rig.deploy();
    await rig.swarm("invite ada --project shop --yes");
    await rig.compose("down");
    assert.match(await rig.compose("run --rm --no-deps web"), /done/);
    assert.equal(task.serviceAnnotations?.labels["skep.team"], "shop");
  });

  it("goes to the node with the data, and refuses if that is not clear", async () => {
    const copyOn = (nodeId: string) => {
      const fields = { runtime: "docker", name: "shop_media", nodeId, isPresent: true };
      return make("VolumeCopy", { id: `${nodeId}/docker/shop_media`, ...fields });
    };
    const [first = "", second = ""] = [...view().node.all()].map(({ id }) => id);
    await rig.cluster.store.update((tx) => {
      for (const id of [first, second]) tx.create("volumeCopy", copyOn(id));
    });
    await rig.compose("run --no-deps web", {
      reason: "unclear-copy",
      mentions: ["swarm volume ls"],
    });
    await rig.cluster.store.update((tx) =>
      tx.remove("volumeCopy", tx.view.volumeCopy.get(copyOn(first).id)!),
    );
    // These agents ignore constraints, so the task goes to the only active node.
    await rig.swarm(`node update --availability pause ${second}`);
    assert.match(await rig.compose("run --no-deps web", 1), /the command was not started/);
    await rig.swarm(`node update --availability active ${second}`);
    await rig.swarm(`node update --availability pause ${first}`);
    await rig.compose("run --no-deps web");
    assert.deepEqual(task.spec?.placement?.constraints, [`node.id==${second}`]);
    assert.equal(await rig.names(), "");
  });

  it("says that the node with the data is down, and creates no task", async () => {
    const node = [...view().node.all()].at(-1)!;
    const fields = { runtime: "docker", name: "shop_media", nodeId: node.id, isPresent: true };
    await rig.cluster.store.update((tx) => {
      tx.create(
        "volumeCopy",
        make("VolumeCopy", { id: `${node.id}/docker/shop_media`, ...fields }),
      );
      tx.update("node", { ...node, status: make("NodeStatus", { state: NodeState.DOWN }) });
    });
    assert.match(await rig.compose("run --no-deps web", 1), /data of shop_web is on node .* down/);
    assert.equal(await rig.names(), "");
  });

  it("runs the present definition without changing a service, and asks about data as a deployment does", async () => {
    await rig.deploy();
    await eventually("db runs", () => runningOf("shop_db") !== undefined);
    await rig.fill("shop_media", "shop_web");
    const before = await rig.specs();
    rig.project(
      SHOP.replaceAll("media:", "files:")
        .replace("image: db", "image: db2")
        .replace("web:1", "web:2"),
    );
    assert.match(await rig.compose("run web", 1), /--data/);
    await rig.compose("run --data leave web migrate --all");
    assert.match(container().image, /^web:2/);
    assert.deepEqual(container().args, ["migrate", "--all"]);
    assert.deepEqual(await rig.specs(), before);
  });

  it("applies Compose's flags, also to a job of an inactive profile", async () => {
    rig.write("env", "A=file\nB=file\n");
    const flags = `--cap-add NET_ADMIN --cap-drop KILL --entrypoint 'sh -c' -e A=flag --env-from-file ${join(rig.root, "env")} -l x=y=z -u 5 -w /w`;
    await rig.compose(
      `run ${flags} -p 9000:90 --pull missing --quiet-pull -T --no-TTY --tty=false --interactive=false tool ls`,
    );
    const { command, args, env, labels, user, dir, capabilityAdd, capabilityDrop } = container();
    assert.deepEqual(
      [command, args, env, labels, user, dir, capabilityAdd, capabilityDrop, ports, ask.stdin],
      [
        ["sh", "-c"],
        ["ls"],
        ["A=flag", "B=file"],
        { x: "y=z" },
        "5",
        "/w",
        ["NET_ADMIN"],
        ["KILL"],
        [9000],
        false,
      ],
    );
    await rig.compose(
      "run --no-deps --service-ports --use-aliases --entrypoint id -v media:/m:ro web",
    );
    assert.deepEqual(
      [ports, container().args, task.spec?.networks[0]?.aliases],
      [[8080], [], ["web"]],
    );
    const mounts = container().mounts.map((one) => `${one.source} ${one.target} ${one.readOnly}`);
    assert.deepEqual(mounts, ["shop_media /media false", "shop_media /m true"]);
    assert.match(await rig.compose("run -v ./here:/m web", 125), /swarm cp/);
  });

  const pin = () => task.spec?.placement?.constraints;
  const nodeBesides = (id: string) => [...view().node.all()].find((one) => one.id !== id)!.id;
  const recordedNode = () => view().directory.get("/srv/data")?.node?.nodeId;
  async function deployOnDirectory(): Promise<string> {
    rig.project(`  db: { image: db, volumes: ["/srv/data:/data"] }
  dump: { image: dump, profiles: [tools], volumes: ["/srv/data/base:/data:ro"] }`);
    await rig.deploy();
    await eventually("the directory is recorded", () => recordedNode() !== undefined);
    return recordedNode()!;
  }

  it("goes to the recorded node of a directory, fails if that is away, and never changes the record", async () => {
    const home = await deployOnDirectory();
    await rig.compose("down");
    for (const key of ["db", "dump"]) {
      await rig.compose(`run ${key} ls`);
      assert.deepEqual(pin(), [`node.id==${home}`]);
    }
    await rig.swarm(`node update --availability drain ${home}`);
    for (const key of ["db", "dump"])
      assert.match(await rig.compose(`run ${key} ls`, 1), /its data on node .* takes no tasks/);
    rig.project(`  db:
    image: db
    volumes: ["/srv/data:/data", "/srv/new:/new"]
    deploy: { placement: { constraints: ["node.id!=${home}"] } }`);
    // One transaction records both directories.
    whileRunning = () => eventually("it is recorded", () => !!view().directory.get("/srv/new"));
    await rig.compose("run db ls");
    assert.equal(recordedNode(), home);
  });

  it("goes to the copy of a directory that was chosen while the service is stopped", async () => {
    const chosen = nodeBesides(await deployOnDirectory());
    await rig.compose("stop db");
    // This is what `volume choose` leaves: a successor that names the node, and has not started.
    await rig.cluster.store.update((tx) => {
      const [last] = tx.view.task.by("service", tx.view.service.resolve("shop_db").id);
      const origin = make("TaskOrigin", { writtenNodes: [{ nodeId: chosen, hostname: "" }] });
      const { serviceId, slot, spec, desiredState } = last!;
      const status = make("TaskStatus", { state: TaskState.SHUTDOWN });
      tx.create(
        "task",
        make("Task", { id: "next", serviceId, slot, spec, desiredState, status, origin }),
      );
    });
    await rig.compose("run db ls");
    assert.deepEqual(pin(), [`node.id==${chosen}`]);
  });

  it("shares the writable files of the service, and warns of changes that it may never see", async () => {
    rig.write("shop/app.json", "{}");
    rig.project(`  app: { image: app, volumes: ["./app.json:/app.json"] }`);
    whileRunning = async () => {
      const now = () => view().task.resolve(task.id);
      await eventually("it runs", () => now().status?.state === TaskState.RUNNING);
      const container = make("ContainerStatus", { changedFiles: ["/app.json"] });
      await rig.cluster.store.update((tx) =>
        tx.update("task", { ...now(), status: { ...now().status!, container } }),
      );
    };
    const errors = new PassThrough();
    await rig.compose("run app setup", 0, { terminal: { errors } });
    assertMentions(String(errors.read()), "Warning: ", "app.json");
    await rig.deploy();
    await eventually("app runs", () => runningOf("shop_app") !== undefined);
    await rig.compose("run app setup");
    assert.deepEqual(pin(), [`node.id==${runningOf("shop_app")?.nodeId}`]);
    assert.deepEqual(task.serviceAnnotations?.labels, { "skep.files-of": "shop" });
  });

  describe("--detach", () => {
    const runs = () => [...view().service.all()].filter(({ isOneOff }) => isOneOff);
    const names = () => runs().map(({ spec }) => spec?.annotations?.name);
    async function detach(line: string): Promise<string> {
      const output = new PassThrough();
      await rig.compose(`run -d ${line}`, 0, { terminal: { output } });
      const name = String(output.read()).trimEnd();
      await eventually("it runs", () => runningOf(name) !== undefined);
      return name;
    }
    const end = (name: string, state: TaskState) =>
      rig.cluster.store.update((tx) => {
        const own = tx.view.task.resolve(runningOf(name)!.id);
        tx.update("task", { ...own, status: { ...own.status!, state } });
      });
    /** An attached run is removed by the pass that would take any other without a lease. */
    async function afterLeases(): Promise<void> {
      await rig.compose("run --no-deps db");
      const { serviceId } = task;
      await eventually("it is removed", () => !view().service.get(serviceId));
    }

    it("leaves the command running under a new leader and a deployment, until down", async () => {
      const name = await detach("--no-deps web import");
      assert.match(name, /^shop_web-run-\w+$/);
      assert.deepEqual([container().args, ask.stdin], [["import"], false]);
      assert.deepEqual(claims, [`shop_media ${task.nodeId} shop_web`]);
      const { id } = task;
      await stop();
      stop = serveRuns(rig, async (one) => (task = one));
      await afterLeases();
      await rig.deploy("--remove-orphans");
      await rig.compose("down db");
      assert.deepEqual([names(), runningOf(name)?.id], [[name], id]);
      await rig.compose("down");
      assert.deepEqual([names(), runningOf(name), await rig.names()], [[], undefined, ""]);
    });

    it("goes with its service, and with the stack", async () => {
      const [, tool] = [await detach("--no-deps web"), await detach("tool")];
      await rig.compose("down web");
      assert.deepEqual(names(), [tool]);
      await rig.swarm("stack rm shop");
      assert.deepEqual(names(), []);
    });

    it("is removed when it has ended, but stays for the doctor if it fails without --rm", async () => {
      const [failed, good, dropped] = [
        await detach("tool"),
        await detach("tool"),
        await detach("--rm tool"),
      ];
      await end(failed, TaskState.FAILED);
      await end(good, TaskState.COMPLETE);
      await end(dropped, TaskState.FAILED);
      await eventually("two are removed", () => runs().length <= 1);
      assert.deepEqual(names(), [failed]);
      const { Findings } = await send(rig.admin, "GET /skep/v1/health");
      const own = Findings.filter(({ Subject }) => Subject.Name === failed);
      assert.deepEqual(
        own.map(({ Level, Code }) => `${Level} ${Code}`),
        ["warning run-failed"],
      );
      assert.ok(own[0]!.Evidence.endsWith(`swarm service rm ${failed}`));
    });

    for (const state of ["SHUTDOWN", "ORPHANED"] as const)
      it(`is reported by the doctor once it is cut off as ${state}, and not before`, async () => {
        const about = async (name: string) =>
          (await send(rig.admin, "GET /skep/v1/health")).Findings.filter(
            ({ Subject }) => Subject.Name === name,
          ).map(({ Level, Cause }) => `${Level}: ${Cause}`);
        const name = await detach("--no-deps web import");
        assert.deepEqual(await about(name), []);
        await end(name, TaskState[state]);
        assert.deepEqual(await about(name), [
          `warning: the one-off run ${name} was stopped before it ended`,
        ]);
      });

    it("cannot be repeated by an update, stays with its team, and outlasts rm", async () => {
      await rig.deploy();
      const name = await detach("web import");
      assert.match(await rig.swarm(`service restart ${name}`, 1), /cannot be updated/);
      await rig.swarm("team create other");
      for (const what of ["stack shop", "service shop_web"])
        assert.match(await rig.swarm(`team assign ${what} other`, 1), /has one-off runs/);
      assert.match(await rig.compose("rm -fs web"), /detached run shop_web-run-\w+ stays/);
      assert.deepEqual([names(), await rig.names()], [[name], "db"]);
      assert.ok(runningOf(name));
    });

    it("keeps the volume that it uses from rm --volumes", async () => {
      rig.project('  web: { image: web, volumes: ["/cache"] }');
      await rig.deploy();
      await eventually("web runs", () => runningOf("shop_web") !== undefined);
      await rig.swarm(
        `node update --availability pause ${nodeBesides(runningOf("shop_web")!.nodeId)}`,
      );
      const name = await detach("web import");
      const volume = make("VolumeName", { runtime: "docker", name: container().mounts[0]!.source });
      rig.cluster.volumes = [make("NodeVolume", { volume })];
      assert.ok((await rig.compose("rm -fsv web")).includes(`stays: ${name} uses it`));
    });

    it("keeps a database from being scaled up beside its server, but not after that has failed", async () => {
      rig.project(`  db: { image: postgres, volumes: ["rows:/var/lib/postgresql/data"] }
volumes: { rows: {} }`);
      await rig.deploy();
      await eventually("db runs", () => runningOf("shop_db") !== undefined);
      const other = nodeBesides(runningOf("shop_db")!.nodeId);
      await rig.swarm(`node update --availability pause ${other}`);
      await rig.swarm("service scale shop_db=0");
      const name = await detach("db");
      for (const line of ["scale -d shop_db=1", "rollback -d shop_db"])
        await rig.swarm(`service ${line}`, { reason: "second-writer", name: "shop_rows" });
      await end(name, TaskState.FAILED);
      await end(await detach("db"), TaskState.FAILED);
      await rig.swarm("service scale -d shop_db=1");
    });

    it("makes the leader refuse a rollback or a deployment, which then report no step", async () => {
      const file = (name: string) =>
        rig.project(`  ${name}: { image: postgres, volumes: ["rows:/var/lib/postgresql/data"] }
volumes: { rows: {} }`);
      file("db");
      await rig.deploy();
      file("pg");
      await rig.deploy("--prune");
      await eventually("pg runs", () => runningOf("shop_pg") !== undefined);
      await rig.swarm(
        `node update --availability pause ${nodeBesides(runningOf("shop_pg")!.nodeId)}`,
      );
      await rig.compose("stop pg");
      await detach("pg");
      const back = await rig.swarm("stack rollback -d --force --yes shop", {
        reason: "second-writer",
        mentions: ["two database servers", "shop_db"],
      });
      assert.doesNotMatch(back + (await rig.deploy("", 1)), /(Removing|Creating|Updating) service/);
    });

    it("leaves nothing if the command does not start, and takes no input", async () => {
      whileRunning = () => Promise.reject(invalid("no such program"));
      assert.match(await rig.compose("run -d tool", 1), /no such program/);
      await eventually("it is removed", () => runs().length === 0);
      assert.match(await rig.compose("run -d -i tool", 1), /no --interactive/);
    });
  });

  it("starts no second database server on the files of one that is not stopped", async () => {
    rig.project(`  db: { image: postgres, volumes: ["rows:/var/lib/postgresql/data"] }
volumes: { rows: {} }`);
    await rig.deploy();
    await eventually("db runs", () => runningOf("shop_db") !== undefined);
    await rig.swarm(
      `node update --availability pause ${nodeBesides(runningOf("shop_db")!.nodeId)}`,
    );
    await rig.compose("run db", { reason: "second-writer", mentions: ["swarm stop shop_db"] });
    await rig.compose("run db psql");
    await rig.compose("run --data share db");
    await rig.compose("stop db");
    const said: string[] = [];
    whileRunning = async () => {
      whileRunning = async () => {};
      for (const line of ["start", "restart db", "up -d --pull never", "run db"])
        said.push(await rig.compose(line, 1));
      await rig.compose("run db psql");
    };
    await rig.compose("run db");
    assert.equal(said.length, 4);
    for (const one of said) assert.match(one, /swarm service rm shop_db-run-/);
    await eventually("the run is gone", () =>
      [...view().service.all()].every((one) => !one.isOneOff),
    );
    await rig.compose("start");
  });

  it("starts a stopped database before a missing migration, and repeats none after a stop", async () => {
    rig.project(`  db: { image: db, restart: always }
  migrate: { image: migrate, depends_on: [db] }
  web: { image: web, depends_on: { migrate: { condition: service_completed_successfully } } }`);
    await rig.deploy("db");
    await rig.compose("stop");
    assert.match(await rig.compose("run web"), /db Started[^]*migrate Starting/);
    const migrations = () =>
      [...view().task.by("service", view().service.resolve("shop_migrate").id)].map(({ id }) => id);
    const before = migrations();
    await rig.compose("stop");
    assert.doesNotMatch(await rig.compose("run web"), /migrate Starting/);
    assert.ok(runningOf("shop_db"));
    assert.deepEqual(migrations(), before);
  });

  it("leaves nothing that down does not remove", async () => {
    rig.write("shop/key", "secret");
    rig.project(`  web: { image: web, secrets: [key], volumes: ["media:/media"] }
volumes: { media: {} }
secrets: { key: { file: ./key } }`);
    await rig.compose("run web");
    rig.cluster.volumes = [...view().volumeCopy.all()].map((record) =>
      make("NodeVolume", { volume: { runtime: record.runtime, name: record.name }, record }),
    );
    const objects = async () => (await rig.swarm("network ls")) + (await rig.swarm("secret ls"));
    assert.match(await objects(), /shop_default[^]*shop_key/);
    await rig.compose("down");
    assert.doesNotMatch(await objects(), /shop_/);
    assert.match(await rig.compose("down --volumes --yes"), /Removing volume shop_media/);
  });

  it("takes the flags that are common in Makefiles", async () => {
    rig.project(SHOP.replace("  db:", "  old: { image: old }\n  db:"));
    await rig.deploy("old tool");
    rig.project(SHOP);
    assert.doesNotMatch(
      await rig.compose("run -q --remove-orphans --pull never web"),
      /shop_(db|old)/,
    );
    assert.equal(await rig.names(), "db tool");
  });

  it("is audited with the image and the mounts that the caller has chosen", () => {
    const own = make("ContainerSpec", {
      image: "web:2",
      mounts: [make("Mount", { source: "shop_media" })],
    });
    const spec = make("ServiceSpec", {
      annotations: make("Annotations", { name: "web" }),
      task: make("TaskSpec", { runtime: "container", container: own }),
    });
    const request = make("AccessRequest", {
      kind: "runSpec",
      runSpec: make("RunSpecAsk", { spec, exec: make("ExecAsk") }),
    });
    const { subject, image, mounts } = auditFields(checkAsk(view(), request));
    assert.deepEqual([subject, image, mounts], ["web", "web:2", ["shop_media"]]);
  });

  it("gives an operator no more than creating the service would", async () => {
    const [red, blue] = [await rig.as("operator", "red"), await rig.as("operator", "blue")];
    const spec = (Name: string, more = {}) => ({
      Name,
      TaskTemplate: { ContainerSpec: { Image: "web:1", ...more } },
    });
    const run = async (Spec: object): Promise<void> => {
      const call = { method: "POST", path: "/skep/v1/services/run", body: { Spec } } as const;
      (await red.upgrade(call)).destroy();
    };
    const mount = (Type: "bind" | "volume", Source: string) => ({
      Mounts: [{ Type, Source, Target: "/m" }],
    });
    await send(blue, "POST /services/create", { body: spec("theirs", mount("volume", "data")) });
    await run(spec("own", mount("volume", "mine")));
    assert.equal(task.volumeAccess?.team, "red");
    assert.equal(task.volumeAccess?.guards.length, 1);
    for (const refused of [
      spec("theirs"),
      spec("own", mount("volume", "data")),
      spec("own", mount("bind", "/")),
    ])
      await assert.rejects(run(refused), { code: "denied" });
    await assert.rejects(run(spec("own", { Image: "" })), { code: "invalid" });
  });
});
