import { isDeepStrictEqual } from "node:util";
import {
  containersIn,
  mapContainers,
  withContainer,
} from "../../../contract/api/extra-containers.ts";
import type { FieldChange } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { imageLabel } from "../../../compose/service.ts";
import { PROCESS_IMAGE, withDefaultTag } from "../../../contract/api/image.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import { Limit } from "../../../lib/limit.ts";
import {
  pinImages,
  registryHeaders,
  type RegistryLogins,
} from "../../../client/calls/pin-image.ts";
import { imageOf, withImages } from "../../../contract/views/images.ts";
import { listVolumesIfAllowed } from "../../../client/calls/inventory.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import type { Work } from "../../../client/work.ts";
import type { StackFolder } from "../../../contract/api/stack-record-types.ts";
import { findAbsorbed } from "./absorbed.ts";
import { checkServiceCount } from "../../../client/stack/commit.ts";
import { withCreatedPaths } from "./created-paths.ts";
import { applyEdit, type StackEdit } from "./edit.ts";
import { findVersions, withVersions, type FileVersions } from "./file-versions.ts";
import { withFormerTeam } from "./former-team.ts";
import { hostAccessChange } from "../../../contract/views/host-access.ts";
import { interruptionNotes, readRunning, withDeployedOrder } from "./interruptions.ts";
import { withOfferedGpus } from "./keys.ts";
import { readLagging } from "./lagging.ts";
import { withFollowers } from "./dependents.ts";
import { tellNew, withEarlier } from "./notes.ts";
import { withWaitForOldLeader } from "../../../client/stack/old-leader.ts";
import { inOrder } from "../../../contract/views/dependencies.ts";
import { keptAccessWarnings, withDeployedAccess } from "./file-access.ts";
import { checkRefusedAddresses, withoutRefusedAddresses } from "./refused-addresses.ts";
import { checkFilled, findPlainCopies, withPlainCopies } from "./plain-copies.ts";
import { planChangedFiles, withDeployedKeys } from "./changed-files.ts";
import { withDeployedVolumes } from "./file-volumes.ts";
import { withRetries } from "./retries.ts";
import { needsVolumes, type RunningTask, type Wishes } from "./facts.ts";
import { planDeployment, type Plan } from "./planner.ts";
import { nameOf, sourcesOf } from "../../../contract/views/storage.ts";
import { withVolumeNames, volumeNamesOf, uploadableIn } from "../../../compose/volume-names.ts";
import { editConflict } from "./read-kept.ts";
import { readDeployed, type Recorded } from "../../../client/stack/record.ts";
import type { StackObjects } from "../../../client/stack/stack-objects.ts";
import { validate } from "../../../client/stack/validate.ts";
import { removedBy, REQUESTS_MAX, type Prepared, type PreparedService } from "./prepared.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { readSwarmBackups } from "./swarm-backups.ts";

/** When to resolve image tags at the registry. */
export type ResolveImage = "always" | "changed" | "never";

export interface DeployOptions extends Wishes {
  /** @default "always" */
  readonly resolveImage?: ResolveImage | undefined;
  /** They are used to look digests up, and stored with the services for their nodes. @default none */
  readonly logins?: RegistryLogins | undefined;
  /** Whether the client has files at a path. An empty directory on a node would not replace them. @default it has none */
  readonly hasFiles?: ((path: string) => boolean) | undefined;
  /** Those of the volumes that the client's machine has, from Compose. @default it has none */
  readonly engineVolumes?: ((names: readonly string[]) => Promise<readonly string[]>) | undefined;
  /** Gives the notes about a plan. Those that the last deployment had too are not said again. @default there are none */
  readonly notesOn?: ((plan: Plan) => Promise<readonly string[]>) | undefined;
  /** Says all of the notes. @default false */
  readonly repeatsNotes?: boolean | undefined;
  /** Deploys only the difference from the kept files. The API sets it for a request with `Base`. @default none */
  readonly edit?: StackEdit | undefined;
  /** The folder that has given the stack its name. @default none has */
  readonly folder?: StackFolder | undefined;
}

