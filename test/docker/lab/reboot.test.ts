import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import { systemClock } from "../../../lib/clock.ts";
import { IMAGE } from "../busybox-image.ts";
import { blockWith } from "../../docs/blocks.ts";
import { assertHasExcerpt } from "../../docs/example.ts";
import type { Knock } from "../../lab/app/knock.ts";
import { makePostgresTar, Postgres, POSTGRES_IMAGE } from "../../lab/data-lab.ts";
import { copyPackage } from "../../lab/install-skep.ts";
import { useLab } from "../../lab/lab.ts";
import type { Machine } from "../../lab/machine.ts";
import { allowSsh } from "../../lab/ssh.ts";
import { run } from "../../system/swarm-process.ts";
import { until } from "../../system/until.ts";

const PAGE = "docs/machines.md";
const NAMES = ["m1", "m2", "m3"];
/** From Debian's packages `etcd-server` and `etcd-client`. */
const ETCD = ["/usr/bin/etcd", "/usr/bin/etcdctl"];
const KNOCK = path.join(import.meta.dirname, "..", "..", "lab", "app", "knock.ts");
const WEB_PORT = 8080;
const ETCD_PORT = 2379;
const SETTLE_MS = 180_000;

/** Added to the manual's stack. With a port on each member's own machine, clients see which members serve. */
const OVERRIDE = `services:
  etcd:
    image: ${POSTGRES_IMAGE.name}
    ports: [{ target: ${ETCD_PORT}, published: ${ETCD_PORT}, mode: host }]
  web:
    image: ${POSTGRES_IMAGE.name}
    init: true
    command: [sh, -c, "hostname >/tmp/index.html; exec httpd -f -h /tmp"]
    healthcheck: { test: [CMD, wget, -qO-, "http://127.0.0.1/"], interval: 2s }
    ports: ["${WEB_PORT}:80"]
    deploy: { replicas: 3 }
`;

interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

const overlap = (a: Span, b: Span): boolean => a.fromMs < b.toMs && b.fromMs < a.toMs;

/** The longest time between two successes. */
function longestPause(knocks: readonly Knock[]): Span {
  const times = knocks.flatMap(({ error, toMs }) => (error ? [] : toMs)).toSorted((a, b) => a - b);
  const pauses = times.slice(1).map((toMs, at) => ({ fromMs: times[at]!, toMs }));
  return pauses.toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs))[0]!;
}

