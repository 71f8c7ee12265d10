import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import type {
  ReachApi,
  AccessRequest,
  AccessInput,
  AccessOutput,
} from "../../../proto/generated.ts";
import { Rig } from "../rig.ts";

/** A leader whose nodes all send the same report. */
class FakeLeader implements ReachApi {
  readonly asked: AccessRequest[] = [];

  async *open(request: AsyncIterable<AccessInput>): AsyncIterable<AccessOutput> {
    for await (const input of request) {
      if (input.kind !== "ask") continue;
      this.asked.push(input.ask);
      const peer = { nodeId: "n1", network: "red", sent: 5, latencyUs: 400, mtu: 1_450 };
      const peers = [make("PeerProbe", { ...peer, address: "10.0.1.2", mtuExpected: 1_450 })];
      yield { kind: "networks", networks: make("NetworkReport", { passed: ["names"], peers }) };
      return;
    }
  }
}

describe("/skep/v1/nodes/ID/networks", () => {
  let rig: Rig;
  let leader: FakeLeader;
  beforeEach(async () => {
    leader = new FakeLeader();
    rig = await Rig.open({ taskAccess: () => leader });
    rig.node.activate();
  });
  afterEach(() => rig.close());

  it("is answered by the local node, with a repair on request", async () => {
    const finding = { Cause: "an entry is missing", Evidence: "found nothing" };
    const report = { Passed: ["names"], Peers: [] };
    const { nodeId } = rig.node.state;
    for (const id of ["self", nodeId])
      assert.deepEqual((await rig.get(`/skep/v1/nodes/${id}/networks`)).json(), {
        Findings: [{ Level: "broken", ...finding }],
        ...report,
      });
    assert.deepEqual((await rig.post("/skep/v1/nodes/self/networks/repair")).json(), {
      Findings: [{ Level: "mended", Repaired: true, ...finding }],
      ...report,
    });
    assert.deepEqual(leader.asked, []);
  });

  it("is forwarded to another node through the leader", async () => {
    const { id } = rig.control.putNode({ hostname: "machine2" });
    assert.deepEqual((await rig.get("/skep/v1/nodes/machine2/networks")).json(), {
      Findings: [],
      Passed: ["names"],
      Peers: [
        {
          NodeID: "n1",
          Network: "red",
          Address: "10.0.1.2",
          Sent: 5,
          Lost: 0,
          Latency: 400_000,
          MTU: 1_450,
          ExpectedMTU: 1_450,
        },
      ],
    });
    await rig.post("/skep/v1/nodes/machine2/networks/repair");
    assert.deepEqual(
      leader.asked.map((ask) => [ask.nodeId, ask.kind === "networks" && ask.networks.fix]),
      [
        [id, false],
        [id, true],
      ],
    );
    assert.equal((await rig.get("/skep/v1/nodes/machine9/networks")).status, 404);
  });

  it("is available on a worker only for the worker itself", async () => {
    rig.node.state = { ...rig.node.state, controlAvailable: false };
    assert.equal((await rig.get("/skep/v1/nodes/host1/networks")).status, 200);
    const other = await rig.get("/skep/v1/nodes/machine2/networks");
    assert.equal(other.status, 503);
    assert.match(other.message(), /not a swarm manager/);
    rig.node.failure = new SwarmError("unavailable", "the node is starting: try again");
    assert.equal((await rig.get("/skep/v1/nodes/self/networks")).status, 503);
  });
});
