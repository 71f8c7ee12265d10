import assert from "node:assert/strict";
import { parseFirewall } from "../../contract/host-firewall.ts";
import { make } from "../../proto/codec.ts";
import { aKeyedNode } from "../fakes/overlays.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";

const UFW = `-P INPUT DROP
-A INPUT -j ufw-before-input
-A ufw-before-input -p tcp -m multiport --dports 4000,9010,9011 -j ACCEPT
-A ufw-before-input -s 192.0.2.0/24 -p udp -m multiport --dports 4789,4790 -j ACCEPT
`;

describe("commands on nodes with a firewall", () => {
  let rig: ComposeRig;
  before(async () => {
    rig = await openComposeRig();
    const { store, node } = rig.cluster;
    const { networking } = aKeyedNode("any", { firewall: parseFirewall(UFW) }).description!;
    await store.update((tx) => {
      for (const one of tx.view.node.all())
        tx.update("node", { ...one, description: { ...one.description!, networking } });
    });
    node.askManagers = async () => {
      const setting = [...store.view.cluster.all()][0]?.accessPort;
      const accessPort = setting
        ? make("AccessPortReport", { settingId: setting.id, addr: `10.0.0.7:${setting.port}` })
        : null;
      const report = make("ReportResponse", { accessPort });
      const told = { report, clockAheadMs: 0, clockErrorMs: 0 };
      const peer = { addr: "", raftAddr: "", isLearner: false, isRaftOpen: true, failure: "" };
      return [{ ...peer, nodeId: "m".repeat(25), told }];
    };
  });
  after(() => rig.close());

  it("name an open port in a deployment, and a closed one also for a single service", async () => {
    assert.match(
      await rig.up("  web: { image: web:1, ports: ['9011:80'] }"),
      /port 9011\/tcp is opened on 2 machines/,
    );
    assert.doesNotMatch(await rig.swarm("service create -d -p 9010:80 web:1"), /is opened/);
    assert.match(await rig.swarm("service create -d -p 9012:80 web:1"), /ufw allow 9012\/tcp/);
  });

  it("print the command that opens the access port", async () => {
    await rig.up("  app: { image: blog:1 }", "-p blog");
    const advice = /WARNING: a firewall closes the access port .* on host1: ufw allow 2376\/tcp/;
    assert.match(await rig.swarm("invite ada --project blog --yes"), advice);
    assert.match(await rig.swarm("access status"), advice);
    assert.doesNotMatch(await rig.swarm("access open --port 4000"), /firewall/);
  });

  it("name the port that overlays need after either switch of encryption", async () => {
    assert.match(await rig.swarm("update --overlay-encryption off"), /need UDP port 4789/);
    assert.doesNotMatch(await rig.swarm("update --overlay-encryption off"), /Note/);
    assert.match(await rig.swarm("update --overlay-encryption on"), /need UDP port 4790/);
  });
});
