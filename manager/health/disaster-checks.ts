/** What would be gone if all machines were lost now. */
import { isLastBackupCopied, swarmSchedule } from "../../contract/views/backups.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { outsideBackups } from "../../contract/views/unsaved-data.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import { nameIn } from "../../contract/api/image.ts";
import type { OffsiteContents } from "../../contract/api/offsite-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { backups, isScheduled } from "./backup-checks.ts";
import { CLUSTER, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

/** How many things the finding lists. */
const NAMED_MAX = 20;

/** Findings that already say that a service's latest data is not safe, so it is not listed again. */
const TOLD: ReadonlySet<FindingCode> = new Set([
  "volume-backup-failed",
  "volume-backup-overdue",
  "volume-backup-not-copied",
  "volume-backup-lost",
]);

interface Loss {
  readonly text: string;
  /** The command that saves this data off-site, if there is one. */
  readonly next?: string;
}

/**
 * The command that makes an off-site copy. Only admins may run it, and only they have `facts.offsite`, so others are
 * told to ask one.
 */
function copyCommand({ offsite }: Facts, { IsSet }: OffsiteContents): string {
  const command = IsSet ? "swarm backup offsite copy" : "swarm backup offsite set --help";
  return offsite ? command : `ask an admin to run: ${command}`;
}

/**
 * Why the service's latest backup has no off-site copy; undefined if it has one, or if another finding reports the
 * failure.
 */
function backupLoss(service: Service, facts: Facts, contents: OffsiteContents): Loss | undefined {
  const { LastSuccessAt } = service.BackupStatus ?? {};
  if (LastSuccessAt === undefined)
    return {
      text: "no backup since the service was created",
      next: `swarm backup create ${shellWord(serviceName(service))}`,
    };
  if (isLastBackupCopied(service, contents) || facts.offsite?.Error) return undefined;
  const text = contents.IsSet ? "its last backup is not off-site yet" : "backups only on nodes";
  return { text, next: copyCommand(facts, contents) };
}

function volumeLosses(facts: Facts, contents: OffsiteContents): readonly Loss[] {
  const { services = [] } = facts;
  const told = new Set(
    backups(facts)?.findings.flatMap(({ Code, Subject }) => (TOLD.has(Code) ? Subject.ID : [])),
  );
  const judged = new Set<string>();
  const byName = new Map(services.map((service) => [serviceName(service), service]));
  // Volumes without a schedule are in `volumes-without-backup`.
  return services.flatMap((service) => {
    const { ImageVolumes = [], SavedWith = [] } = service.BackupCoverage ?? {};
    const coveringServices = isScheduled(service)
      ? [service]
      : SavedWith.flatMap((name) => byName.get(name) ?? []);
    if (coveringServices.length === 0) return [];
    const volumes = [...localVolumes(service.Spec), ...ImageVolumes].filter(
      (one) => !judged.has(one),
    );
    for (const one of volumes) judged.add(one);
    const [loss] = coveringServices.flatMap(
      (covering) => (!told.has(covering.ID) && backupLoss(covering, facts, contents)) || [],
    );
    if (!loss) return [];
    const user = `${serviceName(service)}: ${loss.text}`;
    return volumes.map((one) => ({ ...loss, text: `the volume ${one} (${user})` }));
  });
}

/**
 * The images without an off-site copy. Those that no node has any more are left out, because they have their own
 * finding.
 */
function imageLosses(facts: Facts, contents: OffsiteContents): readonly Loss[] {
  const names = (facts.keptImages ?? [])
    .filter(({ ID, NodeIDs }) => NodeIDs.length > 0 && !contents.ImageIDs.includes(ID))
    .map(({ Image }) => nameIn(Image) || Image);
  const next = copyCommand(facts, contents);
  return [...new Set(names)].map((name) => ({ text: `the image ${name}`, next }));
}

function repositoryLosses(facts: Facts, contents: OffsiteContents): readonly Loss[] {
  const text = "all copies (the repository is a directory on a manager's own disk)";
  const next = copyCommand(facts, { ...contents, IsSet: false });
  return contents.IsOnOwnDisk ? [{ text, next }] : [];
}

/**
 * One finding that lists everything that an off-site restore would not bring back, except what another finding about
 * backups already names.
 */
export const disasterLosses: Check = (facts) => {
  const { services, tasks = [], offsiteContents: contents } = facts;
  if (!services || !contents || facts.offsite?.RestoringSince) return undefined;
  const outside = outsideBackups(services, tasks);
  const volumes = volumeLosses(facts, contents);
  const losses: readonly Loss[] = [
    ...repositoryLosses(facts, contents),
    ...volumes,
    ...imageLosses(facts, contents),
    ...outside.map((text) => ({ text })),
  ];
  // A swarm without data is deployed again from its sources, so its images alone do not call for a repository.
  if (contents.IsSet ? losses.length === 0 : volumes.length + outside.length === 0)
    return { passed: "", findings: [] };
  const named = losses.slice(0, NAMED_MAX).map(({ text }) => text);
  const more = losses.length > NAMED_MAX ? `, and ${losses.length - NAMED_MAX} more` : "";
  // While the swarm has a backup schedule, `skep.backup.none` would also end the backups of the service's volumes, so
  // it is advised only with a caveat.
  const mayLabel = swarmSchedule(facts.swarm) === "";
  const label = mayLabel
    ? "set the label skep.backup.none=true"
    : "and its service has no other data, set the label skep.backup.none=true";
  const advice = losses.some(({ next }) => !next)
    ? `. Move such data into a volume with backups. If it is saved in another way, ${label}`
    : "";
  const otherwise = mayLabel
    ? "swarm service update --label-add skep.backup.none=true SERVICE"
    : "swarm service inspect --pretty SERVICE";
  const finding: KnownFinding = {
    Code: "not-off-site",
    Level: "note",
    Subject: CLUSTER,
    Cause: contents.IsSet
      ? "if all machines were lost, the off-site copies would not bring everything back"
      : "if all machines were lost, nothing would come back, because the swarm makes no off-site copies",
    Evidence: `${named.join(", ")}${more}${advice}`,
    Next: contents.IsSet
      ? (losses.find(({ next }) => next)?.next ?? otherwise)
      : copyCommand(facts, contents),
  };
  return { passed: "", findings: [finding] };
};
