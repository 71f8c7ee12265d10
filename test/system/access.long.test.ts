import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { blockWith, ROOT } from "../docs/blocks.ts";
import { describeInOwnNetwork } from "../own-network.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";
import { run, SWARM } from "./swarm-process.ts";

/** All managers share it. */
const ADDRESS = "192.0.2.1";

const access = (words: string): string => blockWith("docs/access.md", words).text;
const ci = (words: string): string => blockWith("docs/ci.md", words).text;

const composeOf = (command: string): string => `
services:
  web:
    image: process
    command: ${command}
    user: "65534"
    deploy:
      labels: { skep.runtime: process }
      update_config: { failure_action: rollback, monitor: 2s }
      rollback_config: { monitor: 1s }
`;

describeInOwnNetwork("the recipes for access and CI", import.meta.url, sandboxRefusal, () => {
  // This runs before the cluster's files are removed, among which a task has mounts.
  after(async () => {
    await (await cluster.manager()).swarm("stack", "rm", "demo");
    await until(
      "the mounts are gone",
      async () => !fs.readFileSync("/proc/mounts", "utf8").includes(cluster.root),
    );
  });
  const cluster = useCluster(0, 0);
  const file = (name: string): string => path.join(cluster.root, name);
  let token: string;

  /** The arguments of `env` that run a script as a person with their own home. */
  const shell = (who: string, script: string): string[] => [
    "-i",
    "-C",
    cluster.root,
    `HOME=${file(who)}`,
    `PATH=${file("bin")}:${process.env["PATH"]}`,
    `XDG_RUNTIME_DIR=${file(who)}`,
    ...(who === "admin" ? [`SWARM_HOST=unix://${cluster.node("m1").socket}`] : []),
    ...(who === "job" ? [`SWARM_ACCESS_TOKEN=${token}`] : []),
    "sh",
    "-ec",
    script,
  ];
  async function sh(who: string, script: string, status = 0): Promise<string> {
    const { code, out, err } = await run("env", shell(who, script));
    assert.equal(code, status, `${script}\n${out}${err}`);
    return status === 0 ? out.trim() : out + err;
  }
  /** Starts a command, and waits until its output matches. */
  async function start(who: string, command: string, pattern: RegExp) {
    const child = spawn("env", shell(who, `exec ${command} 2>&1`));
    const closed = once(child, "close");
    let text = "";
    child.stdout.on("data", (chunk: Buffer) => (text += chunk.toString()));
    await until(`${command} prints`, async () => pattern.test(text) || child.exitCode !== null);
    assert.match(text, pattern);
    return { child, closed, text };
  }

  async function add(name: string, dataPlane: string) {
    const flags = ["--runtime", "process", "--data-plane", dataPlane];
    const node = cluster.place(name, flags, { address: ADDRESS, prefix: [] });
    node.start();
    await cluster.answering(node);
    return node;
  }

  before(async () => {
    // A team's stack needs an overlay, which needs an address other than loopback.
    await sh(
      "root",
      `mount -t tmpfs none /run; ip link add eth0 up type bridge; ip address add ${ADDRESS}/24 dev eth0`,
    );
    await cluster.init(await add("m1", "kernel"));
    fs.mkdirSync(file("bin"));
    fs.writeFileSync(file("bin/swarm"), `#!/bin/sh\nexec '${process.execPath}' '${SWARM}' "$@"\n`, {
      mode: 0o755,
    });
    fs.writeFileSync(file("compose.yaml"), composeOf("sleep 3600"));
  });

  it("lets a colleague deploy an existing project after one command", async () => {
    await sh("admin", "swarm up -p demo");
    const invite = (example: string) => sh("admin", `${example.trim()} --team web --yes`);
    fs.writeFileSync(file("invitation"), await invite(access("swarm invite")));
    token = await invite(ci("swarm invite"));
    assert.match(
      await sh("ada", `exec <invitation\n${access("swarm whoami")}`),
      /The service runs/,
    );
  });

  it("gives her the dashboard", async () => {
    const { child, closed } = await start("ada", "swarm dashboard --url", /^https?:\/\/127\./m);
    child.kill("SIGINT");
    await closed;
  });

  it("deploys from a CI job", async () => {
    fs.writeFileSync(file("compose.yaml"), composeOf("sleep 3601"));
    assert.match(await sh("job", ci("--plan")), /The service runs/);
  });

  it("deploys with the docker CLI", async function () {
    skipWhere(this, spawnSync("docker", ["--version"]).error ? "docker is not installed" : "");
    const { text } = blockWith("docs/ci.md", "docker --context");
    // The project demo is in Compose mode, which the docker CLI would take from it.
    assert.match(await sh("job", text.replace(/ demo$/m, " plain")), /Creating service plain_web/);
    await sh("admin", "swarm stack rm plain");
    assert.equal(await sh("job", "docker context ls -q"), "default");
  });

  it("closes the terminal of a revoked token", async () => {
    const brief = await sh("admin", "swarm token create brief --team web");
    const exec = "swarm service exec -t demo_web sh -c 'echo open; sleep 3600'";
    const { closed } = await start("bo", `env SWARM_ACCESS_TOKEN=${brief} ${exec}`, /^open/m);
    const began = systemClock.monotonic();
    await cluster.node("m1").delete("/skep/v1/tokens/brief");
    await closed;
    process.stdout.write(`      closed after ${Math.round(systemClock.monotonic() - began)} ms\n`);
  });

  it("follows Git: tries a broken commit once, and again when the swarm was unreachable", async () => {
    const settings = ci("REPOSITORY=")
      .replace(/https:\S+/, file("demo.git"))
      .replace("skep_…", token);
    const follow = (status: number) =>
      sh(
        "timer",
        `set -a\n${settings}\nSTATE_DIRECTORY=state '${ROOT}/contrib/git/skep-follow-git' demo $APPLY_FLAGS`,
        status,
      );
    const push = (change: string) =>
      sh(
        "dev",
        `cd work; git add .; git -c user.name=a -c user.email=a@example.com ${change}; git push ../demo.git HEAD:main`,
      );
    const commit = (command: string) => {
      fs.writeFileSync(file("work/compose.yaml"), composeOf(command));
      return push("commit -m change");
    };
    await sh("dev", "git init --bare demo.git; git init work");
    await commit("sleep 3602");
    await sh("admin", "swarm access close");
    assert.match(await follow(75), /cannot reach a manager/);
    await sh("admin", "swarm access open");
    assert.match(await follow(0), /The service runs/);
    assert.equal(await follow(0), "");
    await commit("sleep never");
    assert.match(await follow(1), /roll(?:ed )?back/);
    assert.match(await follow(1), /^\w+ has failed: push another commit.*\n$/);
    await push("revert --no-edit HEAD");
    assert.match(await follow(0), /^deploying/);
    assert.match(JSON.stringify((await cluster.service("demo_web")).Spec), /"3602"/);
    assert.equal(await follow(0), "");
  });

  it("installs and enables the timer", async function () {
    skipWhere(
      this,
      spawnSync("systemctl", ["--version"]).error ? "systemctl is not installed" : "",
    );
    const root = file("machine");
    const steps = ci("systemctl").replaceAll(" /", ` ${root}/`).replace("--now", `--root ${root}`);
    await sh(
      "root",
      `mkdir -p machine/usr/local/bin machine/etc/systemd/system; cd '${ROOT}'\n${steps}`,
    );
    assert.deepEqual(fs.readdirSync(`${root}/etc/systemd/system/timers.target.wants`), [
      "skep-follow-git@demo.timer",
    ]);
  });

  it("opens the port on new and restarted managers, and works while the first is down", async () => {
    for (const name of ["m2", "m3"]) await cluster.join(await add(name, "proxy"), "Manager");
    await cluster.allReady(3);
    assert.match(
      await sh("admin", "swarm access status | sort"),
      /^m1: .*:2376\nm2: .*:2377\nm3: .*:2378$/,
    );
    await sh("ada", "swarm login --renew");
    await sh("admin", "swarm access invite cy --team web >invitation");
    await cluster.node("m1").stop("SIGTERM");
    await cluster.leader();
    assert.match(await sh("ada", "swarm service ls"), /demo_web/);
    assert.match(await sh("ada", "swarm leave", 1), /cannot reach a manager/);
    assert.match(await sh("cy", "swarm login invitation"), /Logged in as cy/);
    cluster.node("m1").start();
    // This token names only the first manager.
    await until("its port is open again", () => sh("job", "swarm whoami"));
  });

  it("keeps a login that is renewed with the new root after a rotation", async () => {
    await cluster.allReady(3);
    assert.match(
      await sh("admin", "swarm ca --rotate 2>&1 >ca.pem; swarm access status"),
      /login --renew/,
    );
    assert.match(
      await until("the root is new", () => sh("ada", "swarm whoami", 1)),
      /login --renew/,
    );
    assert.match(await sh("ada", `${access("login --renew")}\nswarm whoami`), /^ada: operator/m);
  });

  it("names a manager that may not have closed the port, also to a client of that port", async () => {
    await sh("admin", "swarm access invite di --role admin >invitation");
    await sh("di", "swarm login invitation");
    const name = (await cluster.leader()) === cluster.node("m3") ? "m2" : "m3";
    cluster.node(name).freeze();
    const text = await sh("di", "swarm access close", 1).finally(() => cluster.node(name).thaw());
    assert.match(text, new RegExp(`^${name}: FAILED: it does not answer`));
    assert.match(await until("it has", () => sh("admin", "swarm access status")), /is closed/);
  });
});
