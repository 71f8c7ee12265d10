import assert from "node:assert/strict";
import type { NetworkInterfaceInfo } from "node:os";
import { make } from "../../../proto/codec.ts";
import { addressesOf, addressFinder } from "../../../worker/network/port-addresses.ts";

const having = (...addresses: readonly string[]): NetworkInterfaceInfo[] =>
  addresses.map((address) => ({ address }) as NetworkInterfaceInfo);

const INTERFACES = {
  lo: having("127.0.0.1", "::1"),
  eth0: having("192.0.2.7", "2001:db8::7", "fe80::7"),
  "eth0:1": having("192.0.2.8"),
  eth01: having("10.1.2.3"),
};

describe("the addresses at which a node publishes a port", () => {
  const cases: readonly (readonly [readonly string[], readonly string[] | null])[] = [
    [[], null],
    [["127.0.0.1"], ["127.0.0.1"]],
    [["127.0.0.9"], ["127.0.0.9"]],
    [["2001:DB8:0::7"], ["2001:db8::7"]],
    [["eth0"], ["192.0.2.7", "192.0.2.8", "2001:db8::7"]],
    [["10.0.0.0/8"], ["10.1.2.3"]],
    [["::/0"], ["2001:db8::7", "::1"]],
    [
      ["lo", "::1"],
      ["127.0.0.1", "::1"],
    ],
    [["192.0.2.9", "eth7", "172.16.0.0/12", "not valid"], []],
  ];
  for (const [hostAddresses, expected] of cases)
    it(`are ${JSON.stringify(expected)} for ${JSON.stringify(hostAddresses)}`, () => {
      assert.deepEqual(addressesOf(make("PortConfig", { hostAddresses }), INTERFACES), expected);
    });

  it("are looked up once for all ports of a range", () => {
    const find = addressFinder(() => INTERFACES);
    const at = (publishedPort: number, ...hostAddresses: string[]) =>
      find(make("PortConfig", { publishedPort, hostAddresses }));
    assert.equal(at(80, "lo"), at(81, "lo"));
    assert.deepEqual(at(82, "lo", "eth01"), ["10.1.2.3", "127.0.0.1", "::1"]);
    assert.equal(at(83), null);
  });
});
