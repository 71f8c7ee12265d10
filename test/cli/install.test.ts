import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { GROUP_FILE, machineFiles, type Machine } from "../../cli/install/files.ts";
import { installOn, uninstallFrom, type MachineModules } from "../../cli/install/machine.ts";
import { MadeFiles } from "../../cli/install/made.ts";
import { skipWhere } from "../skip-where.ts";
import { runSwarm } from "./harness.ts";

const UNIT = "etc/systemd/system/swarmd.service";
const FABRIC = "etc/systemd/system/skep-fabric.service";
const BASH = "usr/local/share/bash-completion/completions/swarm";

const MACHINE: Machine = {
  swarmd: "/usr/local/bin/swarmd",
  nodeDir: "/usr/bin",
  node: "/usr/bin/node",
  home: "/usr/local/lib/node_modules/skep",
  group: undefined,
  unit: readFileSync("contrib/systemd/swarmd.service", "utf8"),
  fabricSocket: readFileSync("contrib/systemd/skep-fabric.socket", "utf8"),
  fabricService: readFileSync("contrib/systemd/skep-fabric.service", "utf8"),
  sysctls: "",
  modules: "",
};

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

  it("sets up a machine idempotently, and prints each step", async () => {
    const first = await swarm("install", "--group", "swarm");
    assert.match(first, /^write {3}ROOT\/etc\/systemd\/system\/swarmd\.service: starts swarmd$/m);
    const files = await filesBelow();
    assert.deepEqual(files, [
      "etc/modules-load.d/skep.conf",
      "etc/sysctl.d/10-skep.conf",
      FABRIC,
      "etc/systemd/system/skep-fabric.socket",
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

  it("is fully undone, except for the state and files that others created or changed", async () => {
    const own = path.join(root, UNIT);
    await mkdir(path.dirname(own), { recursive: true });
    await writeFile(own, "[Service]\n");
    await mkdir(path.join(root, "var/lib/skep"), { recursive: true });
    await writeFile(path.join(root, "var/lib/skep/node.json"), "{}");
    await mkdir(path.join(root, "var/lib/skep-fabric"));
    await writeFile(path.join(root, "var/lib/skep-fabric/state"), "");
    assert.match(await swarm("install"), /^keep .*swarmd\.service: /m);
    assert.equal(await readFile(own, "utf8"), "[Service]\n");
    await writeFile(path.join(root, BASH), "mine");
    const out = await swarm("uninstall");
    assert.match(out, /^keep .*completions\/swarm: .*has been changed since$/m);
    assert.match(out, /^keep .*var\/lib\/skep: the node's state/m);
    const left = [
      UNIT,
      BASH,
      "usr/local/share/skep/installed.json",
      "var/lib/skep/node.json",
      "var/lib/skep-fabric/state",
    ];
    assert.deepEqual(await filesBelow(), left.toSorted());
    await rm(path.join(root, BASH));
    assert.match(await swarm("uninstall", "--purge"), /^remove .*var\/lib\/skep/m);
    assert.deepEqual(await filesBelow(), [UNIT]);
    assert.deepEqual((await readdir(root)).toSorted(), ["etc", "var"]);
  });

  it("replaces its own files when a new version changes them, even after an interruption", async () => {
    await swarm("install", "--group", "one");
    // Simulates a process killed between writing the record and the file.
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

  it("updates the drop-in of an earlier version and keeps its group", async () => {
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

  describe("with systemd", () => {
    const [SWARMD, SOCKET, SERVICE] = [
      "swarmd.service",
      "skep-fabric.socket",
      "skep-fabric.service",
    ];
    let ran: string[];
    /** States that hold, as `active UNIT` and `enabled UNIT`. */
    let states: readonly string[];
    let isAnswering: boolean;
    const modules: MachineModules = {
      print: () => {},
      answers: async () => isAnswering,
      releaseEngine: async () => void ran.push("release the engine"),
      runTool: async ([program, verb = "", ...words]) => {
        if (verb.startsWith("is-")) return states.includes(`${verb.slice(3)} ${words[1]}`) ? 0 : 3;
        ran.push(program === "systemctl" ? [verb, ...words].join(" ") : "limits");
        return 0;
      },
    };
    const changes = async (
      now: readonly string[],
      work: () => Promise<void>,
    ): Promise<readonly string[]> => {
      [ran, states] = [[], now];
      await work();
      return ran;
    };
    const live = () => ({ root, isLive: true, isDryRun: false });
    const install = (now: readonly string[], isUpgrade = false): Promise<readonly string[]> =>
      changes(now, () => installOn(machineFiles(MACHINE), { ...live(), isUpgrade }, modules));
    const uninstall = (now: readonly string[], keepsOverlays = false): Promise<readonly string[]> =>
      changes(now, () => uninstallFrom({ ...live(), keepsOverlays }, modules));
    const on = (...units: string[]): readonly string[] =>
      units.flatMap((unit) => [`active ${unit}`, `enabled ${unit}`]);
    const DRIVER_RUNS = [`active ${SOCKET}`, `active ${SERVICE}`];

    beforeEach(() => void (isAnswering = false));

    it("starts the unit that it made, and never stops a swarmd that runs", async () => {
      assert.deepEqual(await install([]), [
        "limits",
        "limits",
        "daemon-reload",
        `enable ${SWARMD}`,
        `start ${SWARMD}`,
      ]);
      isAnswering = true;
      assert.deepEqual(await install([]), [`enable ${SWARMD}`]);
      assert.deepEqual(await install(on(SWARMD, SOCKET)), []);
      assert.deepEqual(await uninstall([]), [`disable --now ${SWARMD}`, "daemon-reload"]);
      assert.deepEqual(await uninstall([]), []);
    });

    it("enables the driver in an upgrade if swarmd is enabled, and does not restart it", async () => {
      await install([]);
      assert.deepEqual(await install(on(SWARMD), true), [`enable ${SWARMD}`, `restart ${SWARMD}`]);
      assert.deepEqual(await install(on(SWARMD, SOCKET, SERVICE), true), [`restart ${SWARMD}`]);
      assert.deepEqual(await install([], true), []);
    });

    it("stops the driver after swarmd, when the engine no longer needs it", async () => {
      await install([]);
      assert.deepEqual(await uninstall(DRIVER_RUNS), [
        `disable --now ${SWARMD}`,
        "release the engine",
        `stop ${SOCKET} ${SERVICE}`,
        "daemon-reload",
      ]);
    });

    it("keeps the driver for a member's tasks, until it is installed again or purged", async () => {
      await install([]);
      assert.deepEqual(await uninstall(DRIVER_RUNS, true), [
        `disable --now ${SWARMD}`,
        "daemon-reload",
      ]);
      assert.deepEqual(await uninstall(DRIVER_RUNS), [
        "release the engine",
        `stop ${SOCKET} ${SERVICE}`,
      ]);
      assert.ok((await install(DRIVER_RUNS)).includes(`restart ${SOCKET}`));
    });

    it("keeps the driver for a swarmd whose unit the operator has changed", async () => {
      await install([]);
      await writeFile(path.join(root, UNIT), "# mine", { flag: "a" });
      assert.deepEqual(await uninstall(on(SWARMD, SOCKET, SERVICE)), []);
      assert.ok((await filesBelow()).includes(FABRIC));
      assert.deepEqual(await uninstall([]), ["daemon-reload"]);
      assert.ok(!(await filesBelow()).includes(FABRIC));
    });
  });

  it("names the programs and their Node.js where systemd finds them", () => {
    const [swarmd = "", , fabric = ""] = machineFiles({
      ...MACHINE,
      swarmd: "/opt/my apps/100%/swarmd",
      nodeDir: "/opt/node/bin",
      node: "/opt/node/bin/node",
      home: "/opt/my $apps",
    }).map(({ content }) => content);
    assert.match(swarmd, /^Environment=PATH=\/opt\/node\/bin:\/usr\/local\/sbin:/m);
    assert.match(swarmd, /^ExecStart="\/opt\/my apps\/100%%\/swarmd" --state-dir /m);
    assert.equal(
      /^ExecStart=(.*)/m.exec(fabric)?.[1],
      '/opt/node/bin/node --inspect-port=[ff00::]:0 --max-semi-space-size=1 --no-opt --no-maglev "/opt/my $$apps/dist/node/fabric-entry.js" ' +
        "--dir /var/lib/skep-fabric --namespace /run/netns/skep",
    );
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
    await writeFile(file, text.replace(/^ExecStart=(?:"[^"]*"|\S+)/m, "ExecStart=/bin/true"));
    const { stderr } = await verify("systemd-analyze", [
      "verify",
      "--man=no",
      file,
      path.join(root, FABRIC),
    ]);
    assert.doesNotMatch(stderr, /swarmd|skep-fabric/);
  });
});
