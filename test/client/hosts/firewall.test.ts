import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http2 from "node:http2";
import net, { type AddressInfo } from "node:net";
import os from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { connectFailure } from "../../../client/hosts/connect-failure.ts";
import type { Host } from "../../../client/hosts/host.ts";
import { dropsDatagrams, isBlocked } from "../../../client/hosts/firewall.ts";
import type { HostPort } from "../../../lib/host-port.ts";
import { eventually } from "../../fakes/eventually.ts";
import { imageRoot } from "../../lab/image.ts";
import { skipWhere } from "../../skip-where.ts";

const TOOLS = ["timeout", "grep", "seq", "sleep", "true", "ss"];
const LISTENER = "systemd-socket-activate";
const REJECTS = "echo 'connect: Connection refused' >&2; exit 1";

/** Empty if the program is missing. The tests' `docker` is that of the machine image. */
function pathOf(name: string): string {
  const dirs = name === "docker" ? [`${imageRoot()}/usr/bin`] : ["/usr/bin", "/usr/sbin", "/bin"];
  return dirs.map((dir) => path.join(dir, name)).find((file) => fs.existsSync(file)) ?? "";
}

describe("the check of a port between two hosts", () => {
  let root: string;
  let address: HostPort;

  before(function () {
    const missing = [...TOOLS, LISTENER, "bash"].filter((name) => pathOf(name) === "");
    skipWhere(this, missing.length > 0 ? `install ${missing.join(", ")}` : "");
  });
  beforeEach(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-port-"));
    const server = net.createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
    await once(server.close(), "close");
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  /** This machine, with only the basic tools, the named `programs`, and `scripts` in place of others. */
  function hostWith(
    programs: readonly string[],
    scripts: Readonly<Record<string, string>> = {},
  ): Pick<Host, "run"> {
    const dir = fs.mkdtempSync(path.join(root, "host-"));
    // A script must not be written through a link to the real program.
    for (const name of [...TOOLS, ...programs].filter((one) => !(one in scripts)))
      fs.symlinkSync(pathOf(name), path.join(dir, name));
    for (const [name, script] of Object.entries(scripts))
      fs.writeFileSync(path.join(dir, name), `#!/bin/sh\n${script}\n`, { mode: 0o755, flag: "wx" });
    const env = { PATH: dir, HOME: dir, LC_ALL: "C" };
    return {
      run: async (script) =>
        (await promisify(execFile)("/bin/sh", ["-ec", script], { env })).stdout,
    };
  }

  for (const client of ["bash", "docker"])
    it(`passes an open port with only ${client}, and leaves it free`, async function () {
      skipWhere(this, pathOf(client) === "" ? "no machine image: run npm run lab:image" : "");
      const from = hostWith([client]);
      assert.equal(await isBlocked(from, hostWith([LISTENER]), address), false);
      const isRefused = async (): Promise<boolean> =>
        /refused|Cannot connect/.test(await connectFailure(from, address));
      await eventually("nothing listens", isRefused, 10_000);
    });

  it("reaches a TLS port like a manager's with only docker", async function () {
    skipWhere(this, pathOf("docker") === "" ? "no machine image: run npm run lab:image" : "");
    const server = http2.createSecureServer().listen(address.port, address.host);
    await once(server, "listening");
    try {
      assert.equal(await connectFailure(hostWith(["docker"]), address), "");
    } finally {
      server.close();
    }
  });

  for (const client of ["bash", "docker"])
    it(`finds a rule that rejects the connection of ${client}`, async () => {
      const from = hostWith([], { [client]: REJECTS });
      assert.equal(await isBlocked(from, hostWith([LISTENER]), address), true);
    });

  it("blames a firewall for a timeout, but not for a refusal, if the host cannot listen", async () => {
    const to = (): Pick<Host, "run"> => hostWith([]);
    const verdicts = await Promise.all([
      isBlocked(hostWith([], { bash: "exit 124" }), to(), address),
      isBlocked(hostWith(["bash"]), to(), address),
    ]);
    assert.deepEqual(verdicts, [true, false]);
  });

  it("does not blame a firewall if the listener has come up only after the attempt", async () => {
    const attempted = path.join(root, "attempted");
    const from = hostWith([], { bash: `: >'${attempted}'; ${REJECTS}` });
    const to = hostWith([], {
      [LISTENER]: "exec sleep 20",
      ss: `[ -e '${attempted}' ] && echo LISTEN`,
      seq: "echo 1",
    });
    assert.equal(await isBlocked(from, to, address), false);
  });

  it("ends a listener that it cannot see", async () => {
    const started = path.join(root, "started");
    const ended = path.join(root, "ended");
    const to = hostWith([], {
      // In place of the listener and its time limit, which would end it too.
      timeout: `trap ": >'${ended}'; exit" TERM; : >'${started}'; for _ in $(seq 600); do sleep 0.1; done`,
      ss: `until [ -e '${started}' ]; do sleep 0.01; done`,
    });
    assert.equal(await isBlocked(hostWith([], { bash: REJECTS }), to, address), false);
    await eventually("the listener has ended", () => fs.existsSync(ended), 10_000);
  });

  it("finds datagrams that are lost, and blames no firewall if none can be sent", async () => {
    const drops = (from: Pick<Host, "run">, host: string): Promise<boolean> =>
      dropsDatagrams(from, hostWith([LISTENER]), { ...address, host });
    const verdicts = await Promise.all([
      drops(hostWith(["bash"]), "127.0.0.1"),
      drops(hostWith([], { bash: "true", sleep: "true" }), "127.0.0.2"),
      drops(hostWith([]), "127.0.0.3"),
    ]);
    assert.deepEqual(verdicts, [false, true, false]);
  });

  it("finds nothing if the host has no program to connect with", async () => {
    assert.equal(await isBlocked(hostWith([]), hostWith([LISTENER]), address), false);
  });
});
