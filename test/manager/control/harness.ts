import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { isSwarmError, type ErrorCode } from "../../../lib/errors.ts";
import { SeededRandom } from "../../../lib/random.ts";
import type { ControlModules } from "../../../manager/control/context.ts";
import { openControl } from "../../../manager/control/control.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import type { Kind, Objects } from "../../../manager/store/schema.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Call } from "../../../proto/call.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { ControlApi, ServiceSpec } from "../../../proto/generated.ts";
import type { RaftMemberStatus, RaftStatus } from "../../../raft/index.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { assertError, type ExpectedError } from "../../assert-error.ts";

/** A control API on its own store. The test controls the Raft membership. */
export class ControlHarness {
  readonly random = new SeededRandom("control");
  readonly store: Store;
  readonly raft: LocalRaft;
  readonly abort = new AbortController();
  readonly call: Call = {
    signal: this.abort.signal,
    caller: { nodeId: "m1", role: "manager", clusterId: "c1", addr: "" },
  };
  readonly api: ControlApi;
  members: readonly RaftMemberStatus[] = [];
  /** Number of linearizable reads so far. */
  barriers = 0;

  constructor(modules: Partial<Omit<ControlModules, "store">> = {}) {
    this.store = new Store({ clock: modules.clock ?? systemClock, random: this.random });
    this.raft = new LocalRaft(this.store);
    this.store.attach(this.raft);
    this.api = openControl({
      store: this.store,
      recordsOn: (id) => recordsOn(this.store.view, id),
      raft: {
        status: (): RaftStatus => ({ ...this.raft.status(), members: this.members }),
        readBarrier: () => Promise.resolve(++this.barriers),
      },
      clock: systemClock,
      random: this.random,
      ...modules,
    });
  }

  /** Stores an object as it is. */
  async put<K extends Kind>(kind: K, object: Objects[K]): Promise<void> {
    await this.store.update((tx) => tx.create(kind, object));
  }

  /** Returns the stored object, which must exist. */
  stored<K extends Kind>(kind: K, id: string): Objects[K] {
    const object = this.store.view[kind].get(id);
    assert(object, `${kind} ${id} is stored`);
    return object as Objects[K];
  }
}

/** A voting member that is reachable by default. */
export function aMember(
  id: number,
  nodeId: string,
  fields: Partial<RaftMemberStatus> = {},
): RaftMemberStatus {
  return {
    id,
    nodeId,
    addr: `${nodeId}:2378`,
    controlAddr: `${nodeId}:2377`,
    learner: false,
    reachable: true,
    ...fields,
  };
}

/** The spec of a service with one busybox container. */
export function aServiceSpec(name: string, fields: Fields<ServiceSpec> = {}): ServiceSpec {
  return make("ServiceSpec", {
    annotations: make("Annotations", { name }),
    task: make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "busybox" }),
    }),
    mode: "replicated",
    replicated: { replicas: 1 },
    ...fields,
  } as Fields<ServiceSpec>);
}

/** Asserts that `promise` is rejected with `code` and the message or the error `expected`. */
export async function refused(
  promise: Promise<unknown>,
  code: ErrorCode,
  expected: string | RegExp | ExpectedError,
): Promise<void> {
  await assert.rejects(promise, (error) => {
    assert(isSwarmError(error), String(error));
    assert.equal(error.code, code, error.message);
    if (typeof expected === "string") assert.equal(error.message, expected);
    else if (expected instanceof RegExp) assert.match(error.message, expected);
    else assertError(error, expected);
    return true;
  });
}