/** The spec to write over `service`: values set by the swarm or by earlier deployments are preserved. */
function specOver(
  { Spec }: Service,
  spec: ServiceSpec,
  keepsImage: (container: string) => boolean,
): ServiceSpec {
  const { Placement } = Spec.TaskTemplate;
  // The files have none. `up --force-recreate` gives the spec the next number.
  const ForceUpdate = spec.TaskTemplate.ForceUpdate || Spec.TaskTemplate.ForceUpdate;
  const live = containersIn(Spec);
  const kept = withImages(spec, (_, name) =>
    keepsImage(name)
      ? { image: imageOf(live.get(name)), platforms: Placement?.Platforms }
      : undefined,
  );
  return {
    ...kept,
    TaskTemplate: { ...kept.TaskTemplate, ...(ForceUpdate !== undefined && { ForceUpdate }) },
  };
}

/** The mode of a service cannot change. One that was deployed before it counted as a job stays as it is. */
function inDeployedMode(
  spec: ServiceSpec,
  live: Service | undefined,
  { keys }: Stack,
): ServiceSpec {
  if (!live?.Spec.Mode?.Replicated || !keys?.get(spec.Name ?? "")?.isImpliedJob) return spec;
  return {
    ...spec,
    Mode: { Replicated: { Replicas: spec.Mode?.ReplicatedJob?.TotalCompletions } },
  };
}

/** `spec` as the API stores it for a team: with the owner, and without the short alias where another team has that name. */
function asStored(
  spec: ServiceSpec,
  { Spec }: Service,
  { networkNames }: Prepared["present"],
): ServiceSpec {
  const { [TEAM_LABEL]: team = Spec.Labels?.[TEAM_LABEL], ...labels } = spec.Labels ?? {};
  if (!team) return { ...spec, Labels: labels };
  const Networks = spec.TaskTemplate.Networks?.map((network) => {
    const had = Spec.TaskTemplate.Networks?.find(
      ({ Target = "" }) => networkNames.get(Target) === network.Target,
    );
    const isKept = (alias: string): boolean =>
      `${labels[STACK_LABEL]}_${alias}` !== spec.Name || Boolean(had?.Aliases?.includes(alias));
    return had ? { ...network, Aliases: network.Aliases?.filter(isKept) } : network;
  });
  return {
    ...spec,
    Labels: { ...labels, [TEAM_LABEL]: team },
    TaskTemplate: { ...spec.TaskTemplate, Networks },
  };
}

/** The spec with a tag in each image's name, as Docker's client sends it. */
function withTag(spec: ServiceSpec): ServiceSpec {
  return mapContainers(spec, (container) => {
    const image = imageOf(container);
    if (image === "" || image === PROCESS_IMAGE) return container;
    return withContainer(container, { Image: withDefaultTag(image) });
  });
}

/** The spec without digests that came from a registry. That of a build, or of the files, is in the label too. */
function unpinned(spec: ServiceSpec): ServiceSpec {
  return withImages(spec, (image, name) =>
    spec.Labels?.[imageLabel(name)]?.includes("@")
      ? undefined
      : { image: image.replace(/@.*/, "") },
  );
}

/** A change of placement or labels leaves the containers running. */
function containerPartOf({ TaskTemplate }: ServiceSpec): ServiceSpec {
  const { Placement: _, ...rest } = TaskTemplate;
  return { TaskTemplate: rest };
}

async function prepareService(
  work: Work,
  wanted: ServiceSpec,
  service: Service | undefined,
  {
    present,
    versions,
    untouched,
  }: Pick<Prepared, "present" | "versions"> & {
    readonly untouched: ReadonlySet<string> | undefined;
  },
  { resolveImage = "always", logins }: DeployOptions,
): Promise<PreparedService> {
  const live = containersIn(service?.Spec);
  const containers = containersIn(wanted);
  const keepsImage = (container: string): boolean => {
    const now = imageOf(live.get(container));
    const image = imageOf(containers.get(container));
    if (resolveImage === "always") return false;
    if (untouched || now === "") return now === image;
    return service?.Spec.Labels?.[imageLabel(container)] === wanted.Labels?.[imageLabel(container)];
  };
  const only = [...containers.keys()].filter((container) => !keepsImage(container));
  const merged = service ? specOver(service, wanted, keepsImage) : wanted;
  const headers = await registryHeaders(merged, logins);
  const isAsked = only.length > 0 && resolveImage !== "never";
  const asked = untouched && resolveImage === "always" ? unpinned(merged) : merged;
  const name = wanted.Name ?? "";
  if (untouched?.has(name) && !isAsked && Object.keys(headers).length === 0)
    return {
      name,
      spec: wanted,
      service,
      changes: [],
      access: undefined,
      headers,
      isUntouched: true,
    };
  const notes: string[] = [];
  const onNodeImage = (note: string): void => void notes.push(note);
  const pinning = { logins, before: service?.Spec, only, onNodeImage };
  const spec = withTag(isAsked ? await pinImages(work, asked, pinning) : merged);
  const changesIn = (part: (whole: ServiceSpec) => ServiceSpec): readonly FieldChange[] =>
    service
      ? serviceChanges(
          part(service.Spec),
          part(asStored(withVersions(spec, versions), service, present)),
          present.networkNames,
        )
      : [];
  const changes = changesIn((whole) => whole);
  if (!service || changes.length > 0) for (const note of notes) work.onWarning(note);
  const replacesTasks = changes.length > 0 && changesIn(containerPartOf).length > 0;
  const access = hostAccessChange(service?.Spec, spec, present.networkNames);
  return { name, spec, service, changes, replacesTasks, access, headers, isUntouched: false };
}

