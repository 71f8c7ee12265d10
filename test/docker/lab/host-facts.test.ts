import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { readHostFacts, type HostNetworkFacts } from "../../../worker/network/doctor/host-facts.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import type { Machine } from "../../lab/machine.ts";
import { HOOK_LIMIT_MS, useSite } from "../../lab/site.ts";

describe("the doctor's facts about a real host", function () {
  this.timeout(HOOK_LIMIT_MS);
  const site = useSite();
  let machine: Machine;

  before(async () => {
    machine = await site().boot("host");
  });

  async function after(script: string): Promise<HostNetworkFacts> {
    await machine.run(`systemctl reset-failed && ${script}`);
    const tools = new Tools(systemClock, machine.command());
    try {
      const dockerHost = `unix://${machine.live("/run/docker.sock")}`;
      return await readHostFacts(tools, dockerHost, new AbortController().signal);
    } finally {
      tools.close();
    }
  }
  const lostAfter = async (script: string): Promise<readonly string[]> =>
    (await after(script)).lostEngineTables;

  it("count the tracked connections", async () => {
    const { conntrack } = await after(
      "conntrack -I -p udp -s 10.9.9.1 -d 10.9.9.2 --sport 1 --dport 2 -t 60",
    );
    assert.ok(conntrack && conntrack.count > 0 && conntrack.max > conntrack.count);
  });

  it("detect that an nftables restart removed the engine's chains, until the engine restarts", async () => {
    assert.deepEqual(await lostAfter("true"), []);
    assert.deepEqual(await lostAfter("systemctl restart nftables"), ["nat", "filter"]);
    assert.deepEqual(await lostAfter("systemctl restart docker"), []);
  });

  it("report no missing chains when the engine has iptables disabled", async () => {
    machine.write("/etc/docker/daemon.json", '{ "iptables": false }');
    assert.deepEqual(await lostAfter("systemctl restart docker && nft flush ruleset"), []);
  });
});
