import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { runProxyUpdates } from "../../../manager/sites/proxy-updates.ts";
import { unpooledFileOf } from "../../../manager/sites/unpooled-sites.ts";
import type { AccessInput, AccessOutput } from "../../../proto/generated.ts";
import { openProjectRig } from "../../cli/project-rig.ts";
import { until } from "../../system/until.ts";

const FILE = unpooledFileOf({ name: "shop.test", path: "", port: 80 });

describe("the file that keeps a site out of the proxy's pool", function () {
  this.timeout(60_000);

  it("is there while its service is stopped or scaled by connections, with the same configuration", async () => {
    const rig = await openProjectRig();
    await rig.up("  web: { image: app:1 }", "--https web=shop.test:80");
    let lines: readonly string[] = [""];
    async function* open(inputs: AsyncIterable<AccessInput>): AsyncIterable<AccessOutput> {
      let text = "";
      for await (const input of inputs) if (input.kind === "data") text += Buffer.from(input.data);
      lines = text.split("\n");
      yield { kind: "exit", exit: 0 };
    }
    const life = new AbortController();
    const tools = { clock: systemClock, log: silentLog, random: new SeededRandom("pool") };
    const modules = { ...tools, store: rig.cluster.store, nodeId: "", taskAccess: { open } };
    const running = runProxyUpdates(modules, life.signal).catch(() => {});
    try {
      const config = await until("it is served", async () =>
        lines.find((one) => one.includes(`/${FILE}`)),
      );
      for (const [command, isThere] of [
        ["scale -d shop_web=0", true],
        ["scale -d shop_web=1", false],
        ["update -d --autoscale max=3,connections=10/s shop_web", true],
        ["update -d --autoscale max=3,cpu=70% shop_web", false],
      ] as const) {
        await rig.swarm(`service ${command}`);
        await until(command, async () => lines[0]!.includes(FILE) === isThere || undefined);
        assert.equal(lines.at(-1), config);
      }
    } finally {
      life.abort();
      await running;
      await rig.close();
    }
  });
});
