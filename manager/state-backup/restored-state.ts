import { assert } from "../../lib/assert.ts";
import { invalid } from "../../lib/errors.ts";
import { restoredAll } from "../../model/data/copy-state.ts";
import { endsTasks } from "../../model/intent.ts";
import { isLive, stateOf } from "../../model/task-state.ts";
import { hasLocalVolume } from "../../model/data/task-storage.ts";
import { make } from "../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  NodeMembership,
  NodeRole,
  NodeState,
  TaskState,
  TokenPurpose,
  VolumePolicy,
  type Certificate,
  type Node,
  type OffsiteSpec,
  type Service,
  type SlotHold,
  type Task,
} from "../../proto/generated.ts";
import type { Change, StoreView, Tables } from "../store/tables.ts";
import type { Backup } from "./backup-file.ts";

/**
 * How far the Raft index of a restored cluster is ahead of the backup's index. Versions that were assigned after
 * the backup, and are lost, must not be reused with another meaning. etcd recommends the same billion for its
 * restores.
 */
const INDEX_GAP = 1_000_000_000;

/** The machine that replaces the manager from which the backup was taken. */
export interface Successor {
  readonly certificate: Certificate;
  readonly timeMs: number;
  /** The repository that the backup is from, if all nodes are lost. The machine is then a new node, which its certificate names. */
  readonly offsite?: OffsiteSpec | undefined;
}

/** The node from which the backup was taken, which the restored manager becomes. */
export function originNode({ origin, tables }: Backup): Node {
  const node = tables.view.node.get(origin.nodeId);
  if (node) return node;
  const text = `the backup does not contain node ${origin.nodeId}, from which it was taken: use another one`;
  throw invalid(text);
}

/** The node that made the backup gets a new certificate, and its tasks start from the beginning. */
function takeOverNode(backup: Backup, certificate: Certificate): readonly Change[] {
  const node = originNode(backup);
  const spec = node.spec && { ...node.spec, desiredRole: NodeRole.MANAGER };
  const object = { ...node, spec, role: NodeRole.MANAGER, certificate };
  const { view } = backup.tables;
  const withData = [...view.task.all()].filter((task) => mustAskDisks(task, node.id, view));
  return [
    { kind: "node", action: "update", object, expected: 0 },
    ...resetTasks(backup.tables, node.id, new Set(withData)),
    ...replaceTasks(withData, node.id, view),
    ...doubtRecords(backup),
  ];
}

/**
 * Whether the task would start on local volumes without a check of the volume records, and so has to be replaced. A
 * task that already runs on another node is never started again, so it can stay.
 */
function mustAskDisks(task: Task, originId: string, view: StoreView): boolean {
  const isReplica = view.service.get(task.serviceId)?.spec?.mode === "replicated";
  if (!isReplica || !isLive(task) || !hasLocalVolume(task.spec)) return false;
  return task.nodeId === originId || stateOf(task) < TaskState.RUNNING;
}

/**
 * Ends the tasks, and gives each slot a released hold: the marker that restarts a replica after work on its volumes.
 * That gives each task a successor, whatever its restart policy says.
 */
function replaceTasks(
  tasks: readonly Task[],
  originId: string,
  view: StoreView,
): readonly Change[] {
  const holds = new Map<Service, readonly SlotHold[]>();
  const ended = tasks.map((task): Change => {
    const service = view.service.resolve(task.serviceId);
    const others = (holds.get(service) ?? service.holds).filter(({ slot }) => slot !== task.slot);
    const hold = make("SlotHold", { slot: task.slot, nodeId: task.nodeId, isReleased: true });
    const isHeld = service.holds.some(({ slot }) => slot === task.slot);
    if (!isHeld) holds.set(service, [...others, hold]);
    const over = make("TaskStatus", {
      ...task.status,
      state: TaskState.SHUTDOWN,
      message: "restored",
    });
    const status = task.nodeId === originId ? over : task.status;
    const object = { ...task, desiredState: TaskState.SHUTDOWN, status };
    return { kind: "task", action: "update", object, expected: 0 };
  });
  const held = [...holds].map(([service, own]): Change => {
    return { kind: "service", action: "update", object: { ...service, holds: own }, expected: 0 };
  });
  return [...ended, ...held];
}

/**
 * Marks the volume records as unconfirmed: replicas may have moved since the backup, and this machine may lack its
 * volumes. See `restored-records.ts`.
 */
function doubtRecords({ tables, origin }: Backup): readonly Change[] {
  const restored = restoredAll([...tables.view.volumeCopy.all()], origin.index);
  return restored.map((object) => ({ kind: "volumeCopy", action: "update", object, expected: 0 }));
}

/**
 * Adds this machine as a new node: it has none of the old node's volumes, so it must not pass for that node. Also sets
 * the volume policy `wait`, which keeps replicas from starting without their volumes.
 */
