import assert from "node:assert/strict";
import { checkService } from "../../../manager/control/validate/service.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, type ServiceSpec } from "../../../proto/generated.ts";

function spec(source: string, cron = "0 0 29 2 *"): ServiceSpec {
  const mounts = [make("Mount", { type: MountType.VOLUME, source, target: "/data" })];
  return make("ServiceSpec", {
    annotations: make("Annotations", { name: "db" }),
    task: make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "db", mounts }),
    }),
    mode: "replicated",
    replicated: { replicas: 1 },
    volumeBackup: make("VolumeBackup", { cron }),
  });
}

describe("settings of a service that can never work", () => {
  it("are refused, unless they are already stored", () => {
    for (const [wrong, message] of [
      [spec("../v"), /invalid volume name "..\/v"/],
      [spec("v", "0 0 31 2 *"), /would never run/],
      [spec("v", "61 0 * * *"), /invalid schedule/],
    ] as const) {
      assert.throws(() => checkService(wrong), message);
      assert.throws(() => checkService(wrong, spec("v")), message);
      assert.equal(checkService(wrong, wrong), wrong);
    }
  });

  it("do not include leap days or templates", () => {
    assert.doesNotThrow(() => checkService(spec("v-{{.Task.Slot}}")));
  });
});
