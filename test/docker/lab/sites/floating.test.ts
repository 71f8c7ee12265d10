import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { CADDY_IMAGE } from "../../../../contract/sites/caddy-image.ts";
import { blockWith, ROOT } from "../../../docs/blocks.ts";
import { addCaddy, missingForHttps } from "../../../lab/https.ts";
import { useLab } from "../../../lab/lab.ts";
import type { Machine } from "../../../lab/machine.ts";
import { skipWhere } from "../../../skip-where.ts";
import { run } from "../../../system/swarm-process.ts";
import { until } from "../../../system/until.ts";
import { makeBusyboxTar } from "../../busybox-image.ts";

const NAME = "shop.example.com";
const KEEPALIVED = "/usr/sbin/keepalived";
const PROXY = "$(docker ps --quiet --filter name=skep-proxy)";

/** Stands in for Debian's image, because the lab has no Internet. It has this machine's packages, and its apt-get does nothing. */
async function addDebian(machine: Machine, dir: string): Promise<void> {
  const own = fs.mkdtempSync(join(dir, "debian-"));
  const tar = await makeBusyboxTar(own);
  const script = `programs="${KEEPALIVED} /usr/bin/curl"
    cp --parents --dereference $programs $(ldd $programs | grep -o '/[^ ]* ' | sort -u) .
    printf '#!/bin/sh\\n' >bin/apt-get; chmod +x bin/apt-get
    grep -E '^(root|nobody):' /etc/passwd >etc/passwd; grep -E '^(root|nogroup):' /etc/group >etc/group
    tar -cf ${tar} .`;
  execFileSync("sh", ["-ec", script], { cwd: join(own, "rootfs") });
  await machine.copy([tar]);
  await machine.run("docker import image.tar debian:stable-slim && rm image.tar");
}

describe("one address for all nodes, as in docs/https.md", function () {
  this.timeout(400_000);
  this.bail(true);
  before(function () {
    const missing = fs.existsSync(KEEPALIVED) ? "" : "Debian's package keepalived is not installed";
    skipWhere(this, missingForHttps() || missing);
  });
  const lab = useLab({ managers: 3, workers: 0 });
  const hosts = () => lab.members.map(({ host }) => host).filter(({ isRunning }) => isRunning);
  const swarm = (rest: string) => hosts()[0]!.run(`swarm ${rest}`);
  const address = () => lab.site.lan.address(89);
  const ca = () => join(lab.site.dir, "root.crt");

  async function outside(...command: readonly string[]): Promise<string> {
    const [program = "", ...args] = lab.outside(...command);
    const { code, out, err } = await run(program, args);
    assert.equal(code, 0, err);
    return out;
  }

  const curl = (...rest: readonly string[]) =>
    outside("curl", "-fsS", "-m", "2", "--noproxy", "*", ...rest);
  const visit = (at: string) =>
    curl("--cacert", ca(), "--connect-to", `::${at}:`, `https://${NAME}/`);

  /** Waits until exactly one node has the address, and it is none of `others`. */
  function holder(...others: readonly Machine[]): Promise<Machine> {
    return until("one node has the address", async () => {
      const found: Machine[] = [];
      for (const host of hosts())
        if (await host.run(`ip -oneline address show to ${address()}`)) found.push(host);
      assert.equal(found.length, 1);
      return found.find((host) => !others.includes(host));
    });
  }

  /** Waits until twenty requests in a row reach the service, which then sees their client. */
  async function served(at = address()): Promise<void> {
    await until(`${at} serves the site`, async () => {
      for (let turn = 0; turn < 20; turn++) assert.equal(await visit(at), lab.outsider);
      return true;
    });
  }

  /** Prints what clients notice of a fault. */
  async function measure(title: string, fault: () => Promise<unknown>): Promise<void> {
    const dir = fs.mkdtempSync(join(lab.site.dir, "visits-"));
    const script = join(import.meta.dirname, "visits.mjs");
    const visits = outside(process.execPath, script, address(), ca(), dir);
    try {
      await until("the clients are served", async () => fs.existsSync(join(dir, "served")));
      await fault();
      await served();
    } finally {
      fs.writeFileSync(join(dir, "stop"), "");
      process.stdout.write(`      ${title}: ${await visits}`);
    }
  }

  before(async () => {
    const { host } = lab.member("m1");
    for (const one of hosts()) await addCaddy(one, lab.site.dir);
    await addDebian(host, lab.site.dir);
    await host.copy([join(ROOT, "contrib/stacks")]);
    await swarm("proxy enable --own-ca --constraint node.labels.edge!=false");
    await swarm(`service create --quiet --name web --mode global --no-resolve-image --https ${NAME}:8000 \
      --publish ${address()}:8080:8000 ${CADDY_IMAGE} caddy respond --listen :8000 '{http.request.header.X-Forwarded-For}'`);
    fs.writeFileSync(ca(), await swarm("proxy ca"));
    for (const one of hosts()) await served(one.address);
  });

  it("answers at a port that is published only on that address as soon as a node has it", async () => {
    for (const host of hosts()) {
      await host.run(`ip address add ${address()} dev eth0`);
      await outside("ip", "neighbour", "flush", "all");
      await curl(`http://${address()}:8080/`);
      await assert.rejects(curl(`http://${host.address}:8080/`), /\(7\)/);
      // The other nodes leave their own connections to that address alone.
      const other = hosts().find((one) => one !== host)!;
      await other.run(`ip neighbour flush all; curl -fsS -m 2 http://${address()}:8080/`);
      assert.match(await other.run(`ip neighbour show ${address()}`), /lladdr/);
      await host.run(`ip address delete ${address()}/32 dev eth0`);
    }
  });

  it("gives the address to one node", async () => {
    const { text } = blockWith("docs/https.md", "keepalived.yml");
    await lab.member("m1").host.run(`cd stacks; ${text.replace("10.0.0.100", address())}`);
    await holder();
    await served();
  });

  it("moves the address when its node's proxy is gone", async () => {
    const first = await holder();
    await measure("the proxy is removed", async () => {
      await swarm(`node update --label-add edge=false ${first.name}`);
      await holder(first);
    });
    await swarm(`node update --label-rm edge ${first.name}`);
    await served(first.address);
  });

  it("moves the address when its node's proxy hangs", async () => {
    const first = await holder();
    const signal = (name: string) =>
      first.run(`kill -${name} $(docker inspect --format '{{.State.Pid}}' ${PROXY})`);
    await measure("the proxy hangs", async () => {
      await signal("STOP");
      await holder(first);
    });
    await signal("CONT");
    await served(first.address);
  });

  it("serves clients again after a power cut of the node that has the address, leads and runs a replica", async () => {
    const leader = lab.member(
      await swarm("node ls --format '{{.Hostname}} {{.ManagerStatus}}' | sed -n 's/ Leader//p'"),
    ).host;
    const others = hosts().filter((host) => host !== leader);
    for (const { name } of others) await swarm(`node update --label-add edge=false ${name}`);
    await holder(...others);
    for (const { name } of others) await swarm(`node update --label-rm edge ${name}`);
    for (const host of others) await served(host.address);
    assert.equal(await holder(), leader, "nodes that return do not take the address");
    await measure("the power is cut", async () => {
      await leader.powerOff();
      await holder(leader);
    });
  });
});
