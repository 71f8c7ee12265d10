import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition, isSwarmError, messageOf } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { leftDataText } from "../../../contract/left-data.ts";
import { mustWait } from "../../../model/data/volume-policy.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";
import { hasEnded } from "../../../model/task-state.ts";
import { volumeKey } from "../../../model/data/volume-copies.ts";
import type { Fields } from "../../../proto/codec.ts";
import type { DataOperation, LeftData, MoveWork } from "../../../proto/generated.ts";
import { decidedBy } from "../../store/asker.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { releaseOn } from "../holds.ts";
import type { ImageCopies } from "../../images/images.ts";
import { discardIncoming, leaseVolume } from "../incoming.ts";
import { LeaseSet } from "../../node-work/leases.ts";
import type { Client } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import { VolumeTransfer } from "./move-copy.ts";
import type { NodeContents } from "./move-group.ts";
import { endsOf, heldTasks, mustBeMovable, mustFit, mustSuit, type MovePlan } from "./move-plan.ts";
import {
  handOverAll,
  markIncoming,
  mustBeUntouched,
  replacementOf,
  tasksOnSource,
} from "./move-records.ts";
import { groupNow, planMove } from "./move-survey.ts";
import { hostnameOf } from "../../node-work/node-calls.ts";
import { hold, leaseReplica, replicaName, untilRunsAgain } from "../replicas.ts";
import { noteReplaced, ownershipOf } from "../records/operation-records.ts";
import { untilConfirmed } from "../records/until-confirmed.ts";
import { untilStored } from "../../node-work/until-stored.ts";
import { imagesOf } from "../../../model/containers.ts";

const JOB_WAIT_MS = 300_000;
const REFRESH_WAIT_MS = 10_000;

/** Runs `move`, and stores its beginning and its result as an operation with these `fields`. */
export type RecordMove = (
  fields: Fields<DataOperation>,
  move: () => Promise<void>,
) => Promise<void>;

interface MoveModules extends DataModules {
  readonly images: ImageCopies;
  readonly record: RecordMove;
}

/**
 * Moves replicas together with the volumes that they share. The replicas belong to the source node until a single write
 * releases their holds (the markers that keep them stopped) and records the target's volumes as the current copies. If
 * the move ends before that, they restart on the source.
 */
class ReplicaMove {
  readonly transfers: readonly VolumeTransfer[];
  readonly #contents: NodeContents;
  readonly #modules: DataModules;
  readonly #client: Client;
  #plan: MovePlan;

  constructor(plan: MovePlan, contents: NodeContents, modules: DataModules, client: Client) {
    this.#plan = plan;
    this.#contents = contents;
    this.#modules = modules;
    this.#client = client;
    this.transfers = plan.group.copied.map((volume) => {
      const { from, to } = endsOf(plan, volume);
      return new VolumeTransfer(from, to, modules, client);
    });
  }

  /** Checks the target, and copies while the replicas run. */
  async prepare(images: ImageCopies): Promise<void> {
    let neededBytes = 0;
    for (const transfer of this.transfers) {
      const replacement = replacementOf(this.#modules.store.view, this.#plan, transfer.from.volume);
      neededBytes += await transfer.prepare(replacement, neededBytes);
    }
    await this.#sendImages(images);
    for (const transfer of this.transfers) await transfer.copyLive();
  }

  /** Stops the replicas, completes and verifies the copies, and lets the replicas start on the target. */
  async switch(): Promise<MovePlan> {
    const modules = this.#modules;
    const client = this.#client;
    const { store, records, clock } = modules;
    // 1. Lock the source copies against new tasks. The live copy may have taken long, so plan the move again.
    for (const { from } of this.transfers) await records.lock(from, client.signal);
    await this.#untilJobsEnd();
    await records.refresh(this.#plan.target.id, client.signal);
    const plan = this.#planAgain();
    using taken = new LeaseSet();
    const tasks = heldTasks(plan.group);
    for (const task of tasks) taken.add(leaseReplica(modules, task));
    // 2. Stop the replicas, since the last pass is exact only while nothing writes. `check` fails the move if another task
    // has used the source since.
    for (const task of tasks) await hold(modules, task, client);
    const known = tasksOnSource(store.view, plan);
    for (const transfer of this.transfers) await transfer.complete();
    const check = (view: StoreView): void => {
      mustBeUntouched(view, plan, known);
      mustFit(store, { ...plan, target: view.node.resolve(plan.target.id) });
    };
    check(store.view);
    client.report({ step: "switch", node: hostnameOf(plan.target) });
    // 3. The target gets the data while its record is INCOMING. The source is untouched, so a failure still loses nothing.
    for (const transfer of this.transfers) await this.#commit(transfer);
    // 4. Release the replicas on the target and switch the records in one transaction, so that no leader sees one without
    // the other.
    await this.#write((tx) => {
      check(tx.view);
      releaseOn(tx, tasks, plan.target.id);
      handOverAll(tx, plan, { nowMs: clock.now(), newId: () => newId(modules.random) });
    });
    return plan;
  }

