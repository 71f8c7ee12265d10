import assert from "node:assert/strict";
import { FakeDockerApi, type Json } from "../fakes/docker-api.ts";
import { runSwarm, words, type Run, assertEnding } from "./harness.ts";
import { fillSwarm } from "./objects.ts";

describe("swarm and node commands", () => {
  let api: FakeDockerApi;
  const swarm = (line: string): Promise<Run> => runSwarm(words(line), api);
  const sent = (path: string): Json => api.received("POST", path)[0]?.body as Json;

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
  });
  afterEach(() => api.close());

  it("init sends what docker's client sends when no flag is given", async () => {
    await swarm("init");
    assert.deepEqual(sent("/swarm/init"), {
      ListenAddr: "0.0.0.0:2377",
      AdvertiseAddr: "",
      DataPathAddr: "",
      DataPathPort: 0,
      ForceNewCluster: false,
      Spec: {
        Labels: null,
        Orchestration: {},
        Raft: { ElectionTick: 0, HeartbeatTick: 0 },
        Dispatcher: {},
        CAConfig: {},
        TaskDefaults: {},
        EncryptionConfig: { AutoLockManagers: false },
      },
      AutoLockManagers: false,
      Availability: "",
      DefaultAddrPool: [],
      SubnetSize: 24,
    });
  });

  it("init passes every flag on", async () => {
    await swarm(
      "init --listen-addr 1.2.3.4:1 --advertise-addr eth0 --data-path-addr eth1 " +
        "--data-path-port 5000 --default-addr-pool 10.1.0.0/16,10.2.0.0/16 " +
        "--default-addr-pool 10.3.0.0/16 --default-addr-pool-mask-length 26 --availability drain " +
        "--force-new-cluster --cert-expiry 48h --dispatcher-heartbeat 10s --max-snapshots 1 " +
        "--snapshot-interval 50 --task-history-limit 0 --strategy binpack",
    );
    assert.deepEqual(sent("/swarm/init"), {
      ListenAddr: "1.2.3.4:1",
      AdvertiseAddr: "eth0",
      DataPathAddr: "eth1",
      DataPathPort: 5000,
      ForceNewCluster: true,
      Spec: {
        Labels: { "skep.strategy": "binpack" },
        Orchestration: { TaskHistoryRetentionLimit: 0 },
        Raft: { ElectionTick: 0, HeartbeatTick: 0, SnapshotInterval: 50, KeepOldSnapshots: 1 },
        Dispatcher: { HeartbeatPeriod: 10e9 },
        CAConfig: { NodeCertExpiry: 48 * 3600e9 },
        TaskDefaults: {},
        EncryptionConfig: { AutoLockManagers: false },
      },
      AutoLockManagers: false,
      Availability: "drain",
      DefaultAddrPool: ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"],
      SubnetSize: 26,
    });
  });

  it("init explains how to undo a forced new cluster", async () => {
    api.info = { Swarm: { LocalNodeState: "active" } };
    api.replacedStates = ["/st ate/raft.replaced-1", "/st ate/raft.replaced-2"];
    api.objects.nodes.push({ ...(api.objects.nodes[0] as Json), ID: "selfselfselfselfselfself1" });
    const run = await swarm("init --force-new-cluster");
    assert.equal(run.status, 0, run.err);
    assert.match(run.out, /untouched, in \/st ate\/raft.replaced-2\./);
    assert.match(run.out, /^    swarmd raft undo --state-dir '\/st ate'$/m);
  });

  it("init shows the key of an autolocked swarm", async () => {
    api.objects.nodes.push({ ...(api.objects.nodes[0] as Json), ID: "selfselfselfselfselfself1" });
    const run = await swarm("init --autolock");
    assert.equal(run.status, 0, run.err);
    assert.match(run.out, /SWMKEY-1-abc\n\nRemember to store this key/);
  });

  it("join sends the token and prints the role", async () => {
    const run = await swarm("join --token SWMTKN-1-x --availability pause 10.0.0.9:2377");
    assert.deepEqual(sent("/swarm/join"), {
      ListenAddr: "0.0.0.0:2377",
      AdvertiseAddr: "",
      DataPathAddr: "",
      Availability: "pause",
      RemoteAddrs: ["10.0.0.9:2377"],
      JoinToken: "SWMTKN-1-x",
    });
    assert.equal(run.out, "This node joined a swarm as a manager.\n");
  });

  it("join says where to find a token when the one given is refused", async () => {
    const message = "A valid join token is necessary to join this cluster";
    api.script(({ path }) =>
      path === "/swarm/join" ? { status: 400, json: { message } } : undefined,
    );
    const run = await swarm("join --token SWMTKN-1-x 10.0.0.9:2377");
    assert.match(run.err, new RegExp(`swarm: ${message} - .*swarm join-token worker\n`));
  });

  it("join reads the token from a file, keeping it out of the process list", async () => {
    const files = { t: "SWMTKN-1-y\n" };
    await runSwarm(words("join --token-file t 10.0.0.9:2377"), api, { files });
    assert.equal(sent("/swarm/join")["JoinToken"], "SWMTKN-1-y");
    const both = await runSwarm(words("join --token x --token-file t h:1"), api, { files });
    assert.match(both.err, /either --token or --token-file/);
  });

  it("join-token prints the command, or the token alone, and rotates one of the two", async () => {
    assert.equal(
      (await swarm("join-token worker")).out,
      "To add a worker to this swarm, run the following command:\n\n" +
        "    swarm join --token SWMTKN-1-worker 10.0.0.1:2377\n\n",
    );
    assert.equal((await swarm("join-token -q manager")).out, "SWMTKN-1-manager\n");
    await swarm("join-token --rotate worker");
    assert.deepEqual(api.received("POST", "/swarm/update")[0]?.query, {
      version: "5",
      rotateWorkerToken: "true",
      rotateManagerToken: "false",
      rotateManagerUnlockKey: "false",
    });
  });

  it("join-token create sends what the token grants, and shows it once", async () => {
    const made = { ID: "t1", Role: "worker", Token: "SWMTKN-1-made", Name: "rack7" };
    api.script(({ method, path }) =>
      method === "POST" && path === "/skep/v1/join-tokens"
        ? { status: 201, json: made }
        : undefined,
    );
    const line =
      "join-token create --name rack7 --label zone=a --label disk=ssd --availability pause " +
      "--expires 24h --uses 20 --from 10.7.0.0/16 --from 192.0.2.1";
    const run = await swarm(line);
    assert.equal(run.status, 0, run.err);
    assert.match(
      run.out,
      /^To add a worker .*\n\n {4}swarm join --token SWMTKN-1-made 10\.0\.0\.1:2377\n/,
    );
    assert.match(run.out, /not shown again.*\n\n {4}swarm join-token rm rack7\n$/);
    assert.deepEqual(sent("/skep/v1/join-tokens"), {
      Name: "rack7",
      Labels: { zone: "a", disk: "ssd" },
      Availability: "pause",
      Lifetime: 24 * 3600e9,
      UsesMax: 20,
      From: ["10.7.0.0/16", "192.0.2.1"],
    });
    assert.equal((await swarm("join-token create -q --role manager")).out, "SWMTKN-1-made\n");
  });

  it("join-token create does not treat a limit of 0 as unlimited", async () => {
    for (const limit of ["--uses 0", "--expires 0s"]) {
      assertEnding(await swarm(`join-token create ${limit}`), {
        reason: "invalid-value",
        field: limit.split(" ")[0],
      });
    }
  });

  it("join-token ls and rm list and remove created tokens", async () => {
    const token = {
      Role: "worker",
      Availability: "active",
      Labels: {},
      Uses: 3,
      UsesMax: 0,
      From: [],
    };
    const ended = {
      ...token,
      ID: "t2",
      Name: "old",
      ExpiresAt: "2000-01-01T00:00:00Z",
      UsesMax: 5,
    };
    api.script(({ method, path }) => {
      if (!path.startsWith("/skep/v1/join-tokens")) return undefined;
      return method === "GET" ? { json: [{ ...token, ID: "t1" }, ended] } : { status: 204 };
    });
    const rows = (await swarm("join-token ls")).out.split("\n").map((row) => row.split(/ {2,}/));
    assert.deepEqual(rows.slice(0, 2), [
      ["ID", "NAME", "ROLE", "LABELS", "USES", "EXPIRES", "FROM"],
      ["t1", "worker", "3", "never", "anywhere"],
    ]);
    assert.match(rows[2]?.join(" ") ?? "", /^t2 old worker 3\/5 \d+ years ago anywhere$/);
    assert.equal((await swarm("join-token rm old")).out, "old\n");
    assert.equal(api.received("DELETE", "/skep/v1/join-tokens/old").length, 1);
  });

  it("update writes the whole spec back with what changed", async () => {
    const before = api.swarm?.["Spec"] as Json;
    const run = await swarm("update --task-history-limit 2 --autolock=false --strategy random");
    assert.equal(run.out, "Swarm updated.\n");
    assert.deepEqual(sent("/swarm/update"), {
      ...before,
      Labels: { "skep.strategy": "random" },
      Orchestration: { TaskHistoryRetentionLimit: 2 },
    });
  });

  it("update takes durations of years", async () => {
    const run = await swarm("update --cert-expiry 8760h --dispatcher-heartbeat 2562047h");
    assert.equal(run.status, 0, run.err);
    const { Spec } = api.swarm as { Spec: { CAConfig: object; Dispatcher: object } };
    assert.deepEqual(Spec.CAConfig, { NodeCertExpiry: 365 * 24 * 3600e9 });
    assert.deepEqual(Spec.Dispatcher, { HeartbeatPeriod: 2_562_047 * 3600e9 });
  });

  it("update turns the automatic rebalance on", async () => {
    await swarm("update --rebalance-max-moves 2 --rebalance-interval 30m --rebalance-warm-up 0s");
    assert.deepEqual((sent("/swarm/update") as Json)["Labels"], {
      "skep.rebalance.max-moves": "2",
      "skep.rebalance.interval": "30m0s",
      "skep.rebalance.warm-up": "0s",
    });
  });

  it("unlock asks for the key only when the node is locked", async () => {
    assert.match((await swarm("unlock")).err, /swarm is not locked/);
    api.info = { Swarm: { LocalNodeState: "locked" } };
    const run = await runSwarm(["unlock"], api, { answer: "SWMKEY-1-k\n" });
    assert.equal(run.status, 0, run.err);
    assert.deepEqual(sent("/swarm/unlock"), { UnlockKey: "SWMKEY-1-k" });
  });

  it("names the managers that still need the old unlock key", async () => {
    const rotated = await swarm("unlock-key --rotate");
    assert.match(rotated.out, /^Successfully rotated manager unlock key\.\n/);
    assert.equal(rotated.err, "", "all are there");
    const [, beta] = api.objects.nodes;
    Object.assign(beta ?? {}, { ManagerStatus: { Reachability: "unreachable" } });
    let key = 0;
    api.script(({ path }) =>
      path === "/swarm/unlockkey" ? { json: { UnlockKey: `SWMKEY-1-${++key}` } } : undefined,
    );
    const run = await swarm("unlock-key --rotate -q");
    assert.equal(run.out, "SWMKEY-1-2\n");
    assert.match(
      run.err,
      /^These managers are away: beta\..*Keep the previous key:\n\n {4}SWMKEY-1-1\n$/s,
    );
    assert.match((await swarm("update --autolock=false")).err, /beta.*SWMKEY-1-3\n$/s);
    assert.equal((await swarm("update --autolock=true")).err, "");
  });

  it("unlock suggests another key when the key is rejected", async () => {
    api.info = { Swarm: { LocalNodeState: "locked" } };
    const message = "swarm could not be unlocked: invalid key provided";
    api.script(({ path }) =>
      path === "/swarm/unlock" ? { status: 401, json: { message } } : undefined,
    );
    const run = await runSwarm(["unlock"], api, { answer: "SWMKEY-1-k\n" });
    assert.match(
      run.err,
      /invalid key provided\. If it was rotated while .* when the manager last ran/,
    );
  });

  it("leave forces only with --force", async () => {
    await swarm("leave");
    await swarm("leave --force");
    const queries = api.received("POST", "/swarm/leave").map((request) => request.query);
    assert.deepEqual(queries, [{}, { force: "1" }]);
  });

  it("info shows the placement and rebalancing settings that are set", async () => {
    const { Swarm } = api.info as { readonly Swarm: Json };
    const cluster = Swarm["Cluster"] as { readonly Spec: Json };
    const withLabels = (Labels: Json): Json => ({
      Swarm: { ...Swarm, Cluster: { ...cluster, Spec: { ...cluster.Spec, Labels } } },
    });
    api.info = withLabels({ "skep.strategy": "binpack", "skep.rebalance.max-moves": "3" });
    const { out } = await swarm("info");
    assert.match(out, /\n  Placement Strategy: binpack\n/);
    assert.match(out, /\n  Rebalance: up to 3 tasks in 10m, to nodes up for 5m\n/);
  });

  it("info shows this node's swarm status", async () => {
    const { out } = await swarm("info");
    assert.match(out, /Swarm: active\n NodeID: aa0+\n Is Manager: true\n ClusterID: cluster\n/);
    assert.match(out, / Heartbeat Period: 5s\n[^]* Expiry Duration: 2160h0m0s\n/);
    assert.doesNotMatch(out, /Strategy|Rebalance/);
    assert.equal((await swarm("info -f {{.Swarm.Managers}}")).out, "2\n");
    api.info = { Swarm: { LocalNodeState: "inactive" } };
    assert.match((await swarm("info")).out, /Swarm: inactive\n$/);
  });

  it("promote and demote change only the role, and only when it changes", async () => {
    const run = await swarm("node promote gamma alpha");
    assert.equal(
      run.out,
      "Node gamma promoted to a manager in the swarm.\nNode alpha is already a manager.\n",
    );
    const posts = api.received("POST", "/nodes/");
    assert.equal(posts.length, 1);
    assert.deepEqual(posts[0]?.body, { Labels: {}, Role: "manager", Availability: "active" });
    assert.equal((await swarm("node demote beta")).out, "Manager beta demoted in the swarm.\n");
  });

  it("node update edits labels and availability", async () => {
    const run = await swarm("node update --label-add a=b --label-add c --availability drain gamma");
    assert.equal(run.out, "gamma\n");
    assert.deepEqual(sent("/nodes/"), {
      Labels: { a: "b", c: "" },
      Role: "worker",
      Availability: "drain",
    });
    assert.match((await swarm("node update --label-rm zz gamma")).err, /key zz doesn't exist/);
  });

  it("node rm forces only with --force", async () => {
    assert.equal((await swarm("node rm -f gamma")).out, "gamma\n");
    assert.deepEqual(api.received("DELETE", "/nodes/gamma")[0]?.query, { force: "1" });
  });

  it("rotates the root until every node has the new one", async () => {
    let polls = 0;
    api.script(({ path, method }) => {
      if (path !== "/swarm" || method !== "GET" || ++polls > 2) return undefined;
      return { json: { ...api.swarm, RootRotationInProgress: true } };
    });
    const run = await swarm("ca --rotate --cert-expiry 72h");
    assert.equal(run.status, 0, run.err);
    assert.deepEqual(sent("/swarm/update")["CAConfig"] as Json, {
      NodeCertExpiry: 72 * 3600e9,
      ForceRotate: 1,
    });
    assert.equal(run.out, "PEM\n");
    assert.equal(run.err, "rotated TLS certificates: 3/3 nodes\n");
  });

  it("names the nodes that delay a root rotation, and the next step", async () => {
    const [, away] = api.objects.nodes;
    assert.ok(away);
    const description = away["Description"] as Json;
    Object.assign(away, {
      Status: { State: "down" },
      Description: { ...description, TLSInfo: { TrustRoot: "old" } },
    });
    let polls = 0;
    api.script(({ path, method }) => {
      if (path !== "/swarm" || method !== "GET" || ++polls < 3) return undefined;
      Object.assign(away, { Status: { State: "ready" }, Description: description });
      return undefined;
    });
    const run = await swarm("ca --rotate");
    assert.equal(run.status, 0, run.err);
    assert.match(run.err, /^rotated TLS certificates: 2\/3 nodes\n.* away: beta\. Start them/);
    assert.match(run.err, /"swarm node demote" .* "swarm node rm --force"/);
    assert.match(run.err, /\nrotated TLS certificates: 3\/3 nodes\n$/);
  });

  it("creates networks, secrets and configs as docker's client does", async () => {
    await swarm(
      "network create -d overlay --subnet 10.1.0.0/24 --subnet 10.2.0.0/24 --gateway 10.2.0.1 " +
        "--ip-range 10.1.0.128/25 --aux-address router=10.1.0.5 --attachable -o a=b --label c=d n1",
    );
    assert.deepEqual(sent("/networks/create"), {
      Name: "n1",
      Driver: "overlay",
      Scope: "",
      EnableIPv6: false,
      IPAM: {
        Driver: "default",
        Options: {},
        Config: [
          {
            Subnet: "10.1.0.0/24",
            IPRange: "10.1.0.128/25",
            AuxiliaryAddresses: { router: "10.1.0.5" },
          },
          { Subnet: "10.2.0.0/24", Gateway: "10.2.0.1" },
        ],
      },
      Internal: false,
      Attachable: true,
      Ingress: false,
      ConfigOnly: false,
      Options: { a: "b" },
      Labels: { c: "d" },
    });
    const files = { "pw.txt": "hunter2" };
    await runSwarm(words("secret create -l a=b pw2 pw.txt"), api, { files });
    assert.deepEqual(sent("/secrets/create"), {
      Name: "pw2",
      Labels: { a: "b" },
      Data: Buffer.from("hunter2").toString("base64"),
    });
    assertEnding(await swarm("network create --subnet 10.1.0.0/24 --gateway 10.9.0.1 n2"), {
      reason: "invalid-value",
      field: "gateway",
      mentions: ["10.9.0.1", "--subnet"],
    });
  });

  it("asks before removing the ingress network", async () => {
    api.objects.networks.push({ Id: "ing", Name: "ingress", Ingress: true });
    await runSwarm(words("network rm ingress"), api, { answer: "n" });
    assert.equal(api.received("DELETE", "/networks/").length, 0);
    await runSwarm(words("network rm ingress"), api, { answer: "y" });
    assert.equal(api.received("DELETE", "/networks/ing").length, 1);
  });
});
