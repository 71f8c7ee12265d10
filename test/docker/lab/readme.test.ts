import assert from "node:assert/strict";
import fs from "node:fs";
import { blocksOf, type Block } from "../../docs/blocks.ts";
import { assertHasExcerpt } from "../../docs/example.ts";
import { addImage, get, LAN, untilPrints, untilRunning } from "../../docs/setting.ts";
import { TIMEOUT_FACTOR } from "../../fakes/timeouts.ts";
import type { Machine } from "../../lab/machine.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";
import { widenTimeouts } from "../../lab/swarmd-service.ts";

const MACHINES = 5;
/** How long the swarm may take to get over the loss or the return of a machine. */
const SETTLE_MS = 180_000;

describe("README.md, on five machines with ufw and without Node.js", function () {
  this.timeout(600_000);
  const site = useSite(LAN);
  const machine = (n: number): Machine => site().machine(`machine${n}`);
  /** The join token that was printed last. */
  let token = "";

  before(async () => {
    const deb = buildServerPackage(site().dir, "deb");
    for (let n = 1; n <= MACHINES; n++) {
      const added = await site().add(`machine${n}`);
      fs.rmSync(added.file("/usr/bin/node"));
      widenTimeouts(added, TIMEOUT_FACTOR);
      await added.copy([deb]);
    }
    await Promise.all(
      site().machines.map(async (one) => {
        await one.boot();
        await one.run("ufw --force enable");
        for (const image of ["nginx:1.26", "nginx:1.27"]) await addImage(one, image);
      }),
    );
  });

  /** Runs a line on the machines that its prompt names; resolves to all that it prints. */
  async function type(line: string): Promise<string> {
    const [, prompt = "", command = ""] = /^(\w+)# (.+)$/.exec(line) ?? assert.fail(line);
    const script = `exec 2>&1; ${command.replace("SWMTKN-1-…", token)}`;
    const machines = prompt === "each" ? site().machines : [site().machine(prompt)];
    const printed = (await Promise.all(machines.map((one) => one.run(script)))).join("\n");
    // A join prints no token, and `swarm init` prints one that the README does not use.
    if (command.includes("join-token")) token = /SWMTKN-1-\S+/.exec(printed)?.[0] ?? "";
    return `${printed}\n`;
  }

  /** Types each line once, without waiting in between, and compares the output. */
  async function follow(blocks: readonly Block[]): Promise<void> {
    assert.notEqual(blocks.length, 0);
    for (const { text, output = "" } of blocks) {
      let printed = "";
      for (const line of text.split("\n")) printed += await type(line);
      assertHasExcerpt(printed, output);
    }
  }

  async function nodesOf(service: string): Promise<ReadonlySet<string>> {
    const running = "--filter desired-state=running --format '{{.Node}}'";
    return new Set((await machine(2).run(`swarm service ps ${running} ${service}`)).split("\n"));
  }

  const STATES = "swarm node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'";

  it("forms a swarm of three managers and two workers", async () => {
    await follow(blocksOf("README.md#form-a-swarm"));
    const states = await machine(1).run(STATES);
    assert.equal(states.match(/ Ready/g)?.length, MACHINES, states);
    assert.equal(states.match(/Leader|Reachable/g)?.length, 3, states);
  });

  it("places services by their strategies, and updates one", async () => {
    const blocks = blocksOf("README.md#run-and-update-a-service");
    await follow(blocks.slice(0, 1));
    assert.equal((await nodesOf("web")).size, MACHINES);
    assert.equal((await nodesOf("packed")).size, 1);
    await follow(blocks.slice(1));
    for (const { address } of site().machines)
      assert.equal(await machine(1).run(get(`${address}:8080`)), "nginx:1.27");
  });

  it("goes on without the leader, which rejoins", async () => {
    assert.match(await machine(1).run(STATES), /^machine1 Ready Leader$/m);
    await machine(1).powerOff();
    await untilPrints(machine(2), STATES, /^machine1 Down Unreachable$/m, SETTLE_MS);
    await follow(blocksOf("README.md#lose-the-leader"));
    await untilRunning(machine(2), "web", 6);
    assert.ok(!(await nodesOf("web")).has("machine1"));
    await machine(1).boot();
    await untilPrints(machine(2), STATES, /^machine1 Ready Reachable$/m, SETTLE_MS);
  });
});
