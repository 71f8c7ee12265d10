import assert from "node:assert/strict";
import { make } from "../../proto/codec.ts";
import { TaskState } from "../../proto/generated.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "./release-rig.ts";

describe("what a deployment reports", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;

  beforeEach(async () => (rig = await openReleaseRig()));
  afterEach(() => rig.close());

  it("counts updated replicas during an update, and ends with the usual lines", async () => {
    const file = (tag: number) =>
      `  web: { image: "web:${tag}", deploy: { replicas: 2, ${QUICK} } }\n` +
      `  db: { image: "db:1", deploy: { ${QUICK} } }\n`;
    assert.doesNotMatch(await rig.deploy(file(1)), /updated|up to date/);
    rig.cluster.fate = () => ({ prepareMs: 1_000 });
    const text = await rig.deploy(file(2));
    assert.match(text, /^1 of 2 services are up to date$/m);
    assert.match(text, /^app_web: [01]\/2 updated$/m);
    assert.doesNotMatch(text, /^[01] of 2 services run|^app_web: [01]\/2$/m);
    assert.match(text, /^2 of 2 services run\n(app_web: 2\/2\n)?All 2 services run\.$/m);
  });

  it("warns of a sidecar that has failed beside a running task", async () => {
    const file =
      `  web: { image: "web:1", deploy: { ${QUICK} } }\n` +
      `  ship: { image: gone, network_mode: "service:web", deploy: { labels: { skep.sidecar.essential: "false" } } }\n`;
    assert.doesNotMatch(await rig.deploy(file), /without its sidecar/);
    await rig.cluster.store.update((tx) => {
      const [task] = tx.view.task.all();
      const extras = [
        make("ExtraContainerStatus", {
          name: "ship",
          state: TaskState.FAILED,
          err: "No such image",
        }),
      ];
      const status = { ...task!.status!, container: make("ContainerStatus", { extras }) };
      tx.update("task", { ...task!, status });
    });
    const warning = /^Warning: app_web\.1 .*sidecar ship: No such image.*swarm service ps app_web/m;
    assert.match(await rig.deploy(file), warning);
    assert.match(await rig.swarm("service wait -q app_web"), warning);
  });
});
