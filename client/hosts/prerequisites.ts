/** What a machine needs before Skep is installed there. */
import { dataToolsText } from "../../contract/data-tools.ts";
import {
  PRIVATE_MOUNTS,
  PRIVATE_MOUNTS_EFFECT,
  PRIVATE_MOUNTS_REMEDY,
} from "../../contract/engine-mounts.ts";
import { BUILDX_ADVICE } from "../../lib/buildkit.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { installAdvice, LIBATOMIC } from "../../contract/host-advice.ts";

export type PackageKind = "deb" | "rpm" | "tar";

export type Installation = "none" | PackageKind | "npm";

export interface RemoteHostFacts {
  /** Lower bound of its clock skew relative to this machine. */
  readonly clockOffMs: number;
  /** As `uname -m` prints it. */
  readonly machine: string;
  readonly hasSystemd: boolean;
  readonly missingTools: readonly string[];
  /** Which of `wg` and, if the kernel has no WireGuard, `wireguard-go` are missing. */
  readonly missingWireguard: readonly string[];
  /** Which of `rsync` and GNU `tar` are missing. Only volume moves and backups need them. */
  readonly missingDataTools: readonly string[];
  /** Whether it lacks the library without which no package of Skep runs. */
  readonly lacksLibatomic: boolean;
  /** Whether its kernel has IPVS, or can load it. */
  readonly hasIpvs: boolean;
  /** The engine's own `LocalNodeState`; empty if no engine answers. */
  readonly dockerSwarm: string;
  /**
   * Whether no part of Docker is installed. An engine that merely does not answer is not missing: installing the
   * distribution's package could replace it.
   */
  readonly lacksEngine: boolean;
  /** Whether its `docker` needs the plugin buildx for BuildKit, and lacks it. */
  readonly lacksBuildx: boolean;
  /** The package to install for that, or with a new engine. Empty if none is needed or known. */
  readonly buildxPackage: string;
  /** Whether the engine's mounts are hidden from the rest of the host. */
  readonly hasPrivateMounts: boolean;
  readonly installation: Installation;
  /** The version of the installed Skep; empty without one. */
  readonly version: string;
  /** The packages that its distribution uses; `tar` if neither of the others. */
  readonly packageKind: PackageKind;
  /** Such as `apt` or `dnf`; empty if it is not known. */
  readonly packageManager: string;
  readonly isMember: boolean;
  readonly hasDockerSocket: boolean;
  /** The ports that are in use. */
  readonly tcpPorts: readonly number[];
  readonly udpPorts: readonly number[];
}

/** Something that the user has to change first. */
export interface Obstacle {
  readonly Subject: string;
  readonly Cause: string;
  readonly Remedy: string;
}

/** New certificates are not valid yet on a machine whose clock is far behind. */
const CLOCK_OFF_MAX_MS = 120_000;

export function unreachableHost(Subject: string, reason: string): Obstacle {
  return {
    Subject,
    Cause: `cannot run commands as root: ${reason}`,
    Remedy:
      "log in with ssh as root, or as a user who may use sudo without a password. Run swarm itself without sudo if the keys are yours",
  };
}

/** What a host must get before it can become a node. An installed Skep is used as it is, so it needs no library. */
export function missingPrerequisites(facts: RemoteHostFacts): readonly string[] {
  const needsLibatomic = facts.lacksLibatomic && facts.installation === "none";
  return needsLibatomic ? [...facts.missingTools, LIBATOMIC] : facts.missingTools;
}

/** The facts of a host that has to encrypt, and for which WireGuard is therefore a prerequisite. */
export function needingWireguard(facts: RemoteHostFacts): RemoteHostFacts {
  return { ...facts, missingTools: [...facts.missingTools, ...facts.missingWireguard] };
}

/** What keeps a package from running on a host whose older Skep runs. */
export function missingLibatomic(Subject: string, { packageManager }: RemoteHostFacts): Obstacle {
  const Cause = `it lacks the library ${LIBATOMIC}, which the package's Node.js needs`;
  return { Subject, Cause, Remedy: installAdvice(packageManager, [LIBATOMIC]) };
}