  /**
   * Sends the images to the target ahead of the move. A failure is only a warning, since the node fetches a missing
   * image itself.
   */
  async #sendImages(images: ImageCopies): Promise<void> {
    const { group, source, target } = this.#plan;
    const byImage = new Map(
      group.members.flatMap(({ service, name }) =>
        imagesOf(service.spec?.task).map((image) => [image, name] as const),
      ),
    );
    for (const [image, name] of byImage)
      try {
        await images.sendAhead(image, source.id, target.id, this.#client);
      } catch (error) {
        if (this.#client.signal.aborted || !isSwarmError(error)) throw error;
        const message = `the image of ${name} was not sent ahead, so it may take longer to start: ${error.message}`;
        this.#client.report({ step: "warning", message });
      }
  }

  /**
   * Waits for the jobs and `swarm run` tasks that use the volumes, since they cannot be restarted. The lock keeps new
   * ones from starting.
   */
  async #untilJobsEnd(): Promise<void> {
    const { store, clock } = this.#modules;
    const jobIn = (view: StoreView): string | undefined =>
      tasksOnSource(view, this.#plan)
        .filter((task) => task.jobIteration || view.service.get(task.serviceId)?.isOneOff)
        .filter((task) => !hasEnded(task))
        .map(replicaName)[0];
    const subject = jobIn(store.view);
    if (subject === undefined) return;
    this.#client.report({ step: "wait", subject, node: hostnameOf(this.#plan.source) });
    const late = failedPrecondition(
      `${subject} still uses a volume that is to be moved: try again when it has ended`,
    );
    using limit = deadline(clock, JOB_WAIT_MS, this.#client.signal, late);
    await untilStored(store, (view) => jobIn(view) === undefined || undefined, limit.signal);
  }

  /**
   * Plans the move again, and throws if the set of volumes has changed. During the copy, tasks may have been replaced,
   * and more replicas may have mounted the volumes.
   */
  #planAgain(): MovePlan {
    const { group: before, target } = this.#plan;
    const { store } = this.#modules;
    const name = before.members[0]?.name ?? "";
    const group = groupNow(this.#modules, this.#contents, name);
    const [had, has] = [before, group].map(({ copied, left }) =>
      [...copied.map(volumeKey), ...left.filter(isLasting).map((one) => one.name)]
        .toSorted()
        .join(),
    );
    const isKnown = group.members.every(({ volumes }) =>
      [...volumes.keys()].every(
        (key) =>
          this.#contents.listed.has(key) || before.members.some((one) => one.volumes.has(key)),
      ),
    );
    if (had !== has || !isKnown)
      throw failedPrecondition(
        `the mounts of ${name}, or of a replica that shares them, have changed: try again`,
      );
    mustBeMovable(this.#modules, group);
    this.#plan = { ...this.#plan, group, target: store.view.node.resolve(target.id) };
    mustSuit(store, this.#plan);
    return this.#plan;
  }

  async #commit(transfer: VolumeTransfer): Promise<void> {
    const plan = this.#plan;
    const from = transfer.from.volume;
    const { nodeId } = transfer.to;
    const dataId = (): string => newId(this.#modules.random);
    const { former, replacement } = await this.#write((tx) => ({
      former: ownershipOf(tx.view, transfer.to),
      replacement: markIncoming(tx, plan, from, dataId()),
    }));
    for (const volume of await transfer.commit(replacement)) {
      this.#client.report({
        step: "replaced",
        subject: volume.name,
        node: hostnameOf(plan.target),
      });
      if (former.teamId)
        await this.#write((tx) => noteReplaced(tx, { nodeId, volume }, former, dataId));
    }
  }

  #write<T>(build: (tx: Transaction) => T): Promise<T> {
    return this.#modules.store.update(build, decidedBy("a copy of volumes", this.#client.signal));
  }
}

