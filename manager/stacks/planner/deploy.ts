import type { Service } from "../../../contract/api/service-types.ts";
import type { StackFolder, StackRecordSpec } from "../../../contract/api/stack-record-types.ts";
import type { Deployed } from "../../../contract/api/stack-types.ts";
import { failedPrecondition, isSwarmError } from "../../../lib/errors.ts";
import { send } from "../../../client/api.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { announceEffects, announceRemovals } from "../../../client/stack/announce.ts";
import {
  checkSize,
  commitStack,
  deploymentConflict,
  type Commit,
} from "../../../client/stack/commit.ts";
import {
  removeOldVersions,
  versionNames,
  withVersions,
  writeVersions,
  type FileVersions,
} from "./file-versions.ts";
import { hostAccessLines } from "../../../contract/views/host-access.ts";
import { keptText } from "../../../compose/kept-files.ts";
import { newKeyWarnings } from "./keys.ts";
import { nextPrevious, type Action } from "./next-previous.ts";
import { revisionsIfKept } from "../../../client/calls/services.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { planIdOf } from "./plan.ts";
import { noticesAfter, type Consent } from "./next-record.ts";
import { prepare, type DeployOptions } from "./prepare.ts";
import { removedBy, type Prepared, type PreparedService } from "./prepared.ts";
import { editConflict } from "./read-kept.ts";
import type { StackWork } from "../../../client/stack/steps.ts";
import { isStopChange } from "../../../contract/views/stopped.ts";

const FOLDERS_MAX = 10;

export interface PlannedOptions extends DeployOptions {
  /** The id of a plan. Nothing is deployed if the plan has changed since. @default any plan */
  readonly planned?: string | undefined;
  /** Called once everything is found valid, before the first write. Returns what a person has agreed to. @default nothing */
  readonly beforeWrites?: (prepared: Prepared) => Promise<Consent | void>;
}

const isChanged = ({ service, changes }: PreparedService): boolean =>
  !service || changes.length > 0;

/** Writing a job runs it again, so one that has not changed is left. Another service may have a new login. */
const isLeftJob = (one: PreparedService): boolean =>
  !isChanged(one) && one.retry === undefined && isJobSpec(one.spec);

/**
 * Deploys the stack. No service is changed unless all of it is valid, and then all are changed at once.
 * @throws SwarmError `invalid` with every error and its place; `failed-precondition` if the plan has changed, or needs answers
 */
export async function deployStack(
  work: StackWork,
  stack: Stack,
  options: PlannedOptions,
): Promise<readonly Deployed[]> {
  const prepared = await prepare(work, stack, options);
  const { planned, edit } = options;
  if (planned !== undefined && planIdOf(prepared) !== planned)
    throw failedPrecondition(
      `the files or the swarm have changed since plan ${planned} was made, so nothing was deployed: ` +
        "review the new plan",
    );
  // A caller that passes a plan id already got the warnings with the plan.
  if (planned === undefined) {
    for (const warning of newKeyWarnings(prepared)) work.onWarning(warning);
    announceEffects(work, prepared.plan.effects);
  }
  const { present, recorded, services } = prepared;
  const removed = removedBy(prepared);
  const conflict = edit ? editConflict(stack.name) : deploymentConflict(stack.name);
  const Files = keptText(stack, versionNames(stack, prepared.versions, edit?.baseVersions));
  if (Files === "")
    work.onWarning(
      "The Compose files are not kept with the stack, because they contain the content of a secret.",
    );
  const hasChanges =
    services.some(({ service, changes }) => !service || !changes.every(isStopChange)) ||
    removed.length > 0;
  // The kept files of an edit differ in form from those that they were read from, even if nothing was edited.
  const before = edit?.base ? keptText(edit.base, edit.baseVersions ?? {}) : recorded.files;
  const isRelease = hasChanges || Files !== before;
  const commitWith = (versions: FileVersions, consent: Consent, Previous: string): Commit => ({
    stack: stack.name,
    recorded,
    writes: services
      .filter((one) => !one.isUntouched && !isLeftJob(one))
      .map(({ spec, service, headers, retry }) => {
        return { spec: withVersions(spec, versions), service, headers, retry: retry !== undefined };
      }),
    removed,
    record: {
      ...recordOf(prepared, options.folder, consent),
      Files: isRelease ? Files : recorded.files,
      Previous,
    },
    isRelease,
    conflict,
  });
  // What a rollback returns to is read later, and has about the size of the present files.
  checkSize(commitWith(prepared.versions, "none", recorded.files));
  const consent =
    (await options.beforeWrites?.(prepared)) ?? (planned === undefined ? "none" : "plan");

  // Networks and the versions of secrets and configs come first. Nothing uses them until the commit.
  await createNetworks(work, prepared);
  const versions = await writeVersions(work, prepared.stack, prepared.versions);
  const live = await Promise.all(
    present.services.map(async (one) => ({
      ...one,
      Revisions: await revisionsIfKept(work.api, one.ID),
    })),
  ).catch((error: unknown) => {
    // One of the services has been removed since they were read.
    throw isSwarmError(error, "not-found") ? conflict : error;
  });
  const actions = new Map<string, Action>();
  for (const { name, service, changes } of services)
    if (!service || !changes.every(isStopChange)) actions.set(name, "write");
  for (const { Spec } of removed) actions.set(Spec.Name ?? "", "remove");
  const caller = await send(work.api, "GET /skep/v1/whoami");
  const { previous, text: Previous } = nextPrevious(
    {
      Name: stack.name,
      Caller: caller,
      Record: recorded.record,
      Services: live,
    } as unknown as StackSnapshot,
    actions,
  );
  const ids = await commitStack(work, commitWith(versions, consent, Previous));
  announceRemovals(work, removed);
  for (const one of services) announce(work, one);
  const deployed = services.map((one): Deployed => ({
    ID: one.service?.ID ?? ids.get(one.name) ?? "",
    Name: one.name,
    Changed: isChanged(one) || one.retry !== undefined,
    ...(!one.service && { IsNew: true }),
  }));

  const isUnselected = ({ Spec }: Service): boolean =>
    Boolean(stack.unselected?.some(({ Name }) => Name === Spec.Name));
  // Old secrets and configs go last, except those that a rollback would need.
  await removeOldVersions(
    work.api,
    prepared.stack,
    versions,
    [...deployed, ...present.services.filter(isUnselected)].map(({ ID }) => ID),
    previous?.Services.flatMap(({ Spec }) => Spec ?? []) ?? [],
  );
  return deployed;
}

function recordOf(
  { plan, told, recorded: { record } }: Prepared,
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

export async function createNetworks(
  { api, onStep }: StackWork,
  { stack, present }: Prepared,
): Promise<void> {
  for (const { name, isExternal, create } of stack.networks) {
    if (isExternal || present.networks.some(({ Name }) => Name === name)) continue;
    onStep({ Action: "create", Kind: "network", Name: name, ID: "" });
    await send(api, "POST /networks/create", { body: create });
  }
}

function announce({ onStep, onWarning }: StackWork, one: PreparedService): void {
  const { name: Name, service, access, retry } = one;
  if (!service) return onStep({ Action: "create", Kind: "service", Name, ID: "" });
  const Action = isChanged(one) || retry ? "update" : "keep";
  onStep({ Action, Kind: isLeftJob(one) ? "job" : "service", Name, ID: service.ID });
  for (const line of hostAccessLines(access)) onWarning(`Service ${Name} ${line}.`);
  if (retry) onWarning(`Service ${Name} retries ${retry}.`);
}
