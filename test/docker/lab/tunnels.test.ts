import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { blocksOf } from "../../docs/blocks.ts";
import { untilPrints } from "../../docs/setting.ts";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import {
  BIG_BYTES,
  bootNodes,
  createWeb,
  untilAnswering,
  untilDoctorSays,
  WEB_PORT,
  webContainers,
} from "../../lab/web-everywhere.ts";
import { skipWhere } from "../../skip-where.ts";
import { run } from "../../system/swarm-process.ts";

const ALL = [1, 2, 3];
/** The machines get these from this one. */
const WIREGUARD = [
  "/usr/bin/wg",
  "/usr/bin/wg-quick",
  "/usr/bin/wireguard-go",
  "/usr/lib/systemd/system/wg-quick@.service",
];
/** Runs before the kernel reassembles packets. */
const DROP_FRAGMENTS = `nft 'add table ip path; add chain ip path in { type filter hook prerouting priority -500; };
  add rule ip path in ip frag-off & 0x3fff != 0 drop'`;

describe("the tunnel of docs/networks.md, with wireguard-go, ufw and two machines behind NAT", function () {
  this.timeout(300_000);
  const site = useSite({ layout: { subnet: "203.0.113", gateway: 254, firstHost: 1 } });
  const machine = (n: number): Machine => site().machine(`machine${n}`);
  const [formSwarm = "", ...blocks] = blocksOf("docs/networks.md#connect-nodes-behind-nat").map(
    ({ text }) => text,
  );
  const nextBlock = (): string => blocks.shift() ?? assert.fail("the page has no further example");
  let token = "";

  /** Runs a block; resolves to what its last line prints on each of its machines. */
  async function follow(block = nextBlock()): Promise<readonly string[]> {
    let printed: string[] = [];
    for (const line of block.split("\n")) {
      const [, prompt = "", command = ""] = /^(\w+)# (.+)$/.exec(line) ?? assert.fail(line);
      const machines = prompt === "each" ? site().machines : [site().machine(prompt)];
      const filled = command.replace("SWMTKN-1-…", token);
      printed = await Promise.all(machines.map((one) => one.run(filled)));
      token = /SWMTKN-1-\w+-\w+/.exec(printed.join())?.[0] ?? token;
    }
    return printed;
  }

  /** Puts the machine behind NAT: its packets leave from another address and port, and only replies come in. */
  const hide = (n: number, outer: number): Promise<string> =>
    machine(n)
      .run(`ip address add 203.0.113.${outer}/24 dev eth0 && nft 'add table ip router; flush table ip router;
      add chain ip router out { type nat hook postrouting priority 90; };
      add rule ip router out oifname eth0 udp dport 51820 snat to 203.0.113.${outer} random;
      add chain ip router in { type filter hook prerouting priority -160; };
      add rule ip router in iifname eth0 ct state new drop' && { conntrack -D -p udp --dport 51820 || true; }`);

  async function whole(): Promise<void> {
    for (const n of ALL) await untilAnswering(machine(n), ALL);
  }

  before(async function () {
    const isMissing = WIREGUARD.some((file) => !fs.existsSync(file));
    skipWhere(this, isMissing ? "WireGuard is missing: install wireguard-tools wireguard-go" : "");
    await bootNodes(site(), ALL.length);
    for (const one of site().machines) {
      for (const file of WIREGUARD) await one.copy([file], path.dirname(file));
      await one.run("mkdir -m 700 /etc/wireguard && systemctl daemon-reload && ufw --force enable");
    }
    await machine(1).run("ufw allow 51820/udp");
    for (const n of [2, 3]) await hide(n, 100 + n);
  });

  it("forms a swarm over the tunnel, and the doctor finds no problems", async () => {
    const keys = await follow();
    const [hub, spoke] = [nextBlock(), nextBlock()];
    for (const n of ALL) {
      const text = n === 1 ? hub : spoke.replace("99.2/", `99.${n}/`);
      const filled = text.replaceAll(/KEY-OF-machine(\d)/g, (_, of) => keys[of - 1] ?? "");
      machine(n).write("/etc/wireguard/wg0.conf", `${filled}\n`);
    }
    await follow();
    await follow(formSwarm);
    await machine(1).run(`swarm network create --ipv6 plain &&
      swarm network create --ipv6 --opt encrypted secret`);
    await createWeb(machine(1), "--network plain --network secret");
    await whole();
    assert.match(
      (await follow()).join(),
      /^(machine\d\n +ok .* paths to other nodes \(6,.*\n?){3}$/,
    );
    await machine(1).run("swarm doctor");
    assert.deepEqual(blocks, []);
  });

  it("carries large responses through published ports and overlays, although fragments are dropped", async () => {
    for (const one of site().machines) await one.run(DROP_FRAGMENTS);
    await machine(1).run(`ufw allow ${WEB_PORT}/tcp`);
    const url = `http://203.0.113.1:${WEB_PORT}/big?[1-3]`;
    const [program = "", ...args] = site().outside(
      ..."curl --noproxy * -fsS --max-time 30 -o /dev/null -w %{size_download},".split(" "),
      url,
    );
    assert.equal((await run(program, args)).out, `${BIG_BYTES},`.repeat(3));
    const [, client, server] = await webContainers(site());
    const shown = await machine(3)
      .run(`docker inspect ${server} | jq -r '.[0].NetworkSettings.Networks |
      (.plain, .secret) | .IPAddress, "[\\(.GlobalIPv6Address)]"'`);
    for (const host of shown.split("\n")) {
      const get = `timeout 30 docker exec ${client} busybox wget -qO- 'http://${host}/big' | wc -c`;
      assert.equal(await machine(2).run(get), `${BIG_BYTES}`, host);
    }
  });

  it("keeps its tasks when NAT changes a machine's external address", async () => {
    const before = await webContainers(site());
    await hide(2, 202);
    await machine(2).run("ip address del 203.0.113.102/24 dev eth0");
    await whole();
    assert.match(await machine(1).run("wg show wg0 endpoints"), /\s203\.0\.113\.202:/);
    assert.deepEqual(await webContainers(site()), before);
  });

  it("waits for a tunnel that comes up after swarmd, on a worker and on the manager", async () => {
    for (const n of [2, 1]) {
      await machine(n).run("systemctl stop swarmd wg-quick@wg0 && systemctl start swarmd");
      await untilDoctorSays(machine(n), new RegExp(`give wg0 the address 172.16.99.${n} again`));
      await machine(n).run("systemctl start wg-quick@wg0");
      await untilPrints(machine(1), "swarm node ls --format {{.Status}}", /^Ready\nReady\nReady$/);
      await whole();
      assert.equal(await machine(n).run("systemctl show --value -p NRestarts swarmd"), "0");
    }
  });
});
