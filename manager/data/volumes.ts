/** Backups and restores of one volume. */
import { SwarmError } from "../../lib/errors.ts";
import {
  VolumeWorkStep as Step,
  type AccessInput,
  type NodeVolume,
  type Task,
  type UserVolumeWork,
} from "../../proto/generated.ts";
import { runBackupCommand, taskForCommand, type Exec, type Replica } from "./backup-command.ts";
import { discardIncoming, leaseVolume, type PlacedVolume } from "./incoming.ts";
import { listVolumes } from "./inventory.ts";
import { slotLease } from "./leases.ts";
import type { Client, DataModules } from "./modules.ts";
import { volumeWork } from "./node-calls.ts";
import { hold, mustBeHoldable, release, replicaName, untilRunsAgain, usersOf } from "./replicas.ts";

/** The one volume that the user means; undefined if no node has it. */
async function find(
  { volume, node }: UserVolumeWork,
  modules: DataModules,
  { signal }: Client,
  withSizes = false,
): Promise<(PlacedVolume & NodeVolume) | undefined> {
  const { name = "", runtime = "" } = volume ?? {};
  if (name === "") throw new SwarmError("invalid", "name a volume");
  const { volumes, unasked } = await listVolumes(modules, { name, node, withSizes }, signal);
  const all = volumes.filter((one) => runtime === "" || one.volume?.runtime === runtime);
  const [found, other] = all;
  const [silent] = unasked;
  if (silent && !other)
    throw new SwarmError(
      "unavailable",
      silent.reason + (node ? "" : ". Name the node with --node"),
    );
  if (!found?.volume) return undefined;
  if (!other) return { ...found, volume: found.volume };
  const places = all.map(({ nodeId }) => modules.nodes.nameOf(nodeId));
  const [how, flag] =
    new Set(places).size > 1
      ? [`on ${places.join(", ")}`, "--node"]
      : ["in two runtimes", "--runtime"];
  throw new SwarmError("invalid", `there is a volume ${name} ${how}: choose one with ${flag}`);
}

function missing({ volume, node }: UserVolumeWork): SwarmError {
  const where = node === "" ? "no node has a" : `node ${node} has no`;
  return new SwarmError("not-found", `${where} volume ${volume?.name}. Next: swarm volume ls`);
}

function tasksOn({ store }: DataModules, { nodeId, volume }: PlacedVolume): readonly Task[] {
  return usersOf(store.view, store.view.node.resolve(nodeId), volume);
}

function mustBeUnused(modules: DataModules, placed: PlacedVolume, advice: string): void {
  const [user] = tasksOn(modules, placed);
  if (!user) return;
  const text = `${replicaName(user)} uses volume ${placed.volume.name}: ${advice}`;
  throw new SwarmError("failed-precondition", text);
}

/** Runs `work` while the replicas of `tasks` are stopped, and waits until they run again. */
async function whileStopped(
  modules: DataModules,
  tasks: readonly Task[],
  client: Client,
  work: () => Promise<void>,
): Promise<void> {
  for (const task of tasks) mustBeHoldable(modules.store, task);
  const taken: Disposable[] = [];
  try {
    for (const task of tasks)
      taken.push(modules.leases.take(slotLease(task.serviceId, task.slot), replicaName(task)));
    for (const task of tasks) await hold(modules, task, client);
    await work();
    for (const task of tasks) await release(modules, task, task.nodeId, client.signal);
  } finally {
    for (const lease of taken) lease[Symbol.dispose]();
  }
  for (const task of tasks) await untilRunsAgain(modules, { task, nodeId: task.nodeId }, client);
}

/** The schedule that asks for a backup. It has rights over its own service only. */
export interface Scheduled {
  readonly replica: Replica;
  /** Records the command in the audit log. */
  readonly exec: Exec;
}

