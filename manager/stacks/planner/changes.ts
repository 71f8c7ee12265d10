/** What a deployment writes, and what it reports about that. */
import { storedComposeText } from "../../../compose/stored-compose.ts";
import type { StackFolder, StackRecordSpec } from "../../../contract/api/stack-record-types.ts";
import type {
  Deployed,
  DeployedStack,
  FieldChange,
  StackStep,
} from "../../../contract/api/stack-types.ts";
import type { ObjectWrite, ServiceWrite, StackChanges } from "../../../contract/stack-changes.ts";
import { inOrder } from "../../../contract/views/dependencies.ts";
import { hostAccessLines } from "../../../contract/views/host-access.ts";
import { imagesIn, registryAuth } from "../../../contract/views/images.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import { dropsSticky } from "../../../contract/views/rollback-target.ts";
import { isStopChange } from "../../../contract/views/stopped.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import type { Warn } from "./facts.ts";
import { versionNames, versionRemovals, versionWrites } from "./file-versions.ts";
import { nextPrevious, type Action } from "./next-previous.ts";
import { noticesAfter, type Consent } from "./next-record.ts";
import {
  isChanged,
  newNetworks,
  removedBy,
  versionedSpec,
  type Prepared,
  type PreparedService,
} from "./prepared.ts";
import type { Deployment } from "./deployment.ts";

const FOLDERS_MAX = 10;

/**
 * An unchanged job is not written, because a write runs it again. Other unchanged services are written, since their
 * registry login may be new.
 */
const isLeftJob = (one: PreparedService): boolean => !isChanged(one) && isJobSpec(one.spec);
const isLeft = (one: PreparedService): boolean => one.isUntouched || isLeftJob(one);

function recordOf(
  { plan, told, snapshot: { Record: record } }: Prepared,
  folder: StackFolder | undefined,
  consent: Consent,
): StackRecordSpec {
  const others = record?.Folders?.filter(({ Identity }) => Identity !== folder?.Identity) ?? [];
  return {
    Services: plan.services,
    Volumes: plan.volumes,
    Notices: noticesAfter(record?.Notices ?? [], plan, consent),
    Folders: [...others, ...(folder ? [folder] : [])].slice(-FOLDERS_MAX),
    Told: told,
  };
}

/** The networks and the versions of secrets and configs that the services need. */
export function objectWrites(prepared: Prepared): readonly ObjectWrite[] {
  const { stack, snapshot, versions } = prepared;
  const networks = newNetworks(prepared).map(({ create }): ObjectWrite => ({
    Kind: "network",
    Action: "create",
    Spec: { ...create },
  }));
  return [...networks, ...versionWrites(snapshot, stack, versions)];
}

export function changesOf(
  onWarning: Warn,
  prepared: Prepared,
  { stack, edit, local, logins, consent, noRecreate }: Deployment,
): StackChanges {
  const { snapshot, services, versions } = prepared;
  const stored = snapshot.Record?.Files ?? "";
  const removed = removedBy(prepared);
  const usesFiles = !noRecreate || stack.services.length > 0;
  const Files = usesFiles
    ? storedComposeText(stack, versionNames(stack, versions, edit?.baseVersions))
    : stored;
  if (usesFiles && Files === "")
    onWarning(
      "The Compose files are not kept with the stack, because they contain the content of a secret.",
    );
  // Loading stored files changes their form. So an edit of the stored files is compared with its base, the stack that
  // they describe, after the same round trip, not with the stored text.
  const before = edit?.base ? storedComposeText(edit.base, edit.baseVersions ?? {}) : stored;
  // Changes that do not count as a release, which a rollback would undo: a stop or start, and dropping
  // `skep.volume=sticky` in the first deployment after an upgrade. A rollback must still undo the user's last real
  // change.
  const isIncidental = (change: FieldChange): boolean =>
    isStopChange(change) || (Files === before && dropsSticky(change));
  const actions = new Map<string, Action>();
  // Scaling alone is no release, so it leaves the target of a rollback as it is.
  for (const { name, service, changes, isAsDeployed } of services)
    if (!isAsDeployed && (!service || !changes.every(isIncidental))) actions.set(name, "write");
  for (const service of removed) actions.set(serviceName(service), "remove");
  const IsRelease = actions.size > 0 || Files !== before;
  const { previous, text: Previous } = nextPrevious(snapshot, actions);
  const restorable = previous?.Services.flatMap(({ Spec }) => Spec ?? []) ?? [];
  const writes = services
    .filter((one) => !isLeft(one))
    .map((one): ServiceWrite => ({
      Action: one.service ? "update" : "create",
      ID: one.service?.ID,
      Spec: versionedSpec(one, versions),
      RegistryAuth: registryAuth(imagesIn(one.spec), logins),
      Retry: one.retry !== undefined,
    }));
  return {
    Objects: [
      ...objectWrites(prepared),
      ...versionRemovals(snapshot, prepared.stack, versions, restorable),
    ],
    Services: [...writes, ...removed.map(({ ID }): ServiceWrite => ({ Action: "remove", ID }))],
    // The leader cancels a pending stop or start of the unwritten services in this list. An edit of the stored files
    // neither stops nor starts a service, so it lists none.
    LeftIDs: edit?.base ? [] : services.filter(isLeft).flatMap(({ service }) => service?.ID ?? []),
    Record: {
      ...recordOf(prepared, local?.Folder, consent),
      Files: IsRelease ? Files : stored,
      Previous,
    },
    IsRelease,
  };
}

export function objectSteps({ Objects }: StackChanges): readonly StackStep[] {
  return Objects.flatMap(({ Action, Kind, Spec }) =>
    Action === "create" ? { Action, Kind, Name: Spec?.Name ?? "", ID: "" } : [],
  );
}

/** The reply to a stored deployment, without the IDs of its new services. */
export function reportOf(
  onWarning: Warn,
  prepared: Prepared,
  changes: StackChanges,
): Pick<DeployedStack, "Services" | "Steps"> {
  const Steps = [...objectSteps(changes)];
  // A service is removed before those that it depends on.
  for (const one of inOrder(removedBy(prepared), ({ Spec }) => Spec).toReversed())
    Steps.push({ Action: "remove", Kind: "service", Name: serviceName(one), ID: one.ID });
  const Services = prepared.services.map((one): Deployed => {
    const { name: Name, service, access, retry } = one;
    const [ID, Changed] = [service?.ID ?? "", isChanged(one)];
    const Action = Changed ? "update" : "keep";
    Steps.push({
      Action: service ? Action : "create",
      Kind: isLeftJob(one) ? "job" : "service",
      Name,
      ID,
    });
    for (const line of service ? hostAccessLines(access) : [])
      onWarning(`Service ${Name} ${line}.`);
    if (retry) onWarning(`Service ${Name} retries ${retry}.`);
    return { ID, Name, Changed, ...(!service && { IsNew: true }) };
  });
  return { Services, Steps };
}
