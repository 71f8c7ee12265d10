import assert from "node:assert/strict";
import { readFile, stat, writeFile, mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { systemRandom } from "../../../lib/random.ts";
import { OverlayEncryption } from "../../../proto/generated.ts";
import { localOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { openKey, publicKeyOf } from "../../../worker/network/kernel/tunnel/key-file.ts";
import {
  planPeers,
  readTunnel,
  wantedPeers,
  withoutRoaming,
} from "../../../worker/network/kernel/tunnel/tunnel-plan.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

const keyOf = (node: number): string => Buffer.from(`${node}`.padEnd(32)).toString("base64");

function overlay(
  number: number,
  nodes: number,
  encryption: OverlayEncryption = OverlayEncryption.REQUIRED,
): WrittenOverlay {
  const written = new WrittenOverlay(number, { encryption });
  for (let node = 0; node < nodes; node++) {
    const host = `${(node + 1) >> 8}.${(node + 1) % 256}`;
    written.node(node, `192.168.${host}`, {
      wireguardKey: keyOf(node),
      address: `10.${number}.${host}/16`,
    });
  }
  return written;
}

const peersOf = (...all: WrittenOverlay[]) =>
  wantedPeers(all.map((one) => localOverlay(one, "n0")!));

describe("the peers of the tunnel", () => {
  it("may send only from their addresses on the shared overlays that use it", () => {
    const peers = peersOf(overlay(2, 2), overlay(1, 2), overlay(3, 3, OverlayEncryption.OFF));
    assert.deepEqual(
      [...peers],
      [[keyOf(1), { endpoint: "192.168.0.2:4790", allowed: "10.1.0.2/32,10.2.0.2/32" }]],
    );
  });

  it("change by one when a node joins or leaves 1,000 others", () => {
    const [before, after] = [peersOf(overlay(1, 1_001)), peersOf(overlay(1, 1_002))];
    const added = planPeers(after, before);
    assert.deepEqual(
      [added.removed, added.config.match(/PublicKey=.*/g)],
      [[], [`PublicKey=${keyOf(1_001)}`]],
    );
    const { removed, config } = planPeers(before, after);
    assert.deepEqual([removed, config], [[keyOf(1_001)], ""]);
  });

  it("leave out a node that reports anything but a key, and send nothing to it", () => {
    for (const wireguardKey of [
      "",
      "6f1c2a9e-3b7d-4e55-9a10-0c8d7e6f5a4b",
      `${keyOf(1)}\nAllowedIPs=0.0.0.0/0`,
    ]) {
      const written = overlay(1, 1).node(1, "192.168.0.2", { wireguardKey });
      assert.deepEqual([peersOf(written).size, localOverlay(written, "n0")?.peers.size], [0, 0]);
    }
  });

  it("keep an endpoint that WireGuard has learned, until the node's address changes", () => {
    const given = peersOf(overlay(1, 2));
    const shown = readTunnel(
      `private\tpublic\t4790\toff\n${keyOf(1)}\t(none)\t192.0.2.9:1234\t10.1.0.2/32\t17\t1\t1\t25\n`,
    );
    assert.deepEqual(
      [shown.publicKey, shown.port, [...shown.connected]],
      ["public", 4_790, [keyOf(1)]],
    );
    const actual = withoutRoaming(shown.peers, given);
    assert.equal(planPeers(given, actual).config, "");
    const moved = overlay(1, 1).node(1, "192.168.9.9", {
      wireguardKey: keyOf(1),
      address: "10.1.0.2/16",
    });
    assert.match(planPeers(peersOf(moved), actual).config, /Endpoint=192\.168\.9\.9:4790/);
  });
});

describe("a node's WireGuard key", () => {
  it("has the public key of RFC 7748 §6.1", () => {
    const base64 = (hex: string): string => Buffer.from(hex, "hex").toString("base64");
    const privateKey = base64("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a");
    assert.equal(
      publicKeyOf({ privateKey, switched: [] }),
      base64("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a"),
    );
  });

  it("is stored for its owner alone, kept, and replaced if damaged", async () => {
    await using dir = await mkdtempDisposable(join(tmpdir(), "skep-key-"));
    const path = join(dir.path, "wireguard/key.json");
    const open = () => openKey(path, { random: systemRandom, log: silentLog });
    const first = await open();
    assert.equal((await stat(path)).mode & 0o777, 0o600);
    assert.deepEqual(await open(), first);
    await writeFile(path, (await readFile(path)).subarray(0, 40));
    const second = await open();
    assert.notEqual(second.privateKey, first.privateKey);
    assert.deepEqual(await open(), second);
  });

  it("returns no peer with a key to plain text if it is damaged while the swarm is switching", async () => {
    await using dir = await mkdtempDisposable(join(tmpdir(), "skep-key-"));
    const path = join(dir.path, "key.json");
    const map = overlay(1, 2, OverlayEncryption.SWITCHING).node(2, "192.168.0.3");
    const transports = async (): Promise<string> => {
      const { switched } = await openKey(path, { random: systemRandom, log: silentLog });
      const { peers } = localOverlay(map, "n0", switched)!;
      return [...peers.values()].map(({ transport }) => transport).join();
    };
    assert.equal(await transports(), "plain,plain");
    for (const damaged of ["", "null", '{"privateKey":"x","switched":[]}']) {
      await writeFile(path, damaged);
      assert.equal(await transports(), "tunnel,plain");
      assert.equal(await transports(), "tunnel,plain", "after the next restart");
    }
  });
});
