/** Runs the script of `node add` with the real package managers. Each has a root of its own, and only a local repository. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { installScript } from "../../client/hosts/distribution.ts";
import type { RemoteHostFacts } from "../../client/hosts/prerequisites.ts";
import { runTool } from "../../tools/package/tool.ts";
import { skipWhere } from "../skip-where.ts";

let dir: string;

function write(file: string, text: string): void {
  fs.mkdirSync(path.dirname(path.join(dir, file)), { recursive: true });
  fs.writeFileSync(path.join(dir, file), text, { mode: 0o755 });
}

function wrap(program: string, options: string): void {
  write(`bin/${program}`, `#!/bin/sh\nexec /usr/bin/${program} ${options} "$@"\n`);
}

/** Each package has one file, `/installed/NAME`. */
function aptRepository(names: readonly string[]): void {
  for (const name of names) {
    const recommends = name === "docker.io" ? "Recommends: docker-cli\n" : "";
    const control = `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: none\n${recommends}Description: empty\n`;
    write(`${name}/DEBIAN/control`, control);
    write(`${name}/installed/${name}`, "");
    runTool("dpkg-deb", ["--build", name, "repo"], dir);
  }
  write("repo/Packages", runTool("dpkg-scanpackages", ["."], `${dir}/repo`));
  write("root/etc/apt/sources.list", `deb [trusted=yes] file:${dir}/repo ./\n`);
  write("root/var/lib/dpkg/status", "");
  for (const one of ["lib/apt/lists/partial", "cache/apt/archives/partial", "log/apt"])
    fs.mkdirSync(`${dir}/root/var/${one}`, { recursive: true });
  // Cloud images switch recommended packages off.
  write(
    "apt.conf",
    `Dir "${dir}/root"; Dir::State::status "${dir}/root/var/lib/dpkg/status"; APT::Install-Recommends "false";
     DPkg::Options { "--root=${dir}/root"; "--log=${dir}/dpkg.log"; };\n`,
  );
}

function rpmRepository(names: readonly string[], repoFile: string): void {
  const packages = names.map(
    (name) =>
      `%package -n ${name}\nSummary: empty\n%description -n ${name}\nempty\n%files -n ${name}\n/installed/${name}\n`,
  );
  write(
    "all.spec",
    `Name: all\nVersion: 1\nRelease: 1\nSummary: empty\nLicense: none\nBuildArch: noarch\n%description\nempty
%install\nmkdir -p %{buildroot}/installed; cd %{buildroot}/installed; touch ${names.join(" ")}\n${packages.join("")}`,
  );
  const places = ["--define", `_topdir ${dir}/top`, "--define", `_rpmdir ${dir}/repo`];
  runTool("rpmbuild", ["-bb", ...places, "all.spec"], dir);
  runTool("createrepo_c", ["--general-compress-type=gz", "repo"], dir);
  write(repoFile, `[local]\nname=local\nbaseurl=file://${dir}/repo\nenabled=1\ngpgcheck=0\n`);
}

const MANAGERS = [
  {
    name: "apt",
    tools: ["dpkg-scanpackages"],
    // Like Debian 12, it has no docker-buildx.
    packages: ["conntrack", "docker-cli", "docker.io", "iproute2", "nftables", "rsync"],
    setUp: aptRepository,
  },
  {
    name: "dnf",
    tools: ["rpmbuild", "createrepo_c"],
    packages: ["conntrack-tools", "docker-buildx", "iproute", "moby-engine", "nftables", "rsync"],
    setUp: (names: readonly string[]): void => {
      rpmRepository(names, "repos/local.repo");
      wrap("dnf", `--installroot=${dir}/root --releasever=1 --setopt=reposdir=${dir}/repos`);
    },
  },
  {
    name: "zypper",
    tools: ["rpmbuild", "createrepo_c"],
    packages: ["conntrack-tools", "docker", "docker-buildx", "iproute2", "nftables", "rsync"],
    setUp: (names: readonly string[]): void => {
      rpmRepository(names, "root/etc/zypp/repos.d/local.repo");
      wrap("zypper", `--root ${dir}/root`);
    },
  },
];

for (const { name, tools, packages, setUp } of MANAGERS)
  describe(`installing prerequisites with the real ${name}`, () => {
    before(function () {
      const missing = [name, ...tools].filter((tool) => !fs.existsSync(`/usr/bin/${tool}`));
      skipWhere(this, missing.length > 0 ? `install ${missing.join(", ")}` : "");
      skipWhere(this, process.getuid?.() === 0 ? "" : "needs root");
      dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-prerequisites-"));
      fs.mkdirSync(`${dir}/repo`);
      write("bin/systemctl", `#!/bin/sh\necho "$*" >>${dir}/started\n`);
      setUp(packages);
    });
    after(() => dir && fs.rmSync(dir, { recursive: true, force: true }));

    function install(missingTools: readonly string[]) {
      const lacks = { lacksEngine: true, missingTools, missingDataTools: ["rsync"] };
      const facts = {
        ...lacks,
        buildxPackage: "docker-buildx",
        packageManager: name,
      } as unknown as RemoteHostFacts;
      const PATH = `${dir}/bin:/usr/sbin:/usr/bin:/sbin:/bin`;
      const env = { PATH, HOME: dir, LC_ALL: "C", APT_CONFIG: `${dir}/apt.conf` };
      return spawnSync("sh", ["-ec", installScript(facts)], { env, input: "", encoding: "utf8" });
    }

    it("fails with the name of a package that does not exist, and starts nothing", () => {
      const { status, stderr } = install(["unheard-of"]);
      assert.notEqual(status, 0);
      assert.match(stderr, /unheard-of/);
      assert.ok(!fs.existsSync(`${dir}/started`));
    });

    it("asks nothing, and starts the engine", () => {
      const { status, stdout, stderr } = install(["nft", "ip", "conntrack"]);
      assert.equal(status, 0, stdout + stderr);
      assert.deepEqual(fs.readdirSync(`${dir}/root/installed`).toSorted(), packages);
      assert.equal(fs.readFileSync(`${dir}/started`, "utf8"), "enable --now docker\n");
    });
  });
