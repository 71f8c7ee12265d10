import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Docker from "dockerode";
import { cancelled } from "../../../../lib/abort.ts";
import { make } from "../../../../proto/codec.ts";
import { TaskState } from "../../../../proto/generated.ts";
import { DockerController } from "../../../../worker/runtime/docker/docker-controller.ts";
import type { DockerModules } from "../../../../worker/runtime/docker/docker-modules.ts";
import type { OverlayNetworks } from "../../../../worker/runtime/docker/overlay-networks.ts";
import type { Stops } from "../../../../worker/runtime/docker/stops.ts";
import type { FileUser } from "../../../../worker/runtime/docker/writable-files.ts";
import { Limit } from "../../../../lib/limit.ts";
import { traceparentOf, type Span } from "../../../../lib/tracer.ts";
import { stepSpan } from "../../../../model/service-trace.ts";
import type { Images } from "../../../../worker/runtime/docker/images/images.ts";
import { TaskFileDir } from "../../../../worker/runtime/task-files.ts";
import { taskScope } from "../../../../model/task-scope.ts";
import { aService, aTask } from "../../../fakes/objects.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const task = make("Task", {
  id: "t1",
  spec: make("TaskSpec", { runtime: "container", container: make("ContainerSpec") }),
});
const node = { nodeId: "n1", hostname: "host-a", architecture: "x86_64", os: "linux" };
type Work = (signal: AbortSignal) => Promise<void>;
const none = (): never => assert.fail("not asked for");
const WORKING = {
  health: { guard: (_: unknown, work: Work, signal: AbortSignal) => work(signal) } as never,
  adoption: { untilDone: () => Promise.resolve() },
};

describe("a container's controller", () => {
  let directory: string;
  let deletions: number;
  let finish: () => void;
  let controller: DockerController;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-controller-"));
    deletions = 0;
    const first = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const container = {
      stop: () => Promise.resolve(),
      remove: () => (deletions++ === 0 ? first : Promise.resolve()),
    };
    const modules: Partial<DockerModules> = {
      ...WORKING,
      overlays: { release: () => Promise.resolve() } as unknown as OverlayNetworks,
      docker: { getContainer: () => container } as unknown as Docker,
      fileDir: new TaskFileDir(join(directory, "payloads")),
      removals: new Limit(1),
      stops: { run: (_id: string, stop: () => Promise<void>) => stop() } as unknown as Stops,
    };
    const given = { files: { secret: none, config: none, volume: none }, network: undefined };
    const scope = taskScope(task, node);
    controller = new DockerController(task, scope, given, modules as DockerModules);
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  it("deletes a container once, even if the first caller has aborted", async () => {
    const first = new AbortController();
    const given = controller.remove(first.signal);
    while (deletions === 0) await Promise.resolve();
    const reason = cancelled("the task is released");
    first.abort(reason);
    await assert.rejects(given, (error) => error === reason);
    const again = controller.remove(new AbortController().signal);
    finish();
    await again;
    assert.equal(deletions, 1);
  });

  for (const [state, expected] of [
    [TaskState.RUNNING, ["stop", "remove", "settle /copy false", "release"]],
    [TaskState.SHUTDOWN, ["remove", "release"]],
  ] as const)
    it(`settles a task's files at its removal only if that ends it: ${state}`, async () => {
      const steps: string[] = [];
      const step = (name: string) => () => Promise.resolve(void steps.push(name));
      const found = { State: { Status: "exited" }, Mounts: [{ Source: "/copy" }] };
      const container = {
        stop: step("stop"),
        remove: step("remove"),
        inspect: () => Promise.resolve(found),
      };
      const settle = (_: unknown, { Mounts, State }: FileUser) =>
        step(`settle ${Mounts[0]?.Source} ${State.Running}`)();
      const modules = {
        ...WORKING,
        clock: new SimClock(),
        docker: { getContainer: () => container },
        fileDir: new TaskFileDir(join(directory, "payloads")),
        removals: new Limit(1),
        stops: { run: (_id: string, stop: () => Promise<void>) => stop() },
        writableFiles: { settle, release: step("release") },
      } as unknown as DockerModules;
      const spec = make("ContainerSpec", { writableSecrets: ["/a"] });
      const writer = {
        ...task,
        spec: make("TaskSpec", { runtime: "container", container: spec }),
        status: make("TaskStatus", { state }),
      };
      const given = { files: { secret: none, config: none, volume: none }, network: undefined };
      const own = new DockerController(writer, taskScope(writer, node), given, modules);
      await own.remove(new AbortController().signal, state === TaskState.RUNNING ? undefined : 0);
      assert.deepEqual(steps, expected);
    });

  it("traces the image step as a child span of the task's preparation", async () => {
    const spans: Span[] = [];
    const clock = new SimClock();
    const ensure = (): Promise<void> => clock.advance(40);
    const modules: Partial<DockerModules> = {
      clock,
      tracer: { add: (span) => void spans.push(span) },
      ...WORKING,
      images: { ensure } as unknown as Images,
      creations: { run: () => Promise.resolve() } as unknown as Limit,
    };
    const given = { files: { secret: none, config: none, volume: none }, network: undefined };
    const traceparent = traceparentOf({ traceId: "1".repeat(32), spanId: "1".repeat(16) });
    const ofService = aTask("t1", aService("web"), { traceparent });
    const { signal } = new AbortController();
    const scope = taskScope(ofService, node);
    await new DockerController(ofService, scope, given, modules as DockerModules).prepare(signal);
    const [before, after] = [TaskState.PREPARING, TaskState.READY].map((state) =>
      make("TaskStatus", { state }),
    );
    assert.ok(before && after);
    const prepare = stepSpan(ofService, before, after);
    assert.deepEqual(
      spans.map(({ name, parent, startMs, endMs }) => [name, parent, endMs - startMs]),
      [["image", prepare?.subject, 40]],
    );
  });
});
