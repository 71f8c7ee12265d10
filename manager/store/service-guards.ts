/**
 * The checks that compare a service with other services. Each write of a user must pass them, and so must an automatic
 * rollback.
 */
import { SHARES_DATA_LABEL } from "../../contract/api/labels.ts";
import { rivalKeysOf } from "../../contract/database-files.ts";
import { secondServers, type ServiceState } from "../../contract/second-server.ts";
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { databasesOf, serverSpecOf } from "../../model/data/database-servers.ts";
import type { ServiceChanges as Changes } from "../../model/former-sites.ts";
import { nameOf } from "../../model/owner.ts";
import { lostProtection } from "../../model/site-protection.ts";
import { sitesOf } from "../../model/sites.ts";
import { hasEnded, indexOf } from "../../model/task-state.ts";
import type { Service } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import type { Transaction } from "./transaction.ts";

export interface WriteKind {
  /** Whether the services get earlier specs. @default false */
  readonly isRollback?: boolean | undefined;
  /** Whether a whole stack returns to an earlier release. @default false */
  readonly isStackRollback?: boolean | undefined;
  /** The stack whose planner has made the change. @default none */
  readonly plannedStack?: string | undefined;
}

/**
 * Whether the service is a one-off run or a job whose tasks have all ended. Both stay stored: a detached run that has
 * failed for its logs, and a job until it is run again.
 */
function isEndedRun(view: StoreView, { id, isOneOff, spec, jobStatus }: Service): boolean {
  if (!isOneOff && (!jobStatus || spec?.schedule)) return false;
  const tasks = [...view.task.by("service", id)];
  const run = indexOf(jobStatus?.jobIteration ?? null);
  const hasBegun = tasks.some((task) => isOneOff || indexOf(task.jobIteration) === run);
  return hasBegun && tasks.every(hasEnded);
}

function secondServer(
  view: StoreView,
  changes: Changes,
  isRollback: boolean,
): SwarmError | undefined {
  const written = [...changes.values()].flatMap((service) => service ?? []);
  const keys = rivalKeysOf(written.flatMap(databasesOf));
  if (keys.length === 0) return undefined;
  const near = new Set(keys.flatMap((key) => [...view.service.by("database", key)]));
  const staying = [...near].filter((one) => !changes.has(one.id) && !isEndedRun(view, one));
  const states = [...staying, ...written].flatMap((service): ServiceState | [] => {
    // The job of an init step runs before its service's task, and the scheduler keeps it off the files of a running one.
    if (!service.spec || service.stepOf !== "") return [];
    const [spec, isRun] = [serverSpecOf(service.spec), service.isOneOff];
    // By name, because a deployment may remove a service and create it again.
    const [stored] = view.service.named(nameOf(service));
    if (stored === service) return { spec, before: spec, isRun };
    return {
      spec,
      before: stored?.spec && !isEndedRun(view, stored) ? serverSpecOf(stored.spec) : undefined,
      isRun,
      isRollback,
    };
  });
  const refused = secondServers(states).find(({ isRefused }) => isRefused);
  if (!refused) return undefined;
  const { service, other, source } = refused;
  const isRun = (name: string): boolean =>
    states.some((one) => one.isRun && one.spec.Name === name);
  const end = isRun(other) ? `swarm service rm ${other}` : `swarm stop ${other}`;
  const share = `deploy that with swarm up --data share, or give ${service} the label ${SHARES_DATA_LABEL}=${other}`;
  let text = `${service} and ${other} would run two database servers on ${source}, which destroys it. First run ${end}. If both may write at once, ${share}`;
  if (service === other)
    text = `the replicas of ${service} would each run a database server on ${source}, which damages it. If all may write at once, ${share}`;
  if (isRun(service))
    text = `this would start a second database server on the files of ${other} in ${source}, which destroys them. Name another command, or first run ${end}. If it starts no server, use swarm compose run --data share`;
  return failedPrecondition(text, {
    details: { reason: "second-writer", name: source, service, other },
  });
}

