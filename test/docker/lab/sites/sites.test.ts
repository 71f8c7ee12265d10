import assert from "node:assert/strict";
import { join } from "node:path";
import { outdatedCaddy } from "../../../../manager/sites/caddy/version.ts";
import { addCaddy, missingForHttps, startPebble } from "../../../lab/https.ts";
import { useLab } from "../../../lab/lab.ts";
import { skipWhere } from "../../../skip-where.ts";
import { until } from "../../../system/until.ts";
import { IMAGE } from "../../busybox-image.ts";
import { blocksOf, blockWith } from "../../../docs/blocks.ts";
import { assertHasExcerpt } from "../../../docs/example.ts";

const NAME = "shop.example.com";
const PAGE = "docs/https.md#top";
/** The page's first deployment of a site. Later ones add options. */
const EXAMPLE = blocksOf(PAGE).find(({ text }) => text.includes("--https web=shop"))!;
/** Of a certificate. It is renewed after two thirds of that. */
const LIFETIME_S = 120;

/** The machines' own Node.js runs the application. */
const COMPOSE = `
x-app: &app
  image: ${IMAGE}
  command: /usr/bin/node /srv/server.mjs
  volumes: ["/usr:/usr:ro", "/usr/lib:/lib:ro", "/usr/lib64:/lib64:ro", "./server.mjs:/srv/server.mjs"]
services:
  web: { <<: *app, environment: { V: old }, deploy: { replicas: 2, update_config: { monitor: 1s } } }
  api: { <<: *app, environment: { V: api }, stop_grace_period: 1s, deploy: { labels: { skep.https: "${NAME}/api:8000" } } }
`;

