import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { GROUP_FILE, machineFiles, type Machine } from "../../cli/install/files.ts";
import { installOn, uninstallFrom, type MachineModules } from "../../cli/install/machine.ts";
import { MadeFiles } from "../../cli/install/made.ts";
import { skipWhere } from "../skip-where.ts";
import { runSwarm } from "./harness.ts";

const UNIT = "etc/systemd/system/swarmd.service";
const BASH = "usr/local/share/bash-completion/completions/swarm";

describe("swarm install", () => {
  let root: string;
  const swarm = async (...args: string[]): Promise<string> => {
    const { status, out, err } = await runSwarm([...args, "--root", root], undefined);
    assert.equal(status, 0, err);
    return out.replaceAll(root, "ROOT");
  };
  const filesBelow = async (): Promise<readonly string[]> =>
    (await readdir(root, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => path.relative(root, path.join(entry.parentPath, entry.name)))
      .toSorted();

  beforeEach(async () => {
    root = await mkdtemp(path.join(tmpdir(), "swarm-install-"));
  });
  afterEach(() => rm(root, { recursive: true }));

  it("makes what a machine needs, once, and tells each step", async () => {
    const first = await swarm("install", "--group", "swarm");
    assert.match(first, /^write {3}ROOT\/etc\/systemd\/system\/swarmd\.service: starts swarmd$/m);
    const files = await filesBelow();
    assert.deepEqual(files, [
      "etc/modules-load.d/skep.conf",
      "etc/sysctl.d/10-skep.conf",
      UNIT,
      `${UNIT}.d/socket-group.conf`,
      BASH,
      "usr/local/share/fish/vendor_completions.d/swarm.fish",
      "usr/local/share/skep/installed.json",
      "usr/local/share/zsh/site-functions/_swarm",
    ]);
    for (const file of files)
      assert.equal((await stat(path.join(root, file))).mode & 0o777, 0o644, file);
    const again = await swarm("install", "--group", "swarm");
    assert.doesNotMatch(again, /write/);
    assert.match(again, /^as is {3}ROOT\/etc\/systemd\/system\/swarmd\.service: is up to date$/m);
  });

  it("does nothing with --dry-run", async () => {
    const out = await swarm("install", "--dry-run");
    assert.match(out, /^write [^]*\nNothing was changed\.\n$/);
    assert.deepEqual(await readdir(root), []);
    await swarm("install");
    const before = await filesBelow();
    assert.match(await swarm("uninstall", "--dry-run"), /^remove [^]*\nNothing was changed\.\n$/);
    assert.deepEqual(await filesBelow(), before);
  });

  it("is taken back whole, but for the state and what others have made or changed", async () => {
    const own = path.join(root, UNIT);
    await mkdir(path.dirname(own), { recursive: true });
    await writeFile(own, "[Service]\n");
    await mkdir(path.join(root, "var/lib/skep"), { recursive: true });
    await writeFile(path.join(root, "var/lib/skep/node.json"), "{}");
    assert.match(await swarm("install"), /^keep .*swarmd\.service: was not made by swarm install/m);
    assert.equal(await readFile(own, "utf8"), "[Service]\n");
    await writeFile(path.join(root, BASH), "mine");
    const out = await swarm("uninstall");
    assert.match(out, /^keep .*completions\/swarm: .*has been changed since$/m);
    assert.match(out, /^keep .*var\/lib\/skep: the node's state/m);
    const left = [UNIT, BASH, "usr/local/share/skep/installed.json", "var/lib/skep/node.json"];
    assert.deepEqual(await filesBelow(), left.toSorted());
    await rm(path.join(root, BASH));
    assert.match(await swarm("uninstall", "--purge"), /^remove .*var\/lib\/skep/m);
    assert.deepEqual(await filesBelow(), [UNIT]);
    assert.deepEqual((await readdir(root)).toSorted(), ["etc", "var"]);
  });

  it("replaces its own files when a new version has others, also after an interruption", async () => {
    await swarm("install", "--group", "one");
    // As it is when a process was killed between the record and the file.
    const record = path.join(root, "usr/local/share/skep/installed.json");
    const made = JSON.parse(await readFile(record, "utf8")) as { files: Record<string, string[]> };
    made.files[`/${UNIT}.d/socket-group.conf`]?.push("hash of what was to be written");
    await writeFile(record, JSON.stringify(made));
    assert.match(await swarm("install", "--group", "two"), /^write .*socket-group\.conf/m);
    const drop = path.join(root, `${UNIT}.d/socket-group.conf`);
    assert.match(await readFile(drop, "utf8"), /chgrp two /);
    await swarm("uninstall");
    assert.deepEqual(await readdir(root), []);
  });

  it("updates the drop-in of an earlier version without being told its group again", async () => {
    await swarm("install", "--group", "ops-1");
    const drop = path.join(root, `${UNIT}.d/socket-group.conf`);
    const current = await readFile(drop, "utf8");
    const earlier = current.replace(/until .*; done;/, "until [ -S x ]; do sleep 0.1; done;");
    await MadeFiles.read(root).write([
      { path: GROUP_FILE, action: "write", reason: "", content: earlier },
    ]);
    assert.match(await swarm("install", "--upgrade"), /^write .*socket-group\.conf/m);
    assert.equal(await readFile(drop, "utf8"), current);
  });

  it("starts the unit that it made, and never stops a swarmd that runs", async () => {
    const machine: Machine = {
      swarmd: "/usr/local/bin/swarmd",
      nodeDir: "/usr/bin",
      group: undefined,
      unit: await readFile("contrib/systemd/swarmd.service", "utf8"),
      sysctls: "",
      modules: "",
    };
    const live = { root, isLive: true, isDryRun: false };
    let ran: string[] = [];
    let isOn = false;
    let isAnswering = false;
    const modules: MachineModules = {
      print: () => {},
      answers: async () => isAnswering,
      runTool: async (command) => {
        const line = command.join(" ").replace(" swarmd.service", "");
        if (line.includes(" is-")) return isOn ? 0 : 3;
        ran.push(line.replace(/^.*systemd-sysctl .*/, "sysctl"));
        return 0;
      },
    };
    const changes = async (work: () => Promise<void>): Promise<readonly string[]> => {
      ran = [];
      await work();
      return ran;
    };
    const install = (): Promise<readonly string[]> =>
      changes(() => installOn(machineFiles(machine), live, modules));
    assert.deepEqual(await install(), [
      "sh -c modprobe nf_conntrack 2>/dev/null || true",
      "sysctl",
      "systemctl daemon-reload",
      "systemctl enable",
      "systemctl start",
    ]);
    isAnswering = true;
    assert.deepEqual(await install(), ["systemctl enable"]);
    isOn = true;
    assert.deepEqual(await install(), []);
    assert.deepEqual(await changes(() => uninstallFrom(live, modules)), [
      "systemctl disable --now",
      "systemctl daemon-reload",
    ]);
    assert.deepEqual(await changes(() => uninstallFrom(live, modules)), []);
  });

  it("names the program and its Node.js where systemd finds them", () => {
    const unit = "[Service]\nExecStart=/usr/local/bin/swarmd --state-dir /x\n";
    const machine = {
      unit,
      sysctls: "",
      modules: "",
      group: undefined,
      swarmd: "/opt/my apps/100%/swarmd",
    };
    const content = machineFiles({ ...machine, nodeDir: "/opt/node/bin" })[0]?.content ?? "";
    assert.match(content, /^Environment=PATH=\/opt\/node\/bin:\/usr\/local\/sbin:/m);
    assert.match(content, /^ExecStart="\/opt\/my apps\/100%%\/swarmd" --state-dir \/x$/m);
  });

  it("refuses a directory that does not exist", async () => {
    for (const directory of ["", path.join(root, "none")]) {
      const { status, err } = await runSwarm(["install", "--root", directory], undefined);
      assert.equal(status, 1);
      assert.match(err, /--root needs a directory/);
    }
    assert.deepEqual(await readdir(root), []);
  });

  it("writes units that systemd accepts", async function () {
    const verify = promisify(execFile);
    const version = verify("systemd-analyze", ["--version"]);
    skipWhere(
      this,
      await version.then(
        () => "",
        () => "there is no systemd-analyze",
      ),
    );
    await swarm("install", "--group", "root");
    // The program must exist for the check, and the unit's documentation is not installed everywhere.
    const file = path.join(root, UNIT);
    const text = (await readFile(file, "utf8")).replace(/^Documentation=.*\n/m, "");
    await chmod(file, 0o644);
    await writeFile(file, text.replace(/^ExecStart=(?:"[^"]*"|\S+)/m, "ExecStart=/bin/true"));
    const { stderr } = await verify("systemd-analyze", ["verify", "--man=no", file]);
    assert.doesNotMatch(stderr, /swarmd/);
  });
});
