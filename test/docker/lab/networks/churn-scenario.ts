import assert from "node:assert/strict";
import { FABRIC_END } from "../../../../worker/network/kernel/names.ts";
import { kernelState, trackedConnections } from "../../../lab/kernel-state.ts";
import { allAnswered, WHOAMI_PORT, type OverlayLab } from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/cluster.ts";
import { IDLE } from "./address-scenario.ts";

/** Services that are created and removed together, and rounds of that: 200 and 50 take hours on a small machine. */
const SERVICES = Number(process.env["SKEP_CHURN_SERVICES"] ?? 8);
const ROUNDS = Number(process.env["SKEP_CHURN_ROUNDS"] ?? 2);
const FIRST_PORT = 9000;
/** Maximum time for the services of a round to start or to end, per service. */
const SERVICE_MS = 30_000;
/**
 * Of 8 addresses, two are the subnet's network and broadcast address, one is the gateway's, one belongs to the node
 * that uses the network, and one is reserved for a further node.
 */
const TINY = { IPAM: { Config: [{ Subnet: "10.199.7.0/29" }] } };
const MARSH = "10.198.";
/** Fewer addresses than all services of all rounds need, so that addresses must be released. */
const MARSH_IPAM = { IPAM: { Config: [{ Subnet: `${MARSH}0.0/16` }] } };

/** Services that are gone must leave nothing behind. */
export function churnScenario(overlayLab: OverlayLab): void {
  const { lab } = overlayLab;
  const { cluster } = lab;

  describe("addresses and their routes", () => {
    it("an exhausted pool is reported on the task, which continues when an address is free (moby/moby#43052)", async () => {
      const constraints = ["node.hostname==m1"];
      const tiny = (replicas: number) => ({
        networks: ["tiny"],
        replicas,
        constraints,
        command: IDLE,
        endpoint: { Mode: "dnsrr" },
      });
      await overlayLab.network("tiny", TINY);
      await overlayLab.serve("first", tiny(3));
      await overlayLab.create("second", tiny(3));
      await until("a task says that there is no address", async () => {
        const tasks = await cluster.tasks("second");
        const said = tasks.map(({ Status }) => `${Status.Message} ${Status.Err}`);
        assert.ok(
          said.some((text) => /address/i.test(text)),
          said.join("\n"),
        );
        return true;
      });
      await overlayLab.remove("first");
      await lab.settled("second", 3);
      await overlayLab.remove("second");
      await lab.cleared("second");
      await overlayLab.removeNetwork("tiny");
    });

    it(`creating and removing ${SERVICES} services ${ROUNDS} times leaves no kernel state`, async function () {
      const limit = SERVICES * SERVICE_MS;
      this.timeout(ROUNDS * 4 * limit);
      const names = Array.from({ length: SERVICES }, (_, i) => `reed-${i}`);
      const look = (): Promise<(readonly string[])[]> =>
        Promise.all(lab.members.map(({ host }) => kernelState(host)));
      // A node keeps its part of a network for half a minute after the last task.
      const before = await until("nothing is left of earlier networks", async () => {
        const all = await look();
        return all.flat().some((line) => /\bskep0\b/.test(line)) ? undefined : all;
      });
      for (let round = 0; round < ROUNDS; round++) {
        await overlayLab.network("marsh", MARSH_IPAM);
        for (const [i, name] of names.entries()) {
          const Ports = [{ TargetPort: WHOAMI_PORT, PublishedPort: FIRST_PORT + i }];
          // One task answers requests: only what was used can leave something behind.
          const command = i === 0 ? undefined : IDLE;
          await overlayLab.create(name, {
            networks: ["marsh"],
            endpoint: { Ports },
            ...(command ? { command } : {}),
          });
        }
        for (const name of names) await lab.settled(name, 1);
        const targets = lab.members.map(({ swarmd }) => `${swarmd.address}:${FIRST_PORT}`);
        await until("the first answers", async () => {
          await allAnswered(overlayLab.sendFromOutside({ targets, count: 20 }));
          return true;
        });
        await overlayLab.remove(...names);
        for (const name of names) await lab.cleared(name);
        await overlayLab.removeNetwork("marsh");
        await until(
          "every kernel is as it was before",
          async () => {
            assert.deepEqual(await look(), before);
            for (const { host } of lab.members) {
              assert.deepEqual(await trackedConnections(host, FABRIC_END.ip), []);
              assert.doesNotMatch(await host.run("ip netns list"), /skep/);
            }
            return true;
          },
          limit,
        );
      }
    });
  });
}
