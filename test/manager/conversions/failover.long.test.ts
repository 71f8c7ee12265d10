import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { STACK_FILES_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { systemClock } from "../../../lib/clock.ts";
import type { Manager } from "../../../manager/manager.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Swarmd } from "../../../node/swarmd.ts";
import { call } from "../../../tools/demo/api.ts";
import { eventually } from "../../fakes/eventually.ts";
import { openLocalSwarmd } from "../../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../../fakes/loopback.ts";

const NAMES = ["m1", "m2", "m3"];
const STACKS = ["a", "b"];
/** Enough for a write that is not held up, and well below the time that a call waits for a leader. */
const WAIT_MS = 1_000;

describe("a conversion in a swarm of three managers", function () {
  this.timeout(120_000);
  const { signal } = new AbortController();
  let root: string;
  let running: Map<string, Swarmd>;
  /** How many more transactions of conversions each manager may write. */
  let allowed: Record<string, number>;
  /** The managers that have written one, in order. */
  let writers: string[];

  const managerOf = (name: string): Manager => running.get(name)!.node.member!.manager!;
  const post = (name: string, path: string, body: unknown): Promise<unknown> =>
    call(join(root, name, "swarm.sock"), "POST", path, body, 60_000);
  const stateOf = (name: string) => {
    const { stack, config } = managerOf(name).store.view;
    const files = [...stack.all()].map(({ spec }) => spec?.files ?? "");
    return [files.toSorted(), [...config.all()].map(nameOf).toSorted()];
  };

  function holdConversions(name: string): void {
    const { store } = managerOf(name);
    const update = store.update.bind(store);
    store.update = async (build, occasion, isAsked) => {
      if (!occasion || !("caller" in occasion) || !occasion.caller.verb?.includes("conversion"))
        return update(build, occasion, isAsked);
      while (!allowed[name]) {
        occasion.signal.throwIfAborted();
        await sleep(5);
      }
      allowed[name]--;
      const result = await update(build, occasion, isAsked);
      writers.push(name);
      return result;
    };
  }

  /** Leaves m2 at the start of its term, with one of two stacks converted. */
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), "skep-conversion-"));
    [running, allowed, writers] = [new Map(), {}, []];
    for (const name of NAMES) {
      await mkdir(join(root, name));
      const modules = { clock: systemClock, seed: name };
      running.set(name, await openLocalSwarmd(join(root, name), { hostname: name }, modules));
    }
    await post("m1", "/swarm/init", AT_OWN_ADDRESS);
    const { controlAddr, store, raft } = managerOf("m1");
    const JoinToken = [...store.view.cluster.all()][0]?.rootCa?.joinTokens?.manager;
    for (const name of NAMES.slice(1))
      await post(name, "/swarm/join", { ...AT_OWN_ADDRESS, JoinToken, RemoteAddrs: [controlAddr] });
    await eventually(
      "all three vote, and have described themselves",
      () =>
        raft.status().members.filter(({ learner }) => !learner).length === 3 &&
        [...store.view.node.all()].every(({ description }) => description?.storable) &&
        NAMES.every((name) => running.get(name)?.node.member?.manager),
    );
    for (const name of NAMES) holdConversions(name);
    for (const stack of STACKS) {
      const Labels = { [STACK_LABEL]: stack, [STACK_FILES_LABEL]: "1" };
      await post("m1", "/configs/create", {
        Name: `${stack}.compose.1`,
        Labels,
        Data: btoa(stack),
      });
    }
    allowed["m2"] = 1;
    await raft.transferLeadership(signal, managerOf("m2").raft.status().id);
    await eventually("m2 has converted one stack", () => writers.length === 1);
  });

  afterEach(async () => {
    await Promise.all([...running.values()].map((swarmd) => swarmd.stop()));
    await rm(root, { recursive: true });
  });

  it("makes users' writes wait, at the leader and at a follower, until it has ended", async () => {
    const writes = Promise.all(
      ["m2", "m3"].map((Name) => post(Name, "/configs/create", { Name, Data: btoa("x") })),
    );
    assert.equal(await Promise.race([writes, sleep(WAIT_MS, "waiting")]), "waiting");
    assert.deepEqual(stateOf("m2"), [["a"], ["b.compose.1"]]);
    allowed["m2"] = Infinity;
    await writes;
    assert.deepEqual(stateOf("m2"), [STACKS, ["m2", "m3"]]);
  });

  it("is continued by the next leader, which converts only what is left", async () => {
    const stopping = running.get("m2")!;
    running.delete("m2");
    allowed = { m1: Infinity, m3: Infinity };
    await stopping.stop();
    await eventually(
      "both have applied the rest",
      () =>
        writers.length > 1 &&
        ["m1", "m3"].every((name) => managerOf(name).store.view.config.size === 0),
    );
    await post("m3", "/configs/create", { Name: "later", Data: btoa("x") });
    assert.deepEqual(stateOf("m3"), [STACKS, ["later"]]);
    assert.deepEqual(stateOf("m1")[0], STACKS);
    assert.deepEqual(
      writers.map((name) => name === "m2"),
      [true, false],
    );
  });
});
