import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm } from "./harness.ts";

const IDS = ["a", "b", "c"].map((letter) => letter.repeat(25));
const [ONE = "", TWO = "", THREE = ""] = IDS;

function node(ID: string, Hostname: string, Status: object = { State: "ready" }) {
  const Spec = { Role: "manager", Availability: "active" };
  return { ID, Version: { Index: 1 }, Spec, Description: { Hostname }, Status };
}

const CLOSED = {
  Level: "broken",
  Cause: "the firewall drops VXLAN packets of other nodes",
  Evidence: "the policy of iptables INPUT applies to them",
  Next: "ufw allow 4789/udp",
};
const SILENT = {
  Level: "broken",
  Cause: `node ${TWO} does not answer over network red`,
  Evidence: "5 packets were lost",
  Next: `swarm network doctor ${TWO}`,
};
const MENDED = { Level: "mended", Cause: "an entry is missing", Evidence: "found nothing" };
const PEER = { Network: "red", Address: "10.0.1.2", Sent: 5, ExpectedMTU: 1_450 };

describe("swarm network doctor", () => {
  let api: FakeDockerApi;
  /** By `METHOD node`. */
  let reports: Record<string, object>;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    api.info = { Name: "machine1", Swarm: { NodeID: ONE, ControlAvailable: true } };
    api.objects.nodes.push(node(ONE, "machine1"), node(TWO, "machine2"));
    reports = {};
    api.script(({ method, path }) => {
      const [, id = ""] = /^\/skep\/v1\/nodes\/([^/]+)\/networks/.exec(path) ?? [];
      if (id === "") return undefined;
      const json = reports[`${method} ${id}`];
      return json ? { json } : { status: 503, json: { message: "it is not connected" } };
    });
  });
  afterEach(() => api.close());

  it("lists every node, with commands for the node that they belong to", async () => {
    reports[`GET ${ONE}`] = { Findings: [SILENT], Passed: ["names"], Peers: [] };
    reports[`GET ${TWO}`] = { Findings: [CLOSED], Passed: [], Peers: [] };
    api.objects.nodes.push(node(THREE, "machine3", { State: "down", Message: "connection lost" }));
    const { out, status } = await runSwarm(["network", "doctor"], api);
    assert.deepEqual(out.split("\n"), [
      "machine1",
      "  broken   node machine2 does not answer over network red: 5 packets were lost. Next: swarm network doctor machine2",
      "  ok       names",
      "machine2",
      "  broken   the firewall drops VXLAN packets of other nodes: the policy of iptables INPUT applies to them. Next: on machine2: ufw allow 4789/udp",
      "machine3",
      "  warning  node machine3 is down: connection lost. Next: swarm node inspect --pretty machine3",
      "",
    ]);
    assert.equal(status, 2);
  });

  it("shows the peer probes of a single node", async () => {
    const peers = [
      { ...PEER, NodeID: TWO, Lost: 0, Latency: 420_000, MTU: 1_450 },
      { ...PEER, NodeID: THREE, Lost: 5, Latency: 0, MTU: 0 },
      { ...PEER, NodeID: TWO, Network: "blue", Lost: 1, Latency: 1.5e6, MTU: 1_350 },
      { ...PEER, NodeID: TWO, Network: "green", Lost: 0, Latency: 1e6, MTU: 0 },
    ];
    reports[`GET ${ONE}`] = { Findings: [], Passed: ["names"], Peers: peers };
    const { out, status } = await runSwarm(["network", "doctor", "machine1"], api);
    const cells = out.split("\n").map((line) => line.split(/ {2,}/));
    assert.equal(status, 0);
    assert.deepEqual(cells.slice(0, 4), [
      ["ok", "names"],
      ["FROM", "TO", "NETWORK", "ADDRESS", "LATENCY", "LOSS", "MTU"],
      ["machine1", "machine2", "red", "10.0.1.2", "0.4 ms", "0%", "1450"],
      ["machine1", THREE, "red", "10.0.1.2", "100%", "0 of 1450"],
    ]);
    assert.equal(cells[4]?.at(-1), "1350 of 1450");
    assert.equal(cells[5]?.at(-1), "? of 1450");
  });

  it("repairs only on request, and succeeds if no fault remains", async () => {
    reports[`POST ${TWO}`] = { Findings: [MENDED], Passed: [], Peers: [] };
    const { out, status } = await runSwarm(["network", "doctor", "machine2", "--fix"], api);
    assert.equal(out, "repaired  an entry is missing: found nothing\n");
    assert.equal(status, 0);
    const json = await runSwarm(
      ["network", "doctor", "machine2", "--fix", "--format", "json"],
      api,
    );
    assert.deepEqual(JSON.parse(json.out).Nodes[0].Findings, [
      { ...MENDED, Next: "", Repaired: true },
    ]);
  });

  it("reports why a node cannot be queried, and prints JSON", async () => {
    reports[`GET ${TWO}`] = { Findings: [], Passed: ["names"], Peers: [] };
    const { out, status } = await runSwarm(["network", "doctor", "-o", "json"], api);
    assert.equal(status, 1);
    const { Nodes } = JSON.parse(out) as { Nodes: { Hostname: string; Findings: object[] }[] };
    assert.deepEqual(
      Nodes.map(({ Hostname, Findings }) => [Hostname, Findings.length]),
      [
        ["machine1", 1],
        ["machine2", 0],
      ],
    );
    assert.match(out, /node machine1 cannot be examined/);
  });

  it("asks a worker only about itself", async () => {
    api.info = { Name: "machine1", Swarm: { NodeID: ONE, ControlAvailable: false } };
    reports["GET self"] = { Findings: [CLOSED], Passed: [], Peers: [] };
    const { out } = await runSwarm(["network", "doctor"], api);
    assert.match(out, /^broken {3}the firewall drops .* Next: ufw allow 4789\/udp$/m);
  });
});

describe("a node that others do not reach", () => {
  it("is named below the table of swarm node ls", async () => {
    const api = await FakeDockerApi.open();
    const Message = "no packets of overlay networks pass between it and machine1";
    api.info = { Swarm: { NodeID: ONE, LocalNodeState: "active", ControlAvailable: true } };
    api.objects.nodes.push(node(ONE, "machine1"));
    api.objects.nodes.push(
      node(TWO, "machine2", { State: "ready", Message, UnreachableFrom: [ONE] }),
    );
    try {
      const { out, err } = await runSwarm(["node", "ls"], api);
      assert.match(out, /machine2 +Ready +Active/);
      assert.equal(err, `machine2: ${Message}. Next: swarm network doctor machine2\n`);
      assert.equal((await runSwarm(["node", "ls", "-q"], api)).err, "");
    } finally {
      await api.close();
    }
  });
});
