import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { closesPort, mayClosePort } from "../../../contract/host-firewall.ts";
import { make } from "../../../proto/codec.ts";
import { PortProtocol, PublishMode } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { skipWhere } from "../../skip-where.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";
import type { Target } from "./peer-program.ts";

const INGRESS_PORT = 8_080;
const HOST_MODE_PORT = 8_081;
/** Published by the engine for a container that is no task. */
const FOREIGN_PORT = 8_082;
const PORTS = [INGRESS_PORT, HOST_MODE_PORT];
const OTHER_CLIENT = "10.77.0.99";
const PROTOCOLS = ["tcp", "udp"] as const;

const portsOf = (publishedPort: number, publishMode: PublishMode) =>
  [PortProtocol.TCP, PortProtocol.UDP].map((protocol) =>
    make("PortConfig", { protocol, publishedPort, targetPort: TASK_PORT, publishMode }),
  );

describe("published ports and the host's firewall", function () {
  this.timeout(60_000);
  let fixture: NetworkFixture;
  let task: Peer;
  const subnets = ["10.0.9.0/24", "fd00:9::/64"];
  const ingress = new WrittenOverlay(9, { ingress: true, subnets });
  const host = () => fixture.host(0);
  const onHost = (script: string) => fixture.run(host().namespace, "sh", "-ec", script);
  const outside = (script: string) => fixture.run(fixture.lan.switch, "sh", "-ec", script);

  /** The results, without repetitions, at these ports over both protocols and both IP versions. */
  async function ask(
    ports: readonly number[],
    more: Partial<Target> = {},
    peer = fixture.outsider,
  ) {
    const addresses = more.address ? [more.address] : [host().address, host().ipv6];
    const targets = ports.flatMap((port) =>
      addresses.flatMap((address) => PROTOCOLS.map((protocol) => ({ port, address, protocol }))),
    );
    const answers = await Promise.all(
      targets.map((target) => peer.call("ask", { ...target, ...more, times: 1 })),
    );
    const results = answers.flatMap((one) => Object.keys(one));
    return [
      ...new Set(results.map((one) => (/^E[A-Z]+$|^timeout$/.test(one) ? "closed" : one))),
    ].join();
  }
  const opens = (ports: readonly number[]) =>
    eventually("the ports answer", async () => (await ask(ports)) === "web");

  /** An input chain that rejects what `rules` do not accept. */
  const nftables = (rules = "") =>
    onHost(`nft -f - <<END
      add table inet wall; delete table inet wall
      table inet wall {
        chain input {
          type filter hook input priority 10; policy drop;
          ct state established,related accept; ct status dnat accept; iif lo accept; meta l4proto 58 accept
          ${rules}
          reject
        }
        chain output { type filter hook output priority 10; policy drop; ct state established,related accept; oif lo accept; meta l4proto 58 accept; }
        chain spoofing { type filter hook prerouting priority 10; meta l4proto { 6, 17 } fib saddr . iif oif missing drop; }
      }\nEND`);

  /** The ports among the published ones that the node reports as closed, with the name of its firewall. */
  async function reported(): Promise<string> {
    const { firewall } = await host().plane.call("describe", undefined);
    assert(firewall);
    return [firewall.name, ...PORTS.filter((port) => closesPort(firewall, port, "tcp"))].join();
  }

  /** The engine's rules for two published ports. They lead to the task through the port in ingress mode. */
  const publishAsEngine = () =>
    onHost(`for port in ${HOST_MODE_PORT} ${FOREIGN_PORT}; do for protocol in tcp udp; do
      rule="-t nat -A PREROUTING -m addrtype --dst-type LOCAL -p $protocol --dport $port -j DNAT --to-destination"
      iptables $rule 169.254.83.2:${INGRESS_PORT}; ip6tables $rule [fd73:6b65:7000::2]:${INGRESS_PORT}
    done; done`);

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(1, undefined, { ipv4: true, ipv6: true });
    ingress.node(0, host().address);
    ingress.service("web", { ports: portsOf(INGRESS_PORT, PublishMode.INGRESS) });
    ingress.task("web", { node: 0, address: 20, serviceId: "web" });
    await fixture.tell(ingress);
    task = await fixture.start("web", ingress);
    await publishAsEngine();
    await host().plane.call("setHostModePorts", portsOf(HOST_MODE_PORT, PublishMode.HOST));
    await onHost(
      "sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0",
    );
    await outside(`ip address add ${OTHER_CLIENT}/24 dev lan`);
    await opens(PORTS);
  });
  afterEach(() => fixture && onHost("nft 'add table inet wall; delete table inet wall'"));
  after(() => fixture?.close());

  it("answer without a firewall", async () => {
    assert.equal(await ask([...PORTS, FOREIGN_PORT]), "web");
    assert.equal(await reported(), "");
  });

  it("are closed and opened at once by nftables, also with a strict output chain and reverse path filter", async () => {
    await nftables();
    assert.equal(await ask(PORTS), "closed");
    assert.equal(await reported(), `nftables,${PORTS.join()}`);
    await nftables(`iifname "eth0" th dport { ${PORTS.join()} } accept`);
    assert.equal(await ask(PORTS), "web");
    assert.equal(await reported(), "nftables");
  });

  it("are not opened by a rule for the task's own port", async () => {
    await nftables(`th dport ${TASK_PORT} accept`);
    assert.equal(await ask(PORTS), "closed");
  });

  it("obey rules by source and by interface", async () => {
    const { address } = host();
    await nftables(`ip saddr ${OTHER_CLIENT} accept; iifname "eth1" accept`);
    assert.equal(await ask(PORTS, { address, from: OTHER_CLIENT }), "web");
    assert.equal(await ask(PORTS, { address, from: fixture.lan.gateway }), "closed");
  });

  it("still obey the forward chains, where Docker's users have their rules", async () => {
    const rule = `FORWARD -i eth0 -m conntrack --ctstate NEW -s ${OTHER_CLIENT} -j REJECT`;
    await onHost(`iptables -I ${rule}`);
    const answers = await ask(PORTS, { address: host().address, from: OTHER_CLIENT });
    await onHost(`iptables -D ${rule}`);
    assert.equal(answers, "closed");
  });

  it("leave alone other containers, open connections, and clients on the node and in its tasks", async () => {
    const { address } = host();
    const held = await fixture.outsider.call("hold", {
      protocol: "tcp",
      address,
      port: INGRESS_PORT,
    });
    await nftables();
    await onHost("nft 'flush chain inet wall output; delete chain inet wall output'");
    assert.equal(await fixture.outsider.call("say", held), "still there");
    assert.equal(await ask([FOREIGN_PORT]), "web");
    assert.equal(await ask([INGRESS_PORT], {}, host().peer), "web");
    assert.equal(await ask(PORTS, { address }, task), "web");
  });

  it("pass a first datagram that is larger than the overlay's MTU", async () => {
    const send = `const socket = require("node:dgram").createSocket("udp4");
      socket.on("message", (name) => { process.stdout.write(name); process.exit(); });
      socket.send(Buffer.alloc(5000), ${INGRESS_PORT}, "${host().address}"); setTimeout(process.exit, 3000);`;
    assert.equal(await fixture.run(fixture.lan.switch, process.execPath, "-e", send), "web");
  });

  it("answer on an interface that is created later, or again", async () => {
    for (let round = 0; round < 2; round++) {
      await onHost(`ip link add eth1 type veth peer name side netns ${fixture.lan.switch}
        ip address add 10.78.0.1/24 dev eth1; ip link set eth1 up`);
      await outside("ip address add 10.78.0.2/24 dev side; ip link set side up");
      await eventually(
        "they answer",
        async () => (await ask(PORTS, { address: "10.78.0.1" })) === "web",
      );
      await onHost("ip link delete eth1");
    }
    const filters = async () =>
      (await onHost("tc filter show dev lo egress")).match(/mirred/g)?.length;
    await eventually("one filter is left", async () => (await filters()) === 1);
  });

  it("obey the firewall while swarmd is stopped, and before it has loaded its tasks", async () => {
    await host().plane.kill();
    await nftables();
    assert.equal(await ask(PORTS), "closed");
    await nftables(`th dport { ${PORTS.join()} } accept`);
    assert.equal(await ask(PORTS), "web");
    await nftables();
    await fixture.restart(0);
    await fixture.tell(ingress);
    assert.equal(await ask(PORTS), "closed");
    await host().plane.call("setHostModePorts", portsOf(HOST_MODE_PORT, PublishMode.HOST));
  });

  it("come back after the ruleset was flushed", async () => {
    await onHost("nft flush ruleset");
    await publishAsEngine();
    await opens(PORTS);
    await nftables();
    assert.equal(await ask(PORTS), "closed");
  });

  it("obey ufw", async function () {
    skipWhere(this, existsSync("/usr/sbin/ufw") ? "" : "ufw is not installed");
    // ufw gets a copy of its settings, so that the machine's own stay as they are.
    const copy = `${host().settings.dir}/ufw`;
    await onHost(`cp -a /etc/ufw ${copy}; : >${copy}/sysctl.conf`);
    const ufw = (...commands: readonly string[]) =>
      onHost(
        `unshare --mount sh -ec 'mount --bind ${copy} /etc/ufw; ufw ${commands.join("; ufw ")}'`,
      );
    await ufw("logging off", `allow ${INGRESS_PORT}`, "--force enable");
    await opens([INGRESS_PORT]);
    assert.equal(await ask([HOST_MODE_PORT]), "closed");
    assert.equal(await reported(), `ufw,${HOST_MODE_PORT}`);
    const { firewall } = await host().plane.call("describe", undefined);
    assert(firewall && !mayClosePort(firewall, INGRESS_PORT, "tcp"));
    await ufw(`deny ${INGRESS_PORT}`, `limit ${HOST_MODE_PORT}`);
    assert.deepEqual([await ask([INGRESS_PORT]), await ask([HOST_MODE_PORT])], ["closed", "web"]);
    assert.equal(await reported(), `ufw,${INGRESS_PORT}`);
    await ufw("disable");
    assert.equal(await ask(PORTS), "web");
    assert.equal(await reported(), "");
  });

  it("leave nothing behind", async () => {
    await fixture.tell();
    assert.match(await onHost("nft list tables"), /skep-input/);
    await host().plane.call("setHostModePorts", []);
    assert.doesNotMatch(await onHost("nft list tables; tc qdisc show dev lo"), /skep|clsact/);
  });
});
