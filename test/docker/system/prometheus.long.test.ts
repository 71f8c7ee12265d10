import assert from "node:assert/strict";
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { createTestCa } from "../../fakes/certificates.ts";
import { boardQueries } from "../../node/metrics/board-queries.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, REFERENCE, useEngine } from "../engine.ts";

const run = promisify(execFile);
const PROMETHEUS = "/usr/bin/prometheus";
const FILES = path.join(import.meta.dirname, "..", "..", "..", "contrib", "monitoring");
const HOST = "127.0.0.1";
/** What Prometheus discovers, and how many targets each of the two swarms has. */
const ROLES = { nodes: 1, services: 1, tasks: 2 };
const SYSTEMS = ["docker", "skep"] as const;

type Labels = Readonly<Record<string, string>>;

/** A target that Prometheus has found, with the labels from before any relabelling. */
interface Target {
  readonly discoveredLabels: Labels;
  readonly health?: string;
  readonly lastError?: string;
}

interface Targets {
  readonly activeTargets: readonly Target[];
  readonly droppedTargets: readonly Target[];
}

/** Labels whose values belong to the engine: only their presence is compared. */
const OWN =
  /_(?:id|engine_version|manager_address|hostname|platform_\w+|version_index)$|^__scrape|^job$/;

const comparable = (labels: Labels): Labels =>
  Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [name, OWN.test(name) ? value !== "" : value]),
  ) as unknown as Labels;

