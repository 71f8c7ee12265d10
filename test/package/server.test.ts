import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { supportWarning } from "../../tools/package/runtime.ts";
import { eventually } from "../fakes/eventually.ts";
import { addRsync } from "../lab/data-lab.ts";
import { removeLibatomic } from "../lab/libatomic.ts";
import type { Machine } from "../lab/machine.ts";
import { nodeBuild } from "../lab/node-build.ts";
import { HOOK_LIMIT_MS, useSite } from "../lab/site.ts";
import { allowSsh } from "../lab/ssh.ts";
import { run, type Run } from "../system/swarm-process.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");
const { version: VERSION } = JSON.parse(
  fs.readFileSync(path.join(ROOT, "package.json"), "utf8"),
) as { readonly version: string };
/** The version that the packages get for an upgrade. */
const NEXT = "99.0.0";
const DEB = `skep_${VERSION}_${process.arch === "x64" ? "amd64" : process.arch}.deb`;
const UNPACKED = `skep-${VERSION}-linux-${process.arch}`;
const TARBALL = `${UNPACKED}.tar.gz`;
/** Room for all three packages, and for the copies that an upgrade makes. */
const DISK_MEGABYTES = 2_000;
const STATE = "/var/lib/skep";
const CONFIG = "/etc/skep/swarmd.yaml";

const SET_NEXT = `sed -i 's/^  "version": .*/  "version": "${NEXT}",/'`;

const RPM = `skep-${VERSION}-1.${os.machine()}.rpm`;
const SBOM = `${UNPACKED}.cdx.json`;

/** The code blocks below a heading of docs/install.md, each as its lines, with the file names of this build. */
function documented(heading: string): readonly (readonly string[])[] {
  const page = fs
    .readFileSync(path.join(ROOT, "docs/install.md"), "utf8")
    .replaceAll(/skep_\S+\.deb/g, DEB)
    .replaceAll(/skep-\S+\.rpm/g, RPM)
    .replaceAll(/skep-[\d.]+-linux-x64/g, UNPACKED)
    .replaceAll(/skep-[\d.]+\.tgz/g, `skep-${VERSION}.tgz`);
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = section.match(/(?:^ {4}.*\n)+/gm);
  assert.ok(blocks, `docs/install.md has no example below "${heading}"`);
  return blocks.map((block) => block.trim().split(/\n +/));
}

/** A documented block as one command. */
function script(heading: string, index: number): string {
  const lines = documented(heading)[index];
  assert.ok(lines, `docs/install.md has no example ${index} below "${heading}"`);
  // Nobody is there to answer apt's question.
  return lines.join(" && ").replace(/^apt /, "apt -y ");
}

/** The shell commands for one kind of package. */
interface Kind {
  readonly name: string;
  /** Where it puts its files. */
  readonly home: string;
  /** Where its programs really are. */
  readonly programs: string;
  readonly install: string;
  /** Installs the same package with the version {@link NEXT}. */
  readonly upgrade: string;
  readonly remove: string;
  readonly purge: string;
}

const DEB_KIND: Kind = {
  name: "deb",
  home: "/usr/lib/skep",
  programs: "/usr/libexec/skep/bin",
  install: script("Install the .deb", 0),
  upgrade: `
    dpkg-deb --raw-extract ${DEB} /tmp/next && ${SET_NEXT} /tmp/next/usr/lib/skep/package.json &&
    sed -i 's/^Version: .*/Version: ${NEXT}/' /tmp/next/DEBIAN/control &&
    dpkg-deb -Znone --build /tmp/next /tmp/next.deb && rm -r /tmp/next &&
    dpkg -i /tmp/next.deb && rm /tmp/next.deb`,
  remove: "apt remove -y skep",
  purge: script("Install the .deb", 1),
};

