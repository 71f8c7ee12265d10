import { SwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  ReadConsistency,
  SteerUpdateRequestAction,
  UpdateServiceRequestRollback,
  type ControlApi,
  type Release,
  type ReleaseStep,
} from "../../../proto/generated.ts";
import { Person } from "./person.ts";
import type { UserRequest, RequestModules } from "./request.ts";

/** Mean pause between two actions, µs. */
const PAUSE_US = 1_200_000;

/** Longest pause of a release, s. It must end well before the simulation gives up. */
const STEP_PAUSE_MAX_S = 8;

/** A user who releases new versions in steps, and continues, pauses and aborts releases. */
export class Releaser extends Person {
  constructor(random: SeededRandom, modules: RequestModules) {
    super(PAUSE_US, random, modules);
  }

  protected draw(): UserRequest {
    if (this.random.int(2) === 0) return (api, call) => this.#release(api, call);
    const { CONTINUE, PAUSE, ABORT } = SteerUpdateRequestAction;
    const action = [CONTINUE, CONTINUE, CONTINUE, PAUSE, ABORT][this.random.int(5)]!;
    const ref = `s${this.random.int(7)}`;
    return (api, call) => api.steerUpdate({ ref, action, seen: [] }, call);
  }

  async #release(api: ControlApi, call: Call): Promise<void> {
    const ref = `s${this.random.int(7)}`;
    const consistency = ReadConsistency.LOCAL;
    const { service } = await api.getService({ ref, consistency, insertDefaults: false }, call);
    if (!service?.spec?.task) return;
    const { spec } = service;
    const task = { ...spec.task!, forceUpdate: spec.task!.forceUpdate + this.random.int(3) };
    const request = {
      id: service.id,
      version: service.meta?.version ?? null,
      spec: { ...spec, task, release: this.#draw() },
      rollback: UpdateServiceRequestRollback.NONE,
      registryAuthFromPrevious: false,
      rollbackTo: 0,
      rollbackWithoutRunTo: 0,
      startAgain: false,
      retry: false,
    };
    await api.updateService(request, call);
  }

  #draw(): Release | null {
    const { random } = this;
    if (random.int(8) === 0) return null;
    const steps: ReleaseStep[] = [];
    for (let share = random.int(60); share <= 100 && steps.length < 6; share += random.int(80)) {
      if (share > 0) steps.push(make("ReleaseStep", { action: "perCent", perCent: share }));
      const pauseNs = (1 + random.int(STEP_PAUSE_MAX_S)) * 1e9;
      if (random.int(3) === 0) steps.push(make("ReleaseStep", { action: "pauseNs", pauseNs }));
      if (random.int(4) === 0) steps.push(make("ReleaseStep", { action: "wait", wait: {} }));
      share++;
    }
    const gateMetric =
      random.int(3) === 0
        ? make("MetricGate", { url: "http://monitoring.example", limit: 1 })
        : null;
    const deadlineNs = random.int(4) === 0 ? (5 + random.int(40)) * 1e9 : 0;
    return make("Release", { steps, gateMetric, deadlineNs });
  }
}

/** A monitoring system that sometimes fails or shows a bad value. After the faults, it is healthy. */
export function monitoring(random: SeededRandom, isCalm: () => boolean): () => Promise<string> {
  return async () => {
    const at = isCalm() ? 0 : random.int(10);
    if (at > 7) throw new SwarmError("unavailable", "the monitoring system is down");
    return at > 6 ? "7" : "0";
  };
}
