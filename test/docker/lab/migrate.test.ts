import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { PageRunner } from "../../docs/page-runner.ts";
import { backInDocker, DockerSwarm, type Application } from "../../lab/docker-swarm.ts";
import { copyPackage } from "../../lab/install-skep.ts";
import { childrenOf, type Machine } from "../../lab/machine.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";

const LIMIT_MS = 600_000;

/** Runs a command, and kills it as soon as it prints a line for which `isTime` holds. Returns whether it was killed. */
async function killedAt(
  machine: Machine,
  command: string,
  isTime: (line: string) => boolean,
): Promise<boolean> {
  const [program = "", ...args] = machine.command("sh", "-c", `exec ${command} 2>&1`);
  const child = spawn(program, args, { detached: true });
  const closed = once(child, "close");
  const lines: string[] = [];
  let isKilled = false;
  for await (const line of createInterface(child.stdout)) {
    lines.push(line);
    if (isKilled || !isTime(line)) continue;
    isKilled = true;
    // Killed from the host: running `kill` in the machine is so slow that the move would get past further steps.
    if (child.exitCode === null)
      for (const pid of childrenOf(child.pid)) process.kill(pid, "SIGKILL");
  }
  const [code] = (await closed) as [number | null];
  assert.ok(isKilled || code === 0, `${command}\n${lines.join("\n")}`);
  return isKilled;
}

/** Repeats a command until it ends by itself, and kills it in each step that it has not been killed in before. */
async function killedAtEveryStep(machine: Machine, command: string, stepsMin = 1): Promise<void> {
  const seen = new Set<string>();
  const isStep = /^(?:[A-Z]\w+ing (?!from )|  machine\d: )/;
  const isNew = (line: string): boolean => isStep.test(line) && seen.size < seen.add(line).size;
  while (await killedAt(machine, command, isNew));
  assert.ok(seen.size >= stepsMin, `killed only at:\n${[...seen].join("\n")}`);
}

async function assertOnSkep(swarm: DockerSwarm, expected: Application): Promise<void> {
  assert.deepEqual(await swarm.read("skep"), expected);
  for (const { address } of swarm.machines)
    await swarm.first.run(`curl -fsS -m 5 http://${address}:8000/passwd`);
  await swarm.first.run("swarm doctor && swarm network doctor");
  assert.match(await swarm.first.run("swarm info"), /Task History Retention Limit: 3\n/);
  assert.match(await swarm.first.run("swarm join-token worker"), /:2377$/m);
  assert.equal(
    await swarm.first.run("ss -Hltn | grep -oE ':2[34]7[78]' | sort | xargs"),
    ":2377 :2378",
  );
  assert.equal(await swarm.first.run("find /var/lib/skep -name 'raft.replaced-*'"), "");
}

async function assertOnDocker(swarm: DockerSwarm, expected: Application): Promise<void> {
  assert.deepEqual(await swarm.read("docker"), expected);
  for (const machine of swarm.machines)
    assert.match(await machine.run("swarm info"), /^Swarm: inactive$/m);
}

