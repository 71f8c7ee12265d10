import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { make } from "../../../proto/codec.ts";
import { ImageVolumeUse, MountType, TaskState, type Task } from "../../../proto/generated.ts";
import type { Runtime, TaskController } from "../../../worker/runtime/runtime.ts";
import { LAST_RELEASE, useRelease } from "../../system/releases.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { eventually, linesOf } from "../../worker/runtime/wait.ts";
import { makeBusyboxTar } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const { signal } = new AbortController();

function taskOf(id: string, script: string, sidecarScript: string): Task {
  const mounts = [make("Mount", { type: MountType.VOLUME, target: "/unnamed" })];
  const serviceAnnotations = { name: "db", labels: {} };
  const task = containerTask(
    id,
    { image: "db:1", command: ["sh", "-c", script], mounts },
    { serviceAnnotations },
  );
  const container = make("ContainerSpec", { image: "db:1", command: ["sh", "-c", sidecarScript] });
  const sidecars = [make("ExtraContainer", { name: "side", container })];
  return { ...task, spec: make("TaskSpec", { ...task.spec, sidecars }) };
}

async function run(runtime: Runtime, task: Task): Promise<TaskController> {
  const controller = runtime.controller(task, noFiles);
  await controller.prepare(signal);
  await controller.start(signal);
  await eventually(async () => (await linesOf(controller)).length > 0);
  return controller;
}

describe(`the anonymous volumes of a task that release ${LAST_RELEASE} has started`, () => {
  const release = useRelease();
  const engine = useEngine();
  let dir: string;
  let runtime: Runtime | undefined;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-image-upgrade-"));
    await mkdir(join(dir, "image"));
    const tar = await makeBusyboxTar(join(dir, "image"));
    const { docker } = engine();
    const stream = await docker.importImage(tar, { repo: "db", tag: "1", changes: "VOLUME /data" });
    await new Promise((resolve) => docker.modem.followProgress(stream, resolve));
  });
  after(async () => {
    await runtime?.close();
    await rm(dir, { recursive: true });
  });

  it("are adopted without a restart, and go to its successor with what it saves when it stops", async () => {
    const earlier = (await import(join(release, "test/docker/engine-runtime.ts"))) as {
      readonly openEngineRuntime: typeof openEngineRuntime;
    };
    const saves =
      "trap 'echo dump >/data/f; exit' TERM; echo row >/unnamed/f; echo up; while sleep 0.1; do :; done";
    const task = taskOf("t1", saves, "echo side >/data/f; exec sleep 1000");
    runtime = await earlier.openEngineRuntime(engine().host, dir);
    const before = await (await run(runtime, task)).facts(signal);
    assert.equal(before?.imageVolumes, undefined);
    await runtime.close();

    runtime = await openEngineRuntime(engine().host, dir);
    await runtime.adopt(new Set([task.id]), signal);
    const container = make("ContainerStatus", {
      pid: before?.pid ?? 0,
      extras: before?.extras ?? [],
    });
    const status = make("TaskStatus", { state: TaskState.RUNNING, container });
    const adopted = runtime.controller({ ...task, status }, noFiles);
    const facts = await adopted.facts(signal);
    assert.deepEqual([facts?.pid, facts?.imageVolumes?.length], [before?.pid, 3]);
    await adopted.shutdown(signal, 2e9);
    assert.deepEqual((await adopted.facts(signal))?.filledImageVolumes, facts?.imageVolumes);
    await adopted.remove(signal);

    const next = taskOf("t2", "echo $(cat /data/f /unnamed/f); exec sleep 1000", "exec sleep 1000");
    const successor = await run(runtime, { ...next, imageVolumeUse: ImageVolumeUse.KEPT });
    assert.deepEqual((await successor.facts(signal))?.filledImageVolumes, facts?.imageVolumes);
    const { docker } = engine();
    const log = await docker
      .getContainer((await successor.facts(signal))?.containerId ?? "")
      .logs({ stdout: true });
    assert.match(log.toString(), /dump row/);
    await successor.remove(signal, 0);
  });
});