function addNewNode(backup: Backup, certificate: Certificate): readonly Change[] {
  const role = NodeRole.MANAGER;
  const object = make("Node", {
    id: certificate.cn,
    spec: make("NodeSpec", {
      annotations: make("Annotations"),
      desiredRole: role,
      membership: NodeMembership.ACCEPTED,
    }),
    role,
    certificate,
    status: make("NodeStatus", { state: NodeState.UNKNOWN }),
    vxlanUdpPort: originNode(backup).vxlanUdpPort,
  });
  const waiting = [...backup.tables.view.cluster.all()].map((cluster): Change => {
    const policy = { volumePolicy: VolumePolicy.WAIT, startsEmpty: false };
    const spec = make("ClusterSpec", { ...cluster.spec, ...policy });
    return { kind: "cluster", action: "update", object: { ...cluster, spec }, expected: 0 };
  });
  return [{ kind: "node", action: "create", object }, ...waiting, ...doubtNodes(backup)];
}

/**
 * Marks the ready nodes as UNKNOWN. The off-site restore replaces the nodes that are not ready, and may read their
 * states before the new leader's first write has marked them.
 */
function doubtNodes({ tables }: Backup): readonly Change[] {
  const ready = [...tables.view.node.all()].filter((one) => one.status?.state === NodeState.READY);
  return ready.map((node) => {
    const status = make("NodeStatus", { ...node.status, state: NodeState.UNKNOWN });
    return { kind: "node", action: "update", object: { ...node, status }, expected: 0 };
  });
}

/** The restored swarm writes to the off-site repository under a name of its own; see contract/offsite/snapshots.ts. */
function noteRestore({ view }: Tables, { timeMs, offsite: given }: Successor): readonly Change[] {
  return [...view.offsite.all()].map((offsite) => {
    const restoredAtMs = [...offsite.restoredAtMs, timeMs];
    const spec = given ?? offsite.spec;
    const object = {
      ...offsite,
      spec,
      restoredAtMs,
      setAtMs: timeMs,
      isRestoring: given !== undefined,
    };
    return { kind: "offsite", action: "update", object, expected: 0 };
  });
}

/**
 * Fails the unfinished operations on volumes. The volumes have changed since the backup, so a restore or a recovery
 * that was under way must not be repeated.
 */
function endOperations({ view }: Tables, timeMs: number): readonly Change[] {
  const open = [...view.dataOperation.all()].filter(({ phase }) => phase < Phase.SUCCEEDED);
  return open.map((operation) => {
    const error = "the swarm's state was restored from a backup";
    const object = { ...operation, phase: Phase.FAILED, untilMs: timeMs, stopped: [], error };
    return { kind: "dataOperation", action: "update", object, expected: 0 };
  });
}

/** Whoever restores a state wants its services back, so a stop or a removal that was under way does not go on. */
function endRequests({ view }: Tables): readonly Change[] {
  return [...view.service.all()]
    .filter(({ intent }) => intent && endsTasks(intent))
    .map((service) => {
      const object = { ...service, intent: null };
      return { kind: "service", action: "update", object, expected: 0 };
    });
}

/**
 * The backup cannot know which logins, sessions and invitations were revoked or used since, so all of them end. The tokens of
 * programs stay, and the command that restores names them.
 */
function endLogins({ view }: Tables): readonly Change[] {
  return [...view.accessToken.all()]
    .filter(({ spec }) => spec?.purpose !== TokenPurpose.PROGRAM)
    .map(({ id }) => ({ kind: "accessToken", action: "remove", id, expected: 0 }));
}

/** Adapts the state of a backup to its new machine, and returns its new Raft index. */
export function restoreTables(backup: Backup, successor: Successor): number {
  const { tables, origin } = backup;
  const { certificate, timeMs, offsite } = successor;
  // Adding the backup's age in milliseconds puts a second restore of the same backup above all indexes of the first,
  // which has made less than one write per millisecond.
  const index = origin.index + INDEX_GAP + Math.max(0, Math.floor(timeMs - origin.takenAtMs));
  const apply = (changes: readonly Change[]): void => {
    const result = tables.apply(changes, { index, timeMs });
    assert(!("code" in result), "a state that keeps the rules takes these changes");
  };
  // Applied separately, because the other changes may write the same services.
  apply(endRequests(tables));
  apply([
    ...(offsite ? addNewNode(backup, certificate) : takeOverNode(backup, certificate)),
    ...noteRestore(tables, successor),
    ...endOperations(tables, timeMs),
    ...endLogins(tables),
  ]);
  return index;
}

/** Resets the node's unfinished tasks to ASSIGNED, the state in which the scheduler left them. */
function resetTasks(
  { view }: Tables,
  nodeId: string,
  except: ReadonlySet<Task>,
): readonly Change[] {
  return [...view.task.by("node", nodeId)].flatMap((task): Change[] => {
    const { status } = task;
    if (except.has(task)) return [];
    if (!status || status.state <= TaskState.ASSIGNED || status.state > TaskState.RUNNING)
      return [];
    const before = { ...status, state: TaskState.ASSIGNED, message: "restored", container: null };
    return [{ kind: "task", action: "update", object: { ...task, status: before }, expected: 0 }];
  });
}
