/** Random records of one volume on three nodes, and everything that can change them. */
import * as fc from "fast-check";
import { imageVolumeName } from "../../../contract/image-volume.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { noteChoice } from "../../../manager/volumes/records/choice.ts";
import { CopyDraft } from "../../../manager/volumes/records/copy-draft.ts";
import {
  forget,
  handOver,
  noteGivenUp,
  noteIncoming,
  noteLocked,
  noteReplaced,
  noteRestored,
  noteRestoredFor,
  noteSwitched,
  noteRecoveryTarget,
} from "../../../manager/volumes/records/operation-records.ts";
import { noteReport, rejoined } from "../../../manager/volumes/records/node-report.ts";
import { RestoredRecords } from "../../../manager/volumes/records/restored-records.ts";
import { noteUse } from "../../../manager/volumes/records/task-use.ts";
import { SCHEMAS } from "../../../manager/store/schema.ts";
import { Table } from "../../../manager/store/table.ts";
import { Tables, type StoreView } from "../../../manager/store/tables.ts";
import type { Transaction } from "../../../manager/store/transaction.ts";
import { doubted, restoredAll, withClaims } from "../../../model/data/copy-state.ts";
import type { Cause } from "../../../model/data/copy-transitions.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make } from "../../../proto/codec.ts";
import {
  MountType,
  NodeState,
  TaskState,
  VolumeCopyState as State,
  VolumeUse,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";

const NODES = ["n1", "n2", "n3"];
const COMPOSE = { "skep.compose": "true", "com.docker.stack.namespace": "shop" };
const moment = { nowMs: 50, newId: () => "new" };
const META = make("Meta", { version: { index: 5 }, createdAtMs: 10, updatedAtMs: 10 });
const IMAGE_VOLUME = imageVolumeName("shop_db.1", "data");

const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
const spec = make("TaskSpec", {
  runtime: "container",
  container: make("ContainerSpec", { mounts }),
});
const services = ["shop_db", "shop_app"].map((name) => ({
  ...aService(name, {
    spec: { task: spec, annotations: make("Annotations", { name, labels: COMPOSE }) },
  }),
  meta: META,
}));

const mostly = <T>(usual: T, ...others: T[]) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 2 }, fc.constantFrom(...others));
const generations = fc.constantFrom(0, 3, 7, 9);
const instances = mostly("own", "", "other");

const records = fc.record({
  state: fc.constantFrom(State.CURRENT, State.CURRENT, State.SUPERSEDED, State.INCOMING),
  claims: fc.uniqueArray(
    fc.record({
      service: mostly("shop_db", "shop_app", "removed"),
      slot: fc.constant(1),
      hasLeft: fc.boolean(),
    }),
    { selector: ({ service }) => service, maxLength: 2 },
  ),
  dataId: mostly("first", "second", ""),
  lastUsedAtMs: fc.constantFrom(0, 20),
  isPresent: mostly(true, false),
  isEmpty: mostly(false, true),
  lostAtMs: mostly(0, 30),
  instanceId: instances,
  restoredVersion: mostly(0, 4),
  isConfirmed: fc.boolean(),
  generation: generations,
  hasGoneBack: mostly(false, true),
});

const lists = fc.record({
  isEmpty: mostly(false, true),
  instanceId: instances,
  generations: generations.map((at): Record<string, number> => (at ? { "shop_db.1": at } : {})),
});

export const worlds = fc.record({
  /** The first node is the one that things happen on. */
  machines: fc.tuple(
    ...NODES.map((_, at) =>
      fc.record({
        state: at === 0 ? fc.constant("ready") : mostly("ready", "down", "removed"),
        record: fc.option(records, { freq: 4 }),
        list: fc.option(lists, { freq: 4 }),
      }),
    ),
  ),
  task: fc.record({
    state: fc.constantFrom(
      TaskState.ASSIGNED,
      TaskState.RUNNING,
      TaskState.FAILED,
      TaskState.REJECTED,
    ),
    volumeUse: fc.constantFrom(VolumeUse.NONE, VolumeUse.ASSIGNED, VolumeUse.STARTED),
    neverRan: fc.boolean(),
    hasLeft: fc.boolean(),
    isProvisional: mostly(false, true),
  }),
  name: mostly("data", IMAGE_VOLUME),
  flag: fc.boolean(),
});

