/** Applies the rules of the planner to a project, in the order that README.md lists. */
import { isDeepStrictEqual } from "node:util";
import type { Stack } from "../../../compose/load.ts";
import { uploadableIn, volumeNamesOf, withVolumeNames } from "../../../compose/volume-names.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { inOrder } from "../../../contract/views/dependencies.ts";
import { byName, nameOf, sourcesOf } from "../../../contract/views/storage.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { findSidecarConversions } from "./sidecar-conversions.ts";
import { planChangedFiles, withDeployedKeys } from "./changed-files.ts";
import { compareService, inDeployedMode, type Comparison } from "./compare.ts";
import { withCreatedPaths } from "./created-paths.ts";
import { withRestartedDependents } from "./dependents.ts";
import { laggingSpecs, originsIn, revisionOf } from "./deployed.ts";
import { applyEdit } from "./edit.ts";
import { scalingEffects } from "./effects.ts";
import { needsVolumes, type Facts, type Warn } from "./facts.ts";
import { keptAccessWarnings, withDeployedAccess } from "./file-access.ts";
import { findVersions } from "./file-versions.ts";
import { withDeployedVolumes } from "./file-volumes.ts";
import { withFormerTeam } from "./former-team.ts";
import type { Pins } from "./images.ts";
import { interruptionNotes, runningTasks, withDeployedOrder } from "./interruptions.ts";
import { withOfferedGpus } from "./keys.ts";
import { engineWarnings, pathNotes } from "./local.ts";
import { notRecreated } from "./no-recreate.ts";
import { tellNew, withEarlier } from "./notes.ts";
import { withWaitForOldLeader } from "./old-leader.ts";
import { overwrittenChanges } from "./overwritten.ts";
import { checkFilled, findPlainCopies, withPlainCopies } from "./plain-copies.ts";
import { planDeployment, type Plan, type Unanswered } from "./planner.ts";
import type { Prepared, PreparedService } from "./prepared.ts";
import { editConflict } from "./read-stored-compose.ts";
import { checkRefusedAddresses, withoutAddresses } from "./refused-addresses.ts";
import { mayTransferStorage } from "./replacements.ts";
import { withRetries } from "./retries.ts";
import type { Deployment } from "./deployment.ts";

/** What the manager has found out for a deployment. */
export interface Findings {
  readonly snapshot: StackSnapshot;
  readonly pins: Pins;
  /**
   * Whether a manager of release 0.6.0 can become the leader. It has no default volume policy, so only services with
   * `skep.volume=sticky` wait for the node with their volumes.
   */
  readonly mayLackPolicy: boolean;
  /** By service name, why the leader refuses the fixed IP addresses of a deployed service that has had none before. */
  readonly refusedAddresses: ReadonlyMap<string, string>;
}

interface Adapted
  extends Pick<Facts, "loaded" | "names" | "stack">, Pick<Comparison, "versions" | "untouched"> {}

/**
 * Gives the project's files and volumes the form and the names that they were deployed with, and applies an edit of the
 * stored files, if the deployment is one.
 */
function adapt(
  onWarning: Warn,
  given: Stack,
  deployment: Deployment,
  snapshot: StackSnapshot,
): Adapted {
  const { edit } = deployment;
  const { Volumes: recorded = [], Removed = [] } = snapshot.Record ?? {};
  const live = snapshot.Services.map(({ Spec }) => Spec);
  const earlier = [...live, ...Removed];
  const withDeployedFiles = (stack: Stack): Stack => {
    const placed = withDeployedVolumes(snapshot, stack, earlier, recorded, deployment);
    const plain = findPlainCopies(onWarning, placed, {
      snapshot,
      live,
      isEdit: Boolean(edit?.base),
    });
    return withDeployedKeys(withPlainCopies(placed, plain), earlier);
  };
  const loaded = withDeployedFiles(given);
  const names = volumeNamesOf(loaded, recorded, earlier);
  const named = withVolumeNames(loaded, names);
  if (edit?.base) {
    const kept = withDeployedFiles(edit.base);
    checkFilled(loaded, kept);
    const base = withVolumeNames(kept, volumeNamesOf(kept, recorded, earlier));
    return { loaded, names, ...applyEdit(onWarning, named, { ...edit, base }, snapshot) };
  }
  const versions = findVersions(snapshot, loaded);
  const stack = withDeployedAccess(named, live, versions);
  for (const warning of keptAccessWarnings(named, stack)) onWarning(warning);
  return { loaded, names, stack, versions, untouched: undefined };
}

