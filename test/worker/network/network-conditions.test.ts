import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { NodeConditions } from "../../../worker/conditions/node-conditions.ts";
import {
  NOTHING_FOUND,
  type DataPlane,
  type InspectionKind,
} from "../../../worker/network/data-plane.ts";
import { NetworkDoctor } from "../../../worker/network/doctor/network-doctor.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const OVERLAY = { networkId: "n", network: "red", address: "10.0.1.1", peers: new Map() };
const MISSING = { part: "rule", name: "table ip skep", expected: "a table", actual: "" };

describe("the conditions of a node's networks", () => {
  let clock: SimClock;
  let conditions: NodeConditions;
  let host: { lost: readonly string[]; repaired: number; examinations: number; hangs: boolean };
  let isUndone: boolean;
  let stop: () => Promise<unknown>;
  const reasons = () => conditions.list.map(({ reason }) => reason);

  beforeEach(() => {
    clock = new SimClock();
    conditions = new NodeConditions({ clock, log: silentLog });
    host = { lost: [], repaired: 0, examinations: 0, hangs: false };
    isUndone = false;
    const plane = {
      counts: host,
      portTroubles: { list: () => [] },
      paths: () => [OVERLAY],
      probe: (probes: readonly unknown[]) => Promise.resolve(probes.map(() => 1)),
      inspect(kind: InspectionKind) {
        host.examinations++;
        if (host.hangs) return Promise.reject(new SwarmError("deadline", "nft hangs"));
        const facts = { lostEngineTables: host.lost, conntrack: null };
        const left = isUndone && kind === "look" ? [MISSING] : [];
        return Promise.resolve({ ...NOTHING_FOUND, left, hosts: [{ place: "the host", facts }] });
      },
    } as unknown as DataPlane;
    const doctor = new NetworkDoctor(
      { nodeId: "n0" },
      {
        plane,
        clock,
        random: new SeededRandom("doctor"),
        log: silentLog,
        onFaults: (faults) => conditions.observe("network", faults),
      },
    );
    const abort = new AbortController();
    const run = doctor.run(abort.signal).catch(() => {});
    stop = () => (abort.abort(), run);
  });
  afterEach(() => stop());

  it("cost one check a minute while healthy", async () => {
    await clock.advance(600_000);
    assert.deepEqual([host.examinations, reasons()], [10, []]);
  });

  it("are raised within 20 s of a flush that swarmd noticed, and cleared within 10 s of the repair", async () => {
    Object.assign(host, { lost: ["nat", "filter"], repaired: 3 });
    await clock.advance(20_000);
    assert.deepEqual(reasons(), ["firewall-rules-lost"]);
    host.lost = [];
    await clock.advance(10_000);
    assert.deepEqual(reasons(), []);
  });

  it("last while another program undoes every repair", async () => {
    isUndone = true;
    for (let round = 1; round <= 13; round++) {
      host.repaired++;
      await clock.advance(10_000);
      if (round >= 4) assert.deepEqual(reasons(), ["network-misconfigured"], `round ${round}`);
    }
    isUndone = false;
    await clock.advance(10_000);
    assert.deepEqual(reasons(), []);
  });

  it("ignore a problem that only one check finds", async () => {
    conditions.onNews(() => assert.fail("a condition was raised"));
    host.lost = ["nat"];
    await clock.advance(60_000);
    host.lost = [];
    await clock.advance(60_000);
    assert.deepEqual([host.examinations, reasons()], [3, []]);
  });

  it("are unknown while the node cannot be checked", async () => {
    host.hangs = true;
    await clock.advance(120_000);
    assert.deepEqual(reasons(), ["network-unknown"]);
    host.hangs = false;
    await clock.advance(10_000);
    assert.deepEqual(reasons(), []);
  });
});
