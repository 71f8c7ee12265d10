import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Host, type Peer } from "./fixture.ts";

const PORT = 8_080;
const [OPEN, CLOSED] = ["web,web", "ECONNREFUSED,ECONNREFUSED"];

describe("a port that is published on certain addresses, in the kernel", () => {
  let fixture: NetworkFixture;
  let host: Host;
  const ingress = new WrittenOverlay(0, { ingress: true });

  const onHost = (script: string): Promise<string> =>
    fixture.run(host.namespace, "sh", "-ec", script);
  const publish = (...hostAddresses: string[]): Promise<void> => {
    const port = { publishedPort: PORT, targetPort: TASK_PORT, hostAddresses };
    const ports = [PortProtocol.TCP, PortProtocol.UDP].map((protocol) =>
      make("PortConfig", { ...port, protocol }),
    );
    return fixture.tell(ingress.service("web", { ports }));
  };
  /** The answers by TCP and by UDP. */
  const ask = async (from: Peer, address: string): Promise<string> => {
    const asked = (["tcp", "udp"] as const).map((protocol) =>
      from.call("ask", { protocol, address, port: PORT, times: 1 }),
    );
    return (await Promise.all(asked)).flatMap(Object.keys).join();
  };

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(2, undefined, { ipv4: true, ipv6: true });
    host = fixture.host(0);
    // Every closed UDP port is to be reported.
    await onHost("sysctl -qw net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0");
    for (const [node, { address }] of fixture.hosts.entries()) ingress.node(node, address);
    ingress.task("web", { node: 1, address: 20, serviceId: "web" });
    await publish();
    await fixture.start("web", ingress);
  });

  after(() => fixture?.close());

  it("answers only the host itself at 127.0.0.1", async () => {
    assert.equal(await ask(fixture.outsider, host.address), OPEN);
    await publish("127.0.0.1");
    assert.equal(await ask(host.peer, "127.0.0.1"), OPEN);
    for (const address of ["127.0.0.2", "::1", host.address])
      assert.equal(await ask(host.peer, address), CLOSED, address);
    for (const address of [host.address, host.ipv6])
      assert.equal(await ask(fixture.outsider, address), CLOSED, address);
  });

  it("answers at an interface's IPv4 and IPv6 addresses", async () => {
    await publish("eth0");
    for (const from of [fixture.outsider, host.peer])
      for (const address of [host.address, host.ipv6])
        assert.equal(await ask(from, address), OPEN, address);
    for (const address of ["127.0.0.1", "::1"])
      assert.equal(await ask(host.peer, address), CLOSED, address);
  });

  it("follows an address that is added to the interface and moved to another, without counting repairs", async () => {
    const address = fixture.lan.address(100);
    const repaired = await host.plane.call("repaired", undefined);
    const becomes = (answers: string): Promise<boolean> =>
      eventually(
        `the answers are ${answers}`,
        async () => (await ask(fixture.outsider, address)) === answers,
      );
    await onHost(`ip address add ${address}/32 dev eth0`);
    await becomes(OPEN);
    await onHost(`ip address add ${address}/32 dev lo; ip address del ${address}/32 dev eth0`);
    await becomes(CLOSED);
    assert.equal(await ask(fixture.outsider, host.address), OPEN);
    assert.equal(await host.plane.call("repaired", undefined), repaired);
  });

  it("answers everywhere again when the restriction is lifted", async () => {
    await publish();
    for (const address of ["127.0.0.1", host.address, fixture.lan.address(100)])
      assert.equal(await ask(host.peer, address), OPEN, address);
    const asked = { protocol: "tcp", address: "::1", port: PORT, times: 1 } as const;
    assert.deepEqual(await host.peer.call("ask", asked), { web: 1 });
  });
});
