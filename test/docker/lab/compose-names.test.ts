import assert from "node:assert/strict";
import fs from "node:fs";
import { useLab } from "../../lab/lab.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { IMAGE } from "../busybox-image.ts";

const COMPOSE = process.env["SKEP_COMPOSE"] ?? "";

/** Serves its release by HTTP, and gives 192.0.2.7 for every name. For a name with "long" in it, it does so only by TCP. */
const SERVER = `
require("node:http").createServer((_, response) => response.end(process.argv[2])).listen(80);
const RECORD = Buffer.from("c00c00010001000000000004c0000207", "hex");
function answer(query, isCut) {
  const head = Buffer.from(isCut ? "83800001000000000000" : "81800001000100000000", "hex");
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  return Buffer.concat([query.subarray(0, 2), head, question, isCut ? Buffer.alloc(0) : RECORD]);
}
const udp = require("node:dgram").createSocket("udp4").bind(53);
udp.on("message", (query, from) => udp.send(answer(query, query.includes("long")), from.port, from.address));
require("node:net").createServer((socket) => socket.on("error", () => {}).on("data", (query) => {
  const response = answer(query.subarray(2), false);
  socket.write(Buffer.concat([Buffer.from([0, response.length]), response]));
})).listen(53);
`;

const project = (addresses: string, release = 1): string => `
x-base: &base { image: "${IMAGE}", init: true, stop_grace_period: 0s }
services:
  app: { <<: *base, command: sleep 999, dns: [172.29.5.200], networks: [inner], deploy: { mode: global } }
  closed: { <<: *base, command: sleep 999, dns: [172.29.6.200], networks: [inside] }
  resolver:
    <<: *base
    command: [/usr/bin/node, /server.cjs, "${release}"]
    volumes: ["./server.cjs:/server.cjs:ro", "/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro"]
    deploy: { update_config: { monitor: 1s } }
    networks: ${addresses}
networks:
  inner: { enable_ipv6: true, ipam: { config: [{ subnet: 172.29.5.0/24 }, { subnet: "fd00:29::/64" }] } }
  inside: { internal: true, ipam: { config: [{ subnet: 172.29.6.0/24 }] } }
`;
const FIXED = `{ inner: { ipv4_address: 172.29.5.200, ipv6_address: "fd00:29::200" }, inside: { ipv4_address: 172.29.6.200 } }`;

describe("Compose's names and fixed addresses on two machines", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 1 });
  const host = (name = "m1") => lab.member(name).host;
  const containers = (service: string): string =>
    `docker ps -q -f label=com.docker.compose.project=shop -f label=com.docker.compose.service=${service}`;
  const tasks = () => host().run("swarm service ps -q shop_app shop_closed shop_resolver | sort");
  async function up(text: string): Promise<void> {
    await host().run("mkdir -p /root/shop");
    host().write("/root/shop/compose.yaml", text);
    host().write("/root/shop/server.cjs", SERVER);
    await host().run("cd /root/shop && swarm up --resolve-image never 2>&1");
  }
  async function everyNodeSees(command: string, expected: RegExp): Promise<void> {
    for (const name of ["m1", "w1"])
      await until(`${command} on ${name}`, async () => {
        const { out, err } = await host(name).try(
          `docker exec $(${containers("app")}) busybox ${command}`,
        );
        assert.match(out + err, expected);
        return true;
      });
  }
  async function answers(release: number): Promise<void> {
    for (const address of ["172.29.5.200", "[fd00:29::200]", "shop-resolver-1"])
      await everyNodeSees(
        `timeout 5 busybox wget -qO- 'http://${address}'`,
        new RegExp(`^${release}$`, "m"),
      );
    await everyNodeSees("nslookup -type=a outside.test", /192\.0\.2\.7/);
    // The C library repeats a query by TCP if the answer is cut.
    await everyNodeSees("ping -c 1 -w 1 long.test", /192\.0\.2\.7/);
  }

  it("gives a running service its addresses without a restart, and keeps its former one", async () => {
    await up(project("[inner, inside]"));
    const before = await tasks();
    const [former] = /172\.29\.5\.\d+/.exec(
      await host().run("swarm service inspect -f '{{json .Endpoint.VirtualIPs}}' shop_resolver"),
    )!;
    await up(project(FIXED));
    await answers(1);
    await everyNodeSees(`timeout 5 busybox wget -qO- http://${former}`, /^1$/m);
    await everyNodeSees("nslookup -type=a resolver", /172\.29\.5\.200/);
    assert.match(
      await host().run("swarm service exec shop_closed busybox nslookup -type=a outside.test"),
      /192\.0\.2\.7/,
    );
    assert.equal(await tasks(), before);
  });

  it("keeps them through an update, a crash and a move", async () => {
    await up(project(FIXED, 2));
    await answers(2);
    for (const name of ["m1", "w1"])
      await host(name).run(`${containers("resolver")} | xargs -r docker kill`);
    await answers(2);
    const [{ NodeID } = {}] = await lab.settled("shop_resolver", 1);
    await host().run(`swarm service update --constraint-add node.id!=${NodeID} shop_resolver`);
    await answers(2);
  });

  it("is left alone by Compose, for a project of the same name", async function () {
    skipWhere(this, fs.existsSync(COMPOSE) ? "" : "Docker Compose is missing (SKEP_COMPOSE)");
    fs.copyFileSync(COMPOSE, host().file("/usr/local/bin/docker-compose"));
    await host().run("mkdir -p /root/other");
    host().write(
      "/root/other/compose.yaml",
      `{ name: shop, services: { app: { image: "${IMAGE}", command: sleep 999, stop_grace_period: 0s } } }`,
    );
    const compose = (line: string) => host().run(`cd /root/other && docker-compose ${line}`);
    const running = () => host().run("docker ps -q -f label=com.docker.swarm.task");
    const before = await running();
    assert.equal(await compose("ps -aq"), "");
    assert.equal(await compose("ls -aq"), "");
    for (const line of [
      "down",
      "up -d --remove-orphans",
      "up -d --force-recreate",
      "kill",
      "rm -fs",
      "down -v --remove-orphans",
    ]) {
      await compose(line);
      assert.equal(await running(), before, line);
    }
  });

  it("does not take its own containers for those of Compose", async () => {
    await host().run("swarm stack rm shop");
    await host().run(
      `docker run -d --label com.docker.compose.project=next --label com.docker.swarm.task.id=1 ${IMAGE} sleep 999`,
    );
    host().write(
      "/root/shop/compose.yaml",
      `services: { app: { image: "${IMAGE}", command: sleep 999 } }`,
    );
    const upAs = (name: string) =>
      host().run(`cd /root/shop && swarm up --no-wait --resolve-image never -p ${name} 2>&1`);
    assert.doesNotMatch(await upAs("next"), /under Compose/);
    await host().run(`docker run -d --label com.docker.compose.project=last ${IMAGE} sleep 999`);
    assert.match(await upAs("last"), /still runs under Compose/);
  });
});
