import type { JSX } from "preact";
import { isBackedUp } from "../../contract/views/backups.ts";
import { lastBackups, lastBackupText, type LastBackup } from "../../client/views/last-backup.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import type { DataOperation, VolumeBackups } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { ago, capitalize } from "../../lib/ago.ts";
import { backupActions, backUpNow, RESTORE, stackBackupActions } from "../actions/backup.ts";
import { drillState, setsOf, type BackupSet } from "../core/backups.ts";
import type { State } from "../core/states.ts";
import { clockText, sizeText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { Actions, Card } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { actionsColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer, type Answer } from "../use-answer.ts";
import { SkippedNodes } from "./skipped-nodes.tsx";

const SET_COLUMNS: readonly Column<BackupSet>[] = [
  { title: "Made", cell: ({ CreatedAt }) => <time>{clockText(CreatedAt)}</time> },
  textColumn("Replica", ({ replica }) => replica),
  textColumn("Volumes", ({ volumes }) => volumes.join(", "), "minor"),
  { title: "Size", class: "minor number", cell: ({ Size }) => sizeText(Size) },
  textColumn("Stored on", ({ StoredOn }) => StoredOn.map(({ Node }) => Node).join(", "), "minor"),
  { title: "Drill", cell: (set) => <StateLabel {...drillState(set)} /> },
  actionsColumn(backupActions),
];

/** Operations have no events, so they are read again at this interval. */
const OPERATIONS_MS = 5_000;

/** The latest operation of each kind and subject, as the managers have stored it, if that one `isShown`. */
export function Operations(props: {
  readonly now: number;
  readonly isShown: (operation: DataOperation) => boolean;
}): JSX.Element {
  const { now, isShown } = props;
  const key = `${usePage().done} ${Math.floor(now / OPERATIONS_MS)}`;
  const { value = [], error } = useAnswer("GET /skep/v1/volume-operations", {}, key);
  if (error !== "") return <p class="quiet">The operations cannot be read: {error}</p>;
  const latest = new Map(
    value
      .toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt))
      .map((one) => [`${capitalize(one.Kind.replace("-", " "))} of ${one.Subject}`, one]),
  );
  const shown = [...latest].filter(([, one]) => isShown(one));
  return (
    <>
      {shown.map(([title, { Phase, CreatedAt, Error, Warning }]) => (
        <p key={title} class={Error ? "short outcome" : "outcome"}>
          {title}, begun {ago(CreatedAt, now).toLowerCase()}: {Phase}. {Error ?? Warning}
        </p>
      ))}
    </>
  );
}

/**
 * Whether an operation is shown above the table of backups. A backup that has succeeded is not, since the table has it.
 */
export function isBesideBackups({ Kind, Phase }: DataOperation): boolean {
  return Kind === "restore" || (Kind !== "move" && Phase !== "succeeded");
}

/** The backup sets (each is one backup of all volumes of a replica) that belong to `services`, or else all of them. */
export function BackupSets(props: {
  readonly answer: Answer<VolumeBackups>;
  readonly services: readonly Service[];
  readonly isOnlyTheirs?: boolean;
}): JSX.Element {
  const { answer, services, isOnlyTheirs } = props;
  const { caller, may } = usePage();
  const sets = setsOf(answer.value?.Backups ?? [], services).filter(
    ({ service }) => service || !isOnlyTheirs,
  );
  const scheduling = " An admin schedules them with swarm update --backup-schedule default.";
  return (
    <>
      <SkippedNodes {...answer} />
      {caller && sets.length > 0 && !may(RESTORE) && (
        <p class="quiet">A restore needs the role admin, or operator in the service's team.</p>
      )}
      {answer.value && (
        <Table
          columns={SET_COLUMNS}
          rows={sets}
          idOf={({ ID }) => ID}
          empty={`No backups.${services.some(isBackedUp) ? "" : scheduling}`}
        />
      )}
    </>
  );
}

/** `last` also counts the backups of other services that share the volumes. */
function backupState(
  { BackupStatus: status, BackupDamage }: Service,
  last: LastBackup,
  now: number,
): State {
  const isSaved = last.State === "saved";
  const text = isSaved ? ago(last.At, now) : lastBackupText(last, now);
  if (status?.Error) return { tone: "bad", text: `${text}; the last attempt failed` };
  if (BackupDamage) return { tone: "bad", text: `${text}; one is damaged` };
  return { tone: last.State === "lost" ? "bad" : "idle", text };
}

function scheduleOf({ Spec, BackupCoverage }: Service): string {
  return Spec.Labels?.["skep.backup.schedule"] ?? BackupCoverage?.Schedule ?? "none";
}

/** The schedules and backups of a stack's `services`. Listing is expensive, so it is repeated only after a backup or an action. */
export function StackBackups(props: {
  readonly name: string;
  readonly services: readonly Service[];
  /** Those of the whole swarm. */
  readonly all: readonly Service[];
  readonly nodes: readonly Node[];
  readonly now: number;
}): JSX.Element {
  const { name, services, all, nodes, now } = props;
  const key = [usePage().done, ...services.map(({ BackupStatus }) => BackupStatus?.TriedAt)].join();
  const answer = useAnswer("GET /skep/v1/volume-backups", {}, key);
  const offsite = useAnswer("GET /skep/v1/offsite/contents", {}, key);
  const lastOf = lastBackups(all, offsite.value, nodes);
  const withData = services.filter(
    ({ Spec, BackupCoverage }) =>
      localVolumes(Spec).length > 0 || BackupCoverage?.ImageVolumes?.length,
  );
  const columns: readonly Column<Service>[] = [
    textColumn("Service", serviceName),
    textColumn("Schedule", scheduleOf, "minor"),
    {
      title: "Last good backup",
      class: "wraps",
      cell: (one) => <StateLabel {...backupState(one, lastOf([one]), now)} />,
    },
    actionsColumn((one) => [backUpNow(one)]),
  ];
  const isOwn = (one: string): boolean => services.some((service) => serviceName(service) === one);
  const hasSets = answer.value?.Backups.some((one) => isOwn(one.Service)) ?? false;
  const actions = withData.length > 0 ? stackBackupActions(name, hasSets) : [];
  return (
    <Card title="Backups" tools={<Actions of={actions} />}>
      <Operations
        now={now}
        isShown={(one) => isBesideBackups(one) && (one.Subject === name || isOwn(one.Subject))}
      />
      <Table
        columns={columns}
        rows={withData}
        idOf={({ ID }) => ID}
        empty="No service has a volume."
      />
      {(withData.length > 0 || hasSets) && (
        <BackupSets answer={answer} services={services} isOnlyTheirs />
      )}
    </Card>
  );
}
