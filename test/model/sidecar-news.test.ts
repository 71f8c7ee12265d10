import assert from "node:assert/strict";
import { isOnlySidecarNews } from "../../model/sidecar-news.ts";
import { make } from "../../proto/codec.ts";
import { TaskState } from "../../proto/generated.ts";

function status(restarts: number, notReady = "", state: TaskState = TaskState.RUNNING) {
  const extras = [make("ExtraContainerStatus", { name: "log", restarts })];
  return make("TaskStatus", { state, container: make("ContainerStatus", { extras, notReady }) });
}

describe("the restart of a sidecar", () => {
  it("is no news about its running task, unless the task's state or readiness changes too", () => {
    assert.equal(isOnlySidecarNews(status(0), status(1)), true);
    assert.equal(isOnlySidecarNews(status(0), status(1, "it restarts")), false);
    assert.equal(isOnlySidecarNews(status(0, "", TaskState.STARTING), status(1)), false);
    assert.equal(isOnlySidecarNews(status(0), status(1, "", TaskState.FAILED)), false);
  });
});

describe("a write to a mounted file", () => {
  it("does not make its task look as if it had just started", () => {
    const running = (...changedFiles: string[]) =>
      make("TaskStatus", {
        state: TaskState.RUNNING,
        container: make("ContainerStatus", { changedFiles }),
      });
    assert.equal(isOnlySidecarNews(running(), running("/etc/settings.ini")), true);
  });
});
