import assert from "node:assert/strict";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { FindingLevel } from "../../../proto/generated.ts";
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
 * 7 to 13 try the full size, and the search follows.
 */
interface Network {
  /** The largest packet that passes, for the probe at this place in the batch. */
  readonly widthIn?: (round: number, at: number, probes: readonly Probe[]) => number;
  readonly overlaysIn?: (round: number) => readonly (typeof OVERLAY)[];
  readonly ignoredQueries?: number;
  /** An own address on which the name server never answers. */
  readonly mute?: string;
}

function withPeers(count: number) {
  const peers = new Map(Array.from({ length: count }, (_, at) => peerOf(at + 1)));
  return () => [{ ...OVERLAY, peers }];
}

/** The bytes that still fit into a short queue. */
function roomAfter(probes: readonly Probe[], queueBytes = 5_000) {
  let room = queueBytes;
  for (const { bytes } of probes) if (bytes <= room) room -= bytes;
  return room;
}

async function examine(network: Network) {
  const { widthIn = () => MTU, overlaysIn = () => [OVERLAY], ignoredQueries = 0 } = network;
  let round = 0;
  let queries = 0;
  const plane = {
    counts: { repaired: 0 },
    portTroubles: { list: () => [] },
    heardAt: () => 0,
    inspect: () => Promise.resolve(NOTHING_FOUND),
    paths: () => overlaysIn(round),
    probe(probes: readonly Probe[]) {
      assert.ok(probes.length <= PROBES_MAX);
      if (probes[0]?.address.endsWith(".100"))
        return Promise.resolve(
          probes.map(({ address }) =>
            ++queries > ignoredQueries && address !== network.mute ? 1 : undefined,
          ),
        );
      if (probes.length > 0) round++;
      return Promise.resolve(
        probes.map(({ bytes }, at) => (bytes <= widthIn(round, at, probes) ? 1 : undefined)),
      );
    },
  } as unknown as DataPlane;
  const modules = { plane, clock: new SimClock(), random: new SeededRandom("d"), log: silentLog };
  const doctor = new NetworkDoctor({ nodeId: "n0" }, modules);
  const { findings, peers, passed } = await doctor.examine(false, new AbortController().signal);
  return { causes: findings.map(({ cause }) => cause), findings, peers, passed, rounds: round };
}

