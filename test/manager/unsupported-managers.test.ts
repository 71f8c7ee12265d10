import assert from "node:assert/strict";
import { failedPrecondition, unavailable } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { Store } from "../../manager/store/store.ts";
import { removeUnsupported, untilManagersSupported } from "../../manager/unsupported-managers.ts";
import { make } from "../../proto/codec.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode } from "../fakes/objects.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const { signal } = new AbortController();

/** The leader `self`, a manager with a current description, and one with an old description for each of `versions`. */
async function open(versions: Readonly<Record<string, string | undefined>>) {
  const clock = new SimClock();
  const store = new Store({ clock, random: new SeededRandom("store") });
  const local = new LocalRaft(store);
  store.attach(local);
  const description = make("NodeDescription", { storable: "Task.22" });
  await store.update((tx) => {
    tx.create("node", aNode("current"));
    for (const id of Object.keys(versions)) tx.create("node", aNode(id, { description }));
  });
  local.members = ["self", "current", ...Object.keys(versions)].map((nodeId, at) => {
    return { id: at + 1, nodeId, addr: "", controlAddr: nodeId, learner: false, reachable: true };
  });
  const state = { isNeeded: false, asked: [] as string[] };
  const removeMember = async (id: number): Promise<void> => {
    if (state.isNeeded) throw failedPrecondition("the quorum would be lost");
    local.members = local.members.filter((member) => member.id !== id);
  };
  const askVersion = async (addr: string) => {
    state.asked.push(addr);
    const version = versions[addr];
    return version ? { nodeId: addr, version } : Promise.reject(unavailable("it is down"));
  };
  const raft = { status: () => local.status(), removeMember };
  const modules = { store, clock, log: silentLog, raft, askVersion };
  return { modules, clock, state, members: () => local.members.map(({ nodeId }) => nodeId) };
}

describe("managers from before the baseline", () => {
  it("leave the Raft group by the version that they run, not by their stored description", async () => {
    const { modules, state, members } = await open({
      old: "0.5.0+1a2b",
      upgraded: "0.7.0",
      down: undefined,
    });
    await untilManagersSupported(modules, signal);
    assert.deepEqual(members(), ["self", "current", "upgraded", "down"]);
    assert.deepEqual(state.asked, ["old", "upgraded", "down"]);
  });

  it("keep a new leader waiting while the quorum depends on them", async () => {
    const { modules, clock, state, members } = await open({ old: "0.5.0" });
    state.isNeeded = true;
    let hasBegun = false;
    const waiting = untilManagersSupported(modules, signal).then(() => (hasBegun = true));
    await clock.advance(10_000);
    assert.equal(hasBegun, false);
    state.isNeeded = false;
    await clock.advance(10_000);
    await waiting;
    assert.deepEqual(members(), ["self", "current"]);
  });

  it("do not take the member with them whose address they have", async () => {
    const { modules, members } = await open({ old: "0.5.0", moved: "0.7.0" });
    const askVersion = () => modules.askVersion("old");
    await untilManagersSupported({ ...modules, askVersion }, signal);
    assert.deepEqual(members(), ["self", "current", "moved"]);
  });

  it("never make the leader remove itself", async () => {
    const { modules, members } = await open({});
    for (const nodeId of ["self", "a worker"]) await removeUnsupported(nodeId, modules, signal);
    assert.deepEqual(members(), ["self", "current"]);
  });
});
