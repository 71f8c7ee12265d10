import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { FABRIC_END } from "../../../worker/network/kernel/names.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT } from "./fixture.ts";

const PORT = 5_353;
const CLIENTS = 4;
/** A client that exists only in the connection tables. */
const EARLY_CLIENT = "10.9.0.1";

describe("the clients of a published UDP port", () => {
  let fixture: NetworkFixture;
  const ingress = new WrittenOverlay(0, { ingress: true });
  const protocol = PortProtocol.UDP;
  const ports = [make("PortConfig", { protocol, publishedPort: PORT, targetPort: TASK_PORT })];

  const onHost = (script: string) => fixture.run(fixture.host(0).namespace, "sh", "-ec", script);
  const inFabric = (script: string) => fixture.inFabric(0, "sh", "-ec", script);
  const count = (filter = "") =>
    `conntrack -L -p udp --dport ${PORT} ${filter} 2>/dev/null | wc -l`;
  const untranslated = (to: string) =>
    `conntrack -I -p udp -s ${EARLY_CLIENT} -d ${to} --sport 1 --dport ${PORT} -t 600`;

  /** The early client's entries show when the deletion is over. The host's are the last. */
  async function restart(): Promise<void> {
    await inFabric(untranslated(FABRIC_END.ip));
    await onHost(untranslated(fixture.host(0).address));
    await fixture.restart(0);
    await fixture.tell(ingress);
    await eventually(
      "the entries that lead to no task are gone",
      async () => Number(await onHost(count(`-s ${EARLY_CLIENT}`))) === 0,
    );
  }

  async function addClients(): Promise<void> {
    const target = { protocol: "udp", address: fixture.host(0).address, port: PORT } as const;
    const answers = await fixture.outsider.call("ask", { ...target, times: CLIENTS });
    assert.deepEqual(answers, { web: CLIENTS });
  }

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(1);
    ingress.node(0, fixture.host(0).address).service("web", { ports });
    ingress.task("web", { node: 0, address: 20, serviceId: "web" });
    await fixture.tell(ingress);
    await fixture.start("web", ingress);
    for (const run of [onHost, inFabric])
      await run("echo 600 >/proc/sys/net/netfilter/nf_conntrack_udp_timeout");
    await addClients();
  });
  after(() => fixture?.close());

  it("keep their task when swarmd restarts", async () => {
    await restart();
    assert.equal(Number(await inFabric(count())), CLIENTS);
    assert.equal(Number(await onHost(count())), CLIENTS);
  });

  it("keep their task although the host itself sends to that port at many addresses", async () => {
    // More addresses than SCANS_MAX. The host's entries are then lost, but those of the fabric choose the task.
    await onHost(`for last in $(seq 40); do ${untranslated("10.9.1.$last")}; done`);
    await restart();
    assert.equal(Number(await inFabric(count())), CLIENTS);
  });

  it("start anew when the port is removed and published again", async () => {
    await onHost(untranslated(fixture.host(0).address));
    for (const published of [[], ports]) {
      ingress.service("web", { ports: published });
      await fixture.tell(ingress);
    }
    await eventually("the host has no entry", async () => Number(await onHost(count())) === 0);
    assert.equal(Number(await inFabric(count())), 0);
  });

  it("leave their task when another service has got the port meanwhile", async () => {
    await addClients();
    ingress.service("web", { ports: [] }).service("next", { ports });
    ingress.task("next", { node: 0, address: 21, serviceId: "next" });
    await restart();
    assert.equal(Number(await inFabric(count())), 0);
  });
});