/** What keeps Skep from running on a host. `hasPackage` is whether it can be installed from here. */
export function hostObstacles(
  Subject: string,
  facts: RemoteHostFacts,
  hasPackage: boolean,
): readonly Obstacle[] {
  const { clockOffMs } = facts;
  const missing = missingPrerequisites(facts);
  const checks: readonly (readonly [isMet: boolean, cause: string, remedy: string])[] = [
    [facts.hasSystemd, "systemd does not run there", "start swarmd there yourself: swarm join"],
    [
      facts.dockerSwarm !== "",
      "its Docker Engine does not answer",
      "install Docker Engine and its CLI, then: systemctl start docker",
    ],
    [
      missing.length === 0,
      `prerequisites are missing: ${missing.join(", ")}`,
      installAdvice(facts.packageManager, missing),
    ],
    [
      clockOffMs <= CLOCK_OFF_MAX_MS,
      `its clock differs from this machine's by ${Math.round(clockOffMs / 1_000)} s`,
      "timedatectl set-ntp true",
    ],
    [
      hasPackage || facts.installation !== "none",
      `Skep is not installed there, and there is no package with Node.js for ${facts.machine}`,
      "name a package of Skep, or a directory of them, with --package",
    ],
  ];
  return checks.flatMap(([isMet, Cause, Remedy]) => (isMet ? [] : { Subject, Cause, Remedy }));
}

/** What keeps a host from becoming a node of Skep, but not of Docker's swarm mode. */
export function mountObstacles(Subject: string, facts: RemoteHostFacts): readonly Obstacle[] {
  const Cause = `${PRIVATE_MOUNTS}, so ${PRIVATE_MOUNTS_EFFECT}`;
  return facts.hasPrivateMounts ? [{ Subject, Cause, Remedy: PRIVATE_MOUNTS_REMEDY }] : [];
}

/** Missing optional prerequisites of a host. */
export function hostNotes(
  Subject: string,
  { missingDataTools, packageManager }: RemoteHostFacts,
): readonly Obstacle[] {
  if (missingDataTools.length === 0) return [];
  const Cause = `its volumes cannot be ${dataToolsText(missingDataTools)}`;
  return [{ Subject, Cause, Remedy: installAdvice(packageManager, missingDataTools) }];
}

/** What limits the builds on a host. */
export function buildNotes(Subject: string, facts: RemoteHostFacts): readonly Obstacle[] {
  const { lacksBuildx, buildxPackage, packageManager } = facts;
  if (!lacksBuildx) return [];
  const Cause = "its docker lacks buildx, so builds that need BuildKit cannot run there";
  const Remedy = buildxPackage ? installAdvice(packageManager, [buildxPackage]) : BUILDX_ADVICE;
  return [{ Subject, Cause, Remedy }];
}

/** The obstacles for ports that a node needs, and that another program is using. */
export function portObstacles(
  Subject: string,
  facts: RemoteHostFacts,
  needed: Pick<RemoteHostFacts, "tcpPorts" | "udpPorts">,
): readonly Obstacle[] {
  return (["tcp", "udp"] as const).flatMap((protocol) =>
    needed[`${protocol}Ports`]
      .filter((port) => facts[`${protocol}Ports`].includes(port))
      .map((port) => ({
        Subject,
        Cause: `port ${port}/${protocol} is in use`,
        Remedy: `stop the program that has it: ss -lpn --${protocol} sport = ${port}`,
      })),
  );
}

/** The cause of each obstacle, and below it the remedy if there is one. */
export function obstaclesText(obstacles: readonly Obstacle[]): string {
  return obstacles
    .map(
      ({ Subject, Cause, Remedy }) =>
        `  ${Subject}: ${Cause}\n${Remedy && `    Next: ${Remedy}\n`}`,
    )
    .join("");
}

/** Throws `failed-precondition` if there are obstacles. */
export function refuseObstacles(
  obstacles: readonly Obstacle[],
  changed = "nothing was changed",
): void {
  if (obstacles.length === 0) return;
  const text = `${changed}, because of this:\n${obstaclesText(obstacles).trimEnd()}`;
  throw failedPrecondition(text);
}
