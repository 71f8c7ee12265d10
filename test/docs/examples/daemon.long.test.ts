import assert from "node:assert/strict";
import fs from "node:fs";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { assertShows, useExamples } from "../example.ts";
import {
  addCertificates,
  addImage,
  addService,
  bootMachine,
  get,
  LAN,
  TEST_LIMIT_MS,
  untilPrints,
} from "../setting.ts";
import { useTerminals, type Terminal } from "../terminal.ts";

/** An OpenTelemetry collector that prints each span as a line of JSON. */
const COLLECTOR = `require("node:http").createServer(async (request, reply) => {
  const { resourceSpans } = await require("node:stream/consumers").json(request);
  for (const { name, spanId, parentSpanId, traceId } of resourceSpans.flatMap((r) => r.scopeSpans).flatMap((s) => s.spans))
    console.log(JSON.stringify({ name, spanId, parentSpanId, traceId }));
  reply.end("{}");
}).listen(4318, () => console.error("listening"));
`;

interface Span {
  readonly name: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly traceId: string;
}

/** The branches of a drawn tree, each as `PARENT > CHILD`. */
function branchesOf(drawing: string): readonly string[] {
  const above: string[] = [];
  const branches = drawing
    .trimEnd()
    .split("\n")
    .map((line) => {
      const [, lines = "", name = ""] = /^([ │├└]*)(.+?) {2}/.exec(line) ?? [];
      above.splice(lines.length / 2, Infinity, name);
      return above.slice(-2).join(" > ");
    });
  return branches.toSorted();
}