interface Planned {
  readonly plan: Plan;
  readonly versions: FileVersions;
  /** In an edit: the services that stay as they are. */
  readonly untouched: ReadonlySet<string> | undefined;
  readonly running: readonly RunningTask[];
}

/** Gathers the facts for the planner, and asks it. */
async function makePlan(
  work: Work,
  given: Stack,
  { present, recorded }: { readonly present: StackObjects; readonly recorded: Recorded },
  options: DeployOptions,
): Promise<Planned> {
  const { edit, hasFiles } = options;
  if (edit && edit.revision !== recorded.revision) throw editConflict(given.name);
  const live = present.services.map(({ Spec }) => Spec);
  checkRefusedAddresses(work, given, live);
  const facts = { live, isEdit: Boolean(edit?.base) };
  const removed = recorded.record?.Removed ?? [];
  const earlier = [...live, ...removed];
  const formed = async (one: Stack): Promise<Stack> => {
    const placed = await withDeployedVolumes(work.api, one, earlier, recorded.volumes, options);
    return withDeployedKeys(
      withPlainCopies(placed, await findPlainCopies(work, placed, facts)),
      earlier,
    );
  };
  const loaded = await formed(given);
  const kept = edit?.base && (await formed(edit.base));
  if (kept) checkFilled(loaded, kept);
  const namesOf = (one: Stack) => volumeNamesOf(one, recorded.volumes, earlier);
  const names = namesOf(loaded);
  const located = withVolumeNames(loaded, names);
  const base = kept && withVolumeNames(kept, namesOf(kept));
  const asInFiles = async (): Promise<
    Pick<Planned, "versions" | "untouched"> & { stack: Stack }
  > => {
    const found = await findVersions(work.api, loaded);
    const settled = withDeployedAccess(located, live, found);
    for (const warning of keptAccessWarnings(located, settled)) work.onWarning(warning);
    return { stack: settled, versions: found, untouched: undefined };
  };
  const { stack, versions, untouched } =
    edit && base ? await applyEdit(work, located, { ...edit, base }, present) : await asInFiles();
  const inUse = sourcesOf(live);
  const directories = stack.compose?.directories ?? [];
  const filled = new Set(directories.map(({ path }) => path).filter((path) => hasFiles?.(path)));
  const added = uploadableIn(stack).filter((volume) => !inUse.has(volume));
  const engineVolumes = new Set(added.length > 0 ? await options.engineVolumes?.(added) : []);
  const volumes = needsVolumes({ stack, live, removed })
    ? await listVolumesIfAllowed(work.api, engineVolumes.size > 0)
    : undefined;
  const { services, volumes: recordedVolumes } = recorded;
  const { networkNames } = present;
  const lagging = await readLagging(work.api, present, stack.services);
  const running = await readRunning(work.api, present, stack);
  const state = {
    live,
    lagging,
    // An edit must keep a stop-first that a user has set outside the files.
    running: facts.isEdit ? [] : running,
    removed,
    services,
    recordedVolumes,
    networkNames,
    volumes,
    swarmBackups: await readSwarmBackups(work.api, present.services, [...live, ...removed]),
  };
  const files = await planChangedFiles(work, stack, { live, removed, versions }, options);
  const plan = planDeployment(
    { loaded, names, stack: files.stack, files, ...state, filled, engineVolumes },
    options,
  );
  const before = new Map(stack.services.map((spec) => [spec.Name, spec]));
  const isAsEdited = (spec: ServiceSpec): boolean =>
    Boolean(untouched?.has(nameOf(spec))) &&
    !plan.replaced.has(nameOf(spec)) &&
    isDeepStrictEqual(spec, before.get(spec.Name));
  return {
    plan,
    versions,
    running,
    untouched: untouched && new Set(plan.stack.services.filter(isAsEdited).map(nameOf)),
  };
}

