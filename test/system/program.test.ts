import assert from "node:assert/strict";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { openListener } from "../../api/listener.ts";
import { SWARMD_NODE_FLAGS } from "../../contract/node-flags.ts";
import { NO_DEBUGGER_FLAG } from "../../lib/node-command.ts";
import { packageVersion } from "../../lib/package-root.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { run, SWARM, SWARMD } from "./swarm-process.ts";

describe("swarmd as a program", () => {
  let directory: string;
  let link: string;

  beforeEach(async () => {
    directory = await mkdtemp(path.join(tmpdir(), "skep-program-"));
    // A symbolic link, as npm creates it.
    link = path.join(directory, "swarmd");
    await symlink(SWARMD, link);
  });

  afterEach(() => rm(directory, { recursive: true }));

  const start = (searched: string, ...args: readonly string[]) =>
    run("env", [`PATH=${searched}:${process.env["PATH"]}`, link, ...args]);

  it("starts Node with the required flags, and passes its own arguments unchanged", async () => {
    const script = "#!/bin/sh\nprintf '%s\\n' \"$@\"\n";
    await writeFile(path.join(directory, "node"), script, { mode: 0o755 });
    const { out } = await start(directory, "--hostname", "two words", "");
    const passed = [link, "--hostname", "two words", ""];
    assert.deepEqual(out.split("\n"), [NO_DEBUGGER_FLAG, ...SWARMD_NODE_FLAGS, ...passed, ""]);
  });

  it("reports the required and the installed Node version, in both programs", async () => {
    const pretend = path.join(directory, "pretend.cjs");
    for (const [version, isNewEnough] of [
      ["20.15.0", false],
      ["25.9.0", false],
      ["26.0.0", true],
      ["100.0.0", true],
    ] as const) {
      const versions = `{ ...process.versions, node: "${version}" }`;
      await writeFile(
        pretend,
        `Object.defineProperty(process, "versions", { value: ${versions} });`,
      );
      for (const [name, program] of [
        ["swarm", SWARM],
        ["swarmd", SWARMD],
      ] as const) {
        const { code, err } = await run(process.execPath, ["-r", pretend, program, "--version"]);
        const found = `${process.execPath} is v${version}: see https://nodejs.org\n`;
        const needed = "Node.js 26 or later";
        assert.equal(err, isNewEnough ? "" : `${name} needs ${needed}, and ${found}`);
        assert.equal(code, isNewEnough ? 0 : 1);
      }
    }
  });

  it("runs through a symbolic link", async () => {
    const { code, out } = await start(path.dirname(process.execPath), "--version");
    assert.equal(out.trim().split("+")[0], packageVersion(import.meta.dirname));
    assert.equal(code, 0);
  });
});

describe("swarm with NODE_EXTRA_CA_CERTS", () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(path.join(tmpdir(), "skep-program-"));
  });
  afterEach(() => rm(directory, { recursive: true }));

  it("trusts those CAs unless another is specified", async () => {
    const [cas, token] = [path.join(directory, "extra cas.pem"), path.join(directory, "token")];
    const { roots, certificate, key } = await (await createTestCa()).issue({ nodeId: "localhost" });
    await writeFile(cas, roots);
    await writeFile(token, "t0ken");
    const tls = { ca: roots, cert: certificate, key, isCertificateOptional: true };
    const { server, address } = await openListener("tcp://127.0.0.1:0", tls, (_, response) => {
      response.end("[]");
    });
    const host = address.replace("127.0.0.1", "localhost");
    const list = (file: string) =>
      run("env", [
        `NODE_EXTRA_CA_CERTS=${file}`,
        SWARM,
        "-H",
        host,
        "--token-file",
        token,
        "config",
        "ls",
        "-q",
      ]);
    try {
      assert.deepEqual(await list(cas), { code: 0, out: "", err: "" });
      assert.match((await list("")).err, /certificate/);
    } finally {
      server.closeAllConnections();
      server.close();
    }
  });
});
