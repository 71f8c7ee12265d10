import assert from "node:assert/strict";
import { make } from "../../../../proto/codec.ts";
import type { EncryptionKey } from "../../../../proto/generated.ts";
import {
  espAdditions,
  espRemovals,
  readEsp,
  wantedEsp,
  type EspPeer,
} from "../../../../worker/network/kernel/encryption/esp-plan.ts";

const NOTHING = { associations: new Map(), policies: new Map() };
const key = (fill: number): EncryptionKey =>
  make("EncryptionKey", { key: Buffer.alloc(32, fill), lamportTime: fill });
const here: EspPeer = {
  own: "10.77.0.11",
  address: "10.77.0.12",
  pair: { own: "boot1", peer: "boot2" },
  port: 4790,
};
const there: EspPeer = {
  own: here.address,
  address: here.own,
  pair: { own: "boot2", peer: "boot1" },
  port: 4790,
};
const SELECTOR = "src 10.77.0.11/32 dst 10.77.0.12/32 proto udp dport 4790 dir out";

describe("ESP between two nodes", () => {
  it("is set up with the expected commands", () => {
    // The SPIs and keys are HKDF-SHA-256 (RFC 5869), computed with another implementation.
    const settings = "reqid 21328 mode transport replay-window 128 flag esn aead rfc4106(gcm(aes))";
    assert.deepEqual(espAdditions(wantedEsp(here, [key(1)]), NOTHING), [
      "xfrm state add src 10.77.0.12 dst 10.77.0.11 proto esp spi 0x13753de1 " +
        `${settings} 0x8fd350c46972016b14afa076e6b7df61e481bb42 128`,
      "xfrm state add src 10.77.0.11 dst 10.77.0.12 proto esp spi 0x2ccd0d5b " +
        `${settings} 0x41dba0731d82eeb0371bb71006dd9c9739b47247 128`,
      `xfrm policy update ${SELECTOR} tmpl src 10.77.0.11 dst 10.77.0.12 proto esp ` +
        "spi 0x2ccd0d5b reqid 21328 mode transport",
    ]);
  });

  it("uses the same keys on both nodes, one per direction", () => {
    const keys = [key(1), key(2), key(3)];
    const [one, other] = [wantedEsp(here, keys), wantedEsp(there, keys)];
    const shared = [...one.associations].filter(([id]) => other.associations.has(id));
    assert.equal(shared.length, 2, "what each sends with, the other accepts");
    for (const [id, settings] of shared) assert.equal(other.associations.get(id), settings);
    assert.equal(new Set([...one.associations.values(), ...other.associations.values()]).size, 6);
  });

  it("accepts a new key before it is used, and the old one afterwards", () => {
    const rings = [[1], [1, 2], [1, 2, 3], [2, 3, 4], [3, 4, 5]].map((ring) => ring.map(key));
    for (const [at, ring] of rings.slice(1).entries()) {
      const [before, after] = [rings[at]!, ring];
      for (const [sender, receiver] of [
        [before, after],
        [after, before],
      ] as const) {
        const [rule = ""] = wantedEsp(here, sender).policies.values();
        const spi = / spi (\S+)/.exec(rule)?.[1];
        const accepted = [...wantedEsp(there, receiver).associations.keys()];
        assert.ok(accepted.includes(`src ${here.own} dst ${here.address} proto esp spi ${spi}`));
      }
    }
  });

  it("blocks traffic while there is no key, and never sends plain text", () => {
    assert.deepEqual(espAdditions(wantedEsp(here, []), NOTHING), [
      `xfrm policy update ${SELECTOR} action block`,
    ]);
  });

  it("changes only what differs, new keys first and old ones last", () => {
    const [before, after] = [wantedEsp(here, [key(1), key(2)]), wantedEsp(here, [key(2), key(3)])];
    const added = espAdditions(after, before).map((line) => line.replace(/ (reqid|tmpl) .*/, ""));
    const removed = espRemovals(after, before);
    assert.equal(added.at(-1), `xfrm policy update ${SELECTOR}`);
    assert.equal(added.filter((line) => line.startsWith("xfrm state add ")).length, 2);
    assert.equal(removed.length, 2);
    for (const line of removed)
      assert.match(line, /^xfrm state delete src \S+ dst \S+ proto esp spi \S+$/);
    assert.deepEqual([...espAdditions(after, after), ...espRemovals(after, after)], []);
  });

  it("is parsed from the kernel tool's output, ignoring unrelated entries", () => {
    const [[id = ""] = []] = wantedEsp(here, [key(1)]).associations;
    const [rule] = wantedEsp(here, [key(1)]).policies.values();
    const [, from, to, spi] = /^src (\S+) dst (\S+) proto esp spi (\S+)/.exec(id) ?? [];
    const states =
      `src ${from} dst ${to}\n\tproto esp spi ${spi} reqid 21328 mode transport\n\treplay-window 0 flag esn\n` +
      "src 10.1.1.1 dst 10.1.1.2\n\tproto esp spi 0x00000999 reqid 7 mode tunnel\n\treplay-window 0 \n";
    const [, ownSpi] = / spi (\S+)/.exec(rule ?? "") ?? [];
    const policies =
      "src 10.77.0.11/32 dst 10.77.0.12/32 proto udp dport 4790 \n\tdir out priority 0 ptype main \n" +
      `\ttmpl src 10.77.0.11 dst 10.77.0.12\n\t\tproto esp spi ${ownSpi} reqid 21328 mode transport\n` +
      "src 10.77.0.11/32 dst 10.77.0.13/32 proto udp dport 4790 \n\tdir out action block priority 0 ptype main \n" +
      "src 10.1.0.0/16 dst 10.2.0.0/16 \n\tdir out priority 0 ptype main \n" +
      "\ttmpl src 10.1.1.1 dst 10.1.1.2\n\t\tproto esp reqid 7 mode tunnel\n";
    const read = readEsp(states, policies);
    assert.deepEqual([...read.associations.keys()], [id]);
    assert.deepEqual(
      [...read.policies],
      [
        [SELECTOR, rule],
        [SELECTOR.replace("0.12", "0.13"), "action block"],
      ],
    );
  });
});