const TAR_KIND: Kind = {
  name: "tar",
  home: "/usr/local/lib/skep",
  programs: "/usr/local/libexec/skep/bin",
  // Unpacked for root alone, as with a strict umask.
  install: `tar() { command tar "$@" --no-same-permissions; }; umask 077 && ${script("Install the .tar.gz", 0)}`,
  upgrade: `tar -xf ${TARBALL} && ${SET_NEXT} ${UNPACKED}/package.json && ${UNPACKED}/bin/swarm install && rm -r ${UNPACKED}`,
  remove: script("Install the .tar.gz", 1),
  purge: "swarm uninstall --purge",
};

function npmRunPackage(...args: readonly string[]): Promise<Run> {
  return run("npm", ["--prefix", ROOT, "run", "--silent", "package", "--", ...args]);
}

/** All paths where an installation could leave something, without those of Docker Engine and the boot. */
async function pathsOn(machine: Machine): Promise<ReadonlySet<string>> {
  const places = "/etc /usr /opt /dev/shm /run/swar[m] /var/lib/skep* /run/netns/ske[p]";
  return new Set((await machine.run(`shopt -s nullglob; find ${places}`)).split("\n"));
}

/** Creates a swarm of one node with a container and a process, each with a secret. */
async function startTasks(machine: Machine): Promise<void> {
  await machine.run(`set -e
    mkdir -p /tmp/image/bin && cp /usr/bin/busybox /tmp/image/bin
    tar -C /tmp/image -c . | docker import - busybox
    swarm init --advertise-addr ${machine.address}
    printf hunter2 | swarm secret create password -
    create="swarm service create -q --secret password --stop-grace-period 1s"
    $create --name container --no-resolve-image "$(docker images -q --no-trunc busybox)" busybox sleep 7001
    $create --name process --runtime process -- sleep 7002`);
}

/** The process ids of the programs of {@link startTasks}. */
async function programsOn(machine: Machine): Promise<readonly string[]> {
  const { out } = await machine.try("pgrep -xf '(busybox )?sleep 700[12]'");
  return out.split("\n").filter(Boolean);
}

/** The ids of the node and its two tasks, once it has registered and reported them as running. */
async function swarmOn(machine: Machine): Promise<string> {
  await eventually("the node has registered", async () => {
    const log = "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID swarmd)";
    return (await machine.run(log)).includes("registered with the leader");
  });
  const format = "--format '{{.ID}} {{.CurrentState}}'";
  const tasks = await machine.run(
    `swarm service ps ${format} container process | cut -d' ' -f1,2 | sort`,
  );
  assert.match(tasks, /^\w+ Running\n\w+ Running$/);
  return `${await machine.run("swarm node ls -q")}\n${tasks}`;
}

/** The program that the unit runs now. */
function runtimeOn(machine: Machine): Promise<string> {
  return machine.run("readlink /proc/$(systemctl show -P MainPID swarmd)/exe");
}

