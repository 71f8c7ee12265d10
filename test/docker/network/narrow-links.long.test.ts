import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture } from "./fixture.ts";

const HOSTS = [0, 1];
const NARROW = 1_280;
const ECHO_PORT = 81;
const PUBLISHED = 8_080;
const MUCH = 2 * 2 ** 20;
/** Runs before the kernel reassembles packets. */
const DROP_FRAGMENTS = `add table inet path
  add chain inet path in { type filter hook prerouting priority -500; }
  add rule inet path in ip frag-off & 0x3fff != 0 drop
  add rule inet path in exthdr frag exists drop`;

const dual = (number: number, fields: object = {}): WrittenOverlay =>
  new WrittenOverlay(number, {
    subnets: [`10.0.${number}.0/24`, `fd00:${number}::/64`],
    ...fields,
  });

for (const underlay of ["address", "ipv6"] as const)
  describe(`overlays with a node at MTU 1280, over ${underlay === "ipv6" ? "IPv6" : "IPv4"}`, () => {
    let fixture: NetworkFixture;
    const plain = dual(1);
    const secret = dual(2, { options: { encrypted: "" } });
    const ingress = dual(9, { ingress: true });
    const overlays = [plain, secret, ingress];
    const exchanges: (() => Promise<void>)[] = [];

    before(async function () {
      await needOverlays(this);
      fixture = await NetworkFixture.open(HOSTS.length, undefined, { ipv4: true, ipv6: true });
      await fixture.run(fixture.host(1).namespace, "ip", "link", "set", "eth0", "mtu", `${NARROW}`);
      const ports = [make("PortConfig", { publishedPort: PUBLISHED, targetPort: ECHO_PORT })];
      ingress.service("echo", { ports });
      for (const overlay of overlays) {
        for (const node of HOSTS)
          overlay.node(node, fixture.host(node)[underlay], {
            mtu: node === 1 ? NARROW : 1_500,
            wireguardKey: await fixture.keyOf(node),
          });
        overlay.task("server", { node: 1, address: 21, serviceId: "echo" });
        if (overlay !== ingress) overlay.task("client", { node: 0, address: 20 });
      }
      await fixture.tell(...overlays);
      const server = await fixture.start("server", ...overlays);
      const client = await fixture.start("client", plain, secret);
      await server.call("serve", { port: ECHO_PORT, echoes: true });
      const targets = [
        ...[plain, secret].flatMap((one) =>
          [one.address(21), one.ipv6(21)].map((address) => [client, address, ECHO_PORT] as const),
        ),
        ...fixture.hosts.flatMap(({ address, ipv6 }) =>
          [address, ipv6].map((one) => [fixture.outsider, one, PUBLISHED] as const),
        ),
      ];
      for (const [from, address, port] of targets) {
        const target = { protocol: "tcp", address, port } as const;
        await eventually(`${address} answers`, () =>
          from.call("exchange", { ...target, bytes: 4 }),
        );
        exchanges.push(async () =>
          assert.ok(await from.call("exchange", { ...target, bytes: MUCH }), address),
        );
      }
    });

    after(() => fixture?.close());

    it("keep the MTU that IPv6 needs", async () => {
      assert.deepEqual(await fixture.mtusOf("server"), [NARROW, NARROW, NARROW]);
      assert.deepEqual(await fixture.mtusOf("client"), [NARROW, NARROW]);
    });

    it("carry connectionless packets of any size", async () => {
      const carries = async (address: string): Promise<void> => {
        // The first packet that is too large teaches its sender the MTU.
        for (const size of [1_100, 1_232, 1_252, 9_000])
          await eventually(
            `${size} bytes reach ${address}`,
            () => fixture.pings("server", address, size),
            5_000,
          );
      };
      for (const address of [plain.address(20), secret.address(20)]) await carries(address);
    });

    it("carry large IPv6 packets in fragments", async () => {
      // No router fragments packets on this link, so the sender has to.
      await fixture.run(fixture.host(0).namespace, "ip", "link", "set", "eth0", "mtu", `${NARROW}`);
      // VXLAN does not fragment its own IPv6 packets, but WireGuard does.
      for (const overlay of underlay === "address" ? [plain, secret] : [secret])
        assert.ok(await fixture.pings("server", overlay.ipv6(20), 9_000), overlay.network.id);
    });

    it("carry bulk data between tasks and through published ports, although fragments are dropped", async () => {
      for (const { namespace } of fixture.hosts)
        await fixture.run(namespace, "nft", DROP_FRAGMENTS);
      for (const exchange of exchanges) await exchange();
    });

    it("pass the doctor's checks", async () => {
      for (const { plane } of fixture.hosts) {
        const { findings } = await plane.call("examine", { isRepair: false });
        assert.deepEqual(findings, []);
      }
    });
  });
