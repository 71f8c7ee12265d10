import assert from "node:assert/strict";
import { ClientPolicyProxyProtocol } from "../../../proto/generated.ts";
import { hasProxyHeader, proxyHeader } from "../../../worker/network/proxy/proxy-header.ts";

const { V1, V2 } = ClientPolicyProxyProtocol;
const SIGNATURE = "0d0a0d0a000d0a515549540a";

describe("the PROXY protocol header", () => {
  const client = { address: "::ffff:192.0.2.1", port: 56_324 };
  const server = { address: "::ffff:198.51.100.7", port: 443 };
  const client6 = { address: "fe80::1%eth0", port: 1 };
  const server6 = { address: "2001:db8::2", port: 65_535 };

  it("is a line in version 1", () => {
    assert.equal(
      proxyHeader(V1, client, server).toString(),
      "PROXY TCP4 192.0.2.1 198.51.100.7 56324 443\r\n",
    );
    assert.equal(
      proxyHeader(V1, client6, server6).toString(),
      "PROXY TCP6 fe80::1 2001:db8::2 1 65535\r\n",
    );
  });

  it("is binary in version 2", () => {
    assert.equal(
      proxyHeader(V2, client, server).toString("hex"),
      `${SIGNATURE}2111000cc0000201c6336407dc0401bb`,
    );
    assert.equal(
      proxyHeader(V2, client6, server6).toString("hex"),
      `${SIGNATURE}21210024fe80${"0".repeat(27)}120010db8${"0".repeat(23)}20001ffff`,
    );
  });

  it("is recognised in both versions, without false positives", () => {
    for (const version of [V1, V2]) assert.ok(hasProxyHeader(proxyHeader(version, client, server)));
    for (const text of ["", "GET / HTTP/1.1\r\n", "PROXIES ", "PROXY"])
      assert.ok(!hasProxyHeader(Buffer.from(text)), text);
  });
});
