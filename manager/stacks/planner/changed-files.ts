/**
 * Plans what a deployment does to mounted project files that tasks have written to (contract/file-volume.ts). Such a
 * file lives in a volume that is named after the file's key, and nodes prefer it to any version of the secret that
 * delivers the file. So changes are lost only if the deployment changes the key, or no longer sends the file.
 */
import {
  MAIN_CONTAINER,
  mapContainers,
  withContainer,
} from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { FILE_KEYS_LABEL, fileVolumeName } from "../../../contract/file-volume.ts";
import type { Stack } from "../../../compose/load.ts";
import {
  changedFiles,
  originOf,
  WRITABLE_FILES_DIR,
  writableIn,
  type MountedFile,
} from "../../../contract/views/changed-files.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import { hasContentOf, withVersions, type FileVersions } from "./file-versions.ts";
import { answerFor } from "./answers.ts";
import type { FilePlan, Warn, DeployChoices } from "./facts.ts";
import type { DataQuestion } from "./questions.ts";
import { byName, nameOf, type Use } from "../../../contract/views/storage.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";

/** The key of each file, by its stem: the name of its secret without the version. */
type Keys = ReadonlyMap<string, string>;

const allOf = ({ services, unselected = [] }: Stack): readonly ServiceSpec[] => [
  ...services,
  ...unselected,
];

/** A key for the file whose volume name is not in `taken`. */
function freeKey(stack: string, stem: string, taken: ReadonlySet<string>): string {
  for (let number = 1; ; number++) {
    const key = number === 1 ? stem : `${stem}-${number}`;
    if (!taken.has(fileVolumeName(stack, key))) return key;
  }
}

/**
 * Writes `keys` to the label of the main container and of each sidecar with writable files. Init steps use the main
 * container's label.
 */
function withKeys(spec: ServiceSpec, keys: Keys): ServiceSpec {
  const files = writableIn(spec);
  const entries = files
    .map(({ stem, key }) => [stem, keys.get(stem) ?? key] as const)
    .filter(([stem, key]) => stem !== key);
  if (files.every(({ stem, key }) => (keys.get(stem) ?? key) === key)) return spec;
  const text = JSON.stringify(Object.fromEntries(entries));
  return mapContainers(spec, (one, name) => {
    if (name !== MAIN_CONTAINER && !files.some(({ container }) => container === name)) return one;
    const Labels = { ...one.TaskTemplate.ContainerSpec?.Labels, [FILE_KEYS_LABEL]: text };
    return withContainer(one, { Labels });
  });
}

function withAllKeys(stack: Stack, keys: Keys): Stack {
  const keyed = (spec: ServiceSpec): ServiceSpec => withKeys(spec, keys);
  const { services, unselected } = stack;
  return {
    ...stack,
    services: services.map(keyed),
    ...(unselected && { unselected: unselected.map(keyed) }),
  };
}

const isAt = (one: MountedFile, { container, target }: MountedFile): boolean =>
  one.container === container && one.target === target;

/**
 * Gives the stack's writable files the keys that they were deployed with. A file that was moved within the project
 * gets the key of the file that was mounted at the same target, even if no task has changed it yet: a task may write
 * while it stops.
 * @param earlier the deployed services, and then the removed ones
 */
export function withDeployedKeys(stack: Stack, earlier: readonly ServiceSpec[]): Stack {
  const wanted = allOf(stack).flatMap((spec) => writableIn(spec).map((file) => ({ spec, file })));
  if (wanted.length === 0) return stack;
  const had = earlier.flatMap(writableIn);
  const keys = new Map<string, string>();
  const take = (stem: string, key: string | undefined): void => {
    if (key && !keys.has(stem) && ![...keys.values()].includes(key)) keys.set(stem, key);
  };
  for (const { file } of wanted) take(file.stem, had.find(({ stem }) => stem === file.stem)?.key);
  for (const { spec, file } of wanted) {
    const before = earlier.find((one) => nameOf(one) === nameOf(spec));
    take(file.stem, before && writableIn(before).find((one) => isAt(one, file))?.key);
  }
  for (const { file } of wanted) {
    const taken = new Set([...keys.values()].map((key) => fileVolumeName(stack.name, key)));
    take(file.stem, freeKey(stack.name, file.stem, taken));
  }
  return withAllKeys(stack, keys);
}

export interface FileFacts {
  readonly snapshot: StackSnapshot;
  readonly live: readonly ServiceSpec[];
  readonly removed: readonly ServiceSpec[];
  readonly versions: FileVersions;
}

/** Whether the file at `target` gets other content than it had in `before`; undefined if the earlier secret no longer exists. */
function isEdited(
  { spec, before }: { readonly spec: ServiceSpec; readonly before: ServiceSpec },
  target: string,
  { secrets }: Stack,
  { snapshot, versions }: FileFacts,
): boolean | undefined {
  const had = originOf(before, target);
  const version = versions.get(`secrets/${originOf(spec, target)}`);
  if (version?.ID && version.name === had) return false;
  const file = secrets.find(({ name }) => name === originOf(spec, target));
  if (!file || file.isExternal) return originOf(withVersions(spec, versions), target) !== had;
  const stored = snapshot.Secrets.find(({ Spec }) => Spec.Name === had);
  return stored && !hasContentOf(stored, file);
}

/** Whether any container of the service has a mount or a secret at `target`. */
function mountsAt(spec: ServiceSpec, target: string): boolean {
  return containerSpecs(spec).some(({ Mounts = [], Secrets = [] }) =>
    [...Mounts.map(({ Target }) => Target), ...Secrets.map(({ File }) => File?.Name)].some(
      (other = "") => cleanPath(other) === cleanPath(target),
    ),
  );
}

