/** What a deployment in Compose mode does about the gap between a task that stops first and its successor. */
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { ORDER_FIELDS } from "../../contract/api/stack-record-types.ts";
import { databasesIn } from "../../contract/database.ts";
import type { Api } from "../api.ts";
import { listTasks } from "../calls/tasks.ts";
import { claimsNode } from "../compose/compose-mode.ts";
import type { Stack } from "../compose/load.ts";
import type { Facts } from "./planner/facts.ts";
import { sitesIn } from "./planner/settings.ts";
import { nameOf, writesOf } from "./planner/storage.ts";
import { hasSiteAndData, startsFirst, withOrder } from "./planner/update-order.ts";
import type { PreparedService } from "./prepared.ts";
import type { StackObjects } from "./stack-objects.ts";

/** Reads {@link Facts.running}. */
export async function readRunning(
  api: Api,
  { services }: StackObjects,
  { compose }: Stack,
): Promise<Facts["running"]> {
  if (!compose || !services.some(({ Spec }) => hasSiteAndData(Spec) && !startsFirst(Spec)))
    return new Map();
  const filters = { service: services.map(({ ID }) => ID), "desired-state": ["running"] };
  const tasks = (await listTasks(api, filters)).filter(({ Status }) => Status.State === "running");
  return new Map(
    services.map(({ ID, Spec }) => [
      nameOf(Spec),
      tasks.flatMap(({ ServiceID, NodeID = "" }) => (ServiceID === ID ? NodeID : [])),
    ]),
  );
}

/** An inferred `start-first` is no reason to write a service with data. It comes with the first release that needs it. */
export function withoutEarlyOrder(one: PreparedService, { inferred }: Stack): PreparedService {
  const { name, spec, changes } = one;
  const isOnlyChange = changes.length === 1 && changes[0]?.Field === ORDER_FIELDS.update;
  const isInferred = inferred?.get(name)?.includes(ORDER_FIELDS.update);
  return isOnlyChange && isInferred && startsFirst(spec) && writesOf(spec).length > 0
    ? { ...one, spec: withOrder(spec, "stop-first"), changes: [] }
    : one;
}

function remedyFor(spec: ServiceSpec): string {
  if (databasesIn(spec).length > 0) return "A database needs that.";
  if (claimsNode(spec)) return "Two containers cannot share its host ports, devices or network.";
  const setting = "order: start-first under its deploy.update_config";
  return writesOf(spec).length > 0
    ? `If two of its containers may write to its data at once, as with uploads but never with a database's files, set ${setting}.`
    : `If two of its containers may run at once, set ${setting}.`;
}

/** What to say if an update leaves the clients of a site or a published port without a replica; undefined if it does not. */
export function interruptionNote({ name, spec }: PreparedService): string | undefined {
  const { Mode, UpdateConfig, EndpointSpec } = spec;
  const hasPorts = Boolean(EndpointSpec?.Ports?.length);
  if (startsFirst(spec) || (!hasPorts && sitesIn(spec).length === 0)) return undefined;
  const replicas = Mode?.Replicated ? (Mode.Replicated.Replicas ?? 1) : 0;
  if (replicas === 0 || replicas > (UpdateConfig?.Parallelism || Infinity)) return undefined;
  const effect = hasPorts ? "its ports refuse connections" : "requests to its site wait";
  return `Service ${name} stops first in a release, so ${effect} until the new container is ready. ${remedyFor(spec)}`;
}
