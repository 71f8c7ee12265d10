/** Installs a self-contained package of Skep on a host. */
import { createReadStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import { sleep } from "../../lib/clock.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { spawn } from "../../lib/spawn.ts";
import { shellWord } from "../../lib/words.ts";
import type { Host } from "./host.ts";
import type { Installation, Obstacle } from "./prerequisites.ts";
import type { HostWork } from "./until.ts";

/** A package that includes Node.js. */
export interface Package {
  readonly kind: "deb" | "tar";
  open(): Readable;
}

/** Not in /tmp, which may be small or noexec. The fixed name lets the next attempt remove what a killed one left. */
const INCOMING = "/usr/local/lib/skep.incoming";

/** Waits for an installation that an interrupted command has left running. Daemons must not inherit descriptor 9. */
const LOCK = "exec 9>/run/skep-install.lock; flock 9";

/** Longest wait for dpkg, whose lock automatic updates hold for minutes. */
const DPKG_WAIT_MS = 10 * 60_000;
const DPKG_POLL_MS = 2_000;
const DPKG_PROGRESS_MS = 30_000;

/** dpkg does not wait for its locks. Its error message differs between versions. */
function dpkgLockHolder(error: unknown): string | undefined {
  return /^dpkg: error: (dpkg .* locked by .*)$/m.exec(messageOf(error))?.[1];
}

/** Prints something while a lock of dpkg is held. Asking dpkg would take the lock, and could make the update fail. */
const DPKG_LOCKS = "lslocks --notruncate --output PATH 2>/dev/null | grep /dpkg/lock || true";

/** The package in a `.deb` or `.tar.gz`. Throws `invalid` and `not-found`. */
export function packageFile(path: string): Package {
  if (!/\.(?:deb|tar\.gz)$/.test(path))
    throw new SwarmError("invalid", `${path} is neither a .deb nor a .tar.gz of Skep`);
  if (!statSync(path, { throwIfNoEntry: false })?.isFile())
    throw new SwarmError("not-found", `cannot read ${path}: no such file`);
  return { kind: path.endsWith(".deb") ? "deb" : "tar", open: () => createReadStream(path) };
}

/** The package of an unpacked or installed bundle. */
export function packageOfBundle(directory: string): Package {
  const open = (): Readable => {
    const args = ["--create", "--use-compress-program=gzip -1", "--directory", directory, "."];
    // A truncated archive is rejected on the host.
    const tar = spawn("tar", args, { stdio: ["ignore", "pipe", "inherit"] });
    return tar.on("error", (error) => tar.stdout.destroy(error)).stdout;
  };
  return { kind: "tar", open };
}

/** What keeps `pack` from replacing an installation. */
export function packageObstacles(
  Subject: string,
  pack: Package,
  installation: Installation,
): readonly Obstacle[] {
  if (installation === "npm")
    return [
      {
        Subject,
        Cause: "Skep was installed there with npm",
        Remedy:
          "upgrade it with npm, or change it to a .deb or .tar.gz once (docs/install.md of Skep)",
      },
    ];
  if (installation !== "deb" || pack.kind === "deb") return [];
  return [
    { Subject, Cause: "Skep was installed there from a .deb", Remedy: "name one with --package" },
  ];
}

/**
 * Installs or upgrades Skep, unless the host runs that version already. The package's program has to run on the host
 * before anything is replaced. Returns the package's version. Throws `deadline` if dpkg stays locked.
 * @param running the version of the host's swarmd; empty if that is not known
 */
export async function installPackage(
  work: HostWork,
  host: Host,
  pack: Package,
  installation: Installation,
  running = "",
): Promise<string> {
  const unpack =
    pack.kind === "deb"
      ? "cat >skep.deb; dpkg-deb --extract skep.deb .; swarm=./usr/lib/skep/bin/swarm"
      : "tar --extract --gzip --no-same-owner --strip-components=1; swarm=./bin/swarm";
  const usesDpkg = pack.kind === "deb" && installation !== "tar";
  const script = `
    ${LOCK}
    trap 'rm -rf ${INCOMING}' EXIT
    rm -rf ${INCOMING}; mkdir -p -m 700 ${INCOMING}; cd ${INCOMING}
    ${unpack}
    version=$($swarm --version) || { echo "the package does not run on this $(uname -m) machine" >&2; exit 1; }
    echo "$version"
    [ "$version" = ${shellWord(running)} ] || ${usesDpkg ? "dpkg --install skep.deb" : "$swarm install"} >&2 9>&-`;
  return (await whenDpkgIsFree(work, host, () => host.run(script, pack.open()))).trim();
}

/** Repeats `install` for as long as it finds dpkg locked. */
async function whenDpkgIsFree(
  { clock, signal, onStep }: HostWork,
  host: Host,
  install: () => Promise<string>,
): Promise<string> {
  const endMs = clock.monotonic() + DPKG_WAIT_MS;
  let progressMs = -Infinity;
  const wait = async (holder: string): Promise<void> => {
    const nowMs = clock.monotonic();
    if (nowMs >= endMs)
      throw new SwarmError(
        "deadline",
        `dpkg is still busy after ${DPKG_WAIT_MS / 60_000} minutes (${holder}). ` +
          "Next: find the process there with lslocks, and repeat this command when it has ended",
      );
    if (nowMs >= progressMs) {
      const left = Math.round((endMs - nowMs) / 1_000);
      onStep(`waiting up to ${left} s for dpkg: ${holder}`, host.destination);
      progressMs = nowMs + DPKG_PROGRESS_MS;
    }
    await sleep(clock, DPKG_POLL_MS, signal);
  };
  for (;;) {
    try {
      return await install();
    } catch (error) {
      const holder = dpkgLockHolder(error);
      if (holder === undefined) throw error;
      do await wait(holder);
      while ((await host.run(DPKG_LOCKS)) !== "");
    }
  }
}

/** Lets systemd run swarmd on a host, and installs `pack` first if Skep is not there. */
export async function setUp(
  work: HostWork,
  host: Host,
  installation: Installation,
  pack: Package | undefined,
): Promise<void> {
  if (installation === "none" && pack) await installPackage(work, host, pack, installation);
  else await host.run(`${LOCK}; systemctl is-active --quiet swarmd || swarm install >&2 9>&-`);
}
