import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  ImageVolumeUse,
  MountType,
  TaskState,
  type ContainerSpec,
  type Mount,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { listVolumes } from "../../../worker/data/volume-list.ts";
import type { Runtime, TaskController } from "../../../worker/runtime/runtime.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { eventually, linesOf } from "../../worker/runtime/wait.ts";
import { makeBusyboxTar } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const signal = new AbortController().signal;
/** The path that each image declares. */
const DECLARED = {
  "db:1": "/data",
  "db:2": "/data/",
  "app:1": "/tmp",
  "db:moved": "/var/lib/db",
  "db:inner": "/data/db",
  "db:both": "/data /data/db",
};
const ADD_ROW = "echo row >>/data/rows; cat /data/rows";
const KEEP_RUNNING = `${ADD_ROW}; sleep 1000`;

describe("volumes that only an image declares", function () {
  this.timeout(60_000);
  const engine = useEngine();
  let dir: string;
  let runtime: Runtime;
  let number = 0;
  let service: string;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-image-volumes-"));
    await mkdir(join(dir, "image"));
    const tar = await makeBusyboxTar(join(dir, "image"));
    const { docker } = engine();
    for (const [name, path] of Object.entries(DECLARED)) {
      const [repo, tag] = name.split(":");
      const stream = await docker.importImage(tar, { repo, tag, changes: `VOLUME ${path}` });
      await new Promise((resolve) => docker.modem.followProgress(stream, resolve));
    }
    runtime = await openEngineRuntime(engine().host, dir);
  });
  beforeEach(() => (service = `shop_db${++number}`));
  afterEach(() => runtime.adopt(new Set(), signal));
  after(async () => {
    await runtime.close();
    await rm(dir, { recursive: true });
  });

  function taskOf(
    script: string,
    spec: Fields<ContainerSpec> = {},
    fields: Fields<Task> = {},
  ): Task {
    const container = { image: "db:1", command: ["sh", "-c", script], ...spec };
    const serviceAnnotations = { name: service, labels: {} };
    const own = { serviceAnnotations, serviceId: service, imageVolumeUse: ImageVolumeUse.KEPT };
    return containerTask(`t${++number}`, container, { ...own, ...fields });
  }

  /** Its container is what release 0.6.0 creates outside Compose mode. */
  function plain(task: Task): Task {
    return { ...task, imageVolumeUse: ImageVolumeUse.ANONYMOUS };
  }

  /** As a leader of release 0.6.0 sends it. */
  function unmarked(task: Task): Task {
    return { ...task, imageVolumeUse: ImageVolumeUse.UNSPECIFIED };
  }

  async function volumeCount(): Promise<number> {
    return (await engine().docker.listVolumes()).Volumes.length;
  }

  function adopted(task: Task, state: TaskState): TaskController {
    return runtime.controller(
      { ...unmarked(task), status: make("TaskStatus", { state }) },
      noFiles,
    );
  }

  async function run(task: Task): Promise<TaskController> {
    const controller = runtime.controller(task, noFiles);
    await controller.prepare(signal);
    await controller.start(signal);
    return controller;
  }

  async function keepRunning(task: Task): Promise<TaskController> {
    const controller = await run(task);
    await eventually(async () => (await linesOf(controller)).length > 0);
    return controller;
  }

  /** The engine's list may show a container as running just after its stop. The agent would repeat a start that this refuses. */
  async function stopLast(controller: TaskController): Promise<void> {
    await controller.shutdown(signal, 0);
    await eventually(async () => (await engine().docker.listContainers()).length === 0);
  }

  /** Runs the task to its end and removes it. Returns how many rows it has seen. */
  async function rowsOf(task: Task): Promise<number> {
    const controller = await run(task);
    await controller.wait(signal);
    const lines = await linesOf(controller);
    await controller.remove(signal);
    return lines.length;
  }

  it("outlast a crash and a new image that writes the path with a final slash", async () => {
    assert.equal(await rowsOf(taskOf(`${ADD_ROW}; exit 1`)), 1);
    assert.equal(await rowsOf(taskOf(ADD_ROW, { image: "db:2" })), 2);
  });

  it("are separate for each replica, and end with a task that is not to keep them", async () => {
    await rowsOf(taskOf(ADD_ROW));
    assert.equal(await rowsOf(taskOf(ADD_ROW, {}, { slot: 4 })), 1);
    await rowsOf(plain(taskOf(ADD_ROW)));
    assert.equal(await rowsOf(plain(taskOf(ADD_ROW))), 1);
  });

  it("give way to a mount at their path, however it is written, and keep their files", async () => {
    await rowsOf(taskOf(ADD_ROW));
    const mounts = [make("Mount", { type: MountType.VOLUME, source: service, target: "/data/" })];
    assert.equal(await rowsOf(taskOf(ADD_ROW, { mounts })), 1);
    const tmpfs = [make("Mount", { type: MountType.TMPFS, target: "/data" })];
    assert.equal(await rowsOf(taskOf(ADD_ROW, { image: "db:2", mounts: tmpfs })), 1);
    assert.equal(await rowsOf(taskOf(ADD_ROW)), 2);
  });

  it("do not pile up when containers are replaced", async () => {
    await (await run(taskOf(ADD_ROW))).wait(signal);
    const before = await volumeCount();
    await (await run(taskOf(ADD_ROW))).wait(signal);
    assert.equal(await volumeCount(), before);
  });

  it("are removed with their last container if nothing was written to them", async () => {
    const before = await volumeCount();
    const first = await run(taskOf("true"));
    await first.wait(signal);
    await rowsOf(taskOf("true"));
    assert.equal(await volumeCount(), before + 1);
    await first.remove(signal);
    assert.equal(await volumeCount(), before);
  });

  it("are not kept at a temporary path", async () => {
    const script = "echo row >>/tmp/rows; cat /tmp/rows";
    const before = await volumeCount();
    await rowsOf(taskOf(script, { image: "app:1" }));
    assert.equal(await rowsOf(taskOf(script, { image: "app:1" })), 1);
    assert.equal(await volumeCount(), before);
  });

  it("include a mount without a source, unless it is a tmpfs", async () => {
    const mount = make("Mount", { type: MountType.VOLUME, target: "/data" });
    await rowsOf(taskOf(ADD_ROW, { image: "app:1", mounts: [mount] }));
    assert.equal(await rowsOf(taskOf(ADD_ROW, { mounts: [mount] })), 2);
    const driver = { name: "local", options: { type: "tmpfs", device: "tmpfs" } };
    const mounts = [{ ...mount, volume: make("MountVolumeOptions", { driver }) }];
    assert.equal(await rowsOf(taskOf(ADD_ROW, { mounts })), 1);
  });

  it("are reported as filled while the task runs", async () => {
    const controller = await run(taskOf("sleep 1; touch /data/rows; sleep 1000"));
    const counts: number[] = [];
    const stop = new AbortController();
    const waiting = controller.wait(stop.signal, undefined, async ({ filledImageVolumes = [] }) => {
      if (filledImageVolumes.length > 0) counts.push(filledImageVolumes.length);
    });
    await eventually(() => counts.length > 0);
    stop.abort();
    await Promise.allSettled([waiting]);
    assert.deepEqual(counts, [1]);
  });

  it("are reported as filled after a program that saves when it stops", async () => {
    const script = "trap 'touch /data/dump; exit' TERM; echo ready; while sleep 0.1; do :; done";
    const controller = await keepRunning(taskOf(script));
    const { imageVolumes, filledImageVolumes } = (await controller.facts(signal)) ?? {};
    assert.deepEqual([imageVolumes?.length, filledImageVolumes], [1, []]);
    await controller.shutdown(signal);
    assert.deepEqual((await controller.facts(signal))?.filledImageVolumes, imageVolumes);
  });

  it("are kept under a leader of 0.6.0, whose start-first updates still go on", async () => {
    await rowsOf(unmarked(taskOf(ADD_ROW)));
    const first = await keepRunning(unmarked(taskOf(KEEP_RUNNING)));
    assert.equal((await linesOf(first)).length, 2);
    const second = await keepRunning(unmarked(taskOf(KEEP_RUNNING)));
    assert.equal((await second.facts(signal))?.imageVolumes?.length, 1);
    await first.shutdown(signal, 0);
    await stopLast(second);
    await second.remove(signal);
    assert.equal(await rowsOf(taskOf(ADD_ROW)), 2);
  });

  it("are shared with an init step, and separate for a sidecar", async () => {
    const extra = (name: string, script: string, perReplica: boolean) =>
      make("ExtraContainer", {
        name,
        perReplica,
        container: make("ContainerSpec", { image: "db:1", command: ["sh", "-c", script] }),
      });
    const withExtras = (task: Task): Task => ({
      ...task,
      spec: {
        ...task.spec,
        preStart: [extra("step", ADD_ROW, true)],
        sidecars: [extra("side", KEEP_RUNNING, false)],
      } as TaskSpec,
    });
    const first = await keepRunning(withExtras(taskOf(KEEP_RUNNING)));
    assert.equal(new Set((await first.facts(signal))?.imageVolumes).size, 2);
    await first.remove(signal, 0);
    assert.equal(await rowsOf(taskOf(ADD_ROW)), 3);
  });

  it("let no second container start on them", async () => {
    const first = await keepRunning(taskOf(KEEP_RUNNING));
    const second = runtime.controller(taskOf(ADD_ROW), noFiles);
    await second.prepare(signal);
    await assert.rejects(second.start(signal), { code: "unavailable", message: /has stopped/ });
    await stopLast(first);
    await second.start(signal);
    await second.wait(signal);
    assert.equal((await linesOf(second)).length, 2);
  });

  it("belong to the team that has created them", async () => {
    const of = (team: string): Task =>
      taskOf(ADD_ROW, {}, { volumeAccess: make("VolumeAccess", { team, teamId: team }) });
    await rowsOf(of("red"));
    await assert.rejects(run(of("blue")), { code: "denied" });
    assert.equal(await rowsOf(of("red")), 2);
  });

  describe("when the next image declares other paths", () => {
    const ADD_INNER_ROW = "mkdir -p /data/db; echo row >>/data/db/rows; cat /data/db/rows";
    const nameAt = (target: string): string =>
      imageVolumeAt(imageReplicaOf(taskOf("")), "", target);
    const next = (script: string, spec: Fields<ContainerSpec>, target = "/data"): Task =>
      taskOf(script, spec, { neededImageVolumes: [nameAt(target)] });
    const prepare = (task: Task): Promise<void> =>
      runtime.controller(task, noFiles).prepare(signal);
    const volumeAt = (target: string, fields: Fields<Mount> = {}): Mount =>
      make("Mount", { type: MountType.VOLUME, target, ...fields });

    for (const image of ["db:moved", "db:inner", "app:1"])
      it(`refuse ${image} while the predecessor runs, until a mount keeps their path`, async () => {
        const first = await keepRunning(taskOf(KEEP_RUNNING));
        await assert.rejects(prepare(next(ADD_ROW, { image })), {
          code: "failed-precondition",
          message: /no volume at \/data, .* --mount-add type=volume,target=\/data\./,
        });
        await stopLast(first);
        assert.equal(await rowsOf(next(ADD_ROW, { image, mounts: [volumeAt("/data")] })), 2);
      });

    it("refuse an image that declares their parent, as PostgreSQL 18 does", async () => {
      await rowsOf(taskOf(ADD_INNER_ROW, { image: "db:inner" }));
      await assert.rejects(
        prepare(next(ADD_INNER_ROW, {}, "/data/db")),
        /no volume at \/data\/db,/,
      );
      const mounts = [volumeAt("/data/db")];
      assert.equal(await rowsOf(next(ADD_INNER_ROW, { mounts }, "/data/db")), 2);
    });

    it("refuse a new volume inside them only if it would hide files", async () => {
      const image = "db:both";
      await rowsOf(taskOf(ADD_ROW));
      assert.equal(await rowsOf(next(ADD_ROW, { image })), 2);
      await rowsOf(next(ADD_INNER_ROW, {}));
      await assert.rejects(prepare(next(ADD_INNER_ROW, { image })), /would hide .*subpath=db,/);
      const volume = make("MountVolumeOptions", { subpath: "db" });
      const mounts = [volumeAt("/data/db", { source: nameAt("/data"), volume })];
      assert.equal(await rowsOf(next(ADD_INNER_ROW, { image, mounts })), 2);
    });

    it("can be mounted at the new path, or give way to a mount at the old one", async () => {
      const image = "db:moved";
      await rowsOf(taskOf(ADD_ROW));
      const mounts = [volumeAt("/var/lib/db", { source: nameAt("/data") })];
      assert.equal(await rowsOf(next("cat /var/lib/db/rows", { image, mounts })), 1);
      const tmpfs = [make("Mount", { type: MountType.TMPFS, target: "/data" })];
      assert.equal(await rowsOf(next(ADD_ROW, { image, mounts: tmpfs })), 1);
    });

    it("are looked up on the node if the predecessor has not reported them", async () => {
      await rowsOf(taskOf(ADD_ROW));
      const task = taskOf(ADD_ROW, { image: "db:moved" }, { needsAllImageVolumes: true });
      await assert.rejects(prepare(task), /no volume at \/data,/);
    });

    it("refuse the start if the predecessor has filled a mount below a new one when it stopped", async () => {
      const script =
        "trap 'mkdir /data/db; touch /data/db/dump; exit' TERM; echo ready; while sleep 0.1; do :; done";
      const mounts = [volumeAt("/data", { source: service })];
      const first = await keepRunning(taskOf(script, { mounts }));
      const task = taskOf(
        "true",
        { image: "db:inner", mounts },
        { writtenMountTargets: ["/data"] },
      );
      const second = runtime.controller(task, noFiles);
      await second.prepare(signal);
      await first.shutdown(signal);
      await assert.rejects(second.start(signal), /new volume at \/data\/db, which would hide/);
    });

    it("do not refuse an init step whose image has always declared a volume inside a mount", async () => {
      const mounts = [volumeAt("/data", { source: service })];
      const container = make("ContainerSpec", { image: "db:inner", command: ["true"] });
      const preStart = [make("ExtraContainer", { name: "step", perReplica: true, container })];
      const withStep = (task: Task): Task => ({
        ...task,
        spec: { ...task.spec, preStart } as TaskSpec,
      });
      await rowsOf(withStep(taskOf(ADD_INNER_ROW, { mounts })));
      const script = `${ADD_INNER_ROW}; sleep 1000`;
      const update = taskOf(script, { image: "db:2", mounts }, { writtenMountTargets: ["/data"] });
      await stopLast(await keepRunning(withStep(update)));
    });

    it("refuse nothing while they are empty", async () => {
      await (await run(taskOf("true"))).wait(signal);
      assert.equal(await rowsOf(next("echo ran", { image: "db:moved" })), 1);
    });

    it("refuse the start if the predecessor has filled them when it stopped", async () => {
      const script = "trap 'touch /data/dump; exit' TERM; echo ready; while sleep 0.1; do :; done";
      const first = await keepRunning(taskOf(script));
      const second = runtime.controller(next("true", { image: "db:moved" }), noFiles);
      await second.prepare(signal);
      await first.shutdown(signal);
      await assert.rejects(second.start(signal), /no volume at \/data,/);
    });
  });

  describe("in a container of 0.6.0", () => {
    it("are listed under their name, and go to the successor even if the old container is removed first", async () => {
      const task = taskOf(KEEP_RUNNING);
      await keepRunning(plain(task));
      const old = adopted(task, TaskState.RUNNING);
      const [name] = (await old.facts(signal))?.imageVolumes ?? [];
      const stores = runtime.data?.volumes ?? [];
      const all = await listVolumes(
        { name: "", withSizes: false },
        stores,
        new SeededRandom("a"),
        signal,
      );
      assert.deepEqual(
        all
          .filter(({ isMounted }) => isMounted)
          .map(({ volume, isEmpty }) => [volume?.name, isEmpty]),
        [[name, false]],
      );
      await old.remove(signal, 0);
      assert.equal(await rowsOf(taskOf(ADD_ROW)), 2);
    });

    it("keep the successor waiting, which takes them itself after a reboot", async () => {
      const task = taskOf(KEEP_RUNNING);
      const original = await keepRunning(plain(task));
      await adopted(task, TaskState.RUNNING).facts(signal);
      await assert.rejects(run(taskOf(ADD_ROW)), { code: "unavailable" });
      await stopLast(original);
      assert.equal(await rowsOf(taskOf(ADD_ROW)), 2);
    });

    it("go to the successor if their task has ended while swarmd was down", async () => {
      const task = taskOf(ADD_ROW);
      await (await run(plain(task))).wait(signal);
      const old = adopted(task, TaskState.RUNNING);
      await old.wait(signal);
      assert.equal((await old.facts(signal))?.filledImageVolumes?.length, 1);
      await old.remove(signal);
      assert.equal(await rowsOf(taskOf(ADD_ROW)), 2);
    });

    it("go to a successor that has waited for the node, if their task was stopped before the upgrade", async () => {
      await (await run(plain(taskOf(ADD_ROW)))).wait(signal);
      assert.equal(await rowsOf(taskOf(ADD_ROW, {}, { nodeId: "n1", volumeNodeId: "n1" })), 2);
    });

    it("replace nothing if their task had ended before the upgrade, and are not deleted with it", async () => {
      const task = taskOf(ADD_ROW);
      await (await run(plain(task))).wait(signal);
      await rowsOf(taskOf(`${ADD_ROW}; ${ADD_ROW}`));
      const before = await volumeCount();
      await adopted(task, TaskState.FAILED).remove(signal);
      assert.equal(await volumeCount(), before);
      assert.equal(await rowsOf(taskOf(ADD_ROW)), 3);
    });

    it("get their name before its start, if it was only prepared", async () => {
      await rowsOf(taskOf(ADD_ROW));
      const task = taskOf(ADD_ROW);
      await runtime.controller(plain(task), noFiles).prepare(signal);
      const prepared = adopted(task, TaskState.READY);
      await prepared.start(signal);
      await prepared.wait(signal);
      assert.equal((await linesOf(prepared)).length, 2);
    });
  });
});
