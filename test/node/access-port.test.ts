import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import type { TlsOptions } from "../../api/listener.ts";
import { createRoot } from "../../ca/root.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { AccessPortReconciler } from "../../node/access-port.ts";
import { make } from "../../proto/codec.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { ControlHarness } from "../manager/control/harness.ts";

describe("the access port of a manager", () => {
  it("has a certificate for servers only, renews it, and closes on demotion", async () => {
    const clock = new SimClock();
    const modules = { clock, random: systemRandom, log: silentLog };
    const { certificate: caCert, key: caKey } = await createRoot(modules);
    const harness = new ControlHarness();
    const accessPort = make("AccessPort", { port: 2376, names: ["swarm.test", "fd00::1"] });
    await harness.put(
      "cluster",
      make("Cluster", { id: "c", accessPort, rootCa: make("RootCa", { caCert, caKey }) }),
    );
    const members = [{ nodeId: "a", controlAddr: "10.0.0.1:2377" }];
    const facts = {
      nodeId: "a",
      hostname: "m1",
      listenHost: "",

      members,
    };
    const served: X509Certificate[] = [];
    const renew = (tls?: TlsOptions): void => void served.unshift(new X509Certificate(tls!.cert));
    let [isManager, isClosed] = [true, false];
    const listen = async (_: string, tls?: TlsOptions) => {
      renew(tls);
      return { renew, close: () => void (isClosed = true) };
    };
    const reconciler = new AccessPortReconciler({
      ...modules,
      api: { listen },
      manager: () => (isManager ? { ...facts, view: harness.store.view } : undefined),
    });

    for (const days of [0, 0, 31, -1]) {
      clock.set(days * 86_400_000);
      await reconciler.sync();
      assert.equal(Date.parse(served[0]!.validTo) - clock.now(), 90 * 86_400_000);
    }
    assert.equal(served.length, 3);
    assert.deepEqual(served[0]!.keyUsage, ["1.3.6.1.5.5.7.3.1"]);
    assert.equal(
      served[0]!.subjectAltName,
      "IP Address:10.0.0.1, DNS:m1, DNS:swarm.test, IP Address:FD00:0:0:0:0:0:0:1",
    );
    isManager = false;
    assert.deepEqual([await reconciler.sync(), isClosed], [null, true]);
    await reconciler.stop();
  });
});
