import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { blocksOf, ROOT } from "../../docs/blocks.ts";
import { addMachine, LAN } from "../../docs/setting.ts";
import { eventually } from "../../fakes/eventually.ts";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { skipWhere } from "../../skip-where.ts";

/** The directory with the programs `caddy`, `traefik` and `docker-compose`. */
const PROXIES = process.env["SKEP_PROXIES"] ?? "";
const DOMAIN = "www.example.com";
const ACME = "10.0.0.2:9443";

/** Caddy's own ACME server, with a new root. It checks challenges at {@link DOMAIN}. */
const AUTHORITY = `{
  admin off
  skip_install_trust
  auto_https disable_redirects
  default_sni 10.0.0.2
}
https://${ACME} {
  tls internal
  acme_server
}`;

/** Stands in for nginx: it keeps connections open, ends gracefully, and answers with its version and the client's address. */
const WEB = [
  "/caddy",
  "respond",
  "--listen",
  ":80",
  "{env.V} {http.request.header.X-Forwarded-For}",
];

const PLAIN = `
services:
  traefik:
    image: traefik:v3
    command: [--providers.swarm.exposedByDefault=false, "--entryPoints.http.address=:80"]
    ports: ["8000:80"]
    networks: [proxy]
    volumes: [/var/run/docker.sock:/var/run/docker.sock]
networks: { proxy: { external: true } }
`;