/** Sends the client a tar archive of the volume. */
export async function backUpVolume(
  request: UserVolumeWork,
  modules: DataModules,
  client: Client,
  scheduled?: Scheduled,
): Promise<void> {
  const found = await find(request, modules, client, true);
  if (!found) throw missing(request);
  const { nodeId, volume } = found;
  using _ = leaseVolume(modules, found);
  if (request.command !== "") {
    const task = taskForCommand(tasksOn(modules, found), scheduled?.replica);
    const text = `no running task uses volume ${volume.name}, so the command cannot be run`;
    if (!task) throw new SwarmError("failed-precondition", text);
    client.tell({
      step: "command",
      subject: replicaName(task),
      node: modules.nodes.nameOf(nodeId),
    });
    const exec: Exec = (id, ask) => modules.nodes.ask(id, ask, client.signal);
    await runBackupCommand(request.command, task, scheduled?.exec ?? exec);
  }
  const users = tasksOn(modules, found);
  const own = users.filter((task) => !scheduled || task.serviceId === scheduled.replica.serviceId);
  const others = users.filter((task) => !own.includes(task)).map(replicaName);
  if (request.stop && others.length > 0) {
    const message = `volume ${volume.name} was in use by ${others.join(", ")}: a schedule stops only its own service`;
    client.tell({ step: "warning", message });
  }
  const totalBytes = Math.max(0, found.sizeBytes);
  const progress = { subject: volume.name, node: modules.nodes.nameOf(nodeId), totalBytes };
  const work = volumeWork({
    step: Step.EXPORT,
    volume,
    mustRest: request.stop && others.length === 0,
  });
  const copy = async (): Promise<void> => {
    let doneBytes = 0;
    for await (const output of modules.nodes.outputs({ nodeId, work }, client.signal)) {
      if (output.kind === "stdout")
        client.tell({
          ...progress,
          step: "backup",
          doneBytes: (doneBytes += output.stdout.length),
        });
      await client.send(output);
    }
  };
  await (request.stop ? whileStopped(modules, own, client, copy) : copy());
}

/** Where a volume that does not exist yet is restored. */
function newPlace(request: UserVolumeWork, { store }: DataModules): PlacedVolume {
  const { name = "", runtime = "" } = request.volume ?? {};
  const [only, other] = store.view.node.all();
  const node =
    request.node === "" ? (other ? undefined : only) : store.view.node.resolve(request.node);
  if (!node)
    throw new SwarmError("invalid", `no node has a volume ${name} yet: choose one with --node`);
  const usual = node.description?.runtimes.includes("docker") ? "docker" : "process";
  return { nodeId: node.id, volume: { runtime: runtime || usual, name } };
}

/** Fills the volume from the client's tar archive. Its old data stays until all of the new is on the disk. */
export async function restoreVolume(
  request: UserVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { stop, overwrite, sizeBytes: totalBytes } = request;
  const placed = (await find(request, modules, client)) ?? newPlace(request, modules);
  const { nodeId, volume } = placed;
  using _ = leaseVolume(modules, placed);
  const advice = "add --stop to stop it while the data is replaced";
  if (!stop) mustBeUnused(modules, placed, advice);
  const endOf = (step: Step) => {
    const mustRest = !stop || step === Step.COMMIT;
    return {
      nodeId,
      work: volumeWork({ step, volume, overwrite, mustRest, neededBytes: totalBytes }),
    };
  };
  const progress = { subject: volume.name, node: modules.nodes.nameOf(nodeId), totalBytes };
  async function* counted(): AsyncIterable<AccessInput> {
    let doneBytes = 0;
    for await (const input of client.inputs) {
      if (input.kind === "data")
        client.tell({ ...progress, step: "restore", doneBytes: (doneBytes += input.data.length) });
      yield input;
    }
  }
  const commit = async (): Promise<void> => {
    mustBeUnused(modules, placed, advice);
    await modules.nodes.call(endOf(Step.COMMIT), client.signal);
  };
  try {
    await modules.nodes.call(endOf(Step.PREPARE), client.signal);
    for await (const output of modules.nodes.outputs(endOf(Step.IMPORT), client.signal, counted()))
      await client.send(output);
    await (stop ? whileStopped(modules, tasksOn(modules, placed), client, commit) : commit());
  } finally {
    await discardIncoming(modules, placed);
  }
  client.tell({ ...progress, step: "restored" });
}