describe("the examples of swarmd", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const terminal = useTerminals();
  let m: Machine;

  /** Starts a swarmd in a terminal, and waits until `swarm` succeeds with the arguments `check`. */
  async function start(command: string, check = "node ls"): Promise<Terminal> {
    const swarmd = terminal(m, command);
    await untilPrints(m, `swarm ${check}`, /./).catch((error: unknown) => {
      throw new Error(`${command}\n${swarmd.text}`, { cause: error });
    });
    return swarmd;
  }
  const browse = (link: string): Promise<string> =>
    m.run(get(`--compressed --location --cookie '' --cacert ca.pem '${link}'`));
  const as = (name: string): string =>
    `-H tcp://10.0.0.1:2376 --tlscacert ca.pem --tlscert ${name}.pem --tlskey ${name}-key.pem`;

  before(async () => {
    m = await bootMachine(site(), "machine1");
    await m.run(`set -e\n${example("docs/access.md", "openssl req").rest()}mv * ..`);
    const people = {
      bob: "/CN=bob/OU=web-team",
      zoe: "/CN=Zoë M.",
      eve: "/CN=eve",
    };
    await Promise.all([addImage(m, "nginx"), addCertificates(m, people)]);
    await m.run(
      "cp server.pem cert.pem && cp server-key.pem key.pem && echo 10.0.0.1 manager >>/etc/hosts",
    );
    // Every swarmd of the tests with the default state directory continues this swarm.
    const swarmd = await start("swarmd", "info");
    await m.run("swarm init");
    await swarmd.interrupt();
  });

  it("configuration.md: several nodes on one machine", async () => {
    const nodes = example("docs/configuration.md", "/tmp/n1");
    const [, token = "", port = ""] =
      /--token (\S+) 127\.0\.0\.1:(\d+)/.exec(await m.run(nodes.next())) ?? [];
    await m.run(nodes.next({ "SWMTKN-1-…": token, PORT: port }));
    await untilPrints(m, nodes.next(), /n1 +Ready +Active +Leader.*\n.* n2 +Ready/);
    for (const dir of ["/tmp/n2", "/tmp/n1"])
      await m.run(
        `swarm -H unix://${dir}/swarm.sock leave --force && kill "$(cut -d' ' -f1 ${dir}/swarmd.pid)"`,
      );
  });

  it("configuration.md, monitoring.md: TCP, and Prometheus as its client", async () => {
    await start(
      example("docs/configuration.md", "tcp://0.0.0.0:2376").next(),
      `${as("eve")} node ls`,
    );
    assert.match(
      (await m.try(get("--cacert ca.pem https://10.0.0.1:2376/nodes"))).err,
      /certificate required/,
    );

    const discovery = example("docs/monitoring.md", "dockerswarm_sd_configs").rest();
    m.write(
      "/root/remote.yml",
      `scrape_configs:\n- job_name: swarmd\n${discovery.replaceAll(/^/gm, "  ")}`,
    );
    await m.copy(["/usr/bin/prometheus"], "/usr/local/bin");
    terminal(m, "prometheus --config.file remote.yml --storage.tsdb.path /tmp/prometheus");
    await untilPrints(
      m,
      get("127.0.0.1:9090/api/v1/targets"),
      /"scrapeUrl":"http:\/\/10\.0\.0\.1:9323\/metrics"/,
    );
  });

  it("access.md: roles and tokens", async () => {
    const roles = example("docs/access.md", "cn=ada").rest();
    const tokens = example("docs/access.md", "> grafana.token");
    await m.run(tokens.next());
    const [digest = ""] = (await m.run(tokens.next())).split(" ");
    m.write("/etc/swarm/access", roles.replace("# viewer", "viewer").replace("DIGEST", digest));
    await start(example("docs/access.md", "--access").next(), `${as("ada")} node ls`);
    const list = tokens.next();
    await untilPrints(m, list, /^ID +NAME/);
    const mayRun = async (command: string): Promise<boolean> => (await m.try(command)).code === 0;
    const create = (name: string, flags = ""): string =>
      `echo 1 | swarm ${as(name)} config create ${flags} ${name} -`;
    const rights = {
      adminSeesTokens: await mayRun(`swarm ${as("ada")} join-token worker`),
      operatorSeesTokens: await mayRun(`swarm ${as("zoe")} join-token worker`),
      operatorCreates: await mayRun(create("zoe")),
      teamCreatesAny: await mayRun(create("bob")),
      teamCreatesItsOwn: await mayRun(create("bob", "--label team=web")),
      viewerRemoves: await mayRun(list.replace("service ls", "config rm zoe")),
      strangerLists: await mayRun(`swarm ${as("eve")} service ls`),
    };
    const granted = Object.entries(rights).flatMap(([right, isGranted]) =>
      isGranted ? [right] : [],
    );
    assert.deepEqual(granted, ["adminSeesTokens", "operatorCreates", "teamCreatesItsOwn"]);
  });

  it("configuration.md, dashboard.md: contexts, and the dashboard served by the command", async () => {
    await start(
      "swarmd -H unix:///run/swarm/swarm.sock -H tcp://0.0.0.0:2376 --tlscacert ca.pem --tlscert cert.pem --tlskey key.pem",
    );
    const contexts = example("docs/configuration.md", "swarm context create");
    await m.run(contexts.next());
    await m.run(contexts.next());
    assert.match(await m.run("swarm info"), /tcp:\/\/10\.0\.0\.1:2376/);
    await untilPrints(m, contexts.next(), /machine1/);
    await m.run("swarm context use default");

    m.write("/usr/local/bin/xdg-open", '#!/bin/sh\ncat "$1" >/root/opened\n');
    await m.run("chmod +x /usr/local/bin/xdg-open");
    const dashboard = example("docs/dashboard.md", "# opens your browser");
    const printLink = example("docs/dashboard.md", "swarm dashboard --url").next();
    for (const line of [printLink, dashboard.next(), dashboard.next()]) {
      const opensBrowser = line !== printLink;
      await m.run(": >opened");
      const command = terminal(m, `DISPLAY=:0 ${line}`);
      const link = opensBrowser
        ? await untilPrints(m, "grep -o 'http://[^\"]*' opened", /^http/)
        : (await command.shows(/http:\S+(?=\s)/))[0];
      assert.match(await browse(link), /<html/);
      await command.interrupt();
    }
  });

  it("dashboard.md: served by swarmd", async () => {
    const served = example("docs/dashboard.md", "--dashboard-addr");
    for (const origin of ["http://127.0.0.1:8377/", "https://machine1:8377/"]) {
      const swarmd = await start(served.next());
      const link = await untilPrints(m, "swarm dashboard --url", /^http/);
      assert.ok(link.startsWith(origin), link);
      assert.match(await browse(link), /<html/);
      await swarmd.interrupt();
    }
  });

  it("monitoring.md: traces", async () => {
    m.write("/root/collector.js", COLLECTOR);
    await m.run("ip address add 10.0.0.5/32 dev lo");
    await terminal(m, "node collector.js >spans").shows(/listening/);
    await start(example("docs/monitoring.md", "OTEL_EXPORTER_OTLP_ENDPOINT=").next({ "…": "" }));
    await addService(m, "web", 1, "--publish 8080:80 nginx");
    const drawn = branchesOf(example("docs/monitoring.md", "POST /services/create").rest());
    const lines = await untilPrints(m, "cat spans", /"name":"task"/);
    const spans = lines.split("\n").map((line) => JSON.parse(line) as Span);
    const { traceId } = spans.find(({ name }) => name === "task") as Span;
    const branches = spans
      .filter((span) => span.traceId === traceId)
      .map(({ name, parentSpanId }) => {
        const parent = spans.find(({ spanId }) => spanId === parentSpanId);
        return parent ? `${parent.name} > ${name}` : name;
      });
    assertShows(branches.toSorted().join("\n"), drawn.join("\n"));
    await m.run("swarm service rm web");
  });

  it("backups.md: scheduled backups", async () => {
    m.write("/etc/swarm/passphrase", "a long passphrase\n");
    await start(example("docs/backups.md", "--backup-dir").next());
    const file = await untilPrints(m, "ls /backup/swarm-*.backup", /Z\.backup$/);
    await m.run(`swarm backup state verify --passphrase-file /etc/swarm/passphrase ${file}`);
  });

  it("backups.md: backup and restore", async () => {
    await start("swarmd");
    await m.run("mkdir -p /backup && echo 1 | swarm config create saved -");
    const backup = example("docs/backups.md", "swarm backup state verify");
    await m.run(backup.next());
    await m.run("swarm leave --force");
    await m.run(backup.next());
    await m.run(backup.next());
    assert.match(await m.run("swarm config ls"), / saved /);
  });

  it("cluster.md: unlocking, and rotating the key", async () => {
    const first = await start("swarmd");
    const autolock = example("docs/cluster.md", "--autolock=true");
    const keyIn = (output: string): string => /SWMKEY-\S+/.exec(output)?.[0] ?? assert.fail(output);
    const key = keyIn(await m.run(autolock.next()));
    await first.interrupt();
    await start("swarmd", "info | grep locked");
    const later = example("docs/cluster.md", "swarm unlock-key");
    const unlock = terminal(m, later.next());
    await unlock.shows(/key: ?$/i);
    unlock.type(key);
    await unlock.succeeds();
    assert.notEqual(keyIn(await m.run(later.next())), key);
    await m.run("swarm update --autolock=false");
  });

  it("configuration.md: setting up a machine, with groups for both sockets", async () => {
    const setUp = example("docs/configuration.md", "swarm install --dry-run");
    const unit = "/etc/systemd/system/swarmd.service";
    assert.ok((await m.run(setUp.next())).includes(unit));
    assert.equal(fs.existsSync(m.file(unit)), false);
    await m.run(setUp.next());
    await m.run(setUp.next());
    await m.run("useradd --groups swarm ada && useradd --groups docker bob");
    await untilPrints(
      m,
      "runuser -u ada -- swarm -H unix:///run/swarm/swarm.sock node ls",
      /machine1/,
    );

    await m.run("swarm install --docker-socket");
    await untilPrints(m, "runuser -u bob -- docker node ls", /machine1/);
    assert.match(await m.run("docker image ls"), /nginx/);
    // A killed swarmd leaves its sockets behind.
    await m.stopService("swarmd", "SIGKILL");
    await m.startService("swarmd");
    await untilPrints(m, "runuser -u bob -- docker node ls", /machine1/);
    assert.equal(await m.run("stat -c %G /run/swarm/swarm.sock"), "swarm");

    await m.run(setUp.next());
    assert.equal(fs.existsSync(m.file(unit)), false);
    assert.equal((await m.try("pgrep -f bin/swarm[d]")).out, "");
  });
});
