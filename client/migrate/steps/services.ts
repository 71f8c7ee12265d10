/** The steps that stop the services in the old swarm, and start them in the new one. */
import { send, type Api } from "../../api.ts";
import { registryHeaders } from "../../calls/pin-image.ts";
import { removeIfThere } from "../../calls/remove.ts";
import { createService, listServices } from "../../calls/services.ts";
import { isWanted } from "../../../contract/views/swarm.ts";
import { forEach } from "../../hosts/each.ts";
import { about, SETTLE_MS, until } from "../../hosts/until.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { slotsOf } from "../core/describe.ts";
import { graceMsOf, stoppingOrder } from "../core/plan.ts";
import { hasData, type MovedService, type Snapshot } from "../core/snapshot.ts";
import {
  changesBetween,
  specFor,
  translateSpec,
  withoutFormerTeams,
  withoutRoles,
  type NewIds,
} from "../core/translate.ts";
import type { Migration } from "../move.ts";
import { readCopies, readNodes, readSwarm, SERVICE_NAME } from "../read-swarm.ts";
import { placeInDocker, withReplicas } from "./docker-placement.ts";
import type { ListedContainer } from "../../../contract/api/engine-types.ts";

/** The new swarm's ids for the objects that specs refer to. */
export async function newIdsOf(move: Migration, manager: Api): Promise<NewIds> {
  const byName = async (kind: "secrets" | "configs"): Promise<ReadonlyMap<string, string>> =>
    new Map((await send(manager, `GET /${kind}`)).map(({ ID, Spec }) => [Spec.Name, ID]));
  const ids = await move.newNodeIds();
  return {
    nodes: new Map(move.snapshot.nodes.map(({ id, hostname }) => [id, ids.get(hostname) ?? ""])),
    secrets: await byName("secrets"),
    configs: await byName("configs"),
    images: new Map(move.target === "docker" ? Object.entries(move.record.images ?? {}) : []),
  };
}

function newNodeId(move: Migration, ids: NewIds, hostname: string): string {
  return (hostname && ids.nodes.get(move.node(hostname).id)) ?? "";
}

/** Lets Skep validate each service and forecast its placement, while Docker still runs it. */
export async function checkServices(move: Migration): Promise<void> {
  const manager = await move.newManager();
  const ids = await newIdsOf(move, manager);
  const check = async (service: MovedService): Promise<void> => {
    const { spec, runningOn, slots } = service;
    // Without the hosts of its data, a stale volume of the same name would make the replica wait.
    const SlotNodes = hasData(service)
      ? slots.map((hostname) => newNodeId(move, ids, hostname))
      : [];
    const { Placements, Explanation } = await send(manager, "POST /skep/v1/services/plan", {
      body: { ...withoutRoles(translateSpec(spec, ids)), Imported: { SlotNodes } },
    });
    const placed = Placements.reduce((sum, { Tasks }) => sum + Tasks, 0);
    if (placed < runningOn.length)
      throw failedPrecondition(
        `Skep could place only ${placed} of its ${runningOn.length} tasks: ${Explanation}`,
      );
  };
  await forEach(move.snapshot.services, move.work.signal, (service) =>
    about(`service ${service.name}`, check(service)),
  );
}

/** Reads the old swarm again. The roles of its nodes stay those from before the move. */
export async function readAgain(move: Migration): Promise<Snapshot> {
  const known = new Map(move.snapshot.nodes.map((node) => [node.id, node]));
  const ways = new Map([...known].map(([id, { destination }]) => [id, destination]));
  const nodes = (await readNodes(move.oldManager, () => ways)).map((node) => {
    const { spec, address } = known.get(node.id) ?? node;
    return { ...node, address, spec: { ...node.spec, Role: spec.Role } };
  });
  const engines = move.snapshot.nodes.map(
    (node) => [node.hostname, move.host(node).engine] as const,
  );
  const snapshot = await readSwarm(move.oldManager, nodes, new Map(engines), move.work.signal);
  return withoutFormerTeams(snapshot, move.source);
}

/** Refuses to go on if somebody has changed the old swarm, and notes where its tasks are now. */
export async function checkUnchanged(move: Migration): Promise<void> {
  const snapshot = await readAgain(move);
  const changes = changesBetween(move.snapshot, snapshot);
  if (changes.length > 0)
    throw new SwarmError("aborted", `this has changed since the plan: ${changes.join(", ")}`);
  await move.save({ snapshot });
}

/**
 * Waits until no host has a running container of the services, whichever swarm has started it. Returns messages for the
 * services that still have one, by name.
 */
