import assert from "node:assert/strict";
import { JsonObject } from "../../api/json-object.ts";
import { readServiceSpec } from "../../api/translate/service-spec.ts";
import { taskScope } from "../../model/task-scope.ts";
import { toContainer } from "../../worker/runtime/docker/container-config.ts";
import { taskOf } from "../worker/runtime/tasks.ts";
import { CONTAINER_EFFECTS } from "./container-effects.ts";

const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };

function engineRequest(template: { readonly ContainerSpec?: object }): string {
  const TaskTemplate = {
    ...template,
    ContainerSpec: { Image: "nginx", ...template.ContainerSpec },
  };
  const task = taskOf("t1", { spec: readServiceSpec(new JsonObject({ TaskTemplate }), "").task });
  return JSON.stringify(toContainer(task, taskScope(task, NODE), [])).replaceAll('"', "");
}

describe("settings: the effects of fields on a container", () => {
  for (const [name, [template, effect]] of Object.entries(CONTAINER_EFFECTS))
    it(`${name} leads to ${effect}`, () => {
      assert.ok(engineRequest(template).includes(effect), engineRequest(template));
      assert.ok(!engineRequest({}).includes(effect));
    });
});