describe("the swarm's proxy, with Caddy and Pebble on three managers", function () {
  this.timeout(400_000);
  this.bail(true);
  before(function () {
    skipWhere(this, missingForHttps());
  });
  const lab = useLab({ managers: 3, workers: 0 });
  const hosts = () => lab.members.map(({ host }) => host);
  const addresses = () => hosts().map(({ index }) => lab.site.lan.address(index));
  const run = (script: string) => lab.member("m1").host.run(`cd /root/shop; ${script}`);
  const outsider = () => lab.site.machines.at(-1)!;
  const curl = (address: string, rest: string) =>
    outsider().run(`curl -sS -m 30 --cacert root.crt --connect-to ::${address}: ${rest}`);
  const serialAt = (address: string) =>
    curl(address, `-w '%{certs}' https://${NAME}/ | grep 'Serial Number'`);
  const canaryShare = async (flags: string) => {
    const all = await curl(addresses()[1]!, `${flags} -w '\\n' 'https://${NAME}/[1-1000]'`);
    return all.match(/^new/gm)!.length / 1_000;
  };
  const orders = () =>
    outsider()
      .journal("pebble")
      .match(/Added order/g)?.length;
  const sites = () => run("swarm proxy ls --format '{{.URL}} {{.State}} {{.Error}}'");
  const rollBack = () => run("swarm service rollback --quiet shop_web");

  async function resolveTo(...lines: readonly string[]): Promise<void> {
    for (const host of lab.site.machines)
      await host.run(
        `printf '%s\\n' "127.0.0.1 localhost ${host.name}" ${lines.map((line) => `"${line}"`).join(" ")} >/etc/hosts`,
      );
  }

  /** What clients see while `act` runs. */
  async function during(act: () => Promise<unknown>) {
    await outsider().run("rm -f stop");
    const client = outsider().run(`node client.mjs ${addresses().join(" ")}`);
    try {
      await act();
    } finally {
      await outsider().run("sleep 1; touch stop");
    }
    return JSON.parse(await client) as { answers: Record<string, number>; serials: string[] };
  }

  before(async () => {
    const outside = await lab.site.add("outside");
    await outside.boot();
    await outside.copy([join(import.meta.dirname, "client.mjs")]);
    const pebble = await startPebble(outside, lab.site.lan.address(outside.index), LIFETIME_S);
    outside.write("/root/root.crt", pebble.root);
    for (const host of hosts()) await addCaddy(host, lab.site.dir);
    const { host } = lab.member("m1");
    host.write("/root/shop/compose.yaml", COMPOSE);
    host.write("/root/shop/pebble.crt", pebble.ca);
    await host.copy([join(import.meta.dirname, "server.mjs")], "/root/shop");
    await resolveTo(`${lab.site.lan.address(outside.index)} ${NAME}`);
    await run(
      `${blockWith(PAGE, "swarm proxy enable").text} --acme-directory ${pebble.directory} --acme-ca pebble.crt`,
    );
  });

  it("does not ask the authority while DNS is wrong, and says so", async () => {
    const up = `cd /root/shop; ${EXAMPLE.text} --resolve-image never`;
    const { code, out } = await lab.member("m1").host.try(up);
    assert.equal(code, 1);
    assert.match(
      out,
      /https:\/\/shop.example.com failing: .* where port 80 does not answer.* Next: point/,
    );
    assert.match(
      (await lab.member("m1").host.try("swarm doctor")).out,
      /^broken .*shop.example.com.* is not served/m,
    );
    assert.equal(orders(), undefined);
  });

  it("orders one certificate although the leader is killed meanwhile, and serves it on every node", async () => {
    const leader = await run(
      "swarm node ls --format '{{.Hostname}} {{.ManagerStatus}}' | sed -n 's/ Leader//p'",
    );
    await resolveTo(...addresses().map((address) => `${address} ${NAME}`));
    await until("the challenge is checked", async () =>
      outsider().journal("pebble").includes("Pulled a task"),
    );
    await lab.member(leader).host.run("systemctl kill --signal KILL --kill-whom main swarmd");
    assert.doesNotMatch(outsider().journal("pebble"), /Issued certificate/);
    await until("the sites are served", async () => (await sites()).match(/ ready/g)?.length === 2);
    // The proxy of the killed leader gets the certificate when its node is back.
    const last = lab.member(leader).host.address;
    await until("its node serves them too", () => curl(last, `-f https://${NAME}/`));
    assert.equal(orders(), 1);
    const client = lab.site.lan.address(outsider().index);
    for (const address of addresses()) {
      assert.equal(
        await curl(address, `-H 'X-Forwarded-For: 1.2.3.4' https://${NAME}/apiary`),
        `old ${client} 0`,
      );
      assert.equal(await curl(address, `https://${NAME}/api/rows`), `api ${client} 0`);
      assert.equal(
        await curl(address, `-w '%{redirect_url}' 'http://${NAME}/a?b'`),
        `https://${NAME}/a?b`,
      );
    }
    await outsider().run("truncate -s 1G large");
    assert.match(await curl(addresses()[0]!, `-T large https://${NAME}/`), / 1073741824$/);
  });

  it("is a finding exactly if its Caddy is outdated", async () => {
    const version = outdatedCaddy(await run("swarm service exec skep-proxy caddy version"));
    const { out } = await lab.member("m1").host.try("swarm doctor");
    assert.equal(/a proxy runs Caddy ([\d.]*\d)/.exec(out)?.[1] ?? "", version, out);
  });

  it("loses no request and no open connection in ten updates and a renewal", async () => {
    const { answers, serials } = await during(async () => {
      const oldSerial = await serialAt(addresses()[0]!);
      const before = orders()!;
      for (let turn = 0; turn < 10; turn++)
        await run("swarm service update --quiet --force shop_web");
      await until("a renewal has begun", async () => orders()! > before, LIFETIME_S * 1_000);
      await until(
        "it is issued",
        async () =>
          (await sites()).match(/ ready/g)?.length === 2 &&
          outsider()
            .journal("pebble")
            .match(/Issued certificate/g)?.length === orders(),
      );
      // The leader still has to fetch the certificate, and the proxies have to load it.
      for (const address of addresses())
        await until(`${address} serves it`, async () => (await serialAt(address)) !== oldSerial);
    });
    assert.deepEqual(Object.keys(answers).toSorted(), ["200 old", "WebSocket", "stream"]);
    assert.ok(
      serials.length > 1 && answers["200 old"]! > 500,
      JSON.stringify({ answers, serials }),
    );
  });

  it("gives a canary its share", async () => {
    await run('swarm service update --quiet --env-add V=new --update-steps "10%, wait" shop_web');
    for (const version of ["--http2", "--http1.1"]) {
      const share = await canaryShare(version);
      assert.ok(share >= 0.05 && share <= 0.15, `${version}: ${share}`);
    }
    await rollBack();
  });

  it("keeps visitors with their replicas by a cookie, also with a canary and in an update", async () => {
    await run("swarm service update --quiet --https-affinity cookie shop_web");
    const replica = (address: string, jar: number) =>
      curl(address, `-b jar${jar} -c jar${jar} https://${NAME}/replica`);
    for (const address of addresses())
      await until(`${address} sets the cookie`, async () =>
        (await curl(address, `-i https://${NAME}/`)).includes("Secure; HttpOnly"),
      );
    const replicas = new Set<string>();
    for (let jar = 0; jar < 4 || (jar < 40 && replicas.size < 2); jar++) {
      const first = await replica(addresses()[0]!, jar);
      for (const address of addresses()) assert.equal(await replica(address, jar), first);
      replicas.add(first);
    }
    assert.equal(replicas.size, 2);
    const { answers } = await during(() => run("swarm service update --quiet --force shop_web"));
    assert.deepEqual(Object.keys(answers).toSorted(), ["200 old", "WebSocket", "stream"]);
    await run('swarm service update --quiet --env-add V=new --update-steps "10%, wait" shop_web');
    const share = await canaryShare("");
    assert.ok(share >= 0.04 && share <= 0.17, `${share}`);
    await rollBack();
    await run("swarm service update --quiet --https-affinity none shop_web");
  });

  it("keeps open connections when a site is added, and keeps its service from the others", async () => {
    const { answers } = await during(() =>
      run(
        `swarm service create --quiet --name other --https other.example.com:80 --https-www --no-resolve-image ${IMAGE} busybox httpd -f -h /bin`,
      ),
    );
    assert.deepEqual(
      Object.keys(answers)
        .filter((one) => /WebSocket|stream/.test(one))
        .toSorted(),
      ["WebSocket", "stream"],
    );
    const onProxyNetwork = async (service: string) =>
      (
        await run(
          `swarm service inspect --format '{{range .Endpoint.VirtualIPs}}{{.NetworkID}} {{.Addr}}{{"\\n"}}{{end}}' ${service} | grep $(swarm network inspect -f {{.Id}} skep-proxy)`,
        )
      ).replace(/^\S+ |\/.*/g, "");
    const fetch = async (from: string, url: string) =>
      (
        await lab
          .member("m1")
          .host.try(`swarm service exec ${from} busybox nc -w 2 ${url} -e busybox true`)
      ).code;
    const api = `${await onProxyNetwork("shop_api")} 8000`;
    assert.deepEqual([await fetch("skep-proxy", api), await fetch("other", api)], [0, 1]);
    assert.deepEqual(
      [await fetch("shop_web", "shop_api 8000"), await fetch("other", "shop_api 8000")],
      [0, 1],
    );
  });

  it("changes nothing when the stack is deployed again without --https", async () => {
    assertHasExcerpt(await run("swarm up --resolve-image never"), EXAMPLE.output!);
    assert.match(await run("swarm up --resolve-image never --plan"), /Nothing would change/);
    assert.match(await sites(), new RegExp(`^https://${NAME} ready`, "m"));
  });

  it("brings a proxy back with its configuration, and serves without a quorum", async () => {
    await run("swarm proxy enable --own-ca");
    outsider().write("/root/root.crt", await run("swarm proxy ca"));
    await run("docker kill $(docker ps -q --filter name=skep-proxy)");
    const served = (address: string) => curl(address, `-f https://${NAME}/`);
    for (const address of addresses()) await until(`${address} serves`, () => served(address));
    const www = () => curl(addresses()[0]!, "-w '%{redirect_url}' https://www.other.example.com/a");
    assert.equal(await until("www has its certificate", www), "https://other.example.com/a");
    for (const host of hosts())
      await host.run("systemctl kill --signal STOP --kill-whom main swarmd");
    for (const address of addresses()) assert.match(await served(address), /^old /);
    for (const host of hosts())
      await host.run("systemctl kill --signal CONT --kill-whom main swarmd");
  });

  it("shows its page with 503 while the project is down, also after a restart of the proxy", async () => {
    const statusAt = (address: string) =>
      curl(address, `-o /dev/null -w '%{http_code}' https://${NAME}/`);
    await until("the managers answer", sites);
    await run("swarm down");
    await run("swarm service restart skep-proxy");
    for (const address of addresses()) assert.equal(await statusAt(address), "503");
    await run("swarm up --resolve-image never");
    for (const address of addresses()) assert.equal(await statusAt(address), "200");
  });

  it("tells a balancer that hides the visitors from nodes that they reach directly", async () => {
    const becomes = (state: RegExp) =>
      until(`the site is ${state}`, async () => state.test(await sites()) || undefined, 90_000);
    const balancer = lab.site.lan.address(outsider().index);
    await run("swarm up --resolve-image never --https-option web.allow=192.0.2.0/24");
    assert.match(await sites(), new RegExp(`^https://${NAME} ready`, "m"));
    outsider().write(
      "/root/relay.cjs",
      `const net = require("net");
      for (const port of [80, 443])
        net.createServer((from) => {
          const to = net.connect(port, "${addresses()[1]}");
          for (const one of [from, to]) one.on("error", () => {});
          from.pipe(to).pipe(from);
        }).listen(port);`,
    );
    await outsider().run("systemd-run --unit relay node /root/relay.cjs");
    await resolveTo(`${balancer} ${NAME}`);
    await run("swarm proxy enable");
    await becomes(/\.com warning .* probably refuse all visitors/);
    await run(`swarm proxy enable --trusted-proxy ${balancer}`);
    await becomes(/\.com failing .* admit anybody who writes/);
  });
});
