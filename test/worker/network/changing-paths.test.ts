import assert from "node:assert/strict";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { NOTHING_FOUND, type DataPlane } from "../../../worker/network/data-plane.ts";
import { NetworkDoctor } from "../../../worker/network/doctor/network-doctor.ts";
import { PROBES_MAX, type Probe } from "../../../worker/network/doctor/probe.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const MTU = 1_450;
const peerOf = (n: number) =>
  [`n${n}`, { address: `10.0.1.${n}`, underlay: `192.168.0.${n}` }] as const;
const OVERLAY = {
  networkId: "n",
  network: "red",
  address: "10.0.1.100",
  device: "eth0",
  mtu: MTU,
  overhead: 50,
  needs: ["4789/udp"],
  peers: new Map([peerOf(1)]),
};
const SILENT = "node n1 does not answer over network red";

/**
 * A round is one batch of probes to other nodes. On a narrow path, round 1 gets the first answer, 2 to 6 measure loss,
 * 7 to 9 try the full size, and the search follows.
 */
interface Network {
  /** The largest packet that passes, for the probe at this place in the batch. */
  readonly widthIn?: (round: number, at: number) => number;
  readonly overlaysIn?: (round: number) => readonly (typeof OVERLAY)[];
  readonly ignoredQueries?: number;
}

async function examine(network: Network) {
  const { widthIn = () => MTU, overlaysIn = () => [OVERLAY], ignoredQueries = 0 } = network;
  let round = 0;
  let queries = 0;
  const plane = {
    counts: { mended: 0 },
    portTroubles: { list: () => [] },
    heardAt: () => 0,
    inspect: () => Promise.resolve(NOTHING_FOUND),
    paths: () => overlaysIn(round),
    probe(probes: readonly Probe[]) {
      assert.ok(probes.length <= PROBES_MAX);
      if (probes[0]?.address === OVERLAY.address)
        return Promise.resolve([++queries > ignoredQueries ? 1 : undefined]);
      if (probes.length > 0) round++;
      return Promise.resolve(
        probes.map(({ bytes }, at) => (bytes <= widthIn(round, at) ? 1 : undefined)),
      );
    },
  } as unknown as DataPlane;
  const modules = { plane, clock: new SimClock(), random: new SeededRandom("d"), log: silentLog };
  const doctor = new NetworkDoctor({ nodeId: "n0" }, modules);
  const { findings, peers } = await doctor.examine(false, new AbortController().signal);
  return { causes: findings.map(({ cause }) => cause), peers };
}

describe("the network doctor, while it probes", () => {
  it("finds the exact MTU of narrow paths", async () => {
    const peers = new Map(Array.from({ length: 10 }, (_, at) => peerOf(at + 1)));
    const overlaysIn = () => [{ ...OVERLAY, peers }];
    for (let width = 1_300; width <= MTU; width++) {
      const report = await examine({ widthIn: () => width, overlaysIn });
      assert.deepEqual(new Set(report.peers.map(({ mtu }) => mtu)), new Set([width]));
    }
  });

  it("takes no outage for a small MTU, whenever it begins and ends", async () => {
    for (const width of [1_350, MTU])
      for (let from = 1; from <= 14; from++)
        for (let to = from; to <= 14; to++) {
          const widthIn = (round: number) => (round >= from && round <= to ? 0 : width);
          const mtu = (await examine({ widthIn })).peers[0]?.mtu;
          assert.ok(mtu === 0 || mtu === width, `rounds ${from} to ${to}: ${mtu}`);
        }
  });

  it("finds no wrong MTU if an outage begins within a round", async () => {
    for (let cut = 10; cut <= 12; cut++)
      for (let sent = 0; sent < 32; sent++) {
        const widthIn = (round: number, at: number) => (round === cut && at >= sent ? 0 : 1_350);
        const mtu = (await examine({ widthIn })).peers[0]?.mtu;
        assert.ok(mtu === 0 || mtu === 1_350, `round ${cut}, probe ${sent}: ${mtu}`);
      }
  });

  it("searches above a size that was only lost", async () => {
    const { causes } = await examine({ widthIn: (round) => (round <= 10 ? 300 : MTU) });
    assert.deepEqual(causes, []);
  });

  it("reports a node that falls silent", async () => {
    const { causes, peers } = await examine({ widthIn: (round) => (round < 7 ? MTU : 0) });
    assert.deepEqual(
      peers.map(({ sent, lost }) => lost / sent),
      [1],
    );
    assert.deepEqual(causes, [SILENT]);
  });

  it("ignores the silence of an overlay that either node has left", async () => {
    for (const after of [[], [{ ...OVERLAY, peers: new Map() }]]) {
      const { causes } = await examine({
        widthIn: (round) => (round < 4 ? MTU : 0),
        overlaysIn: (round) => (round < 4 ? [OVERLAY] : after),
      });
      assert.deepEqual(causes, []);
    }
  });

  it("gives a path three attempts to start", async () => {
    const startingIn = (first: number) =>
      examine({ widthIn: (round) => (round < first ? 0 : MTU) });
    assert.deepEqual((await startingIn(3)).causes, []);
    assert.deepEqual((await startingIn(4)).causes, [SILENT]);
  });

  it("reports the loss of any of five probes after the first answer", async () => {
    for (let lost = 2; lost <= 6; lost++) {
      const { causes } = await examine({ widthIn: (round) => (round === lost ? 0 : MTU) });
      assert.deepEqual(causes, ["packets to node n1 are lost"], `round ${lost}`);
    }
  });

  it("gives the name server three attempts", async () => {
    assert.deepEqual((await examine({ ignoredQueries: 2 })).causes, []);
    assert.deepEqual((await examine({ ignoredQueries: 3 })).causes, [
      "tasks on network red cannot resolve DNS names",
    ]);
  });
});
