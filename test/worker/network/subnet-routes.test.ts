import assert from "node:assert/strict";
import { planDevices } from "../../../worker/network/kernel/devices/device-plan.ts";
import {
  devicesIn,
  type KernelState,
} from "../../../worker/network/kernel/devices/kernel-state.ts";

const dev = "ovvx4097";
const IPV4 = { dev, dst: "10.0.1.0/24", prefsrc: "10.0.1.2" };
const IPV6 = { dev, dst: "fd00:1::/64" };
const LINK_LOCAL = { dev, dst: "fe80::/64" };

function devicesWith(subnets: KernelState["subnets"], flags = ["UP"]) {
  const addr_info = [
    { local: "10.0.1.2", prefixlen: 24, scope: "global" },
    { local: "fd00:1::2", prefixlen: 64, scope: "global" },
    { local: "fe80::1", prefixlen: 64, scope: "link" },
  ];
  return devicesIn({
    links: [{ ifname: dev, flags }],
    addresses: [{ ifname: dev, addr_info }],
    neighbours: [],
    routes: [],
    subnets,
    forwarding: [],
  });
}

describe("the routes of an overlay's subnets", () => {
  const whole = devicesWith([IPV4, IPV6, LINK_LOCAL]);

  it("need no repair while the kernel has them, or the interface is down", () => {
    assert.deepEqual(planDevices(whole, whole).ip, []);
    assert.equal(devicesWith([], []).get(dev)?.unrouted, undefined);
  });

  it("are put back if that of IPv4 was deleted", () => {
    assert.deepEqual(planDevices(whole, devicesWith([IPV6, LINK_LOCAL])).ip, [
      `route append 10.0.1.0/24 dev ${dev} proto kernel src 10.0.1.2`,
    ]);
  });

  it("are put back if that of IPv6 was deleted", () => {
    const { ip, differences } = planDevices(whole, devicesWith([IPV4, LINK_LOCAL]));
    assert.deepEqual(ip, [`route append fd00:1::/64 dev ${dev} proto kernel metric 256`]);
    assert.deepEqual(
      differences.map(({ name }) => name),
      [`route fd00:1::/64 dev ${dev}`],
    );
  });
});
