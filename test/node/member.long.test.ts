import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { call } from "../../tools/demo/api.ts";
import { CLOCK_LOOK_MS, systemClock, type Clock } from "../../lib/clock.ts";
import type { Manager } from "../../manager/manager.ts";
import type { Member } from "../../node/member.ts";
import { StateDir } from "../../node/state-dir.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { make } from "../../proto/codec.ts";
import { openCaCluster } from "../fakes/ca-cluster.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

/** Time limit for a call; the machine may be busy. */
const CALL_LIMIT_MS = 100_000;
const YEAR_MS = 365 * 24 * 3_600_000;

describe("a member's certificate", () => {
  let root: string;
  let running: Swarmd[];
  let life: AbortController;

  async function start(name: string, clock: Clock = systemClock): Promise<Swarmd> {
    await mkdir(join(root, name), { recursive: true });
    const swarmd = await openLocalSwarmd(join(root, name), { hostname: name }, { clock });
    running.push(swarmd);
    return swarmd;
  }

  const post = (name: string, path: string, body: unknown): Promise<unknown> =>
    call(join(root, name, "swarm.sock"), "POST", path, body, CALL_LIMIT_MS);

  function memberOf({ node }: Swarmd): Member {
    assert.ok(node.member);
    return node.member;
  }

  function managerOf(swarmd: Swarmd): Manager {
    const { manager } = memberOf(swarmd);
    assert.ok(manager);
    return manager;
  }

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), "skep-member-"));
    running = [];
    life = new AbortController();
  });

  afterEach(async () => {
    life.abort();
    for (const swarmd of running.toReversed()) await swarmd.stop();
    await rm(root, { recursive: true });
  });

  it("is renewed through a manager that the user names when all known managers are gone", async () => {
    const home = await start("home");
    await post("home", "/swarm/init", AT_OWN_ADDRESS);
    const { controlAddr, store } = managerOf(home);
    const [cluster] = store.view.cluster.all();
    assert.ok(cluster);
    let aheadMs = 0;
    const clock: Clock = {
      ...systemClock,
      now: () => systemClock.now() + aheadMs,
      after: (ms, fire) => systemClock.after(ms === CLOCK_LOOK_MS ? 1 : ms, fire),
    };
    const worker = await start("worker", clock);
    const JoinToken = cluster.rootCa?.joinTokens?.worker;
    await post("worker", "/swarm/join", {
      ...AT_OWN_ADDRESS,
      JoinToken,
      RemoteAddrs: [controlAddr],
    });
    const { tls } = memberOf(worker);
    const { certificate } = tls.material;
    const nodes = [...store.view.node.all()];
    const { material } = memberOf(home).tls;
    await home.stop();

    // This manager only signs certificates, so no session can tell the worker about it.
    // Its clock is the worker's, which takes only a certificate that is valid by that clock.
    await using ca = await openCaCluster({ state: { cluster, nodes, material }, clock });
    aheadMs = YEAR_MS;
    await eventually("it is cut off", () => /expired/.test(worker.node.localState().error));
    tls.onUpdate(() => {
      aheadMs = 0;
    });
    worker.node.rejoin([ca.addr], life.signal).catch(() => {}); // ends with the test
    await eventually("it has another", () => tls.material.certificate !== certificate);
    const onRecord = ca.store.node(memberOf(worker).saved.nodeId)?.certificate?.certificate;
    assert.equal(tls.material.certificate, onRecord);
  });

  it("does not report a successful rejoin at an address without a manager", async () => {
    const home = await start("home");
    await post("home", "/swarm/init", AT_OWN_ADDRESS);
    await assert.rejects(home.node.rejoin(["127.0.0.1:1"], life.signal), {
      code: "unavailable",
      message: /^no manager answers at 127\.0\.0\.1:1 /,
    });
  });

  it("is renewed whenever the managers have a different certificate on record", async () => {
    const home = await start("home");
    await post("home", "/swarm/init", AT_OWN_ADDRESS);
    const { controlAddr, store } = managerOf(home);
    const { tls, saved } = memberOf(home);
    const { certificate } = tls.material;
    const onRecord = (): string | undefined =>
      store.view.node.get(saved.nodeId)?.certificate?.certificate;
    await store.update((tx) => {
      const node = tx.view.node.resolve(saved.nodeId);
      const other = make("Certificate", { ...node.certificate, certificate: `${certificate}\n` });
      tx.update("node", { ...node, certificate: other });
    }, life.signal);
    assert.notEqual(onRecord(), certificate);
    await home.node.rejoin([controlAddr], life.signal);
    await eventually("it has another, and they know it", () => {
      const { certificate: now } = tls.material;
      return now !== certificate && now === onRecord();
    });
  });

  it("completes an interrupted promotion once there is a leader", async () => {
    const home = await start("home");
    await post("home", "/swarm/init", AT_OWN_ADDRESS);
    const { controlAddr, store } = managerOf(home);
    const JoinToken = [...store.view.cluster.all()][0]?.rootCa?.joinTokens?.worker;
    const other = await start("other");
    await post("other", "/swarm/join", {
      ...AT_OWN_ADDRESS,
      JoinToken,
      RemoteAddrs: [controlAddr],
    });
    const { saved, tls } = memberOf(other);
    const certified = new Promise<void>((resolve, reject) => {
      // It has its certificate, but has not been admitted to the group yet.
      tls.onUpdate(() => void other.stop().then(resolve, reject));
    });
    const { spec, meta } = store.view.node.resolve(saved.nodeId);
    const version = meta?.version?.index ?? 0;
    await post("home", `/nodes/${saved.nodeId}/update?version=${version}`, {
      Role: "manager",
      Availability: "active",
      Labels: spec?.annotations?.labels ?? {},
    });
    await certified;
    await home.stop();

    const again = await start("other");
    await again.node.resume(life.signal);
    assert.equal(again.node.localState().state, "active");
    const homeAgain = await start("home");
    await homeAgain.node.resume(life.signal);
    await eventually("it is a manager", () => again.node.localState().controlAvailable);
  });

  it("starts no second swarm when a manager was stopped between its demotion and its new certificate", async () => {
    const home = await start("home");
    await post("home", "/swarm/init", AT_OWN_ADDRESS);
    const { saved } = memberOf(home);
    await home.stop();
    const state = await StateDir.open(join(root, "home"));
    await state.removeRaft();
    await state.save({ ...saved, raftPort: 0 });
    await state.close();

    const { node } = await start("home");
    await node.resume(life.signal);
    const { state: now, controlAvailable } = node.localState();
    assert.deepEqual([now, controlAvailable], ["active", false]);
  });
});
