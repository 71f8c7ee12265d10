import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import { PortProtocol, PublishMode } from "../../../../proto/generated.ts";
import type { PortConfig, ProcessSpec, Task } from "../../../../proto/generated.ts";
import type { FabricNamespace } from "../../../../worker/network/fabric/namespace.ts";
import { isTaskLink } from "../../../../worker/network/kernel/names.ts";
import { NAME_SERVICE_SOCKETS } from "../../../../worker/runtime/network-files.ts";
import { openProcessRuntime } from "../../../../worker/runtime/process/process-runtime.ts";
import { sandboxRefusal } from "../../../../worker/runtime/process/sandbox.ts";
import {
  NO_NETWORK,
  type Runtime,
  type TaskController,
  type TaskInterface,
} from "../../../../worker/runtime/runtime.ts";
import { FABRIC_FILE, openFabric } from "../../../fakes/fabric.ts";
import { describeInOwnNetwork } from "../../../own-network.ts";
import { noFiles, processTask } from "../tasks.ts";
import { eventually, linesOf } from "../wait.ts";
import { errorWith } from "../../../assert-error.ts";

const run = promisify(execFile);
const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };
const { signal } = new AbortController();
const BACK: TaskInterface = {
  networkId: "n1",
  networkName: "back",
  fabric: FABRIC_FILE,
  vni: 4_097,
  subnet: "10.0.1.0/24",
  otherSubnets: [],
  address: "10.0.1.21",
  gateway: "10.0.1.3",
  mtu: 1_450,
  isInternal: false,
};
/** Listens on port 80 of all addresses and answers every connection. */
const SERVER = 'require("net").createServer((socket) => socket.end("hello")).listen(80)';

