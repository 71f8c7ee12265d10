import assert from "node:assert/strict";
import { PageRunner } from "../../docs/page-runner.ts";
import { LAN, untilPrints } from "../../docs/setting.ts";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import {
  bootNodes,
  createWeb,
  untilAnswering,
  untilDoctorSays,
  webContainers,
} from "../../lab/web-everywhere.ts";

const ALL = [1, 2, 3, 4];

describe("changing addresses as in docs/machines.md, on three managers and a worker", function () {
  this.timeout(300_000);
  const site = useSite(LAN);
  const machine = (n: number): Machine => site().machine(`machine${n}`);
  const page = new PageRunner("docs/machines.md#change-the-managers-addresses", site);
  let containers: readonly string[];

  const readdress = (n: number, last: number): Promise<string> =>
    machine(n).run(`ip -4 address flush eth0 && ip address add 10.0.0.${last}/24 dev eth0 &&
      ip route replace default via 10.0.0.254`);

  async function whole(): Promise<void> {
    const list =
      "swarm node ls --format '{{.Status}} {{.ManagerStatus}}' | sed s/Leader/Reachable/";
    await untilPrints(machine(1), list, /^(Ready Reachable\n){3}Ready$/);
    for (const n of ALL) await untilAnswering(machine(n), ALL);
    await untilPrints(machine(1), "swarm doctor", /^(?![^]*^(broken|warning))ok/m);
  }

  before(async () => {
    await bootNodes(site(), ALL.length);
    await machine(1).run("swarm init --advertise-addr 10.0.0.1");
    const token = (role: string): Promise<string> => machine(1).run(`swarm join-token -q ${role}`);
    for (const [n, flags] of [
      [2, "--advertise-addr eth0"],
      [3, "--advertise-addr 10.0.0.3 --listen-addr 10.0.0.3"],
    ] as const)
      await machine(n).run(`swarm join ${flags} --token ${await token("manager")} 10.0.0.1`);
    await machine(4).run(`swarm join --token ${await token("worker")} 10.0.0.1`);
    await createWeb(machine(1));
    for (const n of ALL) await machine(n).run("systemctl stop 'systemd-networkd*'");
    await whole();
    containers = await webContainers(site());
  });

  it("follows changes of a worker's detected address and interface without replacing tasks", async () => {
    await readdress(4, 14);
    await untilPrints(machine(4), "swarm info", /Node Address: 10\.0\.0\.14$/m);
    await whole();
    await machine(4).run("swarm rejoin --advertise-addr eth0");
    await readdress(4, 24);
    await untilPrints(machine(4), "swarm info", /Node Address: 10\.0\.0\.24$/m);
    await whole();
    assert.deepEqual(await webContainers(site()), containers);
  });

  it("avoids a worker that has lost a fixed address, until the doctor's command has run", async () => {
    await machine(4).run("swarm rejoin --advertise-addr 10.0.0.24");
    await readdress(4, 34);
    const command = await untilDoctorSays(machine(1), /on machine4: (swarm rejoin \S+ [\d.]+\d)/);
    await untilAnswering(machine(1), [1, 2, 3]);
    await untilAnswering(machine(4), [4]);
    assert.doesNotMatch((await machine(1).try("swarm network doctor")).out, /ufw/);
    await machine(4).run(command);
    await whole();
  });

  it("avoids a node whose firewall drops overlay packets, and no other", async () => {
    await machine(4)
      .run(`nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; };
      add rule ip wall in udp dport 4790 drop'`);
    for (const n of [1, 2, 3]) await untilAnswering(machine(n), [1, 2, 3]);
    await untilAnswering(machine(4), [4]);
    await machine(4).run("nft delete table ip wall");
    await whole();
  });

  it("changes the address of one manager", async () => {
    await readdress(3, 13);
    await untilDoctorSays(machine(3), /Next: swarm rejoin --advertise-addr 10\.0\.0\.13/);
    await page.next();
    await whole();
  });

  it("changes the addresses of all managers at once, and the worker reconnects", async () => {
    await Promise.all([1, 2, 3].map((n) => readdress(n, 20 + n)));
    assert.match(await page.next(), /no leader yet[^]*This node has moved/);
    await untilDoctorSays(machine(4), /swarm rejoin HOST:PORT/);
    await untilDoctorSays(machine(1), /on machine4: swarm rejoin 10\.0\.0\.21:2377/);
    await page.next();
    await whole();
    assert.deepEqual(page.left, []);
  });
});
