import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { anchorOf, ROOT } from "../../docs/blocks.ts";
import { OPERATIONS } from "../../docs/not-run-here.ts";
import { TIMEOUT_FACTOR } from "../../fakes/timeouts.ts";
import type { Machine } from "../../lab/machine.ts";
import { REGISTRY } from "../../lab/site-services.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";
import { SwarmdService, widenTimeouts } from "../../lab/swarmd-service.ts";
import { run } from "../../system/swarm-process.ts";
import { TestSwarm, type NodeInfo } from "../../system/test-swarm.ts";
import { until } from "../../system/until.ts";

const MACHINES = 6;
const REPLICAS = 4;
const PORT = 8080;
const SETTLE_MS = 120_000;
/** Sections after which the containers must be those that ran before. */
const UNDISTURBED = [
  "docs/cluster.md#save-the-state-before-a-repair",
  "docs/machines.md#upgrade-by-hand",
  "docs/troubleshooting.md#a-certificate-has-expired",
  "docs/troubleshooting.md#a-disk-is-full",
];

/** Pushes the page's image, a web server that answers with its host name, and leaves no trace of it on the machine. */
const PUSH_IMAGE = `set -e
  image=${REGISTRY.host}/web:1
  mkdir -p /tmp/image/bin /tmp/image/www
  cp /usr/bin/busybox /tmp/image/bin
  serve='trap exit TERM; busybox hostname >/www/index.html; busybox httpd -f -h /www & wait'
  tar -C /tmp/image -c . | docker import --change "CMD [\\"busybox\\", \\"sh\\", \\"-c\\", \\"$serve\\"]" - $image
  docker login --username ${REGISTRY.username} --password-stdin ${REGISTRY.host} <password.txt
  docker push $image
  docker logout ${REGISTRY.host}
  docker image rm $image`;

