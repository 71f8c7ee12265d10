/** What the client must copy from its machine, check or confirm with the user before a deployment is stored. */
import { keepsToOneMachine } from "../../../compose/compose-mode.ts";
import { imageVolumesOf } from "../../../compose/image-volumes.ts";
import type { Stack } from "../../../compose/load.ts";
import { SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type {
  CopiedDirectory,
  LocalFacts,
  LocalWork,
  VolumeCopy,
} from "../../../contract/api/stack-types.ts";
import { notCopiedNote } from "../../../contract/directory-volume.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { sourcesOf } from "../../../contract/views/storage.ts";
import { localVolumes } from "../../../contract/views/volumes.ts";
import { answerFor } from "./answers.ts";
import type { DeployChoices } from "./facts.ts";
import { linkedVolumes, volumesToPlace } from "./linked-volumes.ts";
import { changesMode } from "./mode.ts";
import type { Prepared } from "./prepared.ts";
import { uploadableIn } from "../../../compose/volume-names.ts";

const UNKNOWN_FILES =
  "the volumes of the nodes cannot be listed, so a changed service may have files in a volume that ends with its task";

/** The project's non-empty directories whose volumes already exist in the swarm. */
function copiedIn(
  { compose }: Stack,
  local: LocalFacts,
  { Volumes: volumes = [] }: StackSnapshot,
): readonly Omit<CopiedDirectory, "IsUnused">[] {
  const filled = new Set(local.FilledPaths);
  return (compose?.directories ?? []).flatMap(({ path: Path, volume: Volume }) => {
    const copies = filled.has(Path) ? volumes.filter(({ Name }) => Name === Volume) : [];
    const [CopiedAt] = copies.map(({ RecordedAt = "" }) => RecordedAt).toSorted();
    return CopiedAt === undefined ? [] : { Path, Volume, CopiedAt };
  });
}

/** Notes that say how each mounted path of the project is deployed. Each note is shown once for a stack. */
export function pathNotes(
  stack: Stack,
  local: LocalFacts,
  snapshot: StackSnapshot,
): readonly string[] {
  const { notes = [], directories = [] } = stack.compose ?? {};
  return [
    ...notes,
    ...directories.map(({ shown, volume }) => `${shown} is the volume ${volume}`),
    ...copiedIn(stack, local, snapshot).map(notCopiedNote),
  ];
}

/** The warnings about volumes that Compose may have left on the client's machine, and that are not copied. */
export function engineWarnings(
  stack: Stack,
  live: readonly ServiceSpec[],
  local: LocalFacts,
  { Volumes: volumes = [] }: StackSnapshot,
): readonly string[] {
  const inUse = sourcesOf(live);
  const added = uploadableIn(stack).filter((volume) => !inUse.has(volume));
  const copies = new Map(volumes.toReversed().map((copy) => [copy.Name, copy]));
  const empty = local.IsEngineUnreadable ? added.filter((volume) => !copies.has(volume)) : [];
  if (empty.length > 0)
    return [
      `Note: new volumes start empty: ${empty.join(", ")}. If Compose has left data in them on this machine, it stays here. ` +
        'It is copied only if "docker volume ls" works here before their first deployment.',
    ];
  const onEngine = new Set(local.EngineVolumes);
  return added
    .flatMap((volume) => (onEngine.has(volume) && copies.get(volume)) || [])
    .map(
      ({ Name, Node, NodeID }) => `The volume ${Name} is used as it is on node ${Node ?? NodeID}`,
    );
}

/**
 * The placement request for a new volume. It combines the constraints of all services that share volumes with it,
 * since they need one node.
 */
function placeOf(
  Volume: string,
  { stack, services }: Prepared,
): Pick<VolumeCopy, "Volume" | "Linked" | "Placement"> {
  const all = [...services.map(({ spec }) => spec), ...(stack.unselected ?? [])];
  const linked = linkedVolumes(Volume, all);
  const mounting = all.filter((spec) => localVolumes(spec).some((name) => linked.has(name)));
  const users = mounting.some(keepsToOneMachine)
    ? [...mounting, ...all.filter(keepsToOneMachine)]
    : mounting;
  const Constraints = users.flatMap((spec) => spec.TaskTemplate.Placement?.Constraints ?? []);
  const devices = users.flatMap((spec) => spec.Labels?.["skep.devices"] ?? []).join();
  // The request leaves out the service's networks, secrets and configs, which may not exist yet.
  const { ContainerSpec, Resources, Placement } = users[0]?.TaskTemplate ?? {};
  const TaskTemplate = {
    ContainerSpec: { Image: ContainerSpec?.Image, Mounts: ContainerSpec?.Mounts },
    Resources,
    Placement: { ...Placement, Constraints },
  };
  // This label allows the request beside any database server. The request stands for the services themselves, so a
  // database among them must not count as a second server on its files.
  const Labels = { "skep.devices": devices, [SHARES_DATA_LABEL]: "*" };
  return {
    Volume,
    Linked: [...linked],
    Placement: { Name: `${stack.name}_placement`, Labels, TaskTemplate },
  };
}

function copiesOf(
  prepared: Prepared,
  inUse: ReadonlySet<string>,
  local: LocalFacts,
): readonly VolumeCopy[] {
  const { stack, snapshot, services, plan } = prepared;
  if (!stack.compose) return [];
  const known = new Set(snapshot.Volumes?.map(({ Name }) => Name) ?? inUse);
  const [filled, owned] = [new Set(local.FilledPaths), new Set(local.OwnedPaths)];
  const directories = stack.compose.directories.flatMap(
    ({ path, volume, subpaths, isFile }): readonly VolumeCopy[] => {
      const IsOptional = !filled.has(path) && subpaths.length === 0;
      if (known.has(volume) || (IsOptional && !owned.has(path))) return [];
      const From = isFile ? "file" : "directory";
      return [{ ...placeOf(volume, prepared), From, Path: path, Subpaths: subpaths, IsOptional }];
    },
  );
  const existing = new Set([
    ...inUse,
    ...known,
    ...directories.map(({ Volume }) => Volume),
    ...plan.uploads,
  ]);
  const selected = services.map(({ spec }) => spec);
  const empty = stack.unselected ? volumesToPlace(selected, stack.unselected, existing) : [];
  return [
    ...directories,
    ...plan.uploads.map((name): VolumeCopy => ({ ...placeOf(name, prepared), From: "engine" })),
    ...empty.map((name): VolumeCopy => ({ ...placeOf(name, prepared), From: "empty" })),
  ];
}

/** The IDs of the deployed services whose tasks do not stay as they are. */
function changedBy({ services, plan, pruned, replaced }: Prepared): ReadonlySet<string> {
  const formerNames = new Set(plan.services.flatMap(({ FormerNames = [] }) => FormerNames));
  const changed = [
    ...services.flatMap(({ service, changes }) => (service && changes.length > 0 ? service : [])),
    ...pruned.filter(({ Spec }) => formerNames.has(Spec.Name ?? "")),
    ...replaced,
  ];
  return new Set(changed.map(({ ID }) => ID));
}

/** @param isOneOff whether only a one-off task is prepared, which changes no service */
export function localWorkOf(
  prepared: Prepared,
  local: LocalFacts,
  choices: DeployChoices,
  isOneOff: boolean,
): LocalWork {
  const { stack, snapshot, plan } = prepared;
  const live = snapshot.Services.map(({ Spec }) => Spec);
  const inUse = new Set(live.flatMap(localVolumes));
  const tasks = stack.compose && !isOneOff ? snapshot.Tasks : [];
  const { risky, notes } = imageVolumesOf(snapshot.Services, tasks, snapshot.Volumes ?? []);
  const changed = changedBy(prepared);
  const isUnknown =
    !snapshot.Volumes &&
    tasks.some(
      ({ ServiceID = "", Status }) => Status.State === "running" && changed.has(ServiceID),
    );
  const lost = risky.filter(({ serviceId, hasData }) => hasData && changed.has(serviceId));
  // Whoever has just chosen to leave data behind is not asked about it again.
  const open = plan.effects.filter(({ Action, Subject }) =>
    isOneOff ? Action === "copy-in" : Action !== "leave-behind" || !plan.answered.has(Subject),
  );
  return {
    IsFirst: live.length === 0,
    ChangesMode: changesMode(stack, live),
    IsRisky: open.some(({ Weight }) => Weight === "risky"),
    LostFiles: isUnknown ? [UNKNOWN_FILES] : lost.map(({ advice }) => advice),
    Copies: copiesOf(prepared, inUse, local),
    Directories: copiedIn(stack, local, snapshot).map((one) => ({
      ...one,
      IsUnused: !inUse.has(one.Volume) && answerFor(one.Volume, choices) !== "keep",
    })),
    KnownNotes: notes,
  };
}

/** Whether a deployment is answered with its plan, because the client has something to confirm, check or copy first. */
export function waitsForClient(work: LocalWork, { IsReady }: LocalFacts): boolean {
  const { IsFirst, ChangesMode, IsRisky, LostFiles, Copies, Directories } = work;
  // Before a first deployment, the client checks that Docker Compose on its machine no longer writes to the project's
  // directories that were copied into volumes.
  const mustCheck = Directories.some(({ IsUnused }) => IsUnused || IsFirst);
  return !IsReady && (ChangesMode || IsRisky || mustCheck || LostFiles.length + Copies.length > 0);
}
