import assert from "node:assert/strict";
import type { Facts } from "../../../manager/health/facts.ts";
import { proxyVersion } from "../../../manager/health/proxy-checks.ts";
import { send } from "../../../client/api.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { runProxyUpdates } from "../../../manager/sites/proxy-updates.ts";
import type { AccessOutput } from "../../../proto/generated.ts";
import { openReleaseRig } from "../../cli/release-rig.ts";
import { until } from "../../system/until.ts";

describe("a proxy with an outdated Caddy", () => {
  it("is a finding until its successor runs a newer one", async () => {
    const rig = await openReleaseRig();
    let version = "v2.8.4";
    async function* open(): AsyncIterable<AccessOutput> {
      yield { kind: "stderr", stderr: Buffer.from(`${version} h1:q3pe=\n`) };
      yield { kind: "exit", exit: 0 };
    }
    async function evidence(): Promise<string> {
      const proxy = await send(rig.admin, "GET /skep/v1/proxy");
      const services = await send(rig.admin, "GET /services");
      const { findings } = proxyVersion({ proxy, services } as Facts)!;
      return findings.map(({ Evidence }) => Evidence).join();
    }
    const life = new AbortController();
    const tools = { clock: systemClock, log: silentLog, random: new SeededRandom("proxy") };
    const modules = { ...tools, store: rig.cluster.store, nodeId: "", taskAccess: { open } };
    const running = runProxyUpdates(modules, life.signal);
    try {
      await rig.swarm("proxy enable -d --own-ca");
      assert.equal(
        await until("it is found", async () => (await evidence()) || undefined),
        "a proxy runs Caddy 2.8.4",
      );
      version = "v2.11.2";
      await rig.swarm("service restart -d skep-proxy");
      await until("the finding ends", async () => (await evidence()) === "");
    } finally {
      life.abort();
      await running;
      await rig.close();
    }
  });
});
