import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, type Task } from "../../../proto/generated.ts";
import type { Runtime, TaskController } from "../../../worker/runtime/runtime.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { makeBusyboxTar } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const signal = new AbortController().signal;
const REFUSAL = /another database server uses the same files: first has them/;

describe("database servers on a directory with two names", function () {
  this.timeout(60_000);
  const engine = useEngine();
  let dir: string;
  let runtime: Runtime;
  let number = 0;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-database-servers-"));
    for (const name of ["image", "rows", "other"]) await mkdir(join(dir, name));
    await symlink("rows", join(dir, "link"));
    const { docker } = engine();
    const tar = await makeBusyboxTar(join(dir, "image"));
    const changes = 'CMD ["sleep", "1000"]';
    const stream = await docker.importImage(tar, { repo: "postgres", tag: "17", changes });
    await new Promise((resolve) => docker.modem.followProgress(stream, resolve));
    const DriverOpts = { type: "none", o: "bind", device: join(dir, "link") };
    await docker.createVolume({ Name: "external", DriverOpts });
  });
  beforeEach(async () => (runtime = await openEngineRuntime(engine().host, dir)));
  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
  });
  after(() => rm(dir, { recursive: true }));

  function server(name: string, source: string, labels: Record<string, string> = {}): Task {
    const place =
      source === "external"
        ? { type: MountType.VOLUME, source }
        : { type: MountType.BIND, source: join(dir, source) };
    const mounts = [make("Mount", { ...place, target: "/var/lib/postgresql/data" })];
    const container = { image: "postgres:17", mounts, stopGracePeriodNs: { value: 0 } };
    const fields = { serviceId: name, serviceAnnotations: { name, labels } };
    return containerTask(`t${++number}`, container, fields);
  }

  async function prepared(task: Task): Promise<TaskController> {
    const controller = runtime.controller(task, noFiles);
    await controller.prepare(signal);
    return controller;
  }

  async function start(task: Task): Promise<TaskController> {
    const controller = await prepared(task);
    await controller.start(signal);
    return controller;
  }

  const runningCount = async (): Promise<number> => (await engine().docker.listContainers()).length;

  for (const source of ["link", "external"])
    it(`refuses the second one, on "${source}", until the first has stopped`, async () => {
      const first = await start(server("first", "rows"));
      await assert.rejects(start(server("second", source)), REFUSAL);
      await first.shutdown(signal);
      await start(server("second", source));
      assert.equal(await runningCount(), 1);
    });

  it("starts one of two that start together", async () => {
    const both = [await prepared(server("a", "rows")), await prepared(server("b", "link"))];
    await Promise.allSettled(both.map((one) => one.start(signal)));
    assert.equal(await runningCount(), 1);
  });

  it("knows a server that was started before swarmd", async () => {
    const first = server("first", "link");
    await start(first);
    await runtime.close();
    runtime = await openEngineRuntime(engine().host, dir);
    runtime.controller(first, noFiles);
    await assert.rejects(start(server("second", "rows")), REFUSAL);
  });

  it("starts one with other files, one with the label, and one that the managers have allowed", async () => {
    await start(server("first", "rows", { [SHARES_DATA_LABEL]: "named" }));
    await start(server("apart", "other"));
    await start(server("same", "rows", { [SHARES_DATA_LABEL]: "named" }));
    await start(server("named", "link"));
    assert.equal(await runningCount(), 4);
  });
});