function questionAbout(service: string, file: MountedFile, canKeep: boolean): DataQuestion {
  const { container, target, volume: source } = file;
  const place = `${container} ${target}`;
  const from: Use = {
    place,
    target,
    source,
    subpath: "",
    isBind: false,
    isWritten: true,
    kind: "file",
  };
  const kept = canKeep ? { Volume: source } : undefined;
  const to = { ...from, source: "" };
  return {
    kind: "data",
    service,
    possiblePredecessor: "",
    from,
    to,
    isWithin: false,
    kept,
    isFile: true,
  };
}

function leftBehind(Service: string, { target, volume }: MountedFile): PlanEffect {
  const Text = `What ${Service} has written to ${target} stays behind in the volume ${volume}, which it no longer uses`;
  return { Kind: "data", Action: "leave-behind", Service, Subject: volume, Text, Weight: "risky" };
}

function goesOn(Service: string, { target, volume }: MountedFile, isRoutine: boolean): PlanEffect {
  const Text = `${Service} goes on with the ${target} that a task has changed, in the volume ${volume}. To replace it with your file, add --data ${volume}=leave`;
  const Weight = isRoutine ? "routine" : "notable";
  return { Kind: "data", Action: "keep", Service, Subject: volume, Text, Weight };
}

/**
 * Warns if an edit replaces a file whose changes are not in a volume, as on a node of release 0.6.0. No answer could
 * preserve them, so nothing is asked.
 */
function warnOfUnkeptChanges(
  onWarning: Warn,
  stack: Stack,
  facts: FileFacts,
  inVolumes: ReadonlySet<string>,
): void {
  const { Services, Tasks, Nodes } = facts.snapshot;
  const deployed = byName(facts.live);
  for (const spec of stack.services) {
    const before = deployed.get(nameOf(spec));
    if (!before) continue;
    const replaced: string[] = [];
    for (const file of writableIn(before).filter(({ volume }) => !inVolumes.has(volume))) {
      const stays = writableIn(spec).some((one) => isAt(one, file));
      if (!stays || isEdited({ spec, before }, file.target, stack, facts))
        replaced.push(file.target);
    }
    if (replaced.length === 0) continue;
    const service = Services.find(({ Spec }) => Spec === before);
    const tasks = Tasks.filter(({ ServiceID }) => ServiceID === service?.ID);
    for (const { target, nodeId: id } of changedFiles(before, tasks)) {
      if (!replaced.includes(target)) continue;
      const node = Nodes.find(({ ID }) => ID === id);
      onWarning(
        `Service ${nameOf(spec)} has written to ${target}, and goes on without those changes. ` +
          `Node ${node ? nodeName(node) : id} keeps them in ${WRITABLE_FILES_DIR} of its state directory.`,
      );
    }
  }
}

/**
 * Asks which version to use if both a task and the user have changed a file. If the task's version is left behind, the
 * file gets a new key and so a new volume.
 */
export function planChangedFiles(
  onWarning: Warn,
  stack: Stack,
  facts: FileFacts,
  choices: DeployChoices,
): FilePlan & { readonly stack: Stack } {
  const { snapshot, live, removed } = facts;
  const earlier = byName([...removed, ...live]);
  const hasFiles = [...live, ...stack.services].some((spec) => writableIn(spec).length > 0);
  const listed = (hasFiles && snapshot.Volumes) || [];
  const changed = new Set(
    listed.flatMap(({ Name, State, IsEmpty, DeletedAt }) =>
      State === "superseded" || IsEmpty || DeletedAt ? [] : Name,
    ),
  );
  warnOfUnkeptChanges(onWarning, stack, facts, changed);
  const taken = new Set([
    ...listed.map(({ Name }) => Name),
    ...[...earlier.values(), ...allOf(stack)].flatMap(writableIn).map(({ volume }) => volume),
  ]);
  const [open, effects]: [DataQuestion[], PlanEffect[]] = [[], []];
  const [left, keys] = [new Set<string>(), new Map<string, string>()];
  for (const spec of stack.services) {
    const [name, before] = [nameOf(spec), earlier.get(nameOf(spec))];
    const [now, had] = [writableIn(spec), before ? writableIn(before) : []];
    for (const file of now.filter(({ volume }) => changed.has(volume))) {
      const isKnown = before && had.some((one) => isAt(one, file));
      const edited = isKnown ? isEdited({ spec, before }, file.target, stack, facts) : undefined;
      // An answer for all volumes (`*`) applies only to files that are asked about, so that it does not reset the others.
      const answer = edited ? answerFor(file.volume, choices) : choices.data?.[file.volume];
      if (answer === "leave") {
        keys.set(file.stem, freeKey(stack.name, file.stem, taken));
        left.add(file.volume);
        effects.push(leftBehind(name, file));
      } else if (edited && !answer) open.push(questionAbout(name, file, true));
      else effects.push(goesOn(name, file, edited === false));
    }
    for (const file of had) {
      if (!changed.has(file.volume) || now.some(({ volume }) => volume === file.volume)) continue;
      const isLeft = answerFor(file.volume, choices) === "leave";
      if (isLeft) left.add(file.volume);
      if (!isLeft && mountsAt(spec, file.target)) open.push(questionAbout(name, file, false));
      else effects.push(leftBehind(name, file));
    }
  }
  return { stack: withAllKeys(stack, keys), open, effects, volumes: [...changed], left: [...left] };
}
