import assert from "node:assert/strict";
import { blockWith } from "../../docs/blocks.ts";
import { PageRunner } from "../../docs/page-runner.ts";
import { addImage, LAN } from "../../docs/setting.ts";
import type { Machine } from "../../lab/machine.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";
import { allowSsh } from "../../lab/ssh.ts";

/** An upgrade has several copies of Node.js on the disk at once. */
const DISK_MEGABYTES = 2_048;

/** Makes /tmp/next.deb, the same package with another version. */
const MAKE_NEXT = `dpkg-deb --raw-extract skep_*.deb /tmp/next &&
  sed -i 's/^  "version": .*/  "version": "99.0.0",/' /tmp/next/usr/lib/skep/package.json &&
  sed -i 's/^Version: .*/Version: 99.0.0/' /tmp/next/DEBIAN/control &&
  dpkg-deb -Znone --build /tmp/next /tmp/next.deb && rm -r /tmp/next`;

describe("docs/machines.md, on four machines with only Docker and sshd", function () {
  this.timeout(400_000);
  const site = useSite(LAN);
  const machine = (n: number): Machine => site().machine(`machine${n}`);
  const page = new PageRunner(
    "docs/machines.md#top,add-a-machine,upgrade-skep,log-in-over-ssh,patch-and-reboot-all-machines,retire-a-machine",
    site,
  );
  const nodes = (): Promise<string> =>
    machine(1).run(
      "swarm node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}' | sed 's/Leader/Reachable/; s/ $//'",
    );
  const MANAGERS = [1, 2, 3].map((n) => `machine${n} Ready Reachable`).join("\n");

  before(async () => {
    for (const n of [1, 2, 3, 4]) await site().add(`machine${n}`);
    for (const { disk } of site().machines) disk.resize(DISK_MEGABYTES);
    await allowSsh(site(), site().machines);
    await machine(1).copy([buildServerPackage(site().dir, "deb")]);
    await Promise.all(
      site().machines.map(async (one) => {
        await one.boot();
        await addImage(one, "nginx:1.26");
      }),
    );
  });

  it("sets up three managers that serve a page, with three commands", async () => {
    await page.next();
    assert.equal(await nodes(), MANAGERS);
    for (const n of [1, 2, 3]) await machine(4).run(`curl -fsS http://10.0.0.${n}:8080/`);
    assert.equal(await machine(1).run("swarm service ls --format '{{.Name}}'"), "web");
  });

  it("reports all problems on all hosts and changes nothing", async () => {
    await machine(4).run(
      "mv /usr/sbin/conntrack /root; docker swarm init --advertise-addr 10.0.0.4",
    );
    const { code, err } = await machine(1).try("swarm node add 10.0.0.4 nobody@10.0.0.3");
    assert.equal(code, 1);
    assert.match(err, /10\.0\.0\.4: it is in Docker's own swarm mode\n +Next: swarm migrate plan/);
    assert.match(err, /nobody@10\.0\.0\.3: cannot run commands as root: .*Permission denied/);
    await machine(4).run("docker swarm leave --force");
    const unasked = await machine(1).try("swarm node add 10.0.0.4");
    assert.equal(unasked.code, 1);
    assert.match(unasked.out + unasked.err, /10\.0\.0\.4: apt install conntrack[^]*--yes/);
    assert.notEqual((await machine(4).try("command -v swarm")).code, 0);
    await machine(4).run("mv /root/conntrack /usr/sbin");
  });

  it("detects a firewall that drops overlay traffic, and succeeds on a retry", async () => {
    const rule =
      "add table ip wall; add chain ip wall in { type filter hook input priority 0; }; add rule ip wall in udp dport 4790 drop";
    await machine(4).run(`nft '${rule}'`);
    const { code, err } = await machine(1).try("swarm node add 10.0.0.4");
    assert.equal(code, 1);
    assert.match(err, /nothing was changed.*\n +10\.0\.0\.4: .* its port 4790\/udp/);
    assert.notEqual((await machine(4).try("command -v swarm")).code, 0);
    // Without a login on a manager, only the test of the overlays can find it.
    await machine(1).run("rm -r ~/.config/skep/swarms");
    assert.match((await machine(1).try("swarm node add 10.0.0.4")).err, /machine4: .*4790/);
    await machine(4).run("nft delete table ip wall");
    await page.next();
    assert.equal(await nodes(), `${MANAGERS}\nmachine4 Ready`);
    assert.equal(
      await machine(1).run("swarm node inspect -f '{{.Spec.Labels.zone}}' machine4"),
      "b",
    );
    assert.doesNotMatch(await machine(1).run("swarm network ls"), /skep-check/);
  });

  it("skips nodes that already run the version", async () => {
    assert.match(await page.next(), /^Nodes upgraded: 0$/m);
  });

  it("can be used from another machine", async () => {
    assert.match(await page.next(), /machine3[^]*web/);
    // reboot.test.ts runs these.
    const reboots = ["node reboot --all", "etcd"].map(
      (words) => blockWith("docs/machines.md", words).text,
    );
    assert.deepEqual(page.left, [...reboots, blockWith("docs/machines.md", "node retire").text]);
    assert.equal(
      await machine(4).run("echo piped | swarm --context prod service exec -i web busybox cat"),
      "piped",
    );
    const { code, err } = await machine(4).try("swarm -H ssh://nobody@10.0.0.1 node ls");
    assert.equal(code, 1);
    assert.match(err, /cannot reach ssh:\/\/nobody@10\.0\.0\.1: .*Permission denied/);
  });

  it("upgrades node by node, stops at a failure, continues, and replaces no task", async () => {
    const tasks = (): Promise<string> => machine(1).run("swarm service ps -q web | sort");
    const upgraded = async (): Promise<readonly boolean[]> =>
      (await Promise.all(site().machines.map((one) => one.run("swarm --version")))).map((text) =>
        text.startsWith("99."),
      );
    const before = await tasks();
    await machine(1).run(MAKE_NEXT);
    await machine(3).run(
      "mkdir /usr/local/lib/skep.incoming; mount -t tmpfs -o ro none /usr/local/lib/skep.incoming",
    );
    const failed = await machine(1).try("swarm upgrade --package /tmp/next.deb");
    assert.equal(failed.code, 1);
    assert.match(failed.err, /the upgrade has stopped at machine3: /);
    assert.deepEqual(await upgraded(), [false, true, false, false]);
    await machine(3).run("umount /usr/local/lib/skep.incoming");
    const unpacked = blockWith("docs/machines.md", "dpkg-deb --extract")
      .text.replaceAll("machine1# ", "")
      .replaceAll(/skep_\S+\.deb/g, "/tmp/next.deb");
    assert.match(await machine(1).run(`set -e; ${unpacked}`), /^Nodes upgraded: 3$/m);
    assert.deepEqual(await upgraded(), [true, true, true, true]);
    assert.equal(await tasks(), before);
    await machine(1).run("swarm doctor");
  });

  it("upgrades a swarm with autolock, but only for a user who has the key", async () => {
    await machine(1).run("swarm update --autolock && swarm unlock-key -q >/tmp/key");
    const upgrade = "swarm upgrade --package .";
    const refused = await machine(1).try(`echo wrong | ${upgrade}`);
    assert.match(refused.err, /nothing was changed.*unlock key/s);
    const output = await machine(1).run(`${upgrade} </tmp/key`);
    assert.equal(output.match(/unlocking/g)?.length, 3);
    assert.match(output, /^Nodes upgraded: 4$/m);
    await machine(1).run("swarm doctor --bundle /tmp/report.json");
    assert.match(await machine(1).run("cat /tmp/report.json"), /registered with the leader/);
  });

  it("retires a machine, which can then leave", async () => {
    const command = blockWith("docs/machines.md", "node retire")
      .text.replace("machine1# ", "")
      .trim();
    assert.match(await machine(1).run(`${command} --yes`), /^Node machine4 is retired/m);
    assert.doesNotMatch(await nodes(), /machine4/);
    await machine(4).run("swarm leave");
  });
});