async function stillRunning(
  move: Migration,
  services: readonly MovedService[],
): Promise<ReadonlyMap<string, string>> {
  if (services.length === 0) return new Map();
  const names = new Set(services.map(({ name }) => name));
  const serviceOf = ({ Labels }: ListedContainer): string => Labels?.[SERVICE_NAME] ?? "";
  const found = await move.onHosts(move.snapshot.nodes, async (node) => {
    let left: readonly ListedContainer[] = [];
    const attempt = async (): Promise<true | string> => {
      const running = await send(move.host(node).engine, "GET /containers/json");
      left = running.filter((one) => names.has(serviceOf(one)));
      return left.length === 0 || "containers are still running";
    };
    await until(move.work, attempt, graceMsOf(services) + SETTLE_MS).catch((error: unknown) => {
      if (!isSwarmError(error, "deadline") || left.length === 0) throw error;
    });
    return left.map((one) => {
      const name = one.Names[0]?.slice(1);
      return [
        serviceOf(one),
        `the container ${name} is still running. On ${node.hostname}: docker stop ${name}`,
      ] as const;
    });
  });
  return new Map(found.flat());
}

/** Notes where the replicas with data run at the last moment: one may have failed over since the snapshot. */
async function noteSlots(move: Migration): Promise<void> {
  const tasks = await send(move.oldManager, "GET /tasks");
  const hostnames = new Map(move.snapshot.nodes.map(({ id, hostname }) => [id, hostname]));
  const copies = await readCopies(move.oldManager, [], hostnames);
  const services = move.snapshot.services.map((service) => {
    const own = tasks.filter(({ ServiceID }) => ServiceID === service.id);
    if (!hasData(service) || !own.some(isWanted)) return service;
    const { slots } = slotsOf(service.spec, own, { hostnames, copies });
    return { ...service, slots: slots.map((host, at) => host || (service.slots[at] ?? "")) };
  });
  await move.save({ snapshot: { ...move.snapshot, services } });
}

/** Removes the services from the old swarm, which then cannot start them again, and waits for their containers. */
export async function stopServices(move: Migration): Promise<void> {
  const remove = async (services: readonly MovedService[]): Promise<void> => {
    const present = new Map(
      (await listServices(move.oldManager, {}, false)).map(({ Spec, ID }) => [Spec.Name, ID]),
    );
    await forEach(services, move.work.signal, async ({ name }) => {
      const id = present.get(name);
      if (id !== undefined) await removeIfThere(move.oldManager, "services", id);
    });
    const stuck = await stillRunning(move, services);
    if (stuck.size > 0) throw new SwarmError("deadline", [...stuck.values()].join("\n"));
  };
  const [stateless = [], stateful = []] = stoppingOrder(move.snapshot);
  await remove(stateless);
  if (stateful.length > 0) await noteSlots(move);
  await remove(stateful);
}

/**
 * Creates the services that the new swarm does not have yet. Each replica with data starts on the host that has it. A service
 * that fails is noted, and does not hold up the others.
 */
export async function startServices(move: Migration): Promise<void> {
  const { work, target, snapshot } = move;
  const manager = await move.newManager();
  const [ids, present] = await Promise.all([
    newIdsOf(move, manager),
    listServices(manager, {}, false),
  ]);
  const logins = move.record.settings.withRegistryAuth ? await work.readLogins() : undefined;
  const nodeIdOf = (hostname: string): string => newNodeId(move, ids, hostname);
  const names = new Set(present.map(({ Spec }) => Spec.Name));
  const missing = snapshot.services.filter(({ name }) => !names.has(name));
  const stuck = await stillRunning(move, missing);
  for (const [name, text] of stuck) move.failedServices.set(name, text);
  const placed =
    target === "docker"
      ? snapshot.services.filter((one) => hasData(one) && one.slots.some(Boolean))
      : [];
  const create = async (service: MovedService): Promise<void> => {
    const given = specFor(target, service);
    if (!given) return;
    const spec = translateSpec(given, ids);
    const Imported = { SlotNodes: service.slots.map(nodeIdOf), Completions: service.completions };
    const body: ServiceSpec = placed.includes(service)
      ? withReplicas(spec, 0)
      : { ...spec, ...(target === "skep" && { Imported }) };
    const { Warnings } = await createService(manager, body, await registryHeaders(spec, logins));
    for (const warning of Warnings) work.onWarning(`service ${service.name}: ${warning}`);
  };
  const isLeft = ({ name }: MovedService): boolean => !move.failedServices.has(name);
  const createAll = (services: readonly MovedService[]): Promise<unknown> =>
    forEach(services.filter(isLeft), work.signal, (service) =>
      move.tryFor(service.name, create(service)),
    );
  await createAll(missing.filter(hasData));
  if (target === "docker") await placeInDocker(move, placed.filter(isLeft), nodeIdOf);
  await createAll(missing.filter((service) => !hasData(service)));
}