describe("swarm node reboot, on three managers with etcd, PostgreSQL and a web service", function () {
  this.timeout(900_000);
  const image = { ...POSTGRES_IMAGE, make: (dir: string) => makePostgresTar(dir, ETCD) };
  const lab = useLab({ managers: 3, workers: 0, image });
  const db = new Postgres(lab, "manager");
  const machine = (name: string): Machine => lab.site.machine(name);
  const onEach = (script: string): Promise<string[]> =>
    Promise.all(NAMES.map((name) => machine(name).run(script)));
  const boots = (): Promise<string[]> => onEach("cat /proc/sys/kernel/random/boot_id");
  const changed = (a: readonly string[], b: readonly string[]): readonly string[] =>
    NAMES.filter((_, at) => a[at] !== b[at]);
  const rebooted = (output: string): readonly string[] =>
    output.match(/\w+(?=: rebooting$)/gm) ?? [];
  /** The inputs of the clients that run. */
  const clients: NodeJS.WritableStream[] = [];
  let firmware: readonly AsyncDisposable[] = [];

  /** Runs a command on a machine; `onLine` gets each line that it prints, and may kill it. */
  async function follow(
    name: string,
    script: string,
    onLine: (line: string, kill: () => void) => void,
  ): Promise<{ readonly code: unknown; readonly output: string }> {
    const [program = "", ...args] = machine(name).command("sh", "-c", `exec 2>&1; ${script}`);
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], detached: true });
    let output = "";
    createInterface(child.stdout).on("line", (line) => {
      output += `${line}\n`;
      onLine(line, () => process.kill(-child.pid!, "SIGKILL"));
    });
    const [code] = await once(child, "close");
    return { code, output };
  }

  /** Starts a client outside the swarm. The result ends it, after each machine has answered once more. */
  async function knock(kind: string, port: number): Promise<() => Promise<readonly Knock[]>> {
    const targets = NAMES.map((name) => `${machine(name).address}:${port}`);
    const [program = "", ...args] = lab.outside(process.execPath, KNOCK, kind, ...targets);
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    const knocks: Knock[] = [];
    createInterface(child.stdout).on("line", (line) => knocks.push(JSON.parse(line) as Knock));
    const allAnswer = (): Promise<true> => {
      const from = knocks.length;
      return until(`${kind} answers on each machine`, async () => {
        const good = knocks.slice(from).filter(({ error }) => !error);
        return new Set(good.map(({ target }) => target)).size === NAMES.length || undefined;
      });
    };
    clients.push(child.stdin);
    await allAnswer();
    return async () => {
      await allAnswer();
      child.stdin.end();
      await once(child, "close");
      return knocks;
    };
  }

  before(async () => {
    const laptop = await lab.site.boot("laptop");
    await copyPackage(laptop);
    await allowSsh(lab.site, lab.site.machines);
    await laptop.run(`swarm context create prod -H ssh://root@${machine("m1").address}`);
    await laptop.run("swarm context use prod");
    laptop.write("/root/etcd.yml", blockWith(PAGE, "etcd").text);
    laptop.write("/root/more.yml", OVERRIDE);
    await laptop.run(
      "swarm stack deploy --detach --resolve-image never -c etcd.yml -c more.yml app",
    );
    await db.create(1);
    await lab.settled("app_etcd", 3);
    await lab.settled("app_web", 3);
  });

  beforeEach(() => {
    firmware = NAMES.map((name) => machine(name).allowReboots());
  });

  afterEach(async () => {
    for (const input of clients.splice(0)) input.end();
    for (const one of firmware) await one[Symbol.asyncDispose]();
  });

  it("loses no acknowledged write and never etcd's quorum, from a laptop", async () => {
    const example = blockWith(PAGE, "node reboot --all");
    const before = await boots();
    const home = await db.home();
    const leader = (await lab.cluster.list()).find(({ ManagerStatus }) => ManagerStatus?.Leader);
    await onEach("touch /run/reboot-required");
    const endEtcd = await knock("etcd", ETCD_PORT);
    const endWeb = await knock("web", WEB_PORT);
    const writer = db.write();
    await using _ = { [Symbol.asyncDispose]: () => writer.stop() };
    await writer.untilCommits();

    const away = new Map<string, Span>();
    const startMs = systemClock.now();
    const { code, output } = await follow(
      "laptop",
      example.text.replace("laptop# ", ""),
      (line) => {
        const [, name = "", step] = /^ {2}(\w+): (rebooting|ready)/.exec(line) ?? [];
        const nowMs = systemClock.now();
        if (step === "rebooting") away.set(name, { fromMs: nowMs, toMs: Infinity });
        else if (away.has(name)) away.set(name, { ...away.get(name)!, toMs: nowMs });
      },
    );
    const tookMs = systemClock.now() - startMs;
    assert.equal(code, 0, output);
    assertHasExcerpt(output.replaceAll(/\bm(?=\d)/g, "machine"), example.output ?? "");
    assert.deepEqual(output.match(/^WARNING: .*/gm), [
      `WARNING: service db is unavailable while ${home} reboots`,
    ]);
    assert.equal(rebooted(output).at(-1), leader?.Description.Hostname);
    assert.deepEqual(changed(before, await boots()), NAMES);

    const dbPauseMs = await writer.untilCommits();
    const committed = [...writer.committed];
    const puts = await endEtcd();
    const visits = await endWeb();
    const acknowledged = puts.filter(({ error }) => !error).map(({ key }) => key);
    const get = ["--endpoints", puts[0]!.target, "get", "--prefix", "--keys-only", "written/"];
    const [program = "", ...args] = lab.outside("env", "no_proxy=*", "etcdctl", ...get);
    const kept = new Set((await run(program, args)).out.split("\n"));
    const at = (name: string, knocks: readonly Knock[]): readonly Knock[] =>
      knocks.filter(({ target }) => target.startsWith(`${machine(name).address}:`));
    const failed = NAMES.flatMap((name) =>
      at(name, visits).filter((visit) => visit.error && !overlap(visit, away.get(name)!)),
    );
    const seconds = ({ fromMs, toMs }: Span): number => (toMs - fromMs) / 1_000;
    console.log({
      seconds: tookMs / 1_000,
      etcd: { writes: acknowledged.length, longestPause: seconds(longestPause(puts)) },
      postgres: { writes: committed.length, longestPause: dbPauseMs / 1_000 },
      web: {
        requests: visits.length,
        atRebootingMachines: visits.filter(({ error }) => error).length - failed.length,
      },
    });
    assert.deepEqual(
      acknowledged.filter((key) => !kept.has(key)),
      [],
    );
    assert.deepEqual(await db.lost(committed), []);
    // Each member is away once, and accepts writes again before the next one goes.
    const absences = NAMES.map((name) => longestPause(at(name, puts)));
    assert.deepEqual(
      absences.map((a) => absences.filter((b) => overlap(a, b)).length),
      [1, 1, 1],
    );
    assert.deepEqual(failed, []);
  });

  it("shows the output of a command that fails, and touches no other machine", async () => {
    const script = `swarm node reboot --all --yes --run 'echo "it'\\''s $(id -un)" | tee /root/ran; exit 7'`;
    const { code, out, err } = await machine("laptop").try(script);
    assert.equal(code, 1);
    assert.match(out, /: \| it's root$/m);
    assert.match(
      err,
      /the reboot has stopped at m\d: the command of --run has failed: exit status 7/,
    );
    assert.deepEqual((await onEach("cat ran 2>/dev/null || true")).filter(Boolean), ["it's root"]);
  });

  it("waits for a command that has outlived its client, and for the engine that it restarts", async () => {
    const before = await boots();
    const slow =
      "echo begun; sleep 15; echo more; systemctl restart docker; echo ended >>/root/ends";
    await follow("laptop", `swarm node reboot m2 --if-required --run '${slow}'`, (line, kill) => {
      if (line.endsWith("| begun")) kill();
    });
    const output = await machine("laptop").run("swarm node reboot m2 --if-required");
    assert.match(output, /an earlier run has stopped here[^]*m2: needs no reboot/);
    assert.equal(await machine("m2").run("cat ends"), "ended");
    assert.equal((await lab.containers("app_etcd")).length, 3);
    assert.deepEqual(changed(before, await boots()), []);
  });

  it("asks dnf, finds a new kernel of Debian, and stops at a machine that cannot tell", async () => {
    const reboot = (): Promise<{ out: string; err: string }> =>
      machine("laptop").try("swarm node reboot m3 --if-required");
    await machine("m3").run("mv /etc/debian_version /root");
    assert.match((await reboot()).err, /m3: it cannot tell whether a reboot is required/);
    // An old dnf fails with the status that otherwise means "required".
    const dnf = (said: string, status: number): Promise<string> =>
      machine("m3").run(
        `printf '#!/bin/sh\necho ${said}; exit ${status}' >/usr/bin/dnf; chmod +x /usr/bin/dnf`,
      );
    await dnf("No such command", 1);
    assert.match((await reboot()).err, /cannot tell .*No such command/);
    await dnf("Reboot should not be necessary", 0);
    assert.match((await reboot()).out, /m3: needs no reboot/);
    await dnf("Reboot is required to fully utilize these updates", 1);
    assert.deepEqual(rebooted((await reboot()).out), ["m3"]);
    await machine("m3").run("mv /root/debian_version /etc; touch -d 2020-01-01 /boot/vmlinuz-9");
    assert.deepEqual(rebooted((await reboot()).out), ["m3"]);
    assert.match((await reboot()).out, /m3: needs no reboot/);
  });

  it("continues after a kill, unlocks managers, and reboots its own machine last", async () => {
    const before = await boots();
    await machine("m2").run("swarm update --autolock && swarm unlock-key -q >key");
    const command = "swarm node reboot --all --yes <key";
    const killed = await follow("m2", command, (line, kill) => {
      if (line.endsWith(": unlocking")) kill();
    });
    const second = await follow("m2", command, () => {});
    assert.deepEqual(
      [...rebooted(killed.output), ...rebooted(second.output)].toSorted(),
      NAMES,
      second.output,
    );
    assert.match(second.output, /m2: rebooting\nWARNING: m2 runs this command, so nothing waits/);
    const isLocked = async (): Promise<true> => {
      assert.match(
        await machine("m2").run("swarm info --format '{{.Swarm.LocalNodeState}}'"),
        /locked/,
      );
      return true;
    };
    await until("m2 is back", isLocked, SETTLE_MS);
    await machine("m2").run("swarm unlock <key");
    const last = await machine("m2").run(command);
    assert.deepEqual(rebooted(last), []);
    assert.deepEqual(changed(before, await boots()), NAMES);
    assert.equal((await lab.containers("app_etcd")).length, 3);
    assert.doesNotMatch(await machine("m2").run("swarm info --format '{{json .}}'"), /skep-reboot/);
  });
});