describe("a proxy of your own as in docs/https.md, with Caddy, Traefik and a local ACME server", function () {
  this.timeout(150_000);
  this.bail(true);
  const site = useSite(LAN);
  let [manager, worker] = [] as unknown as [Machine, Machine];
  const [caddy, traefik] = blocksOf("docs/https.md#run-a-proxy-of-your-own").map(({ text }) =>
    text.replace(/^\w+# /, ""),
  );
  /** Sends a POST, which no proxy repeats. Verifies the certificate; prints the status, which is 000 after a timeout. */
  const CURL = `curl -s -m 3 -d row --cacert root.crt -o /dev/null -w '%{http_code}\\n' https://${DOMAIN}/`;
  const served = (command = CURL): Promise<unknown> =>
    eventually(
      "the site is served",
      async () => (await worker.try(command)).out === "200\n",
      90_000,
    );

  /**
   * A published port answers only once the task is reported as running. The local authority can be faster than that,
   * and never repeats a refused challenge (smallstep/certificates#2804), so it is paused until the port answers.
   */
  async function deploy(command = ""): Promise<void> {
    await worker.run("systemctl kill --signal STOP authority");
    await Promise.all([
      manager.run(`ACME_DIRECTORY=https://${ACME}/acme/local/directory ${command}`),
      worker.run(`curl -sS -m 1 --retry 60 --retry-delay 1 --retry-all-errors http://${DOMAIN}/ &&
        systemctl kill --signal CONT authority`),
    ]);
  }

  /** The statuses of the requests that are sent during a rolling update, and for a second after it. */
  async function statusesDuringUpdate(service: string): Promise<readonly string[]> {
    await worker.run("rm -f stop");
    const requests = worker.run(`until [ -e stop ]; do ${CURL}; sleep 0.05; done; true`);
    await manager.run(`swarm service update --quiet --force --update-monitor 1s ${service}`);
    await worker.run("sleep 1; touch stop");
    const statuses = (await requests).split("\n");
    assert.ok(statuses.length > 10);
    return [...new Set(statuses)].toSorted();
  }

  async function assertCanaryAndClient(service: string): Promise<void> {
    await manager.run(
      `swarm service update --quiet --env-add V=new --update-monitor 1s --update-steps "10%, wait" ${service}`,
    );
    const all = await worker.run(
      `curl -fsS --cacert root.crt -w '\\n' 'https://${DOMAIN}/[1-500]'`,
    );
    const answers = all.split("\n");
    assert.deepEqual([...new Set(answers)].toSorted(), ["new 10.0.0.2", "old 10.0.0.2"]);
    const share = answers.filter((one) => one.startsWith("new")).length / answers.length;
    assert.ok(share >= 0.05 && share <= 0.15, `${share}`);
    await manager.run(`swarm service rollback --quiet ${service}`);
  }

  /** An image of one program, which trusts the local authority. */
  async function addImage(
    machine: Machine,
    name: string,
    program: string,
    changes: readonly string[],
  ): Promise<void> {
    await machine.run(`set -e; mkdir -p ${program}/etc/ssl/certs; cp root.crt ${program}/etc/ssl/certs/ca-certificates.crt
      cp --parents --dereference /lib64/ld-* ${program}
      tar -c -C ${program} . -C /opt/proxies ${program} | docker import ${changes.map((one) => `-c '${one}'`).join(" ")} - ${name}`);
  }

  before(async function () {
    skipWhere(this, PROXIES === "" ? "SKEP_PROXIES names no directory with caddy and traefik" : "");
    [manager, worker] = [
      await addMachine(site(), "machine1"),
      await addMachine(site(), "machine2"),
    ];
    for (const machine of site().machines) machine.share(PROXIES, "/opt/proxies");
    worker.write("/etc/hosts", `127.0.0.1 localhost machine2\n10.0.0.1 ${DOMAIN}\n`);
    worker.write("/root/Caddyfile", AUTHORITY);
    const examples = path.join(ROOT, "contrib/stacks");
    await manager.copy(fs.readdirSync(examples).map((name) => path.join(examples, name)));
    await Promise.all(
      site().machines.map(async (machine) => {
        await machine.boot();
        await machine.run("swarm install --docker-socket");
      }),
    );
    await worker.run(
      "systemd-run --unit authority --setenv HOME=/root /opt/proxies/caddy run --config /root/Caddyfile",
    );
    const root = worker.file("/root/.local/share/caddy/pki/authorities/local/root.crt");
    await eventually("the authority has a root", () => fs.existsSync(root));
    for (const machine of site().machines) await machine.copy([root]);
    for (const machine of site().machines)
      await addImage(machine, "nginx:1.26", "caddy", ["ENV V=old", `CMD ${JSON.stringify(WEB)}`]);
    await manager.run("swarm init --advertise-addr 10.0.0.1");
    await worker.run(
      `swarm join --token ${await manager.run("swarm join-token -q worker")} 10.0.0.1`,
    );
  });

  it("Caddy gets a certificate, and loses no request in an update", async () => {
    await addImage(manager, "caddy:2", "caddy", [
      "ENV XDG_DATA_HOME=/data",
      'CMD ["/caddy", "run", "--config", "/etc/caddy/Caddyfile"]',
    ]);
    await deploy(caddy);
    await served();
    assert.deepEqual(await statusesDuringUpdate("site_web"), ["200"]);
  });

  it("Caddy gives a canary its share, and names the client", async () => {
    await assertCanaryAndClient("site_web");
    await manager.run("swarm stack rm site");
    await eventually(
      "Caddy has stopped",
      async () => (await manager.run("docker ps -q")) === "",
      60_000,
    );
  });

  it("Traefik gets a certificate, and loses no request in an update", async () => {
    await addImage(manager, "traefik:v3", "traefik", ['ENTRYPOINT ["/traefik"]']);
    await deploy(traefik);
    await served();
    assert.deepEqual(await statusesDuringUpdate("edge_web"), ["200"]);
  });

  it("Traefik gives a canary its share, and names the client", async () => {
    await assertCanaryAndClient("edge_web");
  });

  it("Traefik never waits for a task that is gone", async () => {
    await manager.run(
      "swarm service update --quiet --label-rm traefik.swarm.lbswarm edge_web; swarm service restart edge_traefik",
    );
    await served();
    assert.deepEqual(await statusesDuringUpdate("edge_web"), ["200", "502"]);
  });

  it("Traefik discovers services when it runs as a plain Docker Compose container", async () => {
    manager.write("/root/plain/compose.yml", PLAIN);
    await manager.run("cd plain; /opt/proxies/docker-compose up --detach");
    await served(`curl -s -m 3 -o /dev/null -w '%{http_code}\\n' http://${DOMAIN}:8000/`);
  });
});