describe("npm run package", () => {
  it("refuses a runtime that needs other libraries, and names the option", async () => {
    // As Debian's Node.js needs libnode, its bash needs libtinfo.
    const { code, err } = await npmRunPackage("--node", "/bin/bash");
    assert.equal(code, 1);
    assert.match(err, /^\/bin\/bash is not self-contained: it needs lib.*--node PATH\n$/);
  });

  it("warns of a runtime that gets no security fixes", () => {
    const warning = (version: string, day: string) => supportWarning(version, Date.parse(day));
    assert.match(warning("v26.1.0", "2029-05-01"), /no security fixes since 2029-04-30/);
    assert.match(warning("v99.0.0", "2027-01-01"), /not a known LTS/);
    assert.equal(warning("v26.1.0", "2027-01-01"), "");
  });

  it("refuses a runtime without its licence, and one that does not exist", async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-runtime-"));
    try {
      const node = path.join(dir, "bin", "node");
      assert.match((await npmRunPackage("--node", node)).err, /does not exist/);
      fs.cpSync("/bin/true", node);
      assert.match((await npmRunPackage("--node", node)).err, /has no licence of Node\.js/);
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});

describe("the packages for servers", function () {
  this.timeout(HOOK_LIMIT_MS);
  const site = useSite();
  let out: string;

  before(async () => {
    out = path.join(site().dir, "packages");
    const { code, err } = await npmRunPackage("--out", out, "--node", nodeBuild());
    assert.equal(code, 0, err);
    execFileSync("tar", ["-xf", path.join(out, TARBALL), "-C", site().dir]);
  });

  async function boot(name: string): Promise<Machine> {
    const machine = await site().boot(name);
    machine.disk.resize(DISK_MEGABYTES);
    await machine.copy([DEB, RPM, TARBALL].map((file) => path.join(out, file)));
    return machine;
  }

  it("contain the production dependencies of package-lock.json, and the licence of Node.js", () => {
    const bundle = path.join(site().dir, UNPACKED);
    const read = <T>(...file: string[]): T =>
      JSON.parse(fs.readFileSync(path.join(...file), "utf8")) as T;
    type Locked = Readonly<Record<string, { version: string; dev?: boolean }>>;
    const { packages } = read<{ packages: Locked }>(ROOT, "package-lock.json");
    const wanted = Object.entries(packages).filter(
      ([name, { dev }]) => !dev && !name.startsWith("node_modules/bare-"),
    );
    const found = Object.keys(packages).filter((name) => fs.existsSync(path.join(bundle, name)));
    assert.deepEqual(
      found.map((name) => [name, read<Locked[string]>(bundle, name, "package.json").version]),
      wanted.map(([name, { version }]) => [name, version]),
    );
    const licence = fs.readFileSync(path.join(bundle, "runtime/LICENSE"), "utf8");
    assert.match(licence, /^Node\.js is licensed/);
  });

  it("have checksums, a bill of materials and man pages", () => {
    const sh = (line: string) => execFileSync("sh", ["-c", line], { cwd: out, encoding: "utf8" });
    const files = [RPM, SBOM, TARBALL, DEB];
    assert.deepEqual(fs.readdirSync(out).toSorted(), ["SHA256SUMS", ...files]);
    assert.equal(sh("sha256sum -c SHA256SUMS"), files.map((name) => `${name}: OK\n`).join(""));
    const { components } = JSON.parse(fs.readFileSync(path.join(out, SBOM), "utf8"));
    const has = (name: string) => components.some((one: { name: string }) => one.name === name);
    assert.deepEqual(["node", "level", "preact", "mocha"].map(has), [true, true, true, false]);
    const man = `man -M ../${UNPACKED}/share/man`;
    assert.match(sh(`${man} swarm`), /swarm service create.*--replicas/s);
    assert.match(sh(`${man} swarmd`), /--state-dir/);
  });

  it("install, replace and remove the .rpm without ending a task", async () => {
    const machine = await boot("rpm");
    // The machine is a Debian, so it borrows this one's rpm, which knows none of its libraries.
    const borrow = `mkdir -p opt/rpm usr/lib && cp -r /usr/lib/rpm usr/lib && cd opt/rpm && cp /usr/bin/rpm /usr/bin/rpm2archive . &&
      cp $(ldd rpm rpm2archive | grep -o '/[^ ]*' | sort -u) . && cd ../.. && tar -cf rpm.tar opt/rpm usr/lib/rpm`;
    execFileSync("sh", ["-c", borrow], { cwd: site().dir });
    await machine.copy([path.join(site().dir, "rpm.tar")]);
    await machine.run(`set -e; tar -xf rpm.tar -C /; run='exec /opt/rpm/ld-linux* --library-path /opt/rpm /opt/rpm'
      printf '#!/bin/sh\\n%s/rpm --noplugins --nodeps "$@"' "$run" >/usr/bin/rpm
      printf '#!/bin/sh\\n%s/rpm2archive "$@"' "$run" >/usr/bin/rpm2archive; chmod +x /usr/bin/rpm*`);
    // The default of RPM 6.
    await machine.run("mkdir -p /etc/rpm && echo '%_pkgverify_level all' >/etc/rpm/macros");
    assert.match((await machine.try(`rpm --upgrade ${RPM}`)).err, /does not verify: no signature/);
    await machine.run(script("Install the .rpm", 0));
    await startTasks(machine);
    const before = [await swarmOn(machine), await programsOn(machine)];
    await machine.run(`${SET_NEXT} /usr/lib/skep/package.json && systemctl restart swarmd`);
    await swarmOn(machine);
    assert.match(await machine.run("swarm upgrade --package ."), /^Nodes upgraded: 1$/m);
    assert.equal((await machine.try("dpkg --status skep")).code, 1);
    assert.deepEqual([await swarmOn(machine), await programsOn(machine)], before);
    await machine.run(
      `${script("Install the .rpm", 1)} && test ! -e /usr/lib/skep && test ! -e /usr/libexec/skep && test -e /var/lib/skep/node.json`,
    );
    assert.equal((await machine.try("systemctl is-active swarmd")).out, "inactive\n");
  });

  // Each test continues where the one before it has ended.
  for (const kind of [DEB_KIND, TAR_KIND])
    describe(`${kind.name}, on a machine without Node.js`, () => {
      let machine: Machine;
      let pristine: ReadonlySet<string>;
      let swarm: string;
      let programs: readonly string[];

      /** Paths that were added or removed since the boot. */
      async function changedPaths(): Promise<readonly string[]> {
        const now = await pathsOn(machine);
        return [...now, ...pristine].filter((file) => !now.has(file) || !pristine.has(file));
      }

      before(async () => {
        machine = await boot(kind.name);
        await machine.run("rm /usr/bin/node");
        pristine = await pathsOn(machine);
      });

      it("installs a swarmd that answers and starts at boot", async () => {
        await machine.run(kind.install);
        assert.match(await machine.run("swarm version"), /Server/);
        assert.equal(await runtimeOn(machine), `${kind.programs}/node`);
        assert.equal(await machine.run("systemctl is-enabled swarmd"), "enabled");
        assert.equal(
          await machine.run("systemctl is-enabled skep-fabric.socket skep-fabric.service"),
          "enabled\nenabled",
        );
        // Any request starts the driver.
        await machine.run(
          "curl -sS -X POST --unix-socket /run/docker/plugins/skep.sock http://skep/Plugin.Activate",
        );
        const asNobody = "setpriv --reuid nobody --regid nogroup --clear-groups";
        assert.ok((await machine.run(`${asNobody} swarm --version`)).includes(VERSION));
        const writable = `find -L ${kind.home} ${kind.programs} ! -user root -o -perm /022`;
        assert.equal(await machine.run(writable), "");
      });

      it("starts programs outside lib, for SELinux, and keeps their paths in the bundle", async () => {
        const started =
          "grep -ho '^ExecStart=[^ ]*' /etc/systemd/system/{swarmd,skep-fabric}.service";
        const real = `${kind.programs}/swarmd\n${kind.programs}/node`;
        assert.equal(await machine.run(`${started} | cut -d= -f2`), real);
        assert.equal(await machine.run(`realpath ${kind.home}/{bin/swarmd,runtime/node}`), real);
        assert.ok((await machine.run(`${kind.home}/bin/swarmd --version`)).includes(VERSION));
      });

      it("runs tasks, and puts no Node.js on their PATH or the user's", async () => {
        await startTasks(machine);
        swarm = await swarmOn(machine);
        programs = await programsOn(machine);
        assert.equal(programs.length, 2);
        const ofTask = await machine.run(
          `tr '\\0' '\\n' </proc/${programs[1]}/environ | grep ^PATH=`,
        );
        for (const setting of ["", ofTask])
          assert.equal(await machine.run(`${setting} command -v node || echo none`), "none");
      });

      it("is upgraded with the same state and tasks", async () => {
        await machine.run(kind.upgrade);
        const served = "curl -sS --unix-socket /run/swarm/swarm.sock http://swarm/version";
        assert.ok((await machine.run(served)).includes(NEXT));
        assert.equal(await runtimeOn(machine), `${kind.programs}/node`);
        assert.equal(await swarmOn(machine), swarm);
        assert.deepEqual(await programsOn(machine), programs);
      });

      it("fails an upgrade before the restart if the configuration file is invalid", async () => {
        const pid = await machine.run("systemctl show -P MainPID swarmd");
        await machine.run(`mkdir /etc/skep && echo 'hots: tcp://127.0.0.1:2375' >${CONFIG}`);
        const { code, err } = await machine.try(kind.upgrade);
        assert.notEqual(code, 0);
        assert.match(err, /swarmd\.yaml:1:1: hots: unknown key/);
        assert.equal(await machine.run("systemctl show -P MainPID swarmd"), pid);
      });

      it("keeps and applies the configuration file in an upgrade, without a prompt", async () => {
        const text = "host: tcp://127.0.0.1:2375\ndocker-host: unix:///run/docker.sock";
        await machine.run(`echo '${text}' >${CONFIG} && (${kind.upgrade}) </dev/null`);
        assert.equal(await machine.run("cat /etc/skep/*"), text);
        assert.equal(await swarmOn(machine), swarm);
        assert.equal(await machine.run("curl -sS http://127.0.0.1:2375/_ping"), "OK");
        assert.match((await machine.try("swarm install --docker-socket")).err, /sets docker-host/);
        await machine.run("rm -r /etc/skep");
      });

      it("leaves a unit stopped and disabled in an upgrade", async () => {
        await machine.run(`systemctl disable --now swarmd && ${kind.upgrade}`);
        const states = await machine.try("systemctl is-active swarmd; systemctl is-enabled swarmd");
        assert.equal(states.out, "inactive\ndisabled\n");
        await machine.run("systemctl enable --now swarmd");
      });

      it("keeps a member's state and tasks across removal and reinstallation", async () => {
        assert.match(await machine.run(kind.remove), /still in its swarm.*swarm leave/);
        assert.equal((await machine.try("systemctl is-active swarmd")).out, "inactive\n");
        const ofTasks = /^\/(?:var\/lib\/skep|run\/swarm|run\/netns\/skep|dev\/shm\/)/;
        assert.deepEqual(
          (await changedPaths()).filter((file) => !ofTasks.test(file)),
          [],
        );
        if (kind === DEB_KIND)
          assert.match(await machine.run(kind.purge), /skep stays: this node is still in a swarm/);
        await machine.run(kind.install);
        assert.equal(await swarmOn(machine), swarm);
        assert.deepEqual(await programsOn(machine), programs);
      });

      it("leaves nothing behind after the node has left its swarm", async () => {
        await machine.run(`swarm leave --force && ${kind.purge}`);
        assert.deepEqual(await changedPaths(), []);
        assert.deepEqual(await programsOn(machine), []);
        assert.equal(
          await machine.run("docker ps -aq; systemctl list-units -q --all 'swarmd*' 'skep-*'"),
          "",
        );
      });
    });

  describe("deb, on a machine that its operator has changed", () => {
    it("stops a changed unit when it is removed, and purges no volume", async () => {
      const machine = site().machine(DEB_KIND.name);
      const data = `${STATE}/runtime/processes/volumes/db/data`;
      await machine.run(`dpkg -i ${DEB} && echo '# mine' >>/etc/systemd/system/swarmd.service`);
      await machine.run(`install -D /etc/hostname ${data}`);
      assert.match(await machine.run("dpkg --purge skep"), /skep stays: it has volumes/);
      const states = await machine.try("systemctl is-active swarmd; systemctl is-enabled swarmd");
      assert.equal(states.out, "inactive\ndisabled\n");
      assert.equal(await machine.run(`find ${STATE} -type f`), data);
    });
  });

  describe("on machines without libatomic", () => {
    let first: Machine;
    let second: Machine;

    before(async () => {
      [first, second] = [await site().add("minimal1"), await site().add("minimal2")];
      await allowSsh(site(), [first, second]);
      for (const machine of [first, second]) {
        await machine.boot();
        await removeLibatomic(machine);
      }
      await first.copy([DEB, TARBALL].map((file) => path.join(out, file)));
    });

    it("the .tar.gz and dpkg name the package to install, and change nothing", async () => {
      const before = await pathsOn(first);
      const ofTar = await first.try(script("Install the .tar.gz", 0));
      assert.equal(ofTar.code, 1);
      assert.match(ofTar.err, /needs the library libatomic.so.1. Next: apt install libatomic1,/);
      const ofDpkg = await first.try(`dpkg --install ${DEB}`);
      assert.equal(ofDpkg.code, 1);
      assert.match(ofDpkg.err, /libatomic1 is not installed/);
      assert.deepEqual(await pathsOn(first), before);
    });

    it("apt installs it with the .deb", async () => {
      await first.run(DEB_KIND.install);
      assert.match(await first.run("swarm version"), /Server/);
    });

    it("swarm node add installs it, after asking", async () => {
      await addRsync(second);
      const add = `swarm node add --init ${second.address}`;
      const { code, out: plan } = await first.try(add);
      assert.equal(code, 1);
      assert.match(plan, /: apt install libatomic1/);
      await second.run("! command -v swarm");
      await first.run(`${add} --yes`);
      assert.equal(await second.run("swarm node ls --format '{{.Status}}'"), "Ready");
    });
  });

  describe("on a machine with an installation by npm", () => {
    const [install = [], remove = []] = documented("Install with npm");

    /** Machines reach no npm registry, so npm runs here, on the machine's disk. */
    async function type(machine: Machine, lines: readonly string[]): Promise<void> {
      for (const line of lines)
        if (line.startsWith("npm ")) {
          const where = `--prefix ${machine.file("/usr/local")} --prefer-offline --no-audit`;
          const { code, err } = await run("sh", ["-c", `cd ${site().dir} && ${line} ${where}`]);
          assert.equal(code, 0, err);
        } else await machine.run(line);
    }

    // In the checkout, npm pack would build dist/ anew while other tests use it.
    before(() => {
      const options = { cwd: path.join(site().dir, UNPACKED), stdio: "pipe" } as const;
      execFileSync("npm", ["pkg", "delete", "scripts"], options);
      execFileSync("npm", ["pack", "--silent", "--pack-destination", site().dir], options);
    });

    it("the npm package starts swarmd and uninstalls cleanly", async () => {
      const machine = await boot("npm");
      await type(machine, install);
      assert.equal(await runtimeOn(machine), "/usr/bin/node");
      await type(machine, remove);
      assert.equal(await machine.run("find /etc /usr/local -name 'swarm*' -o -name '*skep*'"), "");
    });

    for (const kind of [DEB_KIND, TAR_KIND])
      it(`${kind.name} takes over the unit, the state and the tasks`, async () => {
        const machine = await boot(`npm-${kind.name}`);
        await type(machine, install);
        await startTasks(machine);
        const before = [await swarmOn(machine), await programsOn(machine)];
        assert.match(await machine.run(`(${kind.install}) 2>&1`), /npm uninstall --global skep/);
        assert.equal(await runtimeOn(machine), `${kind.programs}/node`);
        await type(machine, ["npm uninstall --global skep", kind.install]);
        assert.deepEqual([await swarmOn(machine), await programsOn(machine)], before);
      });
  });
});
