/** The oldest and the newest programs that Debian has, unpacked beside those of this machine. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { sha256Hex } from "../../lib/sha256.ts";
import { debianMirror, IMAGES } from "./image.ts";

interface ToolSet {
  readonly suite: string;
  readonly packages: readonly string[];
  /** Where the packages have the programs. */
  readonly programs: readonly string[];
  /** The programs that uutils provides through its one file. */
  readonly uutils: readonly string[];
}

const SETS: Readonly<Record<"old" | "new", ToolSet>> = {
  // The oldest that Skep supports: nftables 0.9.8, iproute2 5.9, conntrack 1.4.6 and rsync 3.2.3.
  old: {
    suite: "bullseye",
    // nft needs the extensions of iptables to list the rules of iptables.
    packages: ["nftables", "iproute2", "conntrack", "iptables", "rsync"],
    programs: [
      "usr/sbin/nft",
      "bin/ip",
      "sbin/bridge",
      "sbin/tc",
      "usr/sbin/conntrack",
      "usr/bin/rsync",
    ],
    uutils: [],
  },
  new: {
    suite: "forky",
    packages: ["rsync", "rust-coreutils"],
    programs: ["usr/bin/rsync"],
    uutils: ["cat", "cp", "du", "rm", "stat", "sync"],
  },
};

/**
 * A directory with the programs, for the beginning of PATH. Every user can run them.
 * The first call downloads and unpacks the packages, which takes a minute; nothing is installed.
 */
export function debianTools(age: keyof typeof SETS): string {
  const set = SETS[age];
  const hash = sha256Hex(JSON.stringify(set)).slice(0, 8);
  const root = path.join(IMAGES, `${set.suite}-tools-${hash}`);
  if (!fs.existsSync(root)) build(set, root);
  return path.join(root, "bin");
}

function build({ suite, packages, programs, uutils }: ToolSet, root: string): void {
  fs.mkdirSync(IMAGES, { recursive: true });
  const work = fs.mkdtempSync(`${root}.partial-`);
  try {
    const downloads = path.join(work, "downloads");
    const options = ["--download-only", "--variant=minbase", `--include=${packages.join(",")}`];
    // The script of sid serves every suite, also those that are newer than debootstrap.
    execFileSync("debootstrap", [...options, suite, downloads, debianMirror(), "sid"], {
      stdio: ["ignore", "ignore", 2],
    });
    const tools = path.join(work, "tools");
    const files = path.join(tools, "files");
    fs.mkdirSync(files, { recursive: true });
    const archives = path.join(downloads, "var/cache/apt/archives");
    const isNeeded = (archive: string): boolean =>
      packages.includes(archive.split("_")[0] ?? "") || /^z?lib/.test(archive);
    for (const name of fs.readdirSync(archives).filter(isNeeded))
      execFileSync("dpkg-deb", ["--extract", path.join(archives, name), files]);
    fs.mkdirSync(path.join(tools, "bin"));
    const loader = loaderOf(files, path.join(root, "files"));
    const wrap = (name: string, command: string): void =>
      fs.writeFileSync(path.join(tools, "bin", name), `#!/bin/sh\n${loader}${command} "$@"\n`, {
        mode: 0o755,
      });
    for (const program of programs) wrap(path.basename(program), `'${root}/files/${program}'`);
    for (const name of uutils) wrap(name, `'${root}/files/usr/bin/coreutils' ${name}`);
    execFileSync("chmod", ["-R", "a+rX,ug-s", tools]);
    fs.renameSync(tools, root);
  } finally {
    execFileSync("rm", ["-rf", "--one-file-system", work]);
  }
}

/**
 * The beginning of a script that runs a program with the suite's loader and libraries, once `unpacked` is at `files`.
 * The programs that it starts keep those of this machine.
 */
function loaderOf(unpacked: string, files: string): string {
  const [loader = ""] = fs.globSync(["lib/*-linux-*/ld-linux*", "usr/lib/*-linux-*/ld-linux*"], {
    cwd: unpacked,
  });
  const lib = path.basename(path.dirname(loader));
  const [base, usr] = [`${files}/lib/${lib}`, `${files}/usr/lib/${lib}`];
  return `export XTABLES_LIBDIR='${usr}/xtables'\nexec '${files}/${loader}' --library-path '${base}:${usr}' `;
}
