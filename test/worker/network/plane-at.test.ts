import assert from "node:assert/strict";
import { join } from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { MapsFile } from "../../../worker/network/maps-file.ts";
import { planeAt } from "../../../worker/network/open-data-plane.ts";
import { openWorker } from "../../../worker/worker.ts";
import { FakeDataPlane } from "../../fakes/data-plane.ts";
import { eventually } from "../../fakes/eventually.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { WorkerFixture } from "../worker-fixture.ts";
import { IngressMap } from "./ingress-map.ts";
import { ask } from "../../fakes/loopback.ts";
import { reservePort } from "../../fakes/reserve-port.ts";

const LOOPBACK = "127.0.0.1";

const { signal } = new AbortController();

describe("the data plane of a node, by advertised address", () => {
  const at = async (address: string, plane: FakeDataPlane, manager = "192.0.2.9:2377") => {
    const modules = { clock: new SimClock(), random: new SeededRandom("at"), log: silentLog };
    return planeAt({ address, managers: [manager] }, "n1", { ...modules, plane }, signal);
  };

  it("has overlays with an IPv4 address, or with none specified", async () => {
    const plane = new FakeDataPlane();
    for (const address of ["192.0.2.1", ""]) assert.equal(await at(address, plane), plane);
    assert.equal(plane.isCleared, false);
  });

  it("has overlays with an IPv6 address if the managers also use IPv6", async () => {
    const plane = new FakeDataPlane();
    assert.equal(await at("2001:db8::1", plane, "[2001:db8::9]:2377"), plane);
    assert.equal(plane.isCleared, false);
  });

  it("has no overlays with an IPv6 address if a manager uses IPv4, and suggests a fix", async () => {
    const plane = new FakeDataPlane();
    const { overlays, lacks } = await (await at("2001:db8::1", plane)).describe(signal);
    assert.equal(overlays, false);
    assert.match(lacks, /at 2001:db8::1, .* --data-path-addr and an IPv4 address/);
    assert.equal(plane.isCleared, true, "nothing is left of an earlier run");
  });

  it("releases its ports when its worker closes, for the next worker in the same process", async () => {
    const address = "2001:db8::1";
    const port = await reservePort();
    const { message } = new IngressMap().node("node1", address).service("web", port);
    const fixture = await WorkerFixture.make(async (options, modules) => {
      await new MapsFile(join(options.dir, "networks"), silentLog).save(message);
      return openWorker(
        { ...options, address, managers: ["192.0.2.9:2377"] },
        { ...modules, dataPlane: new FakeDataPlane() },
      );
    });
    const isAnswered = (): Promise<boolean> =>
      ask(LOOPBACK, port).then(
        () => true,
        () => false,
      );
    try {
      await eventually("the port is answered", isAnswered);
      await fixture.stop();
      assert.equal(await isAnswered(), false);
      await fixture.open();
      await eventually("the port is answered again", isAnswered);
    } finally {
      await fixture.remove();
    }
  });
});
