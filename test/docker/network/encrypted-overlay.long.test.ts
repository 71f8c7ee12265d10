import { encryptedOverlaySuite } from "./encrypted-overlay.ts";

describe("an encrypted overlay, on hosts without ESP", () => {
  describe("with IPv4 addresses", () =>
    encryptedOverlaySuite("relay", { ipv4: true, ipv6: false }));
  describe("with IPv6 addresses only", () =>
    encryptedOverlaySuite("relay", { ipv4: false, ipv6: true }));
});
