import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { findPauseProcess } from "../../../worker/network/pause-process.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const HOSTS = [0, 1];
const PORT = 8_080;
const EVENLY = { web0: 5, web1: 5 };

describe("the kernel data plane, on hosts that interfere with it", () => {
  let fixture: NetworkFixture;
  let client: Peer;
  const red = new WrittenOverlay(1);
  const ingress = new WrittenOverlay(0, { ingress: true });
  const vip = { protocol: "tcp", address: red.address(10), port: TASK_PORT } as const;
  const remote = { ...vip, address: red.address(21) };

  const onHost = (script: string): Promise<string> =>
    fixture.run(fixture.host(0).namespace, "sh", "-ec", script);
  const startTasks = async (): Promise<void> => {
    await fixture.start("web0", red, ingress);
    client = await fixture.start("client", red);
  };
  const checkTraffic = async (): Promise<void> => {
    assert.equal(await client.call("lookUp", "web"), vip.address);
    assert.deepEqual(await client.call("ask", { ...vip, times: 10 }), EVENLY);
    for (const { address } of fixture.hosts)
      for (const protocol of ["tcp", "udp"] as const) {
        const asked = { protocol, address, port: PORT, times: 10 };
        assert.deepEqual(await fixture.outsider.call("ask", asked), EVENLY, address);
      }
  };
  const failure = (): Promise<string> => fixture.host(0).plane.call("failure", undefined);

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length);
    const ports = [PortProtocol.TCP, PortProtocol.UDP].map((protocol) =>
      make("PortConfig", { protocol, publishedPort: PORT, targetPort: TASK_PORT }),
    );
    red.service("web", { virtualIp: vip.address }).task("client", { node: 0, address: 30 });
    ingress.service("web", { ports });
    for (const node of HOSTS)
      for (const overlay of [red, ingress])
        overlay
          .node(node, fixture.host(node).address)
          .task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
    await fixture.tell(red, ingress);
    await fixture.start("web1", red, ingress);
    await startTasks();
  });

  after(() => fixture?.close());

  // The size of the table can only be set for the whole machine.
  it("uses no host conntrack entries for traffic between tasks", async () => {
    await onHost("conntrack -F");
    assert.equal(await client.call("lookUp", "web"), vip.address);
    assert.deepEqual(await client.call("ask", { ...vip, times: 10 }), EVENLY);
    assert.equal(await onHost("conntrack -L"), "");
    await checkTraffic();
    const entries = await onHost("conntrack -L");
    assert.match(entries, /dport=8080/, "the host tracks other connections");
    assert.doesNotMatch(entries, /dport=4789/);
  });

  it("is fully configured when the iptables table has rules that only nft can read", async () => {
    const rule = "ct state vmap { established : accept, invalid : drop }";
    const chain = `chain FORWARD { type filter hook forward priority 0; ${rule}; }`;
    await onHost(`nft 'table ip filter { ${chain}; }'`);
    await assert.rejects(onHost("iptables-nft -S"), /incompatible/);
    await fixture.restart(0);
    await fixture.tell(red, ingress);
    assert.equal(await failure(), "");
    const { findings } = await fixture.host(0).plane.call("examine", { isRepair: true });
    assert.deepEqual(findings, []);
    await checkTraffic();
    assert.match(await onHost("nft list table ip filter; nft delete table ip filter"), /vmap/);
  });

  it("resolves names and carries traffic while swarmd is down, and after it restarts", async () => {
    const held = await client.call("hold", remote);
    await fixture.host(0).plane.kill();
    await checkTraffic();
    assert.equal(await client.call("say", held), "still there");
    await fixture.restart(0);
    await fixture.tell(red, ingress);
    await checkTraffic();
    assert.equal(await client.call("say", held), "still there");
  });

  it("keeps its tasks and their connections when the fabric's process is killed", async () => {
    const { plane } = fixture.host(0);
    const held = await client.call("hold", remote);
    const before = await plane.call("fabric", undefined);
    process.kill(before.pid, "SIGKILL");
    assert.equal(await client.call("say", held), "still there");
    const after = await eventually("another process answers", async () => {
      const found = await plane.call("fabric", undefined).catch(() => before);
      return found.pid !== before.pid && found;
    });
    assert.equal(after.namespace, before.namespace);
    await checkTraffic();
    red.service("new", { virtualIp: red.address(11) });
    await fixture.tell(red, ingress);
    assert.equal(await client.call("lookUp", "new"), red.address(11));
    assert.equal(await client.call("say", held), "still there");
    assert.deepEqual((await plane.call("examine", { isRepair: false })).findings, []);
  });

  for (const isWithProcess of [false, true])
    it(`reports its tasks as lost, and connects new ones, when the fabric's pause process is killed${isWithProcess ? " with the process" : ""}`, async () => {
      const { plane, settings } = fixture.host(0);
      const lost = async (): Promise<string> =>
        [...new Set(await plane.call("lostTasks", undefined))].join();
      // The doctor keeps a socket in the fabric.
      await plane.call("examine", { isRepair: false });
      const { pid } = await plane.call("fabric", undefined);
      process.kill((await findPauseProcess(settings.dir))!.pid, "SIGKILL");
      if (isWithProcess) process.kill(pid, "SIGKILL");
      await eventually("the service's task is lost", async () => (await lost()) === "web0");
      await eventually("the new fabric is complete", async () => (await failure()) === "");
      for (const id of ["web0", "client"]) await fixture.kill(id);
      await startTasks();
      await checkTraffic();
      await eventually("no task is lost", async () => (await lost()) === "");
    });
});
