import { AssignmentDigest, resumeDigest } from "../../proto/assignment-digest.ts";
import { make } from "../../proto/codec.ts";
import {
  AssignmentChangeAction,
  AssignmentsMessageType,
  TaskState,
  type AssignmentChange,
  type AssignmentsMessage,
  type Task,
} from "../../proto/generated.ts";
import { versionOf } from "../store/table.ts";
import type { StoreView } from "../store/tables.ts";
import { tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";
import { neededFiles } from "../../model/data/needed-files.ts";
import { VolumeAssignments } from "./volume-assignments.ts";
import { nativeNetworksOf } from "../../model/native-network.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { labelOf } from "../../model/owner.ts";
import { configIds, secretIds, workloadOf } from "../../model/workload.ts";
import { stateOf } from "../../model/task-state.ts";
import { hasKnownOwner } from "../../model/data/volume-access.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { expectedGenerations } from "../../model/data/volume-generations.ts";
import { volumeSources, volumesOf } from "../../model/data/volume-mounts.ts";
import { imageVolumeUseOf } from "../../model/data/image-volume-policy.ts";
import { imageReplicaOf } from "../../model/data/image-volumes.ts";
import { fileVolumeNames } from "../../model/data/file-volumes.ts";

type Dependency = "secret" | "config";

const NO_DEPENDENCIES: readonly never[] = [];

/** Whether the task is assigned to a node, so that the agent must know about it. */
function isAssigned(task: Task): boolean {
  return stateOf(task) >= TaskState.ASSIGNED;
}

/** Whether the agent must be sent the change from `sent` to `task`. Its own status reports are not sent back. */
function differs(sent: Task, task: Task): boolean {
  return (
    sent.desiredState !== task.desiredState ||
    sent.spec !== task.spec ||
    sent.networks !== task.networks ||
    sent.endpoint !== task.endpoint ||
    sent.volumes !== task.volumes ||
    sent.assignedGenericResources !== task.assignedGenericResources
  );
}

/** Whether a change of a task may lead to a message for a node. Most changes are the node's own reports. */
export function concernsNode(old: Task | undefined, task: Task): boolean {
  if (!old || old.nodeId !== task.nodeId || isAssigned(old) !== isAssigned(task)) return true;
  return differs(old, task) || dependenciesOf(old).length !== dependenciesOf(task).length;
}

function withOwners(task: Task, view: StoreView): Task {
  const node = view.node.get(task.nodeId);
  if (!task.volumeAccess || !node) return task;
  const ofImages = view.volumeCopy.by("imageReplica", imageReplicaOf(task));
  const ofFiles = fileVolumeNames(task).map((name) => ({ runtime: "docker", name }));
  const owners = [...volumesOf(task, node), ...ofFiles]
    .flatMap((volume) => view.volumeCopy.get(copyId(node.id, volume)) ?? [])
    .concat([...ofImages].filter(({ nodeId }) => nodeId === node.id))
    .filter((copy) => hasKnownOwner(copy) && copy.teamId !== "")
    .map(({ name, teamId }) => [name, teamId]);
  return { ...task, volumeAccess: { ...task.volumeAccess, owners: Object.fromEntries(owners) } };
}

/**
 * Adds the generations that the task's volumes must have reached before the node prepares it. A generation is a number
 * stored with a volume, which reveals a disk that has gone back in time.
 */
function withGenerations(task: Task, view: StoreView): Task {
  if (stateOf(task) >= TaskState.READY || volumeSources(task.spec).length === 0) return task;
  const [cluster] = view.cluster.all();
  return { ...task, volumeGenerations: expectedGenerations(task, volumeLookupOf(view), cluster) };
}

function withImageVolumeUse(task: Task, view: StoreView): Task {
  const service = view.service.get(task.serviceId);
  if (!service || !workloadOf(task.spec)) return task;
  const [cluster] = view.cluster.all();
  const stack = view.stack.get(labelOf(service.spec, STACK_LABEL));
  const imageVolumeUse = imageVolumeUseOf(service, cluster, stack);
  if (stateOf(task) >= TaskState.RUNNING) return { ...task, imageVolumeUse };
  const context = { service, cluster, volumes: volumeLookupOf(view) };
  return { ...task, imageVolumeUse, ...neededFiles(task, tasksInSlot(view, task), context) };
}

function asSent(stored: Task, view: StoreView): Task {
  const task = withImageVolumeUse(withGenerations(withOwners(stored, view), view), view);
  const nativeNetworks = nativeNetworksOf(task.spec, (id) => view.network.get(id));
  return nativeNetworks.length === 0 ? task : { ...task, nativeNetworks };
}

/** The secrets and configs that the task may still use. A node gets only those. */
function dependenciesOf(task: Task): readonly (readonly [Dependency, string])[] {
  if (task.desiredState > TaskState.COMPLETE || stateOf(task) > TaskState.RUNNING) {
    return NO_DEPENDENCIES;
  }
  const secrets = secretIds(task.spec);
  const configs = configIds(task.spec);
  if (secrets.length + configs.length === 0) return NO_DEPENDENCIES;
  return [
    ...secrets.map((id) => ["secret", id] as const),
    ...configs.map((id) => ["config", id] as const),
  ];
}

/**
 * Tracks what one node was sent, and creates the messages that bring it up to date. Pure: the only input is a view
 * of the store.
 */
export class AssignmentSet {
  readonly #nodeId: string;
  readonly #tasks = new Map<string, Task>();
  /** Versions of the secrets and configs that the node has, by `kind/id`. */
  readonly #held = new Map<string, number>();
  readonly #digest = new AssignmentDigest();
  readonly #volumes: VolumeAssignments;
  #sequence = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
    this.#volumes = new VolumeAssignments(nodeId);
  }

  /** The first message of a stream: the complete set, but no tasks if `held` is their digest. */
  complete(view: StoreView, held: string = ""): AssignmentsMessage {
    const tasks = [...view.task.by("node", this.#nodeId)].filter(isAssigned);
    if (held === "" || held !== resumeDigest(tasks))
      return this.#message(this.#diff(view), AssignmentsMessageType.COMPLETE);
    for (const task of tasks) this.#remember({ ...task, meta: null }, undefined);
    return this.#message(this.#diff(view), AssignmentsMessageType.RESUMED);
  }

  /**
   * The changes since the last message; undefined when there are none.
   * @param changed the tasks that may have changed; undefined if other objects may have changed too
   */
  incremental(view: StoreView, changed?: ReadonlySet<string>): AssignmentsMessage | undefined {
    const changes = (changed && this.#diffOf(changed, view)) ?? this.#diff(view);
    if (changes.length === 0) return undefined;
    return this.#message(changes, AssignmentsMessageType.INCREMENTAL);
  }

  #diff(view: StoreView): AssignmentChange[] {
    const tasks: AssignmentChange[] = [];
    const wanted = new Map<string, readonly [Dependency, string]>();
    const present = view.task.by("node", this.#nodeId);
    for (const task of present) {
      if (!isAssigned(task)) continue;
      for (const [kind, id] of dependenciesOf(task)) wanted.set(`${kind}/${id}`, [kind, id]);
      const sent = this.#tasks.get(task.id);
      if (sent && !differs(sent, task)) continue;
      tasks.push(this.#assign(task, view));
    }
    for (const sent of this.#tasks.values()) {
      const task = view.task.get(sent.id);
      if (task && task.nodeId === this.#nodeId) continue;
      tasks.push(this.#takeBack(sent));
    }
    for (const id of this.#volumes.secrets(view)) wanted.set(`secret/${id}`, ["secret", id]);
    // Secrets and volumes are sent before the tasks that use them, and secrets are removed after those tasks.
    const { added, dropped } = this.#dependencies(view, wanted);
    return [...added, ...this.#volumes.changes(view), ...tasks, ...dropped];
  }

  /**
   * The changes of certain tasks only. Every status report of an agent changes a task, and a node may have
   * hundreds. Undefined when secrets or configs are involved, because removing them depends on all tasks.
   */
  #diffOf(ids: ReadonlySet<string>, view: StoreView): AssignmentChange[] | undefined {
    if (this.#held.size > 0) return undefined;
    const updates: Task[] = [];
    const gone: Task[] = [];
    for (const id of ids) {
      const task = view.task.get(id);
      const sent = this.#tasks.get(id);
      if (task?.nodeId !== this.#nodeId) {
        if (sent) gone.push(sent);
      } else if (isAssigned(task)) {
        if (dependenciesOf(task).length > 0) return undefined;
        if (!sent || differs(sent, task)) updates.push(task);
      }
    }
    return [
      ...updates.map((task) => this.#assign(task, view)),
      ...gone.map((sent) => this.#takeBack(sent)),
    ];
  }

  #assign(task: Task, view: StoreView): AssignmentChange {
    this.#remember(task, this.#tasks.get(task.id));
    return update({ item: "task", task: asSent(task, view) });
  }

  #takeBack(sent: Task): AssignmentChange {
    this.#tasks.delete(sent.id);
    this.#digest.remove(sent.id, versionOf(sent));
    return remove({ item: "task", task: make("Task", { id: sent.id }) });
  }

  #remember(task: Task, sent: Task | undefined): void {
    if (sent) this.#digest.remove(sent.id, versionOf(sent));
    this.#digest.add(task.id, versionOf(task));
    this.#tasks.set(task.id, task);
  }

  #dependencies(view: StoreView, wanted: ReadonlyMap<string, readonly [Dependency, string]>) {
    const added: AssignmentChange[] = [];
    const dropped: AssignmentChange[] = [];
    for (const [key, [kind, id]] of wanted) {
      const secret = kind === "secret" ? view.secret.get(id) : undefined;
      const config = kind === "config" ? view.config.get(id) : undefined;
      const version = secret ? versionOf(secret) : config ? versionOf(config) : 0;
      if (version === 0 || this.#held.get(key) === version) continue;
      this.#held.set(key, version);
      if (secret) added.push(update({ item: "secret", secret }));
      if (config) added.push(update({ item: "config", config }));
    }
    for (const key of this.#held.keys()) {
      if (wanted.has(key)) continue;
      this.#held.delete(key);
      const [kind, id] = key.split("/") as [Dependency, string];
      dropped.push(
        remove(
          kind === "secret"
            ? { item: "secret", secret: make("Secret", { id }) }
            : { item: "config", config: make("Config", { id }) },
        ),
      );
    }
    return { added, dropped };
  }

  #message(changes: readonly AssignmentChange[], type: AssignmentsMessageType): AssignmentsMessage {
    const appliesTo = this.#sequence++;
    const hash = this.#digest.toString();
    return { type, appliesTo, resultsIn: this.#sequence, changes, hash, holdProgressMs: 0 };
  }
}

type Item = NonNullable<AssignmentChange["assignment"]>;

const update = (assignment: Item): AssignmentChange => ({
  action: AssignmentChangeAction.UPDATE,
  assignment,
});

const remove = (assignment: Item): AssignmentChange => ({
  action: AssignmentChangeAction.REMOVE,
  assignment,
});