/**
 * Reads the stack's objects, plans the deployment, resolves its images and has the managers validate every service. Writes nothing.
 * @throws SwarmError `invalid` with every error, each with its place in the files; OpenQuestions
 */
export async function prepare(work: Work, given: Stack, options: DeployOptions): Promise<Prepared> {
  // An edit writes only the services that it changes.
  if (!options.edit?.base) checkServiceCount(given.name, given.services.length);
  const { present, recorded } = await readDeployed(work.api, given.name);
  const loaded = withFormerTeam(given, present, recorded, options.folder);
  const { plan, versions, untouched, running } = await makePlan(
    work,
    loaded,
    { present, recorded },
    options,
  );
  const { stack } = plan;
  for (const warning of plan.warnings) work.onWarning(warning);
  const { Told = [] } = recorded.record ?? {};
  const notes = await options.notesOn?.(plan);
  const known = options.repeatsNotes ? [] : Told;
  const toldFirst = notes ? tellNew(work, notes, known) : Told;
  const isReplaced = ({ Spec }: Service): boolean => plan.replaced.has(nameOf(Spec));
  const continued = present.services.filter((service) => !isReplaced(service));
  const byName = new Map(continued.map((service) => [service.Spec.Name, service]));
  const limit = new Limit(REQUESTS_MAX);
  const isCreated = (path: string): boolean =>
    Boolean(loaded.shortPaths?.has(path)) &&
    !options.hasFiles?.(path) &&
    !plan.movedPaths.has(path);
  const compare = (spec: ServiceSpec): Promise<PreparedService> => {
    const live = byName.get(spec.Name);
    const wanted = withCreatedPaths(inDeployedMode(spec, live, loaded), live?.Spec, isCreated);
    return prepareService(work, wanted, live, { present, versions, untouched }, options);
  };
  const offered = await withOfferedGpus(work.api, stack);
  const ordered = inOrder(await withWaitForOldLeader(work.api, offered), (spec) => spec);
  const compared = await Promise.all(
    ordered.map((spec) => limit.run(() => compare(spec), work.signal)),
  );
  // An edit deploys only what was edited.
  const followed = untouched
    ? compared
    : await withRetries(work.api, withFollowers(compared, loaded, plan.fresh));
  const deployed = present.services.map(({ Spec }) => Spec);
  const services = followed.map((one) =>
    withDeployedOrder(one, stack.services, { loaded, live: deployed, services: recorded.services }),
  );
  const interruptions =
    notes && stack.compose ? interruptionNotes(services, deployed, running, known) : [];
  const toldNow = [...toldFirst, ...tellNew(work, interruptions, known)];
  // The notes of the other services were not looked at, and may still be true.
  const told = stack.unselected?.length ? withEarlier(toldNow, Told) : toldNow;
  const wanted = new Set([
    ...services.map(({ name }) => name),
    ...(stack.unselected ?? []).map(nameOf),
  ]);
  const others = present.services.filter(({ Spec }) => !wanted.has(Spec.Name ?? ""));
  const joiners = new Set(findAbsorbed(others, loaded.services).map(({ service }) => service));
  const unnamed = others.filter((service) => !joiners.has(service));
  const leftOver = unnamed.filter(({ Spec }) => !plan.pruned.has(nameOf(Spec)));
  const pruned = unnamed.filter(({ Spec }) => plan.pruned.has(nameOf(Spec)));
  // An edit that does not touch such a service leaves it as it was deployed.
  const absorbed = findAbsorbed([...joiners], stack.services);
  const asked = {
    stack,
    present,
    recorded,
    plan,
    versions,
    services,
    leftOver,
    pruned,
    replaced: present.services.filter(isReplaced),
    absorbed,
    told,
  };
  const prepared = { ...asked, services: await withoutRefusedAddresses(work, asked) };
  const written = prepared.services.filter(({ isUntouched }) => !isUntouched);
  checkServiceCount(given.name, written.length + removedBy(prepared).length);
  await validate(work, prepared, limit);
  return prepared;
}
