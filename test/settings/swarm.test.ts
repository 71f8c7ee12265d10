import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { createRoot } from "../../ca/root.ts";
import { systemClock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import { followRaftSettings } from "../../manager/raft-settings.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { NodeAvailability } from "../../proto/generated.ts";
import { Rig } from "../api/rig.ts";
import { runSwarm, words } from "../cli/harness.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

describe("settings: a new swarm", () => {
  let dir: string;
  let swarmd: Swarmd;
  let docker: Docker;
  let root: Awaited<ReturnType<typeof createRoot>>;
  const NETWORKING = { DefaultAddrPool: ["10.77.0.0/16"], SubnetSize: 27, DataPathPort: 7777 };
  const force = (more: object): Promise<unknown> =>
    docker.swarmInit({ ...AT_OWN_ADDRESS, ForceNewCluster: true, ...more });
  const availability = async (): Promise<unknown> =>
    (await docker.listNodes())[0]?.Spec?.Availability;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-settings-"));
    swarmd = await openLocalSwarmd(dir);
    docker = new Docker({ socketPath: join(dir, "swarm.sock") });
    root = await createRoot({ clock: systemClock, random: systemRandom });
    const lacksKey = { CAConfig: { SigningCACert: root.certificate } };
    await assert.rejects(docker.swarmInit({ ...AT_OWN_ADDRESS, Spec: lacksKey }), /needs its key/);
    const keepsMore = { Raft: { KeepOldSnapshots: 2 } };
    await assert.rejects(docker.swarmInit({ ...AT_OWN_ADDRESS, Spec: keepsMore }), /cannot be 2/);
    const Spec = {
      CAConfig: { SigningCACert: root.certificate, SigningCAKey: root.key },
      Raft: { SnapshotInterval: 77, LogEntriesForSlowFollowers: 7 },
    };
    await docker.swarmInit({ ...AT_OWN_ADDRESS, ...NETWORKING, Availability: "pause", Spec });
  });
  after(async () => {
    await swarmd.stop();
    await rm(dir, { recursive: true });
  });

  it("uses the given root, and has a spec that can be sent back", async () => {
    const { TLSInfo, Spec, Version } = await docker.swarmInspect();
    assert.equal(TLSInfo.TrustRoot.trim(), root.certificate.trim());
    await docker.swarmUpdate({ ...Spec, version: Version.Index });
  });

  it("allocates subnets of the given size from the given pool", async () => {
    const read = async () =>
      (await docker.getNetwork("ingress").inspect()).IPAM?.Config?.[0]?.Subnet;
    assert.equal(await eventually("the ingress network has a subnet", read), "10.77.0.0/27");
  });

  it("passes its settings for snapshots to Raft", async () => {
    const seen: unknown[] = [];
    const { store } = swarmd.node.member?.manager ?? assert.fail("no manager");
    const raft = { setSnapshots: (settings: unknown) => void seen.push(settings) };
    await followRaftSettings({ store, raft }, AbortSignal.abort());
    assert.deepEqual(seen, [{ intervalEntries: 77, keepEntries: 7 }]);
  });

  it("rejects force-new-cluster with different networking, or with an external CA", async () => {
    await assert.rejects(
      force({ DefaultAddrPool: ["10.88.0.0/16"] }),
      /--default-addr-pool is 10.77.0.0\/16 /,
    );
    await assert.rejects(force({ SubnetSize: 26 }), /--default-addr-pool-mask-length is 27 /);
    await assert.rejects(
      force({ DataPathPort: 8888 }),
      /--data-path-port is 7777 .* cannot become 8888/,
    );
    await assert.rejects(
      force({ Spec: { CAConfig: { ExternalCAs: [{ URL: "https://ca.test" }] } } }),
      /not supported/,
    );
    assert.deepEqual(swarmd.node.replacedStates(), []);
  });

  it("accepts force-new-cluster with its own or the default networking, and sets only a given availability", async () => {
    await force({ DefaultAddrPool: null, SubnetSize: 24, DataPathPort: 0, Availability: "" });
    assert.equal(await availability(), "pause");
    await force({ ...NETWORKING, Availability: "drain" });
    assert.equal(await availability(), "drain");
    const { DefaultAddrPool, SubnetSize, DataPathPort } = await docker.swarmInspect();
    assert.deepEqual({ DefaultAddrPool, SubnetSize, DataPathPort }, NETWORKING);
  });

  it("disables autolock on force-new-cluster, if the command says so", async () => {
    const { Spec, Version } = await docker.swarmInspect();
    await docker.swarmUpdate({
      ...Spec,
      EncryptionConfig: { AutoLockManagers: true },
      version: Version.Index,
    });
    const init = words(`-H unix://${dir}/swarm.sock init --force-new-cluster --autolock=false`);
    const { status, err } = await runSwarm(init, undefined);
    assert.equal(status, 0, err);
    assert.equal((await docker.swarmInspect()).Spec.EncryptionConfig.AutoLockManagers, false);
  });
});

describe("settings: the addresses of init and join", () => {
  it("reach the node", async () => {
    const rig = await Rig.open();
    try {
      const at = { ListenAddr: "0.0.0.0:7", AdvertiseAddr: "10.0.0.7:8", DataPathAddr: "10.0.0.7" };
      await rig.post("/swarm/join", {
        ...at,
        RemoteAddrs: ["10.0.0.1:9"],
        JoinToken: "T",
        Availability: "drain",
      });
      await rig.post("/swarm/init", { ...at, ForceNewCluster: true });
      const { listen, advertise, dataPathAddr, remoteAddrs, joinToken, availability } =
        rig.node.joins[0] ?? assert.fail("no join");
      assert.deepEqual(
        [listen.port, advertise?.port, dataPathAddr, remoteAddrs, joinToken, availability],
        [7, 8, "10.0.0.7", ["10.0.0.1:9"], "T", NodeAvailability.DRAIN],
      );
      assert.equal(rig.node.inits[0]?.dataPathAddr, "10.0.0.7");
    } finally {
      await rig.close();
    }
  });
});