describe("the network doctor, while it probes", () => {
  it("finds the exact MTU of narrow paths", async () => {
    const overlaysIn = withPeers(60);
    for (let width = 1_300; width <= MTU; width++) {
      const report = await examine({ widthIn: () => width, overlaysIn });
      assert.deepEqual(new Set(report.peers.map(({ mtu }) => mtu)), new Set([width]));
    }
  });

  it("measures each path separately", async () => {
    const widths = [0, 1_200, MTU, 1_350];
    const { peers } = await examine({
      overlaysIn: withPeers(widths.length),
      widthIn: (_, at, probes) => widths[Number(probes[at]!.address.at(-1)) - 1]!,
    });
    assert.deepEqual(
      peers.map(({ mtu }) => mtu),
      widths,
    );
    assert.deepEqual(
      peers.map(({ lost }) => lost),
      [3, 0, 0, 0],
    );
  });

  it("needs an answer to only one of two equal probes", async () => {
    for (const lost of [1, 2]) {
      const { peers } = await examine({ widthIn: (_, at) => (at === lost ? 0 : 1_350) });
      assert.equal(peers[0]?.mtu, 1_350);
    }
  });

  it("draws no conclusion from rounds whose first probes are lost", async () => {
    const { peers } = await examine({
      widthIn: (round, at) => (round >= 14 && round <= 29 && at < 3 ? 0 : 1_350),
    });
    assert.equal(peers[0]?.mtu, 1_350);
  });

  it("measures the paths in turn if their probes do not fit into a queue", async () => {
    const { peers } = await examine({
      overlaysIn: withPeers(50),
      widthIn: (_, at) => (at < 100 ? 1_350 : 0),
    });
    assert.deepEqual(new Set(peers.map(({ mtu }) => mtu)), new Set([1_350]));
  });

  it("finds no fault with full-size paths behind a short queue", async () => {
    const { causes } = await examine({
      overlaysIn: withPeers(50),
      widthIn: (_, at) => (at < 4 ? MTU : 100),
    });
    assert.deepEqual(causes, []);
  });

  it("does not blame a healthy node when probes to narrow ones fill the queue", async () => {
    const overlays = Array.from({ length: 16 }, (_, at) => ({
      ...withPeers(3)()[0]!,
      networkId: `net${at}`,
    }));
    // The smallest of these queues just holds one small probe for each path.
    for (let bytes = 3_800; bytes < 16_000; bytes += 300)
      for (const healthy of [1, 2, 3]) {
        const widthIn = (_: number, at: number, probes: readonly Probe[]) => {
          const width = probes[at]!.address === `10.0.1.${healthy}` ? MTU : 1_350;
          return Math.min(roomAfter(probes.slice(0, at), bytes), width);
        };
        const { causes } = await examine({ overlaysIn: () => overlays, widthIn });
        const blamed = new Set(causes.map((cause) => Number(/node n(\d)/.exec(cause)?.[1])));
        assert.deepEqual(blamed, new Set([1, 2, 3].filter((node) => node !== healthy)));
      }
  });

  it("does not take the room in a queue for the MTU", async () => {
    const widthIn = (_: number, at: number, probes: readonly Probe[]) =>
      Math.min(roomAfter(probes.slice(0, at)), 1_350);
    const { peers } = await examine({ overlaysIn: withPeers(3), widthIn });
    assert.deepEqual(new Set(peers.map(({ mtu }) => mtu).filter(Boolean)), new Set([1_350]));
  });

  it("takes no outage for a small MTU, whenever it begins and ends", async () => {
    for (const width of [1_350, MTU])
      for (let from = 1; from <= 26; from++)
        for (let to = from; to <= 26; to++) {
          const widthIn = (round: number) => (round >= from && round <= to ? 0 : width);
          const mtu = (await examine({ widthIn })).peers[0]?.mtu;
          // Three silent rounds may end the measurement.
          const expected = to - from >= 2 ? [0, width] : [width];
          assert.ok(expected.includes(mtu!), `rounds ${from} to ${to}: ${mtu}`);
        }
  });

  it("finds the exact MTU if an outage begins or ends within a round", async () => {
    const PER_ROUND = 4;
    for (const width of [1_350, 1_351])
      for (let from = 14 * PER_ROUND; from < 28 * PER_ROUND; from++)
        for (let length = 1; length < 3 * PER_ROUND; length++) {
          const widthIn = (round: number, at: number) => {
            const since = round * PER_ROUND + at - from;
            return since >= 0 && since < length ? 0 : width;
          };
          const { peers } = await examine({ widthIn });
          assert.equal(peers[0]?.mtu, width, `${length} probes from ${from}`);
        }
  });

  it("does not call a path silent whose MTU it cannot measure", async () => {
    const { findings, peers, passed, rounds } = await examine({
      widthIn: (_, at) => (at === 0 ? 1_350 : 0),
    });
    assert.deepEqual(
      findings.map(({ level, evidence }) => [level, evidence]),
      [[FindingLevel.BROKEN, "over network red too few probes were answered to measure the MTU"]],
    );
    assert.deepEqual(
      peers.map(({ sent, lost, mtu }) => ({ sent, lost, mtu })),
      [{ sent: 5, lost: 0, mtu: 0 }],
    );
    assert.equal(findings[0]?.next, "ping -i 0.2 -c 50 -s 1472 192.168.0.1");
    assert.doesNotMatch(passed.join(), /paths/);
    assert.ok(rounds <= 44);
  });

  it("says nothing about an overlay that the node has joined meanwhile", async () => {
    for (const joined of [{ networkId: "m" }, { address: "10.0.2.100" }]) {
      const overlaysIn = (round: number) => [round < 4 ? OVERLAY : { ...OVERLAY, ...joined }];
      assert.ok(!(await examine({ overlaysIn })).passed.includes("names"));
    }
    assert.ok((await examine({})).passed.includes("names"));
  });

  it("asks the name server on every overlay", async () => {
    const overlays = Array.from({ length: 300 }, (_, at) => ({
      ...OVERLAY,
      networkId: `n${at}`,
      network: `net${at}`,
      address: `10.${Math.floor(at / 100)}.${at % 100}.100`,
    }));
    const { causes } = await examine({ overlaysIn: () => overlays, mute: "10.2.99.100" });
    assert.deepEqual(causes, ["tasks on network net299 cannot resolve DNS names"]);
  });

  it("searches above a size that was only lost", async () => {
    const { causes, peers } = await examine({ widthIn: (round) => (round <= 14 ? 300 : MTU) });
    assert.equal(peers[0]?.mtu, MTU);
    assert.deepEqual(causes, ["packets to node n1 are lost"]);
  });

  it("reports the loss of a large probe only if it was sent alone", async () => {
    const lostUntil = (last: number) =>
      examine({ widthIn: (round) => (round <= last ? 300 : MTU) });
    assert.deepEqual((await lostUntil(7)).causes, []);
    assert.equal((await lostUntil(8)).findings[0]?.evidence, "1 of 7 over network red");
  });

  it("takes no longer for fifty narrow nodes than for four", async () => {
    const few = await examine({ overlaysIn: withPeers(4), widthIn: () => 1_350 });
    const many = await examine({ overlaysIn: withPeers(50), widthIn: () => 1_350 });
    assert.equal(many.rounds, few.rounds);
  });

  it("reports a node that falls silent", async () => {
    const { causes, peers, rounds } = await examine({ widthIn: (round) => (round < 7 ? MTU : 0) });
    assert.equal(rounds, 19);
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