/** Decides what becomes of data, backups and sites. */
function planData(
  onWarning: Warn,
  { loaded, names, stack, versions }: Adapted,
  deployment: Deployment,
  snapshot: StackSnapshot,
): Plan | Unanswered {
  const { local, edit } = deployment;
  const { Services, BackupSchedule, Volumes } = snapshot;
  const { Volumes: recordedVolumes = [], Removed: removed = [] } = snapshot.Record ?? {};
  const live = Services.map(({ Spec }) => Spec);
  const [inUse, onEngine] = [sourcesOf(live), new Set(local?.EngineVolumes)];
  const covered = Services.filter(({ BackupCoverage }) => BackupCoverage?.Schedule);
  const files = planChangedFiles(
    onWarning,
    stack,
    { snapshot, live, removed, versions },
    deployment,
  );
  const facts: Facts = {
    loaded,
    names,
    stack: files.stack,
    files,
    live,
    lagging: mayTransferStorage(live, stack.services) ? laggingSpecs(snapshot) : [],
    // An edit infers no update order from running tasks, so that it keeps a `stop-first` that a user has set outside
    // the files.
    running: edit?.base ? [] : runningTasks(snapshot, stack),
    removed,
    services: originsIn(snapshot),
    recordedVolumes,
    networkNames: snapshot.NetworkNames,
    volumes: needsVolumes({ stack, live, removed }) ? Volumes : undefined,
    swarmBackups: BackupSchedule
      ? { schedule: BackupSchedule, services: covered.map(serviceName) }
      : undefined,
    filled: new Set(local?.FilledPaths),
    engineVolumes: new Set(
      uploadableIn(stack).filter((one) => onEngine.has(one) && !inUse.has(one)),
    ),
  };
  return planDeployment(facts, deployment);
}

/** The services of the plan with their images and changes, each after those that it depends on. */
function planServices(
  onWarning: Warn,
  plan: Plan,
  { loaded, stack, versions, untouched: unedited }: Adapted,
  deployment: Deployment,
  { snapshot, pins, mayLackPolicy, refusedAddresses }: Findings,
): readonly PreparedService[] {
  const specs = snapshot.Services.map(({ Spec }) => Spec);
  const continued = new Map(snapshot.Services.map((one) => [serviceName(one), one]));
  for (const name of plan.replaced) continued.delete(name);
  const edited = byName(stack.services);
  const isAsEdited = (spec: ServiceSpec): boolean =>
    Boolean(unedited?.has(nameOf(spec))) &&
    !plan.replaced.has(nameOf(spec)) &&
    isDeepStrictEqual(spec, edited.get(nameOf(spec)));
  const untouched = unedited && new Set(plan.stack.services.filter(isAsEdited).map(nameOf));
  const filled = new Set(deployment.local?.FilledPaths);
  const isCreated = (path: string): boolean =>
    Boolean(loaded.shortPaths?.has(path)) && !filled.has(path) && !plan.movedPaths.has(path);
  const comparison = { deployment, pins, live: byName(specs), snapshot, versions, untouched };
  const compared = inOrder(withOfferedGpus(snapshot.Nodes, plan.stack), (spec) => spec).map(
    (spec) => {
      const service = continued.get(nameOf(spec));
      const wanted = withCreatedPaths(
        inDeployedMode(mayLackPolicy ? withWaitForOldLeader(spec) : spec, service, loaded),
        service?.Spec,
        isCreated,
      );
      const one = compareService(onWarning, wanted, service, comparison);
      const refusal = refusedAddresses.get(one.name);
      return refusal ? withoutAddresses(onWarning, one, refusal) : one;
    },
  );
  // An edit deploys only what was edited.
  const all = untouched
    ? compared
    : withRetries(snapshot, withRestartedDependents(compared, loaded, plan.fresh));
  const facts = { loaded: deployment.stack, live: specs, services: originsIn(snapshot) };
  return all.map((one) => withDeployedOrder(one, plan.stack.services, facts));
}

