import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  SteerUpdateRequestAction,
  UpdateStatusState,
  type Release,
  type Service,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { aServiceSpec, ControlHarness, refused } from "./harness.ts";

const { CONTINUE, PAUSE, ABORT } = SteerUpdateRequestAction;
const { UPDATING, PAUSED, COMPLETED, ROLLBACK_STARTED, ROLLBACK_PAUSED } = UpdateStatusState;

const steps = [
  make("ReleaseStep", { action: "perCent", perCent: 10 }),
  make("ReleaseStep", { action: "pauseNs", pauseNs: 3_600e9 }),
  make("ReleaseStep", { action: "wait", wait: {} }),
];

describe("control: steering an update", () => {
  let harness: ControlHarness;
  beforeEach(() => {
    harness = new ControlHarness();
  });

  const put = async (state: UpdateStatusState | undefined, step?: number): Promise<void> => {
    const release =
      step === undefined ? null : make("ReleaseProgress", { step, waits: state === PAUSED });
    const previous = aService("web", { spec: { task: make("TaskSpec", { forceUpdate: 1 }) } });
    await harness.put("service", {
      ...aService("web", { spec: { release: make("Release", { steps }) } }),
      previousSpec: previous.spec,
      updateStatus:
        state === undefined
          ? null
          : make("UpdateStatus", { state, startedAtMs: 5, message: "as before", release }),
    });
  };
  const steer = async (action: SteerUpdateRequestAction): Promise<Service> => {
    const request = make("SteerUpdateRequest", { ref: "web", action });
    const { service } = await harness.api.steerUpdate(request, harness.call);
    assert(service);
    return service;
  };

  /** The result of each request in each state: the next state, or the refusal. */
  const TABLE = [
    [
      "no update",
      undefined,
      undefined,
      /no update in progress/,
      /no update in progress/,
      /no update/,
    ],
    ["a complete one", COMPLETED, undefined, /no update in progress/, /no update/, /no update/],
    ["a running one", UPDATING, 0, /does not wait/, PAUSED, ROLLBACK_STARTED],
    ["a pause step", UPDATING, 1, UPDATING, PAUSED, ROLLBACK_STARTED],
    ["a wait", PAUSED, 2, UPDATING, /is paused already: as before/, ROLLBACK_STARTED],
    ["a paused one", PAUSED, undefined, UPDATING, /is paused already/, ROLLBACK_STARTED],
    [
      "a rollback",
      ROLLBACK_STARTED,
      undefined,
      /being rolled back/,
      ROLLBACK_PAUSED,
      /cannot be aborted/,
    ],
    [
      "a paused rollback",
      ROLLBACK_PAUSED,
      undefined,
      ROLLBACK_STARTED,
      /paused already/,
      /cannot be aborted/,
    ],
  ] as const;
  for (const [what, state, step, ...results] of TABLE)
    it(`continues, pauses and aborts ${what}, or says why not`, async () => {
      for (const [action, result] of [CONTINUE, PAUSE, ABORT].map(
        (one, at) => [one, results[at]!] as const,
      )) {
        harness = new ControlHarness();
        await put(state, step);
        if (result instanceof RegExp) await refused(steer(action), "failed-precondition", result);
        else assert.equal((await steer(action)).updateStatus?.state, result);
      }
    });

  it("continues with the step after a wait, as the same update", async () => {
    await put(PAUSED, 2);
    const { updateStatus } = await steer(CONTINUE);
    assert.equal(updateStatus?.release?.step, 3);
    assert.equal(updateStatus.startedAtMs, 5);
  });

  it("restores the last good spec when aborted, and records who did it", async () => {
    await put(UPDATING, 0);
    const service = await steer(ABORT);
    assert.equal(service.spec?.task?.forceUpdate, 1);
    assert.equal(service.previousSpec, null);
    const { revisions } = harness.stored("service", "web");
    assert.equal(revisions.at(-1)?.askedBy?.nodeId, "m1");
  });

  it("keeps a release when the service is scaled, and restarts it when the steps change", async () => {
    const service = aService("web", { spec: { release: make("Release", { steps }) } });
    const release = make("ReleaseProgress", { step: 2, waits: true });
    const updateStatus = make("UpdateStatus", { state: PAUSED, release });
    await harness.put("service", { ...service, previousSpec: service.spec, updateStatus });
    const update = async (fields: object) => {
      const { version = null } = harness.stored("service", "web").meta ?? {};
      const spec = aServiceSpec("web", { task: service.spec!.task, ...fields });
      const request = make("UpdateServiceRequest", { id: "web", version, spec });
      return (await harness.api.updateService(request, harness.call)).service?.updateStatus;
    };
    const again = make("Release", { steps: structuredClone(steps) });
    const scaled = await update({
      mode: "replicated",
      replicated: { replicas: 9 },
      release: again,
    });
    assert.deepEqual(scaled, updateStatus);
    assert.equal(await update({ release: make("Release", { steps: steps.slice(1) }) }), null);
  });

  it("rejects invalid releases, and says what to change", async () => {
    const create = (release: Partial<Release>, fields: object = {}) =>
      harness.api.createService(
        make("CreateServiceRequest", {
          spec: aServiceSpec("api", { release: make("Release", release), ...fields }),
        }),
        harness.call,
      );
    const step = (perCent: number) => make("ReleaseStep", { action: "perCent", perCent });
    const metric = (url: string) => ({ gateMetric: make("MetricGate", { url, limit: 1 }) });
    const failureAction = 1;
    for (const [release, text, fields] of [
      [{ steps: [step(50), step(20)] }, /step 2 .* 20% is not above 50%/],
      [{ steps: [step(0)] }, /0% is not above 0%/],
      [{ steps: [step(101)] }, /101% is more than all tasks/],
      [{ steps: [steps[2]!, steps[2]!] }, /one "wait" is enough/],
      [{ steps: Array(51).fill(steps[1]) }, /50 steps at most/],
      [{ gateCommand: "echo 'a" }, /a quote that is not closed/],
      [{ gateCommand: " " }, /is empty/],
      [metric("ftp://monitoring.example"), /http or https/],
      [metric("monitoring"), /http or https/],
      [metric("http://ada:pw@monitoring.example"), /must not contain credentials/],
      [{ deadlineNs: -1 }, /cannot be negative/],
      [{ steps, deadlineNs: 3_600e9 }, /as long as its deadline/],
      [{ deadlineNs: 1 }, /not continue/, { update: make("UpdateConfig", { failureAction }) }],
      [{ steps }, /Jobs may not have/, { mode: "globalJob", globalJob: {} }],
    ] as const)
      await refused(create(release, fields), "invalid", text);
    await create({ steps, ...metric("https://monitoring.example/a?b=c") });
  });
});