describe("Prometheus", function () {
  this.timeout(120_000);
  before(function () {
    skipWhere(this, existsSync(PROMETHEUS) ? "" : `${PROMETHEUS} is missing: install prometheus`);
  });

  it("accepts the configuration and the alert rules, and their tests pass", async () => {
    const at = { cwd: FILES };
    await run("promtool", ["check", "config", "prometheus.yml"], at);
    await run("promtool", ["test", "rules", "alerts.test.yml"], at);
  });

  describe("with a swarm of Docker's and one of Skep's", () => {
    const reference = useEngine({ version: REFERENCE });
    const local = useEngine();
    const cluster = new SystemCluster();
    let prometheus: ChildProcess | undefined;
    let url: string;
    let metricsPort: number;

    before(async function () {
      this.timeout(60_000);
      const dir = path.join(cluster.root, "prometheus");
      await mkdir(dir, { mode: 0o700 });
      const { roots, certificate, key } = await (await createTestCa()).issue();
      const files = { "ca.pem": roots, "cert.pem": certificate, "key.pem": key };
      for (const [name, content] of Object.entries(files))
        await writeFile(path.join(dir, name), content, { mode: 0o600 });
      const [apiPort, webPort] = [await reservePort(), await reservePort()];
      metricsPort = await reservePort();
      const tls = [
        `--tlscacert=${dir}/ca.pem`,
        `--tlscert=${dir}/cert.pem`,
        `--tlskey=${dir}/key.pem`,
      ];
      const runtime = ["--runtime", "docker", "--docker-host", local().host];
      const api = ["--host", `tcp://${HOST}:${apiPort}`, ...tls];
      const metrics = ["--metrics-addr", `${HOST}:${metricsPort}`];
      const flags = [...runtime, "--prefer-local-images", ...api, ...metrics];
      // The two swarms' nodes are compared with their addresses.
      const manager = cluster.place("m1", flags, { address: HOST, prefix: [] });
      manager.start();
      await cluster.answering(manager);
      await cluster.init(manager);
      const sockets = { docker: reference().host, skep: `unix://${manager.socket}` };
      await reference().docker.swarmInit({ ListenAddr: HOST, AdvertiseAddr: HOST });
      for (const system of SYSTEMS) await serve(sockets[system]);
      const discover = (host: string, role: string, more = ""): string =>
        `dockerswarm_sd_configs: [{ host: "${host}", role: ${role}, refresh_interval: 1s${more} }]`;
      // Dropped targets are listed but never scraped.
      const compared = SYSTEMS.flatMap((system) =>
        Object.keys(ROLES).map(
          (role) => `  - job_name: ${system}-${role}
    ${discover(sockets[system], role)}
    relabel_configs: [{ action: drop }]`,
        ),
      );
      const certificates = `ca_file: ca.pem, cert_file: cert.pem, key_file: key.pem`;
      const trust = `, port: ${metricsPort}, tls_config: { ${certificates}, server_name: node1 }`;
      const config = `global: { scrape_interval: 1s }
scrape_configs:
${compared.join("\n")}
  - job_name: swarmd
    ${discover(`https://${HOST}:${apiPort}`, "nodes", trust)}
`;
      await writeFile(path.join(dir, "prometheus.yml"), config, { mode: 0o600 });
      url = `http://${HOST}:${webPort}/api/v1`;
      prometheus = spawn(
        PROMETHEUS,
        [
          `--config.file=${dir}/prometheus.yml`,
          `--storage.tsdb.path=${dir}/data`,
          `--web.listen-address=${HOST}:${webPort}`,
        ],
        { stdio: ["ignore", "ignore", process.env["SKEP_DEBUG"] ? "inherit" : "ignore"] },
      );
    });
    afterEach(function () {
      if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
    });
    after(async function () {
      this.timeout(60_000);
      if (prometheus && prometheus.exitCode === null) {
        const exited = once(prometheus, "exit");
        prometheus.kill("SIGTERM");
        await exited;
      }
      await cluster.remove();
    });

    const ask = async <T>(where: string): Promise<T> => {
      const response = await fetch(`${url}${where}`);
      const body = (await response.json()) as { readonly data: T; readonly error?: string };
      assert.equal(response.status, 200, `${where}: ${body.error}`);
      return body.data;
    };

    for (const [role, count] of Object.entries(ROLES))
      it(`discovers the same ${role} in both`, async () => {
        await until(`both swarms have the same ${role}`, async () => {
          const { droppedTargets } = await ask<Targets>("/targets?state=dropped");
          const [docker, skep] = SYSTEMS.map((system) =>
            droppedTargets
              .map(({ discoveredLabels }) => discoveredLabels)
              .filter(({ job }) => job === `${system}-${role}`)
              .map((labels) => JSON.stringify(comparable(labels), null, 1)),
          );
          assert.equal(new Set(docker).size, count, "targets of Docker's swarm");
          // Docker lists a port for IPv4 and again for IPv6, which makes the same target twice.
          assert.deepEqual(new Set(skep), new Set(docker));
          return true;
        });
      });

    it("scrapes discovered nodes over TLS, and answers every dashboard query", async () => {
      await until("swarmd is scraped", async () => {
        const { activeTargets } = await ask<Targets>("/targets?state=active");
        const [found] = activeTargets;
        assert.equal(found?.discoveredLabels["__address__"], `${HOST}:${metricsPort}`);
        assert.equal(found.health, "up", found.lastError);
        return true;
      });
      const value = async (query: string): Promise<number> => {
        const where = `/query?query=${encodeURIComponent(query)}`;
        const { result } = await ask<{ result: readonly { value: [number, string] }[] }>(where);
        return Number(result[0]?.value[1]);
      };
      await until("the task is measured", async () => {
        assert.equal(await value('swarm_service_tasks_running{service="web"}'), 1);
        assert.ok((await value('swarm_task_memory_bytes{service="web"}')) > 0);
        assert.ok((await value("swarm_dispatcher_scheduling_delay_seconds_count")) > 0);
        return true;
      });
      const board = await readFile(path.join(FILES, "grafana-board.json"), "utf8");
      const queries = boardQueries(board);
      assert.ok(queries.length > 0);
      for (const query of queries) {
        const filled = encodeURIComponent(query.replaceAll("$__rate_interval", "1m"));
        await ask(`/query?query=${filled}`);
      }
    });
  });
});

/** Runs a task with a port on its node, and leaves another waiting that has an address on a network. */
async function serve(host: string): Promise<void> {
  const docker = (...args: readonly string[]): Promise<string> => runDocker(host, args);
  await docker("network", "create", "--driver", "overlay", "--subnet", "10.200.0.0/24", "back");
  const create = ["service", "create", "-d", "-q", "--no-resolve-image"];
  const waits = ["--constraint", "node.role==worker", "--network", "back"];
  await docker(...create, "--name", "waiting", ...waits, IMAGE);
  const port = "mode=host,published=8080,target=80";
  const label = ["--label", "prometheus-job=web", "--stop-grace-period", "0s"];
  await docker(...create, "--name", "web", ...label, "--publish", port, IMAGE, "sleep", "1000");
}