export type World = typeof worlds extends fc.Arbitrary<infer T> ? T : never;

function tableOf(kind: "node" | "service" | "volumeCopy", objects: readonly object[]) {
  const table = new Table<never>(kind, SCHEMAS[kind] as never);
  for (const object of objects) table.add(object as never);
  return table;
}

const NO_OBJECTS = new Tables().view;

/** A world as a store, with a transaction that only collects its changes. */
export class Stage {
  readonly world: World;
  readonly view: StoreView;
  readonly tx: Transaction;
  readonly changes: [before: VolumeCopy | undefined, after: VolumeCopy | undefined][] = [];

  constructor(world: World) {
    this.world = world;
    const nodes = world.machines.flatMap(({ state }, at) => {
      const node = aNode(NODES[at]!);
      const status = {
        ...node.status,
        state: state === "ready" ? NodeState.READY : NodeState.DOWN,
      };
      return state === "removed" ? [] : { ...node, status };
    });
    const copies = world.machines.flatMap(({ record }, at) => {
      if (!record) return [];
      const { nodeId, volume } = this.place(at);
      const id = copyId(nodeId, volume);
      const instanceId = this.#instance(record.instanceId, at);
      const fields = { ...record, ...volume, id, nodeId, instanceId, owner: "shop", meta: META };
      return withClaims(make("VolumeCopy", fields), record.claims);
    });
    this.view = {
      ...NO_OBJECTS,
      node: tableOf("node", nodes),
      service: tableOf("service", services),
      volumeCopy: tableOf("volumeCopy", copies),
    };
    const put = (_: string, copy: VolumeCopy) =>
      this.changes.push([this.view.volumeCopy.get(copy.id), copy]);
    const remove = (_: string, copy: VolumeCopy) => this.changes.push([copy, undefined]);
    this.tx = { view: this.view, create: put, update: put, remove } as unknown as Transaction;
  }

  /** Whether the first node has the very volume that another record describes. */
  get hasRejoined(): boolean {
    const [first, ...others] = this.world.machines;
    const ids = [first?.record?.instanceId, first?.list?.instanceId];
    return ids.includes("other") && others.some(({ record }) => record?.instanceId === "other");
  }

  place(at: number) {
    return { nodeId: NODES[at]!, volume: { runtime: "docker", name: this.world.name } };
  }

  copy(at: number) {
    return new CopyDraft(this.view).get(this.place(at));
  }

  listOf(at: number) {
    const { list } = this.world.machines[at]!;
    if (!list) return [];
    const instanceId = this.#instance(list.instanceId, at);
    return [make("NodeVolume", { ...list, ...this.place(at), instanceId, isLocal: true })];
  }

  draft(fill: (draft: CopyDraft) => void): void {
    const draft = new CopyDraft(this.view);
    fill(draft);
    draft.write(this.tx);
  }

  /** "other" is the same on all nodes, as on a machine that has joined again. */
  #instance(kind: string, at: number): string {
    return kind === "own" ? `own-${at}` : kind;
  }
}

function runTask(stage: Stage): void {
  const { name, task } = stage.world;
  const imageVolumes = name === IMAGE_VOLUME ? [name] : [];
  const container =
    task.state === TaskState.REJECTED
      ? null
      : make("ContainerStatus", { imageVolumes, filledImageVolumes: imageVolumes });
  const leftVolumes = task.hasLeft ? { nodeId: "n2", hostname: "n2" } : null;
  const neverRan = task.neverRan && task.state === TaskState.FAILED;
  const one = aTask("t1", services[0]!, {
    nodeId: "n1",
    meta: { ...META, createdAtMs: stage.world.flag ? 5 : 15 },
    volumeUse: task.volumeUse,
    status: make("TaskStatus", { state: task.state, neverRan, container }),
    origin: make("TaskOrigin", { leftVolumes, standsInFor: task.isProvisional ? "t0" : "" }),
  });
  stage.draft((draft) => noteUse(one, draft, moment));
}