describeInOwnNetwork("a process on an overlay", import.meta.url, sandboxRefusal, () => {
  let dir: string;
  let runtime: Runtime;
  let fabric: FabricNamespace;
  let number = 0;

  before(async () => {
    fabric = await openFabric();
    // Gives the test a name service, whether this machine runs one or not.
    for (const path of NAME_SERVICE_SOCKETS) {
      mkdirSync(dirname(path), { recursive: true });
      const server = createServer((socket) => socket.end("the node's")).listen(path);
      await once(server, "listening");
      server.unref();
    }
  });

  const open = async (known: readonly string[]): Promise<void> => {
    runtime = await openProcessRuntime({ dir, node: NODE }, { clock: systemClock, log: silentLog });
    await runtime.adopt(new Set(known), signal);
  };

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-overlays-"));
    await open([]);
  });

  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
    await rm(dir, { recursive: true });
  });

  const networking = { join: async () => ({ ...NO_NETWORK, interfaces: [BACK] }) };

  async function start(
    spec: Fields<ProcessSpec>,
    fields: Fields<Task> = {},
  ): Promise<TaskController> {
    const task = processTask(`t${++number}`, spec, fields);
    const controller = runtime.controller(task, noFiles, networking);
    await controller.prepare(signal);
    await controller.start(signal);
    return controller;
  }

  async function output(spec: Fields<ProcessSpec>): Promise<readonly string[]> {
    const controller = await start(spec);
    await controller.wait(signal);
    return linesOf(controller, { follow: true });
  }

  it("gets its own name server, extra hosts and host name, without changing the node's", async () => {
    const files = ["/etc/hosts", "/etc/resolv.conf"];
    const before = files.map((path) => readFileSync(path, "utf8"));
    const lines = await output({
      command: ["sh", "-c", "hostname; cat /etc/hosts /etc/resolv.conf"],
      hostname: "box-{{.Task.Slot}}",
      hosts: ["10.9.9.9 legacy"],
      dnsConfig: make("DnsConfig", {
        nameservers: ["9.9.9.9"],
        search: ["a.example"],
        options: ["ndots:1"],
      }),
    });
    assert.deepEqual(lines, [
      "stdout box-3",
      "stdout 127.0.0.1\tlocalhost",
      "stdout ::1\tlocalhost ip6-localhost ip6-loopback",
      "stdout 10.9.9.9\tlegacy",
      "stdout 10.0.1.21\tbox-3",
      "stdout nameserver 127.0.0.11",
      "stdout search a.example",
      "stdout options ndots:1",
    ]);
    assert.deepEqual(
      files.map((path) => readFileSync(path, "utf8")),
      before,
    );
  });

  it("does not bypass its name server through the node's name services", async () => {
    const script = `for (const path of process.argv.slice(1))
      require("net").connect(path).on("error", ({ code }) => console.log(code)).pipe(process.stdout);`;
    const command = [process.execPath, "-e", script, ...NAME_SERVICE_SOCKETS];
    assert.deepEqual(
      await output({ command }),
      NAME_SERVICE_SOCKETS.map(() => "stdout ECONNREFUSED"),
    );
  });

  describe("whose node replaces its own files", () => {
    const command = [
      "sh",
      "-c",
      "echo nameserver 10.7.7.7 >/etc/resolv.conf && echo written && exec sleep 100",
    ];
    const sockets = NAME_SERVICE_SOCKETS.join(" ");
    let layers: string;
    const sh = (script: string) => run("sh", ["-ec", script]);
    const replace = (path: string): string => `echo new >${path}.new; mv ${path}.new ${path}`;

    // The machine's /etc stays as it is.
    beforeEach(async () => {
      layers = await mkdtemp("/run/etc-");
      await sh(`cd ${layers}; mkdir upper work; mount -t tmpfs tmpfs /run/nscd
        mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work overlay /etc
        ${replace("/etc/resolv.conf")}; mount -t tmpfs tmpfs /run/systemd/resolve`);
    });
    afterEach(() => sh("umount --lazy /etc /run/nscd /run/systemd/resolve"));

    /** Changes the node's files, and waits until the task has its own again. */
    async function keepsFiles(controller: TaskController, change: string): Promise<void> {
      await eventually(async () => (await linesOf(controller)).includes("stdout written"));
      const root = `/proc/${(await controller.facts(signal))?.pid}/root`;
      await sh(`${change}; ${replace("/etc/hosts")}; rm -f ${sockets}; touch ${sockets}`);
      const seen = (path: string): string => readFileSync(root + path, "utf8");
      await eventually(
        () =>
          seen("/etc/resolv.conf") === "nameserver 10.7.7.7\n" &&
          seen("/etc/hosts").includes("localhost") &&
          NAME_SERVICE_SOCKETS.every((path) => statSync(root + path).isCharacterDevice()),
      );
      assert.equal((await sh(`cat /etc/resolv.conf /etc/hosts`)).stdout, "new\nnew\n");
      assert.ok(NAME_SERVICE_SOCKETS.every((path) => statSync(path).isFile()));
    }

    it("keeps the files that it has written to, also behind a symlink and after a restart of swarmd", async () => {
      const controller = await start({ command });
      await keepsFiles(controller, replace("/etc/resolv.conf"));
      const stub = "/run/systemd/resolve/stub-resolv.conf";
      await keepsFiles(controller, `${replace(stub)}; ln -sf ..${stub} /etc/resolv.conf`);
      await keepsFiles(controller, replace(stub));
      await runtime.close();
      await sh(replace(stub));
      await open([`t${number}`]);
      const again = runtime.controller(processTask(`t${number}`, { command }), noFiles, networking);
      const waiting = again.wait(signal);
      await keepsFiles(again, "true");
      await again.shutdown(signal);
      await waiting;
    });

    it("keeps its files on a rootless node", async () => {
      const setUp = "echo && exec cat";
      const pause = spawn("unshare", ["--user", "--map-root-user", "--net", "sh", "-c", setUp]);
      try {
        await once(pause.stdout, "data");
        await runtime.close();
        const options = { dir, node: NODE, sandbox: false };
        runtime = await openProcessRuntime(options, { clock: systemClock, log: silentLog });
        const network = { ...(await networking.join()), namespace: pause.pid };
        const task = processTask("rootless", { command });
        const controller = runtime.controller(task, noFiles, { join: async () => network });
        await controller.prepare(signal);
        await controller.start(signal);
        await keepsFiles(controller, replace("/etc/resolv.conf"));
        await controller.remove(signal);
      } finally {
        pause.stdin.end();
      }
    });
  });

  it("can listen on any port as any user, is health-checked and reached there, and leaves nothing behind", async () => {
    const client =
      'require("net").connect(80, "127.0.0.1").on("error", () => process.exit(1)).resume()';
    const check = { test: ["CMD", process.execPath, "-e", client], intervalNs: 20e6, retries: 500 };
    const healthcheck = make("HealthConfig", check);
    const command = [process.execPath, "-e", SERVER];
    const controller = await start({ command, user: "nobody", healthcheck });
    const socket = await controller.taskAccess().dial(80, signal);
    let said = "";
    for await (const chunk of socket) said += String(chunk);
    assert.equal(said, "hello");
    const usage = await controller.taskAccess().usage(signal);
    assert.ok(usage.networkReceivedBytes !== null && usage.networkSentBytes !== null);
    const { processes } = await controller.taskAccess().top(signal);
    assert.equal(processes.length, 1);
    const namespace = join(dir, "networks", `t${number}`);
    assert.ok(existsSync(namespace));
    await controller.remove(signal);
    assert.deepEqual(readdirSync(dirname(namespace)), []);
    assert.deepEqual(readdirSync(join(dir, "roots")), []);
  });

  describe("that publishes ports in host mode", () => {
    const onHost = (targetPort: number, publishedPort: number, protocol: PortProtocol) =>
      make("PortConfig", { targetPort, publishedPort, protocol, publishMode: PublishMode.HOST });
    const endpointOf = (...ports: readonly PortConfig[]) => ({
      endpoint: make("Endpoint", { ports }),
    });
    /** Returns what is sent to port 53 in capitals, and says "hello" on port 80. */
    const script = `${SERVER};
      const echo = require("dgram").createSocket("udp4").bind(53);
      echo.on("message", (data, { port, address }) =>
        echo.send(String(data).toUpperCase(), port, address));`;
    const command = [process.execPath, "-e", script];

    it("gets PORT variables only for ingress ports, set to their target ports", async () => {
      const web = make("PortConfig", { targetPort: 8_000, publishedPort: 80 });
      const endpoint = endpointOf(onHost(81, 0, PortProtocol.TCP), web);
      const tell = 'echo "$PORT ${PORT_8000} ${PORT_81:-}"';
      const controller = await start({ command: ["sh", "-c", `${tell}; exec sleep 9`] }, endpoint);
      const request = { env: [], user: "", dir: "", stdin: false, terminal: null };
      const session = await controller
        .taskAccess()
        .exec({ ...request, command: ["sh", "-c", tell] }, signal);
      let said = "";
      for await (const { data } of session.output) said += Buffer.from(data).toString();
      assert.equal(said, "8000 8000 \n");
      await eventually(async () => (await linesOf(controller)).length > 0);
      assert.deepEqual(await linesOf(controller), ["stdout 8000 8000 "]);
    });

    async function connected(port: number): Promise<string> {
      let said = "";
      for await (const chunk of connect(port, "127.0.0.1")) said += String(chunk);
      return said;
    }

    /** Sends a datagram until there is an answer, and returns that. */
    async function echoed(port: number): Promise<string> {
      const socket = createSocket("udp4");
      const answer = once(socket, "message");
      let said = "";
      void answer.then(([data]) => (said = String(data)));
      await eventually(() => {
        if (said === "") socket.send("hello", port, "127.0.0.1");
        return said !== "";
      });
      socket.close();
      return said;
    }

    it("answers over TCP and UDP, also after a restart of swarmd, but not after it exits", async () => {
      const endpoint = endpointOf(
        onHost(80, 8_080, PortProtocol.TCP),
        onHost(53, 0, PortProtocol.UDP),
      );
      const controller = await start({ command }, endpoint);
      const ports = (await controller.facts(signal))?.ports ?? [];
      const dns = ports[1]?.publishedPort ?? 0;
      assert.ok(dns > 0);
      assert.deepEqual(ports, [
        onHost(80, 8_080, PortProtocol.TCP),
        onHost(53, dns, PortProtocol.UDP),
      ]);
      const answers = async (): Promise<void> => {
        await eventually(async () => (await connected(8_080).catch(() => "")) === "hello");
        assert.equal(await echoed(dns), "HELLO");
      };
      await answers();
      await runtime.close();
      await open([`t${number}`]);
      const task = processTask(`t${number}`, { command }, endpoint);
      const again = runtime.controller(task, noFiles, networking);
      const waiting = again.wait(signal);
      await answers();
      assert.deepEqual((await again.facts(signal))?.ports, ports);
      await again.shutdown(signal);
      await waiting;
      await assert.rejects(connected(8_080), { code: "ECONNREFUSED" });
    });

    it("answers over TCP and UDP on a rootless node", async () => {
      const pause = spawn("unshare", [
        "--user",
        "--map-root-user",
        "--net",
        "sh",
        "-c",
        "echo && exec cat",
      ]);
      try {
        await once(pause.stdout, "data");
        await runtime.close();
        const options = { dir, node: NODE, sandbox: false };
        runtime = await openProcessRuntime(options, { clock: systemClock, log: silentLog });
        const network = { ...(await networking.join()), namespace: pause.pid };
        const endpoint = endpointOf(
          onHost(80, 8_080, PortProtocol.TCP),
          onHost(53, 8_053, PortProtocol.UDP),
        );
        const task = processTask("rootless", { command }, endpoint);
        const controller = runtime.controller(task, noFiles, { join: async () => network });
        await controller.prepare(signal);
        await controller.start(signal);
        await eventually(async () => (await connected(8_080).catch(() => "")) === "hello");
        assert.equal(await echoed(8_053), "HELLO");
        await controller.remove(signal);
      } finally {
        pause.stdin.end();
      }
    });

    it("is rejected if another program holds the port, with a hint on finding that program", async () => {
      const other = createServer().listen(8_080);
      await once(other, "listening");
      const endpoint = endpointOf(onHost(80, 8_080, PortProtocol.TCP));
      await assert.rejects(start({ command }, endpoint), {
        code: "failed-precondition",
        message:
          "port 8080/tcp of this node cannot be published (EADDRINUSE): find its owner with: " +
          "ss -lntp sport = :8080",
      });
      other.close();
    });
  });

  it("releases its address if preparation, start or the health check fails", async () => {
    const sick = make("HealthConfig", { test: ["CMD", "false"], intervalNs: 10e6, retries: 1 });
    for (const spec of [
      { command: ["true"], user: "nobody-of-that-name" },
      { command: ["/no/such/program"] },
      { command: ["sleep", "1000"], healthcheck: sick },
    ]) {
      await assert.rejects(start(spec));
      assert.deepEqual((await fabric.links()).filter(isTaskLink), []);
    }
  });

  it("is refused on a node without namespaces, with the reason", async () => {
    const options = { dir: join(dir, "plain"), node: NODE, sandbox: false };
    const plain = await openProcessRuntime(options, { clock: systemClock, log: silentLog });
    const controller = plain.controller(
      processTask("t", { command: ["true"] }),
      noFiles,
      networking,
    );
    await assert.rejects(
      controller.prepare(signal),
      errorWith({
        code: "failed-precondition",
        mentions: ["network back", "told not to", "as root"],
      }),
    );
    await plain.close();
  });
});
