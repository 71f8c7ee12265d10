import assert from "node:assert/strict";
import { stoppedIfUnsupported } from "../../../manager/dispatcher/older-nodes.ts";
import { NODE_FEATURES } from "../../../model/node-features.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";

describe("a downgraded node", () => {
  const container = make("ContainerSpec", { sidecarEssential: { value: false } });
  for (const [feature, fields] of Object.entries({
    "probe-headers": { liveness: make("Probe", { headers: ["Host: a"] }) },
    "sidecar-options": { sidecars: [make("ExtraContainer", { container })] },
  }))
    it(`is told to stop a task that needs ${feature}`, () => {
      const task = make("Task", {
        desiredState: TaskState.RUNNING,
        spec: make("TaskSpec", fields),
      });
      const states = [NODE_FEATURES, NODE_FEATURES.filter((one) => one !== feature)].map(
        (features) => {
          const node = make("Node", { description: make("NodeDescription", { features }) });
          return stoppedIfUnsupported(task, node).desiredState;
        },
      );
      assert.deepEqual(states, [TaskState.RUNNING, TaskState.SHUTDOWN]);
    });
});