/** Whether the data outlives its task. An anonymous volume does not. */
function isLasting({ kind }: LeftData): boolean {
  return kind !== "anonymous";
}

/**
 * Describes the data that the move leaves behind, and throws if that lacks consent. Bind mounts need none, except under
 * the volume policy `wait`, by which a replica never starts without its data.
 */
function leftBehind(
  view: StoreView,
  { group }: MovePlan,
  { leaveData }: MoveWork,
): readonly string[] {
  const texts = group.left.map(({ kind, name, serviceName, slot, reason }) =>
    leftDataText({ Kind: kind, Name: name, Service: serviceName, Slot: slot, Reason: reason }),
  );
  const [cluster] = view.cluster.all();
  const volumes = volumeLookupOf(view);
  const waits = group.members.some(({ service }) => mustWait({ service, cluster, volumes }));
  if (!leaveData && group.left.some(({ kind }) => kind !== "bind" || waits))
    throw failedPrecondition(`${texts.join("; ")}. To move without this data, add --leave-data`);
  return texts;
}

/** Removes the leftovers of the transfers on the target and updates its records, even if the client has gone. */
async function cleanUp(
  { transfers }: ReplicaMove,
  nodeId: string,
  modules: DataModules,
): Promise<void> {
  for (const { to } of transfers) await discardIncoming(modules, to);
  using limit = deadline(modules.clock, REFRESH_WAIT_MS, new AbortController().signal);
  await modules.records.refresh(nodeId, limit.signal).catch((error: unknown) => {
    modules.log.debug({ nodeId, reason: messageOf(error) }, "the volumes could not be listed");
  });
}

/** See `MoveWork`. Resolves when the replicas that were running run on the target. */
export async function moveReplica(
  request: MoveWork,
  { images, record, ...modules }: MoveModules,
  client: Client,
): Promise<void> {
  await untilConfirmed(modules.store.view.service.resolve(request.service), modules, client.signal);
  const { contents, ...first } = await planMove(modules, request, client.signal);
  const { source, target } = first;
  const move = new ReplicaMove(first, contents, modules, client);
  using targets = new LeaseSet();
  using sources = new LeaseSet();
  for (const { from, to } of move.transfers) {
    sources.add(leaseVolume(modules, from));
    targets.add(leaseVolume(modules, to));
  }
  const warnings = leftBehind(modules.store.view, first, request);
  const [replica] = first.group.members;
  const subject = replica?.name ?? "";
  const stepNode = hostnameOf(source);
  const fields = { subject, serviceId: replica?.service.id ?? "", stepSubject: subject, stepNode };
  const run = async (): Promise<void> => {
    for (const message of warnings) client.report({ step: "warning", message });
    for (const { name } of first.group.members)
      client.report({ step: "move", subject: name, node: stepNode });
    await move.prepare(images);
    const { group } = await move.switch();
    const node = hostnameOf(target);
    client.report({ step: "switched", node });
    const tasks = heldTasks(group);
    for (const task of tasks) await untilRunsAgain(modules, { task, nodeId: target.id }, client);
    for (const { name, tasks: own } of group.members)
      client.report({ step: own.length > 0 ? "moved" : "moved-stopped", subject: name, node });
  };
  try {
    await record(fields, run);
  } finally {
    // Unlock the sources before the cleanup, which may hang on an unreachable target while replicas wait to restart.
    sources[Symbol.dispose]();
    await cleanUp(move, target.id, modules);
  }
  for (const { from } of move.transfers)
    client.report({ step: "kept", subject: from.volume.name, node: hostnameOf(source) });
}
