import assert from "node:assert/strict";
import { oneOffSpec } from "../../../manager/node-work/one-off-service.ts";
import { sidecarWarning } from "../../../manager/one-off/run.ts";
import { make } from "../../../proto/codec.ts";

describe("the task of swarm run", () => {
  const container = make("ContainerSpec", { command: ["redis-server"], args: ["--save"] });
  const service = make("ServiceSpec", {
    annotations: { name: "cache", labels: {} },
    task: make("TaskSpec", { runtime: "container", container }),
  });

  function wordsOf(replacesEntrypoint: boolean) {
    const exec = make("ExecAsk", { command: ["redis-cli", "ping"] });
    const { task } = oneOffSpec(service, "id", make("RunAsk", { exec, replacesEntrypoint }));
    assert.ok(task?.runtime === "container");
    return [task.container.command, task.container.args];
  }

  it("warns of the sidecars that have failed", () => {
    const after = (restarts: number) => {
      const extras = [make("ExtraContainerStatus", { name: "store", restarts })];
      const status = make("TaskStatus", { container: make("ContainerStatus", { extras }) });
      return sidecarWarning(make("Task", { status }));
    };
    assert.equal(after(0), "");
    assert.match(after(1), /sidecar store failed/);
  });

  it("appends the command to the entrypoint", () => {
    assert.deepEqual(wordsOf(false), [["redis-server"], ["redis-cli", "ping"]]);
  });

  it("replaces the entrypoint when asked to", () => {
    assert.deepEqual(wordsOf(true), [["redis-cli", "ping"], []]);
  });
});
