import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { linked } from "../../../lib/abort.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { IMAGE } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const signal = new AbortController().signal;

/** The engine may still carry out a request after its caller has given up. */
describe("a container that is shut down while it starts", function () {
  this.timeout(60_000);
  const engine = useEngine();

  for (const step of ["prepare", "start"] as const) {
    it(`does not run when its ${step} was aborted`, async () => {
      const dir = await mkdtemp(join(tmpdir(), "skep-docker-"));
      const runtime = await openEngineRuntime(engine().host, dir);
      await using _ = { [Symbol.asyncDispose]: () => runtime.close() };
      const task = containerTask(`half-${step}`, {
        image: IMAGE,
        command: ["sleep", "1000"],
        stopGracePeriodNs: { value: 0 },
      });
      const controller = runtime.controller(task, noFiles);
      using link = linked(signal);
      if (step === "start") await controller.prepare(signal);
      const begun = controller[step](link.signal);
      // The start is requested once the task's volumes are checked. Then nobody waits for the answer.
      if (step === "start") await nextTurn();
      link.abort();
      await assert.rejects(begun);
      await controller.shutdown(signal);
      const filters = { name: [`web.3.half-${step}`] };
      const left = await engine().docker.listContainers({ all: true, filters });
      const running = await Promise.all(
        left.map(
          async ({ Id }) => (await engine().docker.getContainer(Id).inspect()).State.Running,
        ),
      );
      // An interrupted `prepare` may or may not have created the container.
      assert.deepEqual(running, step === "start" ? [false] : left.map(() => false));
      await controller.remove(signal);
      assert.equal(await controller.facts(signal), null);
      await rm(dir, { recursive: true });
    });
  }
});
