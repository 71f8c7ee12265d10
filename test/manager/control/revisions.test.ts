import assert from "node:assert/strict";
import { isSwarmError } from "../../../lib/errors.ts";
import { codec, make, type Fields } from "../../../proto/codec.ts";
import {
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type ContainerSpec,
  type Service,
  type UpdateServiceRequest,
} from "../../../proto/generated.ts";
import { aSecret, aService } from "../../fakes/objects.ts";
import { ControlHarness } from "./harness.ts";

describe("revisions of a service", () => {
  let harness: ControlHarness;
  let id: string;

  const specOf = (container: Fields<ContainerSpec>) => {
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "busybox", ...container }),
    });
    return aService("web", { spec: { task } }).spec;
  };
  const stored = (): Service => harness.stored("service", id);
  const write = async (fields: Fields<UpdateServiceRequest>): Promise<Service> => {
    const request = { id, version: stored().meta?.version ?? null, ...fields };
    const caller = { ...harness.call.caller, person: "zoë", verb: "POST /x" };
    const call = { ...harness.call, caller };
    const { service } = await harness.api.updateService(
      make("UpdateServiceRequest", request),
      call,
    );
    return service!;
  };
  const imageOf = ({ spec }: Service): string | undefined =>
    spec?.task?.runtime === "container" ? spec.task.container.image : undefined;
  const numbers = (): readonly number[] => stored().revisions.map(({ number }) => number);

  beforeEach(async () => {
    harness = new ControlHarness();
    const request = make("CreateServiceRequest", { spec: specOf({ image: "web:1" }) });
    id = (await harness.api.createService(request, harness.call)).service!.id;
  });

  it("start with the first update, and record their author", async () => {
    assert.deepEqual(numbers(), []);
    await write({ spec: specOf({ image: "web:2" }) });
    await write({ spec: specOf({ image: "web:2" }) });
    assert.deepEqual(numbers(), [1, 2]);
    const askers = stored().revisions.map(({ askedBy }) => askedBy?.person);
    assert.deepEqual(askers, [undefined, "zoë"]);
  });

  it("can be rolled back to, which creates a new revision", async () => {
    for (const image of ["web:2", "web:3"]) await write({ spec: specOf({ image }) });
    const back = await write({ rollbackTo: 1 });
    assert.equal(imageOf(back), "web:1");
    assert.equal(back.updateStatus?.state, UpdateStatusState.ROLLBACK_STARTED);
    assert.deepEqual(numbers(), [1, 2, 3, 4]);
    assert.equal(imageOf(await write({ rollbackTo: 3 })), "web:3");
  });

  it("stay the same through any number of restarts", async () => {
    await write({ spec: specOf({ image: "web:2" }) });
    const restarted = (forceUpdate: number) => {
      const spec = specOf({ image: "web:2" });
      return spec && { ...spec, task: spec.task && { ...spec.task, forceUpdate } };
    };
    for (let count = 1; count <= 12; count++) await write({ spec: restarted(count) });
    assert.deepEqual(numbers(), [1, 2]);
    const { revisions, spec } = stored();
    assert.deepEqual(codec("ServiceSpec").decode(revisions[1]!.spec), spec);
    assert.equal(imageOf(await write({ rollbackTo: 1 })), "web:1");
  });

  it("store no registry credentials: a rollback uses the current ones", async () => {
    await write({ spec: specOf({ image: "web:2", registryAuth: "now" }) });
    await write({ rollbackTo: 1 });
    const { spec, revisions } = stored();
    assert.equal(spec?.task?.runtime === "container" && spec.task.container.registryAuth, "now");
    assert.equal(revisions.length, 3);
    for (const revision of revisions) assert.ok(!Buffer.from(revision.spec).includes("now"));
  });

  it("are limited to the last ten, or fewer if they are large", async () => {
    for (let at = 2; at <= 14; at++) await write({ spec: specOf({ image: `web:${at}` }) });
    assert.deepEqual(numbers(), [5, 6, 7, 8, 9, 10, 11, 12, 13, 14]);
    const large = "x".repeat(40_000);
    for (const image of ["web:a", "web:b"])
      await write({ spec: specOf({ image, env: [`A=${large}`] }) });
    assert.deepEqual(numbers(), [16]);
  });

  it("reject a rollback with the names of missing objects, or the available revision numbers", async () => {
    await harness.put("secret", aSecret("pw"));
    const file = make("FileTarget", { name: "pw" });
    const secrets = [make("SecretReference", { secretId: "pw", secretName: "pw", file })];
    await write({ spec: specOf({ secrets }) });
    await write({ spec: specOf({}) });
    await harness.store.update((tx) => tx.remove("secret", tx.view.secret.get("pw")!));
    const refusal = async (rollbackTo: number): Promise<string> => {
      const error = await write({ rollbackTo }).catch((cause: unknown) => cause);
      assert.ok(isSwarmError(error));
      return `${error.code}: ${error.message}`;
    };
    assert.match(
      await refusal(2),
      /^failed-precondition: service web .* revision 2, .* removed objects: secret pw\. /,
    );
    await assert.rejects(
      write({ rollback: UpdateServiceRequestRollback.PREVIOUS }),
      /previous spec, .* removed objects: secret pw\. .*swarm service update/,
    );
    assert.equal(await refusal(9), "not-found: service web has no revision 9: it has 1 to 3");
  });

  it("continue after updates made by a manager without revisions", async () => {
    await write({ spec: specOf({ image: "web:2" }) });
    await harness.store.update((tx) =>
      tx.update("service", { ...stored(), spec: specOf({ image: "web:old" }) }),
    );
    await write({ spec: specOf({ image: "web:4" }) });
    assert.deepEqual(numbers(), [1, 2, 3, 4]);
    assert.equal(imageOf(await write({ rollbackTo: 3 })), "web:old");
  });
});
