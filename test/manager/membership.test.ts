import assert from "node:assert/strict";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { Membership } from "../../manager/membership.ts";
import { Store } from "../../manager/store/store.ts";
import { BASELINE_FIELDS } from "../../proto/baseline-fields.ts";
import { make } from "../../proto/codec.ts";
import { NodeRole } from "../../proto/generated.ts";
import { STORABLE } from "../../proto/storable.ts";
import type { RaftNode } from "../../raft/index.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode, aService } from "../fakes/objects.ts";

const { MANAGER, WORKER } = NodeRole;

/** A Raft group that admits every manager and records which ones were removed. */
class Group implements Pick<RaftNode, "addMember" | "removeMember" | "status"> {
  readonly removed: number[] = [];
  readonly #raft: LocalRaft;
  /** Called while a change of the membership is in progress. */
  meanwhile: () => Promise<unknown> = () => Promise.resolve();

  constructor(raft: LocalRaft) {
    this.#raft = raft;
  }

  async addMember(member: Parameters<RaftNode["addMember"]>[0]) {
    await this.meanwhile();
    return { id: 7, members: [{ ...member, id: 7, learner: true }] };
  }

  removeMember(id: number): Promise<void> {
    this.removed.push(id);
    return Promise.resolve();
  }

  status() {
    return this.#raft.status();
  }
}

async function open(role: NodeRole, desiredRole: NodeRole, baseline = BASELINE_FIELDS) {
  const store = new Store({ clock: systemClock, random: new SeededRandom("store"), baseline });
  const raft = new LocalRaft(store);
  store.attach(raft);
  await store.update((tx) =>
    tx.create("node", aNode("m2", { role, spec: make("NodeSpec", { desiredRole }) })),
  );
  const group = new Group(raft);
  const membership = new Membership({ store, raft: group });
  const signal = new AbortController().signal;
  const caller = { nodeId: "m2", role: "manager", clusterId: "c", addr: "10.0.0.7" } as const;
  const join = (storable = STORABLE) =>
    membership.joinRaft(
      { addr: "0.0.0.0:2378", controlAddr: "m2:2377", storable },
      { caller, signal },
    );
  return { store, group, join };
}

describe("membership", () => {
  const refusal = (error: unknown) => isSwarmError(error, "failed-precondition");

  it("admits a manager, using its observed address if it advertises none", async () => {
    const { group, join } = await open(MANAGER, MANAGER);
    const { raftId, members } = await join();
    assert.equal(raftId, 7);
    assert.deepEqual(
      members.map(({ addr, controlAddr }) => [addr, controlAddr]),
      [["10.0.0.7:2378", "m2:2377"]],
    );
    assert.deepEqual(group.removed, []);
  });

  it("refuses a worker, and a manager that is being demoted", async () => {
    for (const role of [WORKER, MANAGER]) {
      const { join } = await open(role, WORKER);
      await assert.rejects(join(), refusal);
    }
  });

  it("removes a manager that was demoted while it was joining", async () => {
    const { store, group, join } = await open(MANAGER, MANAGER);
    group.meanwhile = () =>
      store.update((tx) => {
        const node = tx.view.node.get("m2");
        if (node?.spec) tx.update("node", { ...node, spec: { ...node.spec, desiredRole: WORKER } });
      });
    await assert.rejects(join(), refusal);
    assert.deepEqual(group.removed, [7]);
  });

  it("records a joiner's storable fields before it becomes a member", async () => {
    const { store, group, join } = await open(MANAGER, MANAGER);
    let known: string | undefined;
    group.meanwhile = async () => {
      known = store.view.node.get("m2")?.description?.storable;
    };
    await join(`${STORABLE} Task.9999`);
    assert.equal(known, `${STORABLE} Task.9999`);
  });

  it("refuses a manager from before the baseline, and records nothing of it", async () => {
    const { store, group, join } = await open(MANAGER, MANAGER);
    group.meanwhile = () => assert.fail("it was added to the group");
    const { version } = store;
    for (const storable of ["", STORABLE.replace("StoreObject.900", "")])
      await assert.rejects(join(storable), { details: { reason: "unsupported-release" } });
    assert.equal(store.version, version);
  });

  it("refuses a manager that cannot store a newer field that is in use", async () => {
    const baseline = new Set([...BASELINE_FIELDS].filter((key) => key !== "ServiceSpec.12"));
    const older = [...baseline].join(" ");
    const { store, group, join } = await open(MANAGER, MANAGER, baseline);
    const use = () =>
      store.update((tx) =>
        tx.create("service", aService("s1", { spec: { networksBesideTask: true } })),
      );
    const wouldLose = { details: { reason: "not-storable-yet", field: "ServiceSpec.12" } };
    group.meanwhile = use;
    await assert.rejects(join(older), wouldLose);
    assert.deepEqual(group.removed, [7], "it came into use while the joiner was admitted");
    group.meanwhile = () => Promise.resolve();
    await assert.rejects(join(older), wouldLose);
    await join();
  });

  it("admits a manager of 0.6.0 although a former site is stored", async () => {
    const { store, group, join } = await open(MANAGER, MANAGER);
    const record = make("SiteCertificate", { id: "shop.test", formerSites: [make("FormerSite")] });
    await store.update((tx) => tx.create("siteCertificate", record));
    await join([...BASELINE_FIELDS].join(" "));
    assert.equal(store.view.siteCertificate.get("shop.test")?.formerSites.length, 1);
    assert.deepEqual(group.removed, []);
  });
});