describe("swarm node reboot, on one manager and one worker", function () {
  this.timeout(900_000);
  const lab = useLab({ managers: 1, workers: 1 });

  it("announces the pause, and ends when every task runs again", async () => {
    const laptop = await lab.site.boot("laptop");
    await copyPackage(laptop);
    await allowSsh(lab.site, lab.site.machines);
    const swarm = `swarm -H ssh://root@${lab.member("m1").host.address}`;
    const create = `${swarm} service create --quiet --no-resolve-image --init`;
    const sleeper = `${IMAGE} busybox sleep 100000`;
    await laptop.run(`${create} --name agent --mode global ${sleeper}`);
    await laptop.run(
      `${create} --name db --constraint node.role==manager --mount source=db,target=/d ${sleeper}`,
    );
    await using _manager = lab.member("m1").host.allowReboots();
    await using _worker = lab.member("w1").host.allowReboots();
    const output = await laptop.run(`${swarm} node reboot --all --yes 2>&1`);
    assert.match(
      output,
      /db is unavailable while m1 [^]*no quorum while m1 [^]*w1: rebooting[^]*m1: rebooting[^]*back: 2$/,
    );
    assert.equal((await lab.containers("agent")).length, 2);
    assert.equal((await lab.containers("db")).length, 1);
  });
});
