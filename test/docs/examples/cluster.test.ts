import assert from "node:assert/strict";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { assertShows, useExamples } from "../example.ts";
import {
  addImage,
  addMachine,
  addService,
  LAN,
  removeServices,
  TEST_LIMIT_MS,
  untilPrints,
  untilRunning,
} from "../setting.ts";
import { useTerminals } from "../terminal.ts";

const shop = (image: string): string => `services:
  web:
    image: ${image}
    deploy:
      replicas: 3
      update_config: { order: start-first }
      placement: { constraints: [node.hostname != machine3] }
      resources: { reservations: { cpus: "0.5", memory: 256M } }
`;

// The tests form one sequence: the last ones dismantle the swarm.
describe("the examples for several machines", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const terminal = useTerminals();
  let m1: Machine;
  let m2: Machine;
  let m3: Machine;

  const nodesOf = (service: string): Promise<string> =>
    m1.run(
      `swarm service ps --filter desired-state=running --format '{{.Node}}' ${service} | sort | xargs`,
    );

  before(async () => {
    m1 = await addMachine(site(), "machine1");
    m2 = await addMachine(site(), "machine2");
    m3 = await addMachine(site(), "machine3");
    await Promise.all(
      [m1, m2, m3].map(async (machine) => {
        await machine.boot();
        await Promise.all([machine.run("swarm install"), addImage(machine, "nginx:1.26")]);
        await untilPrints(machine, "swarm info", /inactive/);
      }),
    );
    await m1.run("ufw allow 2377:2378/tcp && ufw allow 4790/udp && ufw --force enable");
    await m1.run("swarm init");
    const token = await m1.run("swarm join-token --quiet manager");
    for (const machine of [m2, m3]) await machine.run(`swarm join --token ${token} 10.0.0.1:2377`);
    await untilPrints(m1, "swarm node ls", /(?: Ready [^]*){3}/);
  });

  it("configuration.md, scheduling.md: draining a node, and moving tasks back", async () => {
    await addService(m1, "web", 3, "--update-monitor 100ms nginx:1.26");
    assert.equal(await nodesOf("web"), "machine1 machine2 machine3");
    const drain = example("docs/configuration.md", "swarm node drain");
    await m1.run(drain.next());
    assert.equal(await m3.run("docker ps --quiet --filter name=web"), "");
    await m1.run(drain.next());
    const rebalance = example("docs/scheduling.md", "swarm service rebalance");
    assert.match(await m1.run(rebalance.next()), /web\.\d.*machine3/);
    assert.doesNotMatch(await nodesOf("web"), /machine3/);
    await m1.run(rebalance.next());
    assert.equal(await nodesOf("web"), "machine1 machine2 machine3");
    await removeServices(m1);
  });

  it("deploying.md: a plan", async () => {
    m1.write("/root/compose.yaml", shop("nginx:1.26"));
    await m1.run("swarm stack deploy --detach demo");
    await untilRunning(m1, "demo_web", 3);
    await addImage(m1, "nginx:1.27");
    m1.write("/root/compose.yaml", shop("nginx:1.27"));
    const plan = example("docs/deploying.md", "~ service demo_web").rest();
    // Which of two equal nodes gets the third task depends on their ids.
    assertShows(
      await m1.run("swarm stack deploy --plan demo"),
      plan,
      /\d on machine\d|(?<=--planned )\w+|(?<=@)\w{12}/g,
    );
    await m1.run("swarm stack rm demo");
  });

  it("cluster.md: a limited token", async () => {
    const tokens = example("docs/cluster.md", "swarm join-token create");
    assert.match(await m1.run(tokens.next()), /swarm join --token SWMTKN-/);
    assert.match(await m1.run(tokens.next()), /SWMTKN-/);
    assert.match(await m1.run(tokens.next()), /rack7 .*20/);
    await m1.run(example("docs/cluster.md", "join-token rm").next());
    assert.doesNotMatch(await m1.run("swarm join-token ls"), /rack7/);
  });

  it("cluster.md: rotating the root certificate", async () => {
    const old = await m1.run("swarm ca");
    await m1.run(example("docs/cluster.md", "swarm ca --rotate").next());
    assert.notEqual(await m3.run("swarm ca"), old);
    await untilPrints(m1, "swarm node ls", /(?: Ready [^]*){3}/);
  });

  it("networks.md: a firewall that drops WireGuard's packets", async () => {
    // First, because the doctor also reports packets that have arrived shortly before.
    // Without its rule for the port, ufw would still accept the answers to the node's own handshakes.
    const rule = "INPUT -p udp --dport 4790 -j DROP";
    await m1.run(`iptables -I ${rule}`);
    await m1.run("swarm network create backend");
    await addService(m1, "web", 3, "--network backend nginx:1.26");
    const doctor = example("docs/networks.md#find-a-fault", "swarm network doctor");
    const { code, out } = await m1.try(doctor.next());
    await m1.run(`iptables -D ${rule} && ufw disable`);
    await removeServices(m1);
    assertShows(out, doctor.output, /10\.0\.\d+\.\d+/g);
    assert.equal(code, 2);
  });

  it("troubleshooting.md: the doctor", async () => {
    // The nodes report the firewall of the example before until their next probes.
    await untilPrints(m1, "swarm doctor | grep -c 'cannot reach' || true", /^0$/, 120_000);
    await m1.run(
      "swarm service create --detach --name web --replicas 3 --constraint node.labels.disk==ssd nginx:1.26",
    );
    // A clean stop would be announced, and the node would not be marked down for minutes.
    await m3.run("systemctl kill --signal=KILL swarmd && systemctl stop swarmd");
    await untilPrints(m1, "swarm node ls", /machine3 +Down +Active +Unreachable/);
    const doctor = example("docs/troubleshooting.md#top", "swarm doctor");
    const { code, out } = await m1.try(doctor.next());
    assertShows(
      out,
      doctor.output,
      /(?<=disk |versions |networks )\(.*?\)|(?<=engine |quorum: for )[^,]+|(?<=no suitable node )\(.*?\)/g,
    );
    assert.equal(code, 2);
  });

  it("backups.md: a lost quorum, and undoing the repair", async () => {
    await Promise.all([m2, m3].map((machine) => machine.stopService("swarmd")));
    await untilPrints(m1, "swarm doctor || true", /quorum is lost: /);
    const recover = example("docs/backups.md", "swarm recover --plan");
    assert.match(await m1.run(recover.next()), /machine1/);
    const recovery = terminal(m1, recover.next());
    await recovery.shows(/\[y\/N\]/);
    recovery.type("y");
    await recovery.succeeds();
    await untilPrints(m1, "swarm node ls", /machine2 +(?:Unknown|Disconnected|Down)/, 5_000);
    await m1.run("echo 1 | swarm config create after-the-repair -");

    await m1.stopService("swarmd");
    await m1.run(example("docs/backups.md", "swarmd raft undo").next());
    await Promise.all([m1, m2].map((machine) => machine.startService("swarmd")));
    await untilPrints(m1, "swarm node ls", /machine2 +Ready +Active +(?:Leader|Reachable)/);
    assert.equal(await m1.run("swarm config ls --quiet"), "");
  });

  it("backups.md: restoring at another address", async () => {
    await m1.run("swarm node demote machine3 machine2");
    await untilPrints(m2, "swarm info", /Is Manager: false/);
    await m1.run("mkdir /backup && swarm backup state save /backup/swarm");
    await m1.stopService("swarmd");
    await m3.copy([m1.file("/backup")], "/");
    await m3.run("rm -r /var/lib/skep && ip address add 10.0.0.9/24 dev eth0");
    const printed = await m3.run(example("docs/backups.md", "--advertise-addr 10.0.0.9").next());
    const rejoin = example("docs/backups.md", "swarm rejoin").next();
    assert.ok(printed.includes(rejoin), printed);
    await m2.run(rejoin);
    await m3.run(
      "swarm service create --detach --name back --constraint node.hostname==machine2 nginx:1.26",
    );
    await untilRunning(m3, "back", 1);
  });
});
