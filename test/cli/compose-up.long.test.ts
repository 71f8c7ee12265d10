import assert from "node:assert/strict";
import { unavailable } from "../../lib/errors.ts";
import { onAbort } from "../../lib/abort.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { LogStream, TaskState, type Task } from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { runSwarm } from "./harness.ts";

const service = (name: string, more = "", version = 1) =>
  `  ${name}: { image: "${name}:${version}", deploy: { update_config: { monitor: 10ms } }, ${more} }\n`;
const SHOP = service("db") + service("web", "depends_on: [db]");

/** Time passes fifty times as fast, so that no test waits for a monitor period. */
const HASTY: Clock = {
  ...systemClock,
  monotonic: () => systemClock.monotonic() * 50,
  after: (ms, run) => systemClock.after(ms / 50, run),
};

describe("the flags of swarm compose up", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  let followers: number;

  const tasks = (): readonly Task[] =>
    [...rig.cluster.store.view.task.all()].filter((one) =>
      one.serviceAnnotations?.name.startsWith("shop_"),
    );
  const nameOf = ({ serviceAnnotations }: Task) =>
    serviceAnnotations?.name.slice("shop_".length) ?? "";
  const wanted = () => tasks().filter(({ desiredState }) => desiredState === TaskState.RUNNING);
  const running = () => wanted().map(nameOf).toSorted().join(" ");
  const up = (flags: string, expected = 0) =>
    rig.compose(`up --pull never ${flags}`, expected, { clock: HASTY });

  beforeEach(async () => {
    rig = await openComposeRig();
    rig.project(SHOP);
    followers = 0;
    // Each task writes one line, at the moment it is created.
    rig.cluster.logs = {
      async *subscribeLogs({ selector, options }, { signal }) {
        const own = tasks().filter(({ serviceId }) => selector?.serviceIds.includes(serviceId));
        const messages = own.map((task) =>
          make("LogMessage", {
            context: {
              taskId: task.id,
              serviceId: task.serviceId,
              nodeId: task.nodeId,
              container: "",
            },
            timestamp: new Date(task.meta?.createdAtMs ?? 0).toISOString(),
            stream: LogStream.STDOUT,
            data: Buffer.from(`${nameOf(task)} is here`),
          }),
        );
        yield make("SubscribeLogsMessage", { messages });
        if (!options?.follow) return;
        followers++;
        await new Promise<void>((resolve) => onAbort(signal, resolve));
      },
    };
  });
  afterEach(() => rig.close());

  it("replaces the tasks of a service that asks for it when its dependency gets new ones", async () => {
    const follower = service(
      "web",
      "depends_on: { db: { condition: service_started, restart: true } }",
    );
    const others = follower + service("cron", "depends_on: [db]");
    const forced = async () =>
      (await rig.specs()).flatMap(({ Name, TaskTemplate: { ForceUpdate } }) =>
        ForceUpdate ? `${Name} ${ForceUpdate}` : [],
      );
    rig.project(service("db") + others);
    await rig.deploy();
    rig.project(service("db", "scale: 2") + others);
    await rig.deploy();
    assert.deepEqual(await forced(), []);
    rig.project(service("db", "", 2) + others);
    await rig.deploy();
    await rig.deploy();
    assert.deepEqual(await forced(), ["shop_web 1"]);
  });

  it("waits with -d until the services run, and fails after --wait-timeout", async () => {
    assert.match(await up("-d --quiet-pull"), /All 2 services run/);
    rig.cluster.fate = () => ({ stuckAt: TaskState.ASSIGNED });
    assert.match(
      await up("--wait --wait-timeout 2 --scale web=2", 1),
      /not all services run after 2 seconds/,
    );
  });

  it("changes nothing with --dry-run, and no wrong service with --scale", async () => {
    assert.match(await up("--dry-run"), /\+ service shop_web/);
    assert.match(await up("-d --scale wbe=2", 1), /no such service: wbe/);
    assert.equal(await rig.names(), "");
    await up("-d --scale web=3");
    assert.equal(running(), "db web web web");
  });

  it("replaces only the named tasks with --force-recreate", async () => {
    const replacedBy = async (flags: string) => {
      const before = new Set(tasks().map(({ id }) => id));
      await up(`-d ${flags}`);
      return wanted()
        .filter(({ id }) => !before.has(id))
        .map(nameOf)
        .toSorted()
        .join(" ");
    };
    await up("-d");
    assert.equal(await replacedBy("--force-recreate web"), "web");
    assert.equal(await replacedBy("--always-recreate-deps web"), "db");
    assert.equal(await replacedBy(""), "");
  });

  it("only starts and adds services with --no-recreate", async () => {
    await up("-d");
    await rig.compose("stop web");
    rig.project(service("db", "", 2) + service("web", "", 2) + service("new"));
    await up("-d --no-recreate");
    await up("-d --no-recreate --remove-orphans");
    assert.equal(
      await rig.labels("com.docker.stack.image"),
      "shop_db=db:1 shop_new=new:1 shop_web=web:1",
    );
    assert.equal(running(), "db new web");
  });

  it("scales with --no-recreate, and creates a missing dependency before it starts anything", async () => {
    await rig.compose("create --pull never --data keep", 0, { clock: HASTY });
    await rig.compose("rm -f db");
    await up("-d --no-recreate");
    await up("-d --no-deps --no-recreate --scale web=3 web");
    assert.equal(running(), "db web web web");
  });

  it("runs with --no-recreate what has ended, and starts nothing whose dependency is missing", async () => {
    const waits = "depends_on: { migrate: { condition: service_completed_successfully } }";
    rig.project(service("migrate") + service("once", 'restart: "no"') + service("web", waits));
    rig.cluster.fate = (task) =>
      nameOf(task) === "web" ? {} : { ends: { state: TaskState.COMPLETE, afterMs: 0 } };
    await up("-d");
    await eventually("the others have ended", () =>
      tasks().every((one) => nameOf(one) === "web" || one.status?.state === TaskState.COMPLETE),
    );
    const known = new Set(tasks().map(({ id }) => id));
    const added = () => tasks().flatMap((one) => (known.has(one.id) ? [] : nameOf(one)));
    assert.match(
      await up("--no-recreate --dry-run"),
      /shop_migrate[^]*shop_once|shop_once[^]*shop_migrate/,
    );
    assert.deepEqual(added(), []);
    await up("-d --no-recreate");
    assert.deepEqual(added().toSorted(), ["migrate", "once"]);
    await rig.compose("stop web");
    await rig.compose("rm -f migrate");
    for (const flags of ["--dry-run", "-d"])
      assert.match(
        await up(`${flags} --no-recreate --no-deps web`, 1),
        /missing dependency shop_migrate/,
      );
  });

  it("takes no service of a profile for an orphan", async () => {
    rig.project(SHOP + service("tool", "profiles: [tools]"));
    await up("-d tool");
    for (const flags of ["--no-recreate tool", "web", ""])
      assert.doesNotMatch(await up(`-d --remove-orphans ${flags}`), /not in the files/);
    await rig.deploy("--remove-orphans");
    await rig.deploy("--prune");
    assert.equal(await rig.names(), "db tool web");
  });

  it("waits and shows logs in its short form as it does in the long one", async () => {
    const short = (flags: string, expected = 0): Promise<string> =>
      rig.swarm(`up --pull never -f ${rig.root}/${rig.file} ${flags}`, expected, { clock: HASTY });
    assert.match(await short(""), /web is here/);
    rig.cluster.fate = () => ({ stuckAt: TaskState.ASSIGNED });
    await short("--no-wait --scale web=2");
    for (const flag of ["-d", "--wait=false"])
      await short(`${flag} --wait-timeout 2 --scale web=2`, 1);
  });

  it("keeps the status of the deployment if the logs cannot be read", async () => {
    rig.cluster.logs = {
      subscribeLogs() {
        throw unavailable("no logs today");
      },
    };
    assert.match(await up(""), /no logs today/);
  });

  it("shows with --no-recreate --dry-run what it would scale and start", async () => {
    await up("-d");
    assert.match(await up("--no-recreate --scale web=1 --dry-run"), /Nothing would change/);
    await rig.compose("stop db");
    const plan = await up("--no-recreate --scale web=5 --dry-run");
    assert.match(plan, /shop_db\n +is stopped, and starts[^]*shop_web[^]*Replicas.* 1 .* 5/);
    assert.doesNotMatch(plan, /Nothing would change/);
    assert.equal(running(), "web");
  });

  it("says that a deployed service of another profile is in the files", async () => {
    rig.project(SHOP + service("tool", "profiles: [tools]"));
    await up("-d tool");
    assert.doesNotMatch(await rig.deploy(), /shop_tool/);
    const said = await rig.swarm(
      `stack deploy -d --resolve-image never -c ${rig.root}/${rig.file} shop`,
    );
    assert.match(said, /service shop_tool stays as it is, because its profile is off/);
    assert.doesNotMatch(said, /not in the files/);
    assert.deepEqual(await rig.findings(), []);
  });

  it("runs no changed migration with create", async () => {
    const project = (version: number) =>
      `  migrate: { image: "migrate:${version}" }\n` +
      service("web", "depends_on: { migrate: { condition: service_completed_successfully } }");
    rig.project(project(1));
    await up("-d");
    rig.project(project(2));
    await rig.compose("create --pull never", 0, { clock: HASTY });
    assert.equal(await rig.labels("skep.stopped"), "shop_migrate=true");
  });

  it("starts nothing with --no-start or create, and stops nothing", async () => {
    await up("--no-start");
    assert.deepEqual([await rig.names(), tasks()], ["db web", []]);
    await up("-d db");
    await rig.compose("create --pull never --yes", 0, { clock: HASTY });
    assert.equal(running(), "db");
  });

  it("builds nothing with --no-build", async () => {
    rig.project("  web: { build: . }");
    assert.match(await rig.deploy("--no-build", 1), /shop-web has not been built yet/);
  });

  it("has a status of its own for a swarm that does not answer", async () => {
    const world = {
      env: { SWARM_HOST: "unix:///nowhere/swarm.sock" },
      files: { "compose.yaml": `services:\n${SHOP}` },
    };
    assert.equal(
      (await runSwarm(["up", "-p", "shop", "--detailed-exit"], undefined, world)).status,
      75,
    );
  });

  describe("without --detach", () => {
    const logsOf = async (flags: string) => {
      await rig.compose("down");
      return ((await up(flags)).match(/^.*is here$/gm) ?? []).toSorted().join(", ");
    };

    it("prints the logs of the named services, and returns in a script", async () => {
      assert.match(await logsOf("--no-color"), /^db-1 +\| db is here, web-1 +\| web is here$/);
      assert.equal(await logsOf("--no-log-prefix web"), "web is here");
      assert.equal(
        await logsOf("--no-log-prefix --attach-dependencies --no-attach web web"),
        "db is here",
      );
      assert.match(await logsOf("--attach db --timestamps"), /^db-1 +\| \d{4}-\S+ db is here$/);
      assert.equal(running(), "db web");
      await up("-d --attach db", 125);
      assert.deepEqual([await logsOf("-d"), await logsOf("--wait")], ["", ""]);
    });

    it("follows them on a terminal, where Ctrl-C stops no service", async () => {
      const interrupt = new AbortController();
      const done = rig.compose("up --pull never", 0, {
        clock: HASTY,
        isTTY: true,
        terminal: { isInputTTY: true },
        signal: interrupt.signal,
      });
      await eventually("it follows", () => followers > 0);
      interrupt.abort();
      assert.match(await done, /The services keep running/);
      assert.equal(running(), "db web");
    });

    it("follows the log of tests that start late, after an earlier run", async () => {
      rig.project(SHOP + service("tests", "depends_on: [web]"));
      const ends = { state: TaskState.FAILED, afterMs: 10 };
      rig.cluster.fate = (task) => (nameOf(task) === "tests" ? { ends } : undefined);
      await up("--exit-code-from tests tests", 1);
      rig.cluster.fate = (task) => (nameOf(task) === "tests" ? { ends } : { prepareMs: 500 });
      followers = 0;
      assert.match(await up("--exit-code-from tests tests", 1), /tests is here/);
      assert.equal(followers, 1);
    });

    it("prints each exit once, also one before it follows the log, but none of an earlier run", async () => {
      rig.project(service("tests"));
      const ends = { state: TaskState.COMPLETE, afterMs: 0 };
      rig.cluster.fate = () => ({ ends });
      for (const flags of ["--exit-code-from tests", "--abort-on-container-exit"])
        assert.deepEqual((await up(flags)).match(/^.* exited with .*/gm), [
          "tests-1 exited with code 0",
        ]);
    });

    it("stops the project when its tests end, each time, and exits as they did", async () => {
      rig.project(SHOP + service("tests", "depends_on: [web]"));
      const endIn = (state: TaskState) =>
        (rig.cluster.fate = (task) =>
          nameOf(task) === "tests" ? { ends: { state, afterMs: 10 } } : undefined);
      endIn(TaskState.FAILED);
      assert.match(await up("--exit-code-from tests", 1), /tests is here[^]*shop_db Stopped/);
      assert.equal(running(), "");
      await up("--abort-on-container-failure", 1);
      rig.cluster.fate = (task) =>
        nameOf(task) === "web" ? { ends: { state: TaskState.FAILED, afterMs: 10 } } : undefined;
      await up("--exit-code-from tests", 137);
      endIn(TaskState.COMPLETE);
      await up("-d");
      await up("--abort-on-container-exit");
      assert.equal(running(), "");
    });
  });
});
