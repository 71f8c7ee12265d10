import assert from "node:assert/strict";
import type { OverlayPaths } from "../../../worker/network/data-plane.ts";
import {
  PathWatch,
  PEERS_PER_ROUND,
  ROUNDS,
  type Path,
  type PathAnswer,
} from "../../../worker/network/doctor/path-watch.ts";

const idOf = (node: number): string => `n${String(node).padStart(4, "0")}`;

/** Overlays of node 0 with `count` nodes in all. */
function overlays(count: number, self = 0, ...networks: readonly string[]): OverlayPaths[] {
  const nodes = Array.from({ length: count }, (_, node) => node).filter((node) => node !== self);
  const peers = new Map(
    nodes.map((node) => [idOf(node), { address: `10.0.0.${node}`, underlay: `192.168.0.${node}` }]),
  );
  const common = {
    address: "10.0.0.0",
    mtu: 1_450,
    overhead: 50,
    device: "eth0",
    needs: [],
    peers,
  };
  return (networks.length > 0 ? networks : ["red"]).map((network) => {
    return { networkId: network, network, ...common };
  });
}

const SILENT: PathAnswer = { isAnswered: false, isWide: false, isHeard: false };
const NARROW: PathAnswer = { isAnswered: true, isWide: false, isHeard: true };
const WELL: PathAnswer = { isAnswered: true, isWide: true, isHeard: true };

describe("the choice of the nodes that a node probes", () => {
  it("includes all nodes in a small cluster, over each overlay in turn", () => {
    const watch = new PathWatch(idOf(0));
    const all = overlays(4, 0, "red", "blue");
    const chosen = [0, 1].map((round) => watch.choose(all, round));
    assert.deepEqual(
      chosen.map((paths) => paths.map(({ nodeId, network }) => `${nodeId} ${network}`)),
      ["red", "blue"].map((name) => [1, 2, 3].map((node) => `${idOf(node)} ${name}`)),
    );
  });

  for (const count of [10, 57, 1_000])
    it(`costs each of ${count} nodes the same, and eventually covers every pair in both directions`, () => {
      const watches = [0, 1, 5].map((node) => ({ node, watch: new PathWatch(idOf(node)) }));
      const met = new Map(watches.map(({ node }) => [node, new Set<string>()]));
      const rounds = Math.ceil(count / PEERS_PER_ROUND) + 1;
      for (let round = 77; round < 77 + rounds; round++) {
        const chosen = watches.map(({ node, watch }) =>
          watch.choose(overlays(count, node), round).map(({ nodeId }) => nodeId),
        );
        for (const [at, ids] of chosen.entries()) {
          const { node } = watches[at]!;
          assert.ok(ids.length > 0 && ids.length <= PEERS_PER_ROUND);
          assert.ok(!ids.includes(idOf(node)));
          for (const id of ids) met.get(node)?.add(id);
          for (const [other, theirs] of chosen.entries())
            assert.equal(
              ids.includes(idOf(watches[other]!.node)),
              theirs.includes(idOf(node)),
              "two nodes choose each other in the same round",
            );
        }
      }
      for (const ids of met.values()) assert.equal(ids.size, count - 1);
    });

  it("includes unresponsive nodes until they leave the overlay", () => {
    const watch = new PathWatch(idOf(0));
    const all = overlays(100);
    const [first] = watch.choose(all, 0);
    assert.ok(first);
    watch.note(first, SILENT);
    const isChosen = (from: readonly OverlayPaths[], round: number): boolean =>
      watch.choose(from, round).some(({ nodeId }) => nodeId === first.nodeId);
    assert.ok([3, 4, 5].every((round) => isChosen(all, round)));
    const gone = overlays(100).map((overlay) => {
      return {
        ...overlay,
        peers: new Map([...overlay.peers].filter(([id]) => id !== first.nodeId)),
      };
    });
    assert.ok(!isChosen(gone, 6));
    assert.ok(!isChosen(all, 7), "it is a stranger when it comes back");
  });
});

describe("the status of a path", () => {
  let watch: PathWatch;
  let path: Path;
  beforeEach(() => {
    watch = new PathWatch(idOf(0));
    path = watch.choose(overlays(2), 0)[0] ?? assert.fail();
  });
  const note = (answer: PathAnswer, times = ROUNDS): readonly boolean[] =>
    Array.from({ length: times }, () => watch.note(path, answer));

  it("changes once, after several rounds agree", () => {
    assert.deepEqual(note(SILENT, ROUNDS - 1), [false, false]);
    assert.deepEqual(watch.silentPeers(), []);
    assert.deepEqual(note(WELL, 1), [false]);
    assert.deepEqual(note(SILENT, ROUNDS + 2), [false, false, true, false, false]);
    assert.deepEqual(watch.silentPeers(), [{ nodeId: idOf(1), heard: false }]);
    assert.deepEqual(note(WELL, ROUNDS), [false, false, true]);
    assert.deepEqual(watch.silentPeers(), []);
  });

  it("is not reported once the node has answered, although connections still avoid it", () => {
    note(SILENT);
    note(WELL, 1);
    assert.deepEqual([watch.silentPeers(), watch.in("silent")], [[], [path]]);
  });

  it("distinguishes a small MTU from an unresponsive path", () => {
    note(NARROW);
    assert.deepEqual([watch.in("narrow").length, watch.silentPeers().length], [1, 0]);
    note(SILENT);
    assert.deepEqual([watch.in("narrow").length, watch.silentPeers().length], [0, 1]);
  });

  it("remembers probes received from the other node, because not every round receives one", () => {
    note(SILENT);
    note({ ...SILENT, isHeard: true }, 1);
    note(SILENT, 1);
    assert.deepEqual(watch.silentPeers(), [{ nodeId: idOf(1), heard: true }]);
  });
});

describe("a narrow path that loses packets", () => {
  it("counts as narrow", () => {
    const watch = new PathWatch(idOf(0));
    const path = watch.choose(overlays(2), 0)[0]!;
    for (const answer of [NARROW, SILENT, NARROW]) watch.note(path, answer);
    assert.deepEqual(watch.in("narrow"), [path]);
  });

  it("counts as silent only after several rounds without any answer", () => {
    const watch = new PathWatch(idOf(0));
    const path = watch.choose(overlays(2), 0)[0]!;
    for (const answer of [NARROW, NARROW, SILENT, SILENT]) watch.note(path, answer);
    assert.deepEqual(watch.silentPeers(), []);
    watch.note(path, SILENT);
    assert.equal(watch.silentPeers().length, 1);
  });
});

describe("a long silence of a path", () => {
  it("ends with one answer, although the path still counts as silent", () => {
    const watch = new PathWatch(idOf(0));
    const path = watch.choose(overlays(2), 0)[0]!;
    const results = [SILENT, SILENT, SILENT, SILENT, WELL, SILENT, SILENT, SILENT].map((answer) => {
      watch.note(path, answer);
      return watch.isLongSilent(path);
    });
    assert.deepEqual(results, [false, false, true, true, false, false, false, true]);
  });
});
