import assert from "node:assert/strict";
import { isIPv6 } from "node:net";
import { hostPortText } from "../../../lib/host-port.ts";
import { TIMEOUT_FACTOR } from "../../fakes/timeouts.ts";
import { APP_IMAGE } from "../../lab/app/app-image.ts";
import type { TaskContainer } from "../../lab/container-mismatches.ts";
import { useLab } from "../../lab/lab.ts";
import { addressesOf, allAnswered, OverlayLab, WHOAMI_PORT } from "../../lab/overlay-lab.ts";
import { until } from "../../system/cluster.ts";

const PORT = 8_080;
const REQUESTS = 60;
const MEADOW = "meadow";

/** A manager and two workers, each a host with its own engine. No host has an IPv4 address. */
describe("a cluster with IPv6 addresses only", function () {
  this.timeout(300_000);
  const lab = useLab({
    managers: 1,
    workers: 2,
    image: APP_IMAGE,
    families: { ipv4: false, ipv6: true },
    timeoutFactor: TIMEOUT_FACTOR,
  });
  const overlayLab = new OverlayLab(lab);
  const { cluster } = lab;
  let whos: readonly TaskContainer[];

  before(async () => {
    const options = ["--driver", "overlay", "--ipv6", "--attachable"];
    await overlayLab.docker(["network", "create", ...options, MEADOW]);
    const Ports = ["tcp", "udp"].map((Protocol) => {
      return { Protocol, TargetPort: WHOAMI_PORT, PublishedPort: PORT };
    });
    const who = { networks: [MEADOW], isGlobal: true, endpoint: { Ports } };
    whos = await overlayLab.serve("who", who, lab.members.length);
  });

  /** Fails unless the answers come from every host in equal parts. */
  const assertEven = (hosts: Readonly<Record<string, number>>): void => {
    const counts = Object.values(hosts);
    assert.equal(counts.length, lab.members.length, "tasks that answered");
    const share = REQUESTS / counts.length;
    for (const count of counts)
      assert.ok(Math.abs(count - share) <= share / 2, `uneven: ${counts.join(", ")}`);
  };

  it("resolves names to IPv4 and IPv6 addresses, and connects to them on every host", async () => {
    const tasks = await cluster.running("who", whos.length);
    const [one] = whos;
    assert.ok(one);
    const { VirtualIPs: virtualIps = [] } = (await cluster.service("who")).Endpoint ?? {};
    const virtual = virtualIps.map(({ Addr = "" }) => Addr.replace(/\/.*/, ""));
    const { who, "tasks.who": each } = await overlayLab.lookup(one, "who", "tasks.who");
    assert.equal(who?.addresses.length, 2);
    for (const address of who.addresses) assert.ok(virtual.includes(address), address);
    const held = new Set(tasks.flatMap(addressesOf));
    assert.equal(each?.addresses.filter((address) => isIPv6(address)).length, whos.length);
    for (const address of each?.addresses ?? []) assert.ok(held.has(address), address);

    const targets = [...who.addresses, ...each!.addresses].map((host) =>
      hostPortText({ host, port: WHOAMI_PORT }),
    );
    for (const from of whos)
      await allAnswered(overlayLab.sendFrom(from, { targets, count: targets.length }));
    const [ipv6 = ""] = who.addresses.filter((address) => isIPv6(address));
    const virtualTarget = hostPortText({ host: ipv6, port: WHOAMI_PORT });
    for (const protocol of ["http", "udp"] as const) {
      const visits = { targets: [virtualTarget], protocol, count: REQUESTS };
      assertEven((await allAnswered(overlayLab.sendFrom(one, visits))).hosts);
    }
    assert.match(await overlayLab.runIn(one, "ping", "-6", "-c", "2", "who"), /, 0% packet loss/);
  });

  it("answers published ports on every host", async () => {
    for (const { swarmd } of lab.members)
      for (const protocol of ["http", "udp"] as const) {
        const targets = [hostPortText({ host: swarmd.address, port: PORT })];
        await until(`${swarmd.name} answers`, async () => {
          const visits = { targets, protocol, count: REQUESTS };
          assertEven((await allAnswered(overlayLab.sendFromOutside(visits))).hosts);
          return true;
        });
      }
  });

  it("gives IPv6 addresses to processes, and to containers outside services", async () => {
    const constraints = ["node.hostname==w1"];
    await overlayLab.create("bare", { networks: [MEADOW], isProcess: true, constraints });
    const [bare] = await cluster.running("bare", 1);
    assert.ok(bare);
    const command = [APP_IMAGE.name, "node", "/app/whoami.js"];
    const options = ["--detach", "--rm", "--name", "guest", "--network", MEADOW];
    const id = await overlayLab.docker(["run", ...options, ...command]);
    try {
      const shown = `{{(index .NetworkSettings.Networks "${MEADOW}").GlobalIPv6Address}}`;
      const guest = await overlayLab.docker(["inspect", "--format", shown, id]);
      const hosts = [guest, ...addressesOf(bare)].filter((address) => isIPv6(address));
      assert.equal(hosts.length, 2);
      const targets = hosts.map((host) => hostPortText({ host, port: WHOAMI_PORT }));
      for (const from of whos)
        await until(`both answer ${from.host}`, async () => {
          await allAnswered(overlayLab.sendFrom(from, { targets, count: targets.length }));
          return true;
        });
    } finally {
      await overlayLab.docker(["rm", "--force", id]);
      await overlayLab.remove("bare");
    }
  });
});
