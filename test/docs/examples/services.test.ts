import assert from "node:assert/strict";
import path from "node:path";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { ROOT } from "../blocks.ts";
import { assertHasExcerpt, useExamples } from "../example.ts";
import {
  addImage,
  addService,
  bootMachine,
  get,
  LAN,
  removeServices,
  TEST_LIMIT_MS,
  untilPrints,
  untilRunning,
} from "../setting.ts";
import { useTerminals } from "../terminal.ts";

describe("the examples of services and networks", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  const example = useExamples();
  const terminal = useTerminals();
  let m: Machine;

  before(async () => {
    m = await bootMachine(site(), "machine1");
    await Promise.all([
      addImage(m, "nginx"),
      addImage(m, "redis:7", { ports: [6379] }),
      addImage(m, "postgres", { ports: [5432, 9187] }),
    ]);
  });
  afterEach(() => removeServices(m));

  // The other tests use the swarm that this one creates.
  it("configuration.md: the first steps", async () => {
    const steps = example("docs/configuration.md", "# starts swarmd in the background");
    assertHasExcerpt(await m.run(steps.next()), steps.output);
    await m.run(steps.next());
    assert.equal(await m.run(get("127.0.0.1:8080")), "nginx");
    await m.run(steps.next());
    assert.equal((await m.run(steps.next())).match(/ (?:web|api)\.[123] .* Running /g)?.length, 6);
    assert.match(await m.run(steps.next()), /swarm join --token SWMTKN-1-\S+ 10\.0\.0\.1:2377/);
  });

  it("docker.md: containers, and Docker's client", async () => {
    const cache = example("docs/docker.md", "redis:7");
    await m.run(cache.next());
    assert.match(await m.run(cache.next()), / cache +replicated +([1-9])\/\1 /);
    assert.match(await m.run(cache.next()), / cache\.1\./);
    assert.equal(await m.run(get("10.0.0.1:6379")), "redis:7");
  });

  it("configuration.md: access to running tasks", async () => {
    await Promise.all([
      addService(m, "web", 2, "--env 'SLOT={{.Task.Slot}}' nginx"),
      addService(m, "db", 1, "postgres"),
    ]);
    const access = example("docs/configuration.md", "swarm service port-forward");
    assert.match(await m.run(access.next()), /^d.* www$/m);
    const shell = terminal(m, access.next());
    await shell.shows(/# /);
    shell.type("echo slot $SLOT; exit");
    assert.match(await shell.succeeds(), /slot 2/);
    const forwarding = terminal(m, access.next());
    const [, chosen] = await forwarding.shows(/127\.0\.0\.1:(\d+)\D+9187/);
    for (const port of [5432, chosen])
      assert.equal(await m.run(get(`127.0.0.1:${port}`)), "postgres");
    const stats = await m.run(access.next());
    for (const task of ["web.1", "web.2", "db.1"]) assert.ok(stats.includes(task), stats);
  });

  it("access.md: the record of changes", async () => {
    await m.run(
      "echo secret | swarm secret create db-password - && echo other | swarm secret create other -",
    );
    const history = example("docs/access.md", "swarm history --since");
    assert.match(await m.run(history.next()), /other/);
    const ofOne = await m.run(history.next());
    assert.match(ofOne, /db-password/);
    assert.doesNotMatch(ofOne, /other/);
    assert.match(await m.run(history.next()), /[0-9a-f]{64}/);
  });

  it("api.md: a process service by Docker's client", async () => {
    const create = example("docs/services.md", "docker service create").next();
    await m.run(`export DOCKER_HOST=unix:///run/swarm/swarm.sock; ${create}`);
    await untilRunning(m, "web", 1);
    await untilPrints(m, "swarm service logs web", /server\.js listens/);
  });

  it("monitoring.md: a service for Prometheus, and the files of contrib", async () => {
    await m.copy(["/usr/bin/promtool"], "/usr/local/bin");
    await m.copy([`${path.join(ROOT, "contrib/monitoring")}/.`]);
    await m.run("swarm network create monitoring");
    const scraping = example("docs/monitoring.md", "prometheus-job=api");
    await m.run(scraping.next({ "…": "--detach nginx" }));
    assert.match(await m.run("swarm service ls --filter label=prometheus-job=api"), / api /);
    assert.match(await m.run(scraping.next()), /SUCCESS: prometheus.yml is valid/);
    const alerts = example("docs/monitoring.md", "promtool check rules");
    assert.match(await m.run(alerts.next()), /SUCCESS: [1-9]\d* rules found/);
    assert.match(await m.run(alerts.next()), /SUCCESS/);
  });

  it("networks.md: IPv6", async () => {
    const docker = (command: string): Promise<string> =>
      m.run(`export DOCKER_HOST=unix:///run/swarm/swarm.sock; ${command}`);
    const subnets =
      "docker network inspect --format '{{range .IPAM.Config}}{{.Subnet}} {{end}}' web";
    const create = example("docs/networks.md", "--ipv6 web");
    await docker(create.next());
    assert.match(await docker(subnets), /^10\.\S+ fd\S+\/64$/);
    await docker("docker network rm web");
    await docker(create.next());
    await addService(m, "six", 1, "--network web nginx");
    assert.match(
      await m.run("swarm service exec six ip address"),
      /inet 10\.5\.0\.(\d)\/[^]*inet6 fd00:5::\1\//,
    );
    await removeServices(m);
    await untilPrints(m, "swarm network rm web", /web/);
  });

  it("networks.md: an encrypted overlay", async () => {
    await m.run(example("docs/networks.md", "--opt encrypted").next());
    assert.match(
      await m.run("swarm network inspect --format '{{json .Options}}' secret"),
      /"encrypted"/,
    );
    await addService(m, "web", 1, "--network secret nginx");
  });

  it("networks.md: a further subnet", async () => {
    await m.run("swarm network create --subnet 10.4.0.0/29 backend");
    await m.run(example("docs/networks.md", "--subnet-add").next());
    assert.match(
      await m.run("swarm network inspect backend"),
      /10\.4\.0\.0\/29[^]*10\.5\.0\.0\/24/,
    );
  });

  it("scheduling.md: a service for an external scheduler", async () => {
    await m.run(
      example("docs/scheduling.md", "--scheduler gang").next({ "…": "--detach --name web nginx" }),
    );
    await untilPrints(
      m,
      "swarm service ps --no-trunc web",
      /(?:waiting for the scheduler "gang"[^]*){3}/,
    );
  });
});