describe("docs/docker.md, on three managers of which one has the package", function () {
  this.timeout(LIMIT_MS);
  const site = useSite();
  let swarm: DockerSwarm;
  let original: Application;
  const page = new PageRunner("docs/docker.md#top,move-a-swarm-to-skep,go-back-to-docker", site);

  before(async () => {
    swarm = await DockerSwarm.open(site(), 3, 3);
    await swarm.first.copy([buildServerPackage(site().dir, "deb")]);
    original = await swarm.read("docker");
  });

  it("plans without changing anything", async () => {
    const plan = await page.next();
    assert.match(plan, /^shop_redis +1 +shop_data on machine3$/m);
    assert.match(plan, /^ops_setup +none: the job has ended/m);
    assert.match(plan, /^Containers to reconnect: plain on machine3$/m);
    assert.match(plan, /Nothing blocks the move/);
    assert.deepEqual(await swarm.read("docker"), original);
    assert.notEqual((await swarm.last.try("command -v swarm")).code, 0);
  });

  for (const action of ["DROP", "REJECT"])
    it(`is blocked by a firewall that knows only Docker's ports, and has a ${action} rule for others`, async () => {
      const rule = `INPUT -p tcp --dport 2378 -j ${action}`;
      await swarm.last.run(`iptables -I ${rule}`);
      const { code, out } = await swarm.first.try("swarm migrate plan");
      await swarm.last.run(`iptables -D ${rule}`);
      assert.equal(code, 1);
      assert.deepEqual(out.match(/machine\d(?=: machine\d cannot reach its port 2378)/g), [
        "machine3",
      ]);
    });

  it("migrates everything to Skep, and leaves no secret in a log, or in a file besides the swarm's backups", async () => {
    await page.next();
    await assertOnSkep(swarm, original);
    for (const machine of swarm.machines) {
      const plain = "hunter2-of-the-lab";
      const patterns = `-e ${plain} -e ${Buffer.from(plain).toString("base64")}`;
      const files = await machine.run(
        `{ grep -rlsaF ${patterns} /root /tmp /var/tmp /var/log /var/lib/skep || true; } | xargs -r stat -c '%a %U %n'`,
      );
      // Without autolock, a manager's own backups of the state are not encrypted (docs/backups.md).
      const stateBackup = /^600 root \/var\/lib\/skep\/state-backups\/[^/]+\.backup$/;
      assert.deepEqual(
        files.split("\n").filter((line) => line !== "" && !stateBackup.test(line)),
        [],
      );
      assert.ok(!machine.journal().includes(plain));
      assert.equal(await machine.run("docker images --format '{{.Repository}}'"), "app");
    }
  });

  it("shows the swarm to the docker command", async () => {
    assert.match(await page.next(), /shop_redis/);
  });

  it("has nothing to do when it is run again", async () => {
    assert.match(await swarm.first.run("swarm migrate run --yes"), /^Nothing to move/);
  });

  it("reports features that Docker lacks, and then changes nothing", async () => {
    await swarm.first.run(
      "swarm service create -d --name lone --replicas 0 --runtime process -- true",
    );
    const { code, out } = await swarm.first.try("swarm migrate export --yes");
    assert.equal(code, 1);
    assert.match(out, /service lone: Docker cannot run processes without a container/);
    await swarm.first.run("swarm service rm lone");
  });

  it("is blocked on the way back by a firewall that knows only Skep's ports", async () => {
    const rules = ["udp", "tcp"].map((protocol) => `INPUT -p ${protocol} --dport 7946 -j DROP`);
    for (const rule of rules) await swarm.last.run(`iptables -I ${rule}`);
    const { code, out } = await swarm.first.try("swarm migrate export --dry-run");
    for (const rule of rules) await swarm.last.run(`iptables -D ${rule}`);
    assert.equal(code, 1);
    assert.deepEqual(out.match(/(?<=cannot reach its port )\S+/g), ["7946/udp", "7946/tcp"]);
    assert.match(out, /Docker needs the port 4789\/udp/);
  });

  it("migrates back to Docker", async () => {
    await page.next();
    await assertOnDocker(swarm, backInDocker(original));
    assert.deepEqual(page.left, []);
  });
});

for (const size of [1, 3])
  describe(`an interrupted migration of ${size === 1 ? "one machine" : "a manager and two workers"}`, function () {
    this.timeout(LIMIT_MS);
    this.bail(true);
    const site = useSite();
    let swarm: DockerSwarm;
    let original: Application;
    const interrupt = async (step: string): Promise<void> =>
      assert.ok(await killedAt(swarm.first, "swarm migrate run --yes", (line) => line === step));

    before(async () => {
      swarm = await DockerSwarm.open(site(), size, 1);
      for (const machine of swarm.machines) await copyPackage(machine);
      original = await swarm.read("docker");
    });

    it("is undone during preparation without a restart", async () => {
      const containers = (): Promise<string> => swarm.last.run("docker ps -qf name=shop_ | sort");
      const running = await containers();
      await interrupt("Checking the services");
      await swarm.first.run("swarm migrate undo");
      await assertOnDocker(swarm, original);
      assert.equal(await containers(), running);
    });

    it("is undone after the services have stopped", async () => {
      await interrupt(size === 1 ? "Stopping the services in Docker" : "Leaving Docker's swarm");
      await killedAtEveryStep(swarm.first, "swarm migrate undo");
      await assertOnDocker(swarm, original);
    });

    it("continues after a kill at every step", async () => {
      await killedAtEveryStep(swarm.first, "swarm migrate run --yes", 12);
      await assertOnSkep(swarm, original);
    });

    it("migrates back to Docker despite a kill at every step", async () => {
      await killedAtEveryStep(swarm.first, "swarm migrate export --yes", 10);
      await assertOnDocker(swarm, backInDocker(original));
    });

    it("is undone after Docker's swarm has ended", async () => {
      await interrupt("Starting the services in Skep");
      await swarm.first.run("swarm migrate undo");
      await assertOnDocker(swarm, backInDocker(original));
    });
  });