function report(stage: Stage): void {
  const list = { nodeId: "n1", runtimes: ["docker"], name: "", volumes: stage.listOf(0) };
  stage.draft((draft) => noteReport({ ...list, version: 6, isBusy: () => false }, draft, moment));
}

function compare(stage: Stage): void {
  const records = new RestoredRecords();
  for (const [at, { state }] of stage.world.machines.entries())
    if (state === "ready") records.take(stage.view, NODES[at]!, stage.listOf(at));
  stage.draft((draft) => records.confirm("n1", draft));
}

function choose(stage: Stage): void {
  const choice = { ...stage.place(0), replica: undefined, empty: stage.world.flag };
  try {
    stage.draft((draft) => noteChoice(choice, draft, moment.newId));
  } catch (error) {
    if (!isSwarmError(error, "failed-precondition")) throw error;
  }
}

/** Operations take only a source that is not outdated, and fill only a target that they have marked. */
function handOn(stage: Stage, marked: State, isLeftBehind: boolean): void {
  const [source, target] = [stage.copy(1), stage.copy(0)];
  const isSource = source?.state === State.CURRENT || source?.state === State.LEFT_BEHIND;
  if (isSource && target?.state === marked)
    handOver(stage.tx, stage.place(1), stage.place(0), moment.nowMs, { isLeftBehind });
}

type Writer = (stage: Stage) => void;

export const WRITERS: Readonly<Record<Cause, readonly Writer[]>> = {
  task: [runTask],
  report: [report],
  rejoining: [
    (stage) => stage.draft((draft) => stage.copy(0) && draft.put(rejoined(stage.copy(0)!, draft))),
  ],
  doubt: [
    (stage) => stage.copy(0) && stage.tx.update("volumeCopy", doubted(stage.copy(0)!, 6)),
    ({ tx, view }) => {
      for (const copy of restoredAll([...view.volumeCopy.all()], 6)) tx.update("volumeCopy", copy);
    },
  ],
  comparison: [compare],
  choice: [choose],
  lock: [(stage) => noteLocked(stage.tx, stage.place(0), moment.newId)],
  move: [
    (stage) => noteIncoming(stage.tx, stage.place(1), stage.place(0), stage.world.flag, "new"),
    (stage) => handOn(stage, State.INCOMING, false),
    (stage) => {
      const ends = { from: stage.place(1), to: stage.place(0) };
      stage.draft((draft) =>
        noteSwitched(draft, ends, { service: "shop_db", slot: 1 }, moment.newId),
      );
    },
  ],
  restore: [
    (stage) => {
      const { nodeId, volume } = stage.place(0);
      const replaced = { ...volume, name: `${volume.name}.skep-replaced-20270101T000000Z` };
      noteReplaced(
        stage.tx,
        { nodeId, volume: replaced },
        { teamId: "blue", formerUsers: { services: [] } },
        () => "replaced",
      );
    },
    (stage) => noteRestored(stage.tx, stage.place(0), { dataId: "first", nowMs: 50 }),
    (stage) => noteRestoredFor(stage.tx, stage.place(0), { service: "shop_db", slot: 1 }, "shop"),
  ],
  recovery: [
    (stage) => noteRecoveryTarget(stage.tx, stage.place(0), { dataId: "first", teamId: "" }),
    (stage) => handOn(stage, State.SUPERSEDED, true),
    (stage) => {
      const used = [stage.copy(2) ?? []]
        .flat()
        .filter(({ claims }) => claims.some((one) => one.service === "shop_db" && !one.hasLeft));
      noteGivenUp(stage.tx, used, ({ service }) => service === "shop_db");
    },
  ],
  removal: [(stage) => forget(stage.tx, stage.place(0))],
};
