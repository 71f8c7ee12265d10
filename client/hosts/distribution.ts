/** Installs Docker Engine and the other prerequisites from the packages of a host's distribution. */
import { installAdvice } from "../../contract/host-advice.ts";
import { missingPrerequisites, type RemoteHostFacts } from "./prerequisites.ts";

/** The package of Docker Engine for each package manager. With dnf, `docker` may be Podman. */
const ENGINES: Readonly<Record<string, string>> = {
  apt: "docker.io",
  dnf: "moby-engine",
  zypper: "docker",
};

/** Debian only recommends the `docker` command. Waiting for locks is left to the caller, which shows progress. */
const APT_FLAGS =
  "--yes --no-remove --install-recommends -o DPkg::Lock::Timeout=0 -o Apt::Cmd::Disable-Script-Warning=true";

const APT_UPDATE = "export DEBIAN_FRONTEND=noninteractive; apt-get update";

/** The command that installs what a host lacks. Empty if that is nothing, or if its package manager is not known. */
export function installCommand(facts: RemoteHostFacts): string {
  const engine = ENGINES[facts.packageManager];
  if (engine === undefined) return "";
  const tools = [...missingPrerequisites(facts), ...facts.missingDataTools];
  const missing = facts.lacksEngine ? [engine, ...tools] : tools;
  return missing.length === 0 ? "" : installAdvice(facts.packageManager, missing);
}

/** The command that installs buildx, which may fail without harm. Empty if there is none to run. */
export function buildxCommand({ packageManager, buildxPackage }: RemoteHostFacts): string {
  const isPossible = buildxPackage && ENGINES[packageManager];
  return isPossible ? installAdvice(packageManager, [buildxPackage]) : "";
}

/** A package manager's `command`, so that it asks nothing. zypper takes an option after the packages for another package. */
function unattended(manager: string, command: string): string {
  if (manager === "zypper") return command.replace("zypper", "zypper --non-interactive");
  return `${command} ${manager === "apt" ? APT_FLAGS : "-y"}`;
}

/** Debian's wireguard-tools recommends a kernel, which a host with another one must not get. */
function wireguardCommand(manager: string, programs: readonly string[]): string {
  const command = unattended(manager, installAdvice(manager, programs));
  return command.replace("--install-recommends", "--no-install-recommends");
}

/** A script that installs `programs` of WireGuard without questions. It fails if the package manager is not known. */
export function wireguardScript(manager: string, programs: readonly string[]): string {
  if (!ENGINES[manager]) return "echo 'the package manager is not known' >&2; exit 1";
  const update = manager === "apt" ? `${APT_UPDATE} || true; ` : "";
  return update + wireguardCommand(manager, programs);
}

/** A script that runs {@link installCommand} and {@link buildxCommand} without questions, and starts an engine that it has installed. */
export function installScript(facts: RemoteHostFacts): string {
  const { packageManager: manager } = facts;
  const [needed, buildx] = [installCommand(facts), buildxCommand(facts)];
  const update = `${APT_UPDATE}${needed ? "" : " || true"}; `;
  const lines = [
    manager === "apt" && facts.missingTools.includes("wg") && wireguardCommand(manager, ["wg"]),
    needed && unattended(manager, needed),
    // Distributions with an engine before version 23 have no such package, and need none. Other hosts get a warning.
    buildx && `${unattended(manager, buildx)} || true`,
    facts.lacksEngine && "systemctl enable --now docker",
  ];
  return (manager === "apt" ? update : "") + lines.filter(Boolean).join("\n");
}

/** The facts that a host is expected to have after {@link installScript}. */
export function onceInstalled(facts: RemoteHostFacts): RemoteHostFacts {
  if (installCommand(facts) === "") return facts;
  const dockerSwarm = facts.lacksEngine ? "inactive" : facts.dockerSwarm;
  return { ...facts, dockerSwarm, missingTools: [], lacksLibatomic: false };
}
