/** Compares the new swarm with the snapshot. What differs is reported, and does not hold up the move. */
import { send, type Api } from "../../api.ts";
import { readHealth } from "../../calls/health.ts";
import { isWanted } from "../../../contract/views/swarm.ts";
import { listNodes, readiness } from "../../hosts/membership.ts";
import { until } from "../../hosts/until.ts";
import type { Task } from "../../../contract/api/types.ts";
import { isSwarmError, messageOf } from "../../../lib/errors.ts";
import { hasData, type MovedService } from "../core/snapshot.ts";
import { specDifferences, specFor, translateSpec } from "../core/translate.ts";
import type { Migration } from "../move.ts";
import { readSpecs } from "../read-swarm.ts";
import { newIdsOf } from "./services.ts";

/** How long services may take to run again, with their health checks. */
const START_MS = 180_000;

/** How long to tolerate doctor findings caused by the role changes. */
const HEALTH_MS = 15_000;

/** The tasks of a service of the snapshot in the new swarm. */
async function readTasks(manager: Api): Promise<(service: MovedService) => readonly Task[]> {
  const services = await send(manager, "GET /services");
  const tasks = await send(manager, "GET /tasks");
  const ids = new Map(services.map(({ ID, Spec }) => [Spec.Name, ID]));
  return ({ name }) => tasks.filter(({ ServiceID }) => ServiceID === ids.get(name));
}

const runs = (task: Task): boolean => isWanted(task) && task.Status.State === "running";

/** The services without those that have failed to start, which are reported already. */
const startedServices = ({ snapshot, failedServices }: Migration): readonly MovedService[] =>
  snapshot.services.filter(({ name }) => !failedServices.has(name));

async function report(move: Migration, wait: Promise<void>): Promise<void> {
  try {
    await wait;
  } catch (error) {
    if (!isSwarmError(error, "deadline")) throw error;
    move.problems.push(messageOf(error));
  }
}

/** Waits until as many tasks run as did before. */
export async function awaitTasks(move: Migration): Promise<void> {
  const manager = await move.newManager();
  const waiting = new Set(startedServices(move).filter(({ runningOn }) => runningOn.length > 0));
  const attempt = async (): Promise<true | string> => {
    const tasksOf = await readTasks(manager);
    const late = [...waiting].flatMap((service) => {
      const { name, runningOn } = service;
      const running = tasksOf(service).filter(runs).length;
      const counts = `${running} of ${runningOn.length} tasks run`;
      const reason = tasksOf(service).find(({ Status }) => Status.Err)?.Status.Err;
      if (running < runningOn.length)
        return `service ${name}: ${counts}${reason ? ` (${reason})` : ""}`;
      waiting.delete(service);
      move.work.onStep(counts, name);
      return [];
    });
    return late.length === 0 || late.join("\n");
  };
  await report(move, until(move.work, attempt, START_MS));
}

/** Waits until all nodes are ready. Restoring the roles may have changed the leader, which they have to find. */
async function awaitNodes(move: Migration, manager: Api): Promise<void> {
  const ids = await move.newNodeIds();
  const attempt = async (): Promise<true | string> => {
    const nodes = new Map((await listNodes(manager)).map((node) => [node.ID, node]));
    const late = [...ids].flatMap(([hostname, id]) => {
      const node = nodes.get(id);
      const state = node ? readiness(node) : "the node is not in the swarm";
      return state === true ? [] : `${hostname}: ${state}`;
    });
    return late.length === 0 || late.join("\n");
  };
  await report(move, until(move.work, attempt));
}

/** Checks the nodes, the specs, the hosts of replicas with data, and what Skep's doctor finds. */
export async function verify(move: Migration): Promise<void> {
  const manager = await move.newManager();
  await awaitNodes(move, manager);
  const ids = await newIdsOf(move, manager);
  const specs = await readSpecs(manager);
  const tasksOf = await readTasks(manager);
  for (const service of startedServices(move)) {
    const { name, slots } = service;
    const sent = specFor(move.target, service);
    const stored = specs.get(name);
    // A job that has stayed in Docker is unchanged.
    const isCompared = sent && stored && (move.record.route !== "restore" || sent === service.spec);
    const differences = isCompared ? specDifferences(translateSpec(sent, ids), stored) : [];
    if (differences.length > 0)
      move.work.onWarning(`the spec of ${name} differs: ${differences.join(", ")}`);
    const running = hasData(service) ? tasksOf(service).filter(runs) : [];
    const places = running.toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
    for (const [at, host] of places.length === slots.length ? slots.entries() : [])
      if (host && places[at]?.NodeID !== ids.nodes.get(move.node(host).id))
        move.problems.push(
          `replica ${at + 1} of ${name} does not run on ${host}, which has its data`,
        );
  }
  if (move.target !== "skep") return;
  const healthy = async (): Promise<true | string> => {
    const broken = (await readHealth(manager, true)).Findings.filter(
      ({ Level }) => Level === "broken",
    );
    return (
      broken.length === 0 || broken.map(({ Cause, Next }) => `${Cause}. Next: ${Next}`).join("\n")
    );
  };
  await report(move, until(move.work, healthy, HEALTH_MS));
}
