import assert from "node:assert/strict";
import { chmodSync, chownSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { TOOL_ENV } from "../../../worker/network/kernel/tools.ts";
import { closeUserNamespace } from "../../../worker/network/rootless/user-namespace.ts";
import { findMarked } from "../../../worker/runtime/proc.ts";
import { Lan } from "../../lab/lan.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import { run, type Run, type SwarmProcess } from "../../system/swarm-process.ts";
import { needOverlays } from "./fixture.ts";

const HOOK_LIMIT_MS = 240_000;
const TEST_LIMIT_MS = 120_000;
/** The user `nobody` and its group. */
const NOBODY = 65_534;
const PORT = 8_080;
/** UDP port in host mode. */
const HOST_PORT = 5_300;
/** Answers every request and every datagram with the name of its service. */
const SERVER = `exec ${process.execPath} -e '
  require("http").createServer((_, to) => to.end(process.env.WHO)).listen(80);
  const udp = require("dgram").createSocket("udp4").bind(81);
  udp.on("message", (_, from) => udp.send(process.env.WHO, from.port, from.address))'`;
/** Prints the answer to a datagram for an address and a port. */
const SEND = [
  process.execPath,
  "-e",
  `const udp = require("dgram").createSocket("udp4");
  udp.connect(Number(process.argv[2]), process.argv[1], () => udp.send("?"));
  udp.on("message", (answer) => process.stdout.write(answer, () => process.exit()));
  setTimeout(process.exit, 2000, 1)`,
];
/** Prints the addresses that the resolver at 127.0.0.11 has for a name. */
const LOOK_UP = [
  process.execPath,
  "-e",
  `const dns = require("dns").promises;
  dns.setServers(["127.0.0.11"]);
  dns.resolve4(process.argv[1]).then((found) => process.stdout.write(found.join()))`,
];
/** Prints what a URL answers. Its name is looked up as by any program. */
const GET = [
  process.execPath,
  "-e",
  "fetch(process.argv[1]).then(async (answer) => process.stdout.write(await answer.text()))",
];
/** Runs a command as an ordinary user who may use TUN interfaces, as on most distributions. */
const AS_NOBODY = [
  "mount -t tmpfs tmpfs /dev/net && mknod -m 666 /dev/net/tun c 10 200",
  `exec setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups "$@"`,
].join(" && ");

/** Two hosts: swarmd runs as root on the first one, and as an ordinary user on the second one. */
describe("a node without root", function () {
  this.timeout(TEST_LIMIT_MS);
  const cluster = new SystemCluster();
  let lan: Lan;
  let root: SwarmProcess;
  let user: SwarmProcess;

  const place = async (name: string, ...prefix: readonly string[]): Promise<SwarmProcess> => {
    const namespace = await lan.plug();
    const address = lan.address(cluster.nodes.length);
    const inside = ["nsenter", `--net=/run/netns/${namespace}`, "--", ...prefix];
    const flags = ["--runtime", "process", "--data-plane", "kernel"];
    return cluster.place(name, flags, { address, prefix: inside });
  };
  const namespaceDir = (): string => join(user.dir, "worker/rootless");

  before(async function () {
    this.timeout(HOOK_LIMIT_MS);
    await needOverlays(this);
    const { code } = await run("sh", ["-c", `PATH=${TOOL_ENV["PATH"]} command -v pasta`]);
    skipWhere(this, code === 0 ? "" : "there is no pasta: install passt");
    lan = await Lan.open("rn");
    root = await place("root");
    user = await place("user", "unshare", "--mount", "--", "sh", "-c", AS_NOBODY, "sh");
    chmodSync(cluster.root, 0o711);
    chownSync(user.dir, NOBODY, NOBODY);
    for (const node of [root, user]) node.start();
    await Promise.all([root, user].map((node) => cluster.answering(node)));
    await cluster.init(root);
    await cluster.join(user, "Worker");
    await cluster.allReady();
    await root.post("/networks/create", { Name: "meadow", Driver: "overlay" });
    for (const [at, node] of [root, user].entries())
      await cluster.create(`on-${node.name}`, {
        script: SERVER,
        env: [`WHO=on-${node.name}`],
        template: {
          Networks: [{ Target: "meadow" }],
          Placement: { Constraints: [`node.hostname==${node.name}`] },
        },
        spec: {
          EndpointSpec: {
            Ports: [
              { TargetPort: 80, PublishedPort: PORT + at },
              { TargetPort: 81, PublishedPort: HOST_PORT, Protocol: "udp", PublishMode: "host" },
            ],
          },
        },
      });
    for (const { name } of [root, user]) await cluster.running(`on-${name}`, 1);
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });

  after(async function () {
    this.timeout(HOOK_LIMIT_MS);
    try {
      if (root?.running) await removeServices();
    } finally {
      await cluster.remove();
      if (user) await closeUserNamespace(namespaceDir(), systemClock);
      await lan?.close();
    }
  });

  async function removeServices(): Promise<void> {
    for (const { name } of [root, user]) await cluster.removeService(`on-${name}`);
    // They are mounts, which the kernel would keep.
    const networks = join(root.dir, "runtime/processes/networks");
    await until("the tasks' networks are gone", async () => {
      assert.deepEqual(readdirSync(networks), []);
      return true;
    });
  }

  const inTask = (service: string, ...command: readonly string[]): Promise<Run> =>
    root.swarm("task", "exec", `${service}.1`, "--", ...command);

  /** Resolves when the URL is answered by the service. */
  const answered = async (get: () => Promise<Run>, service: string): Promise<void> => {
    await until(`${service} answers`, async () => {
      const { out, err } = await get();
      assert.equal(out, service, err);
      return true;
    });
  };

  const allPortsAnswer = async (): Promise<void> => {
    for (const { address } of [root, user])
      for (const [at, service] of ["on-root", "on-user"].entries()) {
        const url = `http://${address}:${PORT + at}/`;
        const get = ["netns", "exec", lan.switch, ...GET, url];
        await answered(() => run("ip", get), service);
      }
  };

  const hostPortsAnswer = async (): Promise<void> => {
    for (const { address, name } of [root, user]) {
      const send = ["netns", "exec", lan.switch, ...SEND, address, `${HOST_PORT}`];
      await answered(() => run("ip", send), `on-${name}`);
    }
  };

  it("connects its tasks with those of other nodes, in both directions and by name", async () => {
    for (const from of ["on-root", "on-user"])
      for (const to of ["on-root", "on-user"])
        for (const name of [to, `tasks.${to}`])
          await answered(() => inTask(from, ...GET, `http://${name}/`), to);
  });

  it("answers its tasks' queries at 127.0.0.11", async () => {
    for (const name of ["on-root", "tasks.on-user"]) {
      const [expected, found] = await Promise.all(
        ["on-root", "on-user"].map((from) => inTask(from, ...LOOK_UP, name)),
      );
      assert.match(found!.out, /^10\.0\.\d+\.\d+$/, found!.err);
      assert.equal(found!.out, expected!.out);
    }
  });

  it("gives its tasks only the privileges of its user", async () => {
    const { out } = await inTask("on-user", "sh", "-c", "id -u; grep CapEff /proc/self/status");
    assert.equal(out, `${NOBODY}\nCapEff:\t0000000000000000\n`);
  });

  it("answers published ports for local and remote tasks", allPortsAnswer);

  it("answers a UDP port in host mode", hostPortsAnswer);

  it("adopts its networks after a restart", async () => {
    const [before] = await findMarked(namespaceDir());
    assert.ok(before);
    await user.stop("SIGKILL");
    user.start();
    await cluster.allReady();
    const [after] = await findMarked(namespaceDir());
    assert.equal(after?.pid, before.pid);
    await cluster.running("on-user", 1);
    await allPortsAnswer();
    await hostPortsAnswer();
  });

  it("leaves nothing behind", async () => {
    const fabricDir = join(user.dir, "worker/fabric");
    assert.notDeepEqual(await findMarked(fabricDir), []);
    await user.post("/swarm/leave?force=1");
    await until("its namespace has ended", async () => {
      for (const dir of [namespaceDir(), fabricDir]) assert.deepEqual(await findMarked(dir), []);
      return true;
    });
  });
});