/** Whether the write starts or restarts the service, or runs the job again. */
function startsAgain(service: Service, stored: Service): boolean {
  if (service.spec?.stopped) return false;
  const runOf = ({ jobStatus }: Service): number => indexOf(jobStatus?.jobIteration ?? null);
  const isForced = (service.spec?.task?.forceUpdate ?? 0) > (stored.spec?.task?.forceUpdate ?? 0);
  return service.starts !== stored.starts || isForced || runOf(service) !== runOf(stored);
}

/** A start or restart of a service whose dependency does not exist, for which its tasks would wait for ever. */
function missingDependency(view: StoreView, changes: Changes): SwarmError | undefined {
  let written: ReadonlySet<string> | undefined;
  const exists = (name: string): boolean => {
    written ??= new Set(
      changes.values().flatMap((one) => (one ? [nameOf(one).toLowerCase()] : [])),
    );
    const stored = [...view.service.named(name)];
    return written.has(name.toLowerCase()) || stored.some(({ id }) => !changes.has(id));
  };
  for (const [id, service] of changes) {
    const stored = view.service.get(id);
    if (!stored || !service?.spec?.dependsOn.length || !startsAgain(service, stored)) continue;
    const missing = service.spec.dependsOn.find(({ serviceName }) => !exists(serviceName));
    if (missing)
      return failedPrecondition(
        `${nameOf(service)} is missing dependency ${missing.serviceName}, which is not deployed. Next: swarm up`,
        { details: { reason: "missing-dependency", name: missing.serviceName } },
      );
  }
  return undefined;
}

/** Why the services must not be changed like this; undefined if they may. */
export function refusalOfServices(
  view: StoreView,
  changes: Changes,
  { isRollback = false, isStackRollback = false, plannedStack }: WriteKind,
): SwarmError | undefined {
  const lost = lostProtection(view, changes, plannedStack);
  if (lost && isStackRollback)
    return failedPrecondition(
      `a rollback takes no options for sites, so deploy the earlier files with swarm up instead: ${lost.message}`,
      { details: lost.details },
    );
  return lost ?? secondServer(view, changes, isRollback) ?? missingDependency(view, changes);
}

export function changesIn({ changes }: Transaction): Changes {
  const services = new Map<string, Service | null>();
  for (const change of changes) {
    if (change.kind !== "service") continue;
    if (change.action === "remove") services.set(change.id, null);
    else services.set(change.object.id, change.object);
  }
  return services;
}

/**
 * Checks the state that the transaction leaves, so it comes after the last write of a service.
 * @throws SwarmError `failed-precondition` if a site would lose its protection, a database would get a second server, or a service
 * would start without a dependency
 */
export function checkServiceWrites(tx: Transaction, kind: WriteKind = {}): void {
  const refusal = refusalOfServices(tx.view, changesIn(tx), kind);
  if (refusal) throw refusal;
}

/**
 * Keys for the transactions that must not be in flight together, because each is checked against a state without the
 * other:
 * - the kinds of database and the sites of the services whose specs change;
 * - any new stop, start, restart or removal request, because its ID is the version of the state;
 * - the host names whose record is created, since the second creation would be refused.
 */
export function guardedKeysOf(tx: Transaction): readonly string[] {
  const created = tx.changes.filter(
    (one) => one.kind === "siteCertificate" && one.action === "create",
  );
  const ofServices = [...changesIn(tx)].flatMap(([id, service]) => {
    const stored = tx.view.service.get(id);
    if (service?.intent && service.intent.id !== stored?.intent?.id) return ["request"];
    const [spec = null, before = null] = [service?.spec, stored?.spec];
    if (spec === before) return [];
    const sites = [...sitesOf(spec), ...sitesOf(before)].map(({ name }) => `site ${name}`);
    // The key is the kind of database and not the volume's name, because that may be a template, which can expand to
    // the name in another service.
    return [...new Set(databasesOf({ spec }).map(({ kind }) => kind)), ...sites];
  });
  return [
    ...ofServices,
    ...created.flatMap((one) => ("object" in one ? `site ${one.object.id}` : [])),
  ];
}