function overwrittenBy(
  services: readonly PreparedService[],
  { Services, Caller, Record }: StackSnapshot,
): readonly PlanEffect[] {
  const revisions = new Map(Services.map(({ ID, Revisions }) => [ID, Revisions]));
  const since = { person: Caller.Name, releases: Record?.Releases ?? [] };
  return services.flatMap(({ name, service, changes }) =>
    overwrittenChanges(name, changes, revisions.get(service?.ID ?? "") ?? [], since),
  );
}

/** Shows the notes that the last deployment did not have. Returns the digests of all current notes, for the record. */
function tellNotes(
  onWarning: Warn,
  { stack }: Plan,
  services: readonly PreparedService[],
  { local, isPlan, oneOff }: Deployment,
  snapshot: StackSnapshot,
): readonly string[] {
  const { Told = [] } = snapshot.Record ?? {};
  if (!local || oneOff) return Told;
  const known = isPlan ? [] : Told;
  const live = snapshot.Services.map(({ Spec }) => Spec);
  const notes = [
    ...pathNotes(stack, local, snapshot),
    ...(stack.compose
      ? interruptionNotes(services, live, runningTasks(snapshot, stack), known)
      : []),
  ];
  const told = tellNew(onWarning, notes, known);
  // Only some services are deployed. The notes of the others were not looked at, and may still be true.
  return stack.unselected?.length ? withEarlier(told, Told) : told;
}

/** @throws SwarmError `invalid` with places in the files; `failed-precondition` if no answer could make the deployment safe */
export function prepare(
  onWarning: Warn,
  deployment: Deployment,
  findings: Findings,
): Prepared | Unanswered {
  const { edit, local } = deployment;
  const { snapshot } = findings;
  const live = snapshot.Services.map(({ Spec }) => Spec);
  if (edit && edit.revision !== revisionOf(snapshot)) throw editConflict(snapshot.Name);
  const project = withFormerTeam(deployment.stack, snapshot, local?.Folder);
  checkRefusedAddresses(onWarning, project, live);
  const adapted = adapt(onWarning, project, deployment, snapshot);
  if (local) engineWarnings(adapted.stack, live, local, snapshot).forEach(onWarning);
  const plan = planData(onWarning, adapted, deployment, snapshot);
  if ("questions" in plan) return plan;
  for (const warning of plan.warnings) onWarning(warning);
  const { stack } = plan;
  const services = planServices(onWarning, plan, adapted, deployment, findings);
  const overwritten = overwrittenBy(services, snapshot);
  const wanted = new Set([...stack.services, ...(stack.unselected ?? [])].map(nameOf));
  const others = snapshot.Services.filter((one) => !wanted.has(serviceName(one)));
  const sidecars = new Set(
    findSidecarConversions(others, project.services).map(({ service }) => service),
  );
  const unnamed = others.filter((one) => !sidecars.has(one));
  const kept = notRecreated(deployment, snapshot);
  const scaling = scalingEffects({
    live,
    wanted: kept.map(({ spec }) => spec),
    renames: new Map(),
  });
  const all = [...kept, ...services];
  // Services that stay as they are have all the objects that they need.
  const needsObjects = !deployment.noRecreate || services.length > 0;
  return {
    stack: needsObjects ? stack : { ...stack, networks: [], secrets: [], configs: [] },
    snapshot,
    plan: { ...plan, effects: [...plan.effects, ...scaling, ...overwritten] },
    versions: adapted.versions,
    services: deployment.noRecreate ? inOrder(all, ({ spec }) => spec) : services,
    leftOver: unnamed.filter((one) => !plan.pruned.has(serviceName(one))),
    pruned: unnamed.filter((one) => plan.pruned.has(serviceName(one))),
    replaced: snapshot.Services.filter((one) => plan.replaced.has(serviceName(one))),
    // In an edit, only the deployed specs count: if the service that would get the sidecar is untouched, the service
    // that would become it stays as it is.
    convertedToSidecar: findSidecarConversions([...sidecars], stack.services),
    told: tellNotes(onWarning, plan, services, deployment, snapshot),
  };
}