/** The lines of `PAGE#ANCHOR`, including the comments that describe events. */
function linesOf(section: string): readonly string[] {
  const [file = "", anchor] = section.split("#");
  const [top, ...parts] = fs.readFileSync(path.join(ROOT, file), "utf8").split(/^## /m);
  const text =
    anchor === "top" ? top : parts.find((part) => anchorOf(part.split("\n")[0] ?? "") === anchor);
  return text?.split("\n") ?? assert.fail(`there is no ${section}`);
}

describe("cluster.md, machines.md and troubleshooting.md, on machines with ufw and without Node.js", function () {
  this.timeout(300_000);
  const site = useSite({ layout: { subnet: "10.0.0", gateway: 254, firstHost: 1 } });
  const swarm = new TestSwarm<SwarmdService>();
  /** The addresses of machines that have moved. */
  const addresses = new Map<string, string>();
  /** The join token that was printed last. */
  let token = "";
  let containers: readonly string[] = [];

  before(async () => {
    const deb = buildServerPackage(site().dir, "deb");
    for (let n = 1; n <= MACHINES; n++) {
      const machine = await site().add(`machine${n}`);
      fs.rmSync(machine.file("/usr/bin/node"));
      widenTimeouts(machine, TIMEOUT_FACTOR);
      await machine.copy([deb]);
      machine.write("/root/password.txt", REGISTRY.password);
      swarm.nodes.push(new SwarmdService(machine));
    }
    await onEach(async (machine) => {
      await machine.boot();
      await machine.run("ufw --force enable");
    });
    await site().machine("machine1").run(PUSH_IMAGE);
  });

  async function onEach(action: (machine: Machine) => Promise<unknown>): Promise<void> {
    await Promise.all(site().machines.map(action));
  }

  /** Switches a machine off. Its backups were copied to the others. */
  async function lose(name: string): Promise<void> {
    const lost = site().machine(name);
    await lost.powerOff();
    if (fs.existsSync(lost.file("/backup")))
      for (const machine of site().machines)
        if (machine !== lost) await machine.copy([lost.file("/backup")], "/");
  }

  /** The site's machines do not come back by themselves. */
  async function reboot(name: string): Promise<void> {
    await swarm.node(name).stopWithMachine();
    await swarm.node(name).startWithMachine();
  }

  async function move(name: string, address: string): Promise<void> {
    const machine = site().machine(name);
    const edit = `sed -i 's|=${machine.address}/|=${address}/|' /etc/systemd/network/*.network`;
    await machine.run(`${edit} && ip -4 address flush eth0 && systemctl restart systemd-networkd`);
    await until(`${name} has only its new address`, async () => {
      return (
        (await machine.run("ip -4 -brief address show eth0")).match(/\S+\/24/g)?.join() ===
        `${address}/24`
      );
    });
    addresses.set(name, address);
  }

  /** Executes a line of the page: a command verbatim, or an event described in a comment. */
  async function follow(line: string): Promise<void> {
    const [, prompt, command = ""] = /^ {4}(\w+)# (.+)$/.exec(line) ?? [];
    const [, event, ...words] = /^<!-- (\w+): (\S+) ?(\S*) -->$/.exec(line) ?? [];
    const [first = "", second = ""] = words;
    if (prompt === "each") await onEach((machine) => machine.run(command));
    else if (command === "systemctl reboot") await reboot(prompt ?? "");
    else if (prompt) {
      const output = await site().machine(prompt).run(command.replace("SWMTKN-1-…", token));
      token = /SWMTKN-1-\w+-\w+/.exec(output)?.[0] ?? token;
    } else if (event === "gone") for (const name of words.filter(Boolean)) await lose(name);
    else if (event === "moved") await move(first, second);
    else if (event === "leaderless")
      await until(`${first} has lost the quorum`, async () => {
        return Boolean((await swarm.node(first).get<NodeInfo>("/info")).Swarm.Error);
      });
    else assert.doesNotMatch(line, /^( {4}|<!--)/, "a line that this test cannot follow");
  }

  /** Resolves to the containers of the service when all run, and each answers at the published port of every node. */
  function serving(): Promise<readonly string[]> {
    const look = async (): Promise<readonly string[]> => {
      const tasks = await swarm.running("web", REPLICAS, 0);
      const ids = tasks.map(
        ({ Status }) => Status.ContainerStatus?.ContainerID?.slice(0, 12) ?? "",
      );
      for (const { Description, Status, ManagerStatus } of await swarm.list()) {
        assert.equal(Status.State, "ready", Description.Hostname);
        assert.notEqual(ManagerStatus?.Reachability, "unreachable", Description.Hostname);
        // A node that restarts counts as ready for a while.
        const sinceStart = swarm.node(Description.Hostname).log().split("swarmd answers").at(-1);
        assert.match(sinceStart ?? "", /registered with the leader/, Description.Hostname);
        const { name, address } = site().machine(Description.Hostname);
        const urls = `http://${addresses.get(name) ?? address}:${PORT}/?[1-${2 * REPLICAS}]`;
        const curl = ["curl", "--noproxy", "*", "--fail-early", "-fsS", "--max-time", "2", urls];
        const [program = "", ...args] = site().outside(...curl);
        const { code, out, err } = await run(program, args);
        assert.equal(code, 0, `${name}: ${err}`);
        assert.deepEqual(new Set(out.trim().split("\n")), new Set(ids), `answers of ${name}`);
      }
      return ids.toSorted();
    };
    return until("the service answers on every node", look, SETTLE_MS);
  }

  const [install = "", ...sections] = OPERATIONS;

  it(install, async () => {
    for (const line of linesOf(install)) await follow(line);
    const states = (await swarm.list()).map(({ Spec, Status }) => `${Spec.Role} ${Status.State}`);
    assert.deepEqual(states.toSorted(), [...Array(3).fill("manager ready"), "worker ready"]);
  });

  for (const section of sections) {
    it(section, async () => {
      for (const line of linesOf(section)) await follow(line);
      const before = containers;
      containers = await serving();
      if (UNDISTURBED.includes(section)) assert.deepEqual(containers, before);
    });
  }

  it("has the expected sections, and restarted swarmd for the upgrade", () => {
    for (const section of UNDISTURBED) assert.ok(sections.includes(section), section);
    assert.equal(
      swarm
        .node("machine2")
        .log()
        .match(/swarmd answers/g)?.length,
      2,
    );
  });
});
