/** Installs a self-contained package of Skep on a host. */
import { ENCRYPTION_OFF_COMMAND } from "../../contract/overlay-encryption.ts";
import { sleep } from "../../lib/clock.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Host } from "./host.ts";
import { packageFor, type Package } from "./package-choice.ts";
import type { Installation, PackageKind, RemoteHostFacts } from "./prerequisites.ts";
import type { HostWork } from "./until.ts";

/** For each kind: how a package on standard input is unpacked, and installed by its package manager. */
const SCRIPTS: Readonly<Record<PackageKind, { unpack: string; install: string }>> = {
  deb: {
    unpack: "cat >skep.deb; dpkg-deb --extract skep.deb .; swarm=./usr/lib/skep/bin/swarm",
    install: "dpkg --install skep.deb",
  },
  rpm: {
    unpack: "cat >skep.rpm; rpm2archive - <skep.rpm | tar -xz; swarm=./usr/lib/skep/bin/swarm",
    // The package is unsigned, which RPM 6 refuses by default. rpm may exit with 0 after a script has failed.
    install:
      "rpm --upgrade --nosignature --oldpackage --replacepkgs --replacefiles --nopost skep.rpm; /usr/lib/skep/bin/swarm install --upgrade",
  },
  tar: {
    unpack: "tar --extract --gzip --no-same-owner --strip-components=1; swarm=./bin/swarm",
    install: "$swarm install",
  },
};

/** Not in /tmp, which may be small or noexec. The fixed name lets the next attempt remove what a killed one left. */
const INCOMING = "/usr/local/lib/skep.incoming";

/** Waits for an installation that an interrupted command has left running. Daemons must not inherit descriptor 9. */
const LOCK = "exec 9>/run/skep-install.lock; flock 9";

/**
 * Shell code that refuses a package of Skep 0.6.0 or older. A leader of that version would switch the whole swarm's
 * overlay traffic back to plain text.
 */
const REFUSE_PLAIN = `case $version in 0.[0-6].*)
  echo "Skep $version would send the traffic of tasks as plain text, so it was not installed. To go back anyway, first run: ${ENCRYPTION_OFF_COMMAND}" >&2
  exit 1;;
esac`;

/** Longest wait for dpkg, whose lock automatic updates hold for minutes. */
const DPKG_WAIT_MS = 10 * 60_000;
const DPKG_POLL_MS = 2_000;
const DPKG_PROGRESS_MS = 30_000;

/** dpkg and apt do not wait for their locks. The error message of dpkg differs between versions. */
function dpkgLockHolder(error: unknown): string | undefined {
  const locked = /^(?:dpkg: error|E|Error): (dpkg .* locked by .*|Could not get lock .*)$/m;
  return locked.exec(messageOf(error))?.[1];
}

/** Prints something while a lock of dpkg or apt is held. Asking dpkg would take the lock, and could make the update fail. */
const DPKG_LOCKS =
  "lslocks --notruncate --output PATH 2>/dev/null | grep -E '/(dpkg|apt/[a-z]+)/lock' || true";

interface InstallOptions {
  /** The version of the host's swarmd, if that is known. */
  readonly running?: string;
  /** Whether to refuse a package without WireGuard. */
  readonly mustEncrypt?: boolean;
}

/**
 * Installs or upgrades Skep, unless the host runs that version already. The package's program has to run on the host
 * before anything is replaced. Returns the package's version. Throws `deadline` if dpkg stays locked.
 */
export async function installPackage(
  work: HostWork,
  host: Host,
  pack: Package,
  installation: Installation,
  { running = "", mustEncrypt = false }: InstallOptions = {},
): Promise<string> {
  const { unpack } = SCRIPTS[pack.kind];
  const { install } = SCRIPTS[installation === "tar" ? "tar" : pack.kind];
  const script = `
    ${LOCK}
    trap 'rm -rf ${INCOMING}' EXIT
    rm -rf ${INCOMING}; mkdir -p -m 700 ${INCOMING}; cd ${INCOMING}
    ${unpack}
    version=$($swarm --version) || { echo "the package does not run on this $(uname -m) machine" >&2; exit 1; }
    ${mustEncrypt ? REFUSE_PLAIN : ""}
    echo "$version"
    [ "$version" = ${shellWord(running)} ] || { ${install}; } >&2 9>&-`;
  return (await whenDpkgIsFree(work, host, () => host.run(script, pack.open()))).trim();
}

/** Repeats `install` for as long as it finds dpkg locked. */
export async function whenDpkgIsFree(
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

/** Lets systemd run swarmd on a host, and installs its package first if Skep is not there. */
export async function setUp(
  work: HostWork,
  host: Host,
  facts: RemoteHostFacts,
  packages: readonly Package[],
): Promise<void> {
  const { installation } = facts;
  const pack = packageFor(packages, facts);
  if (installation === "none" && pack) await installPackage(work, host, pack, installation);
  else await host.run(`${LOCK}; systemctl is-active --quiet swarmd || swarm install >&2 9>&-`);
}
