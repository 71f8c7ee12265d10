/**
 * Infers update orders. In Compose mode, a service with data gets `stop-first`. One with a site (a domain that the
 * proxy serves) gets `start-first` only if its program evidently shares data: several running tasks of its image write
 * to each of its volumes. `withDeployedOrder` decides when the order is written, and the managers' `withSafeOrder`
 * returns it to `stop-first` if an update of the single service removes the reason for it.
 */
import { isDeepStrictEqual } from "node:util";
import { MAIN_CONTAINER } from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { areKeptApart, databasesIn } from "../../../contract/database.ts";
import { isSpread } from "../../../contract/spread.ts";
import { imageOf } from "../../../contract/views/images.ts";
import { claimsNode } from "../../../compose/compose-mode.ts";
import type { Stack } from "../../../compose/load.ts";
import type { Facts } from "./facts.ts";
import { repositoryOf } from "./renames.ts";
import { byName, nameOf, writesOf, type Use } from "../../../contract/views/storage.ts";
import { startsFirst } from "../../../contract/views/mode.ts";
import { sitesIn } from "../../../contract/sites/site-option.ts";

export const withOrder = (spec: ServiceSpec, Order: string): ServiceSpec => ({
  ...spec,
  UpdateConfig: spec.UpdateConfig && { ...spec.UpdateConfig, Order },
});

export const hasSiteAndData = (spec: ServiceSpec): boolean =>
  sitesIn(spec).length > 0 && writesOf(spec).length > 0;

/** Whether both services have the same image, or images that are built alike. */
function haveOneImage(a: ServiceSpec, b: ServiceSpec, { recipes }: Stack): boolean {
  const [first, second] = [a, b].map((spec) => imageOf(spec).replace(/.*@/, ""));
  const [one, other] = [a, b].map((spec) => recipes?.get(nameOf(spec)));
  return first === second || (one !== undefined && one === other);
}

/**
 * One entry for each task that is meant to run on the node with the service's volumes, two at most. Empty if the
 * replicas are spread, since each then has its own copy.
 */
function tasksTogether(spec: ServiceSpec): readonly ServiceSpec[] {
  const { Mode, Labels } = spec;
  const mayLeave = (Labels?.["skep.volume"] ?? "sticky") !== "sticky";
  if (!Mode?.Replicated || mayLeave || isSpread(spec)) return [];
  return [spec, spec].slice(0, Mode.Replicated.Replicas ?? 1);
}

/** Whether two of the `tasks` write to each volume of `spec`, and one of them is its own. */
function areShared(spec: ServiceSpec, tasks: readonly ServiceSpec[]): boolean {
  const isOwn = (task: ServiceSpec): boolean => task.Name === spec.Name;
  // The images of sidecars and init steps are not compared.
  const isOfImage = ({ place, target }: Use): boolean => place === `${MAIN_CONTAINER} ${target}`;
  return writesOf(spec).every((use) => {
    // Only plain local volumes count. A template gives each replica its own volume, a bind-mounted path may be
    // anything, and a file server's locks may not reach other nodes.
    if (use.kind !== "local" || use.source.includes("{{")) return false;
    const writers = tasks.filter((task) =>
      writesOf(task)
        .filter(({ source, subpath }) => source === use.source && subpath === use.subpath)
        .some((one) => (isOwn(task) ? one.place === use.place : isOfImage(one) && isOfImage(use))),
    );
    return writers.length >= 2 && writers.some(isOwn);
  });
}

/** The services after a deployment of `wanted`. */
function servicesAfter(
  wanted: readonly ServiceSpec[],
  { loaded, live }: Pick<Facts, "loaded" | "live">,
): readonly ServiceSpec[] {
  const deployed = byName(live);
  return [
    ...wanted,
    ...(loaded.unselected ?? []).flatMap((one) => deployed.get(nameOf(one)) ?? []),
  ];
}

/** Whether two tasks of its program are meant to write to each volume of `spec`, whether or not they run now. */
export function hasSecondWriter(
  spec: ServiceSpec,
  wanted: readonly ServiceSpec[],
  facts: Pick<Facts, "loaded" | "live">,
): boolean {
  const alike = servicesAfter(wanted, facts).filter(
    (other) => repositoryOf(other) === repositoryOf(spec) && !areKeptApart(spec, other),
  );
  return areShared(spec, alike.flatMap(tasksTogether));
}

/** Whether the old and the new task of `spec` may run at once. `all` are the services after the deployment. */
function mayOverlap(spec: ServiceSpec, all: readonly ServiceSpec[], facts: Facts): boolean {
  const { loaded, running, services } = facts;
  const live = byName(facts.live);
  const before = live.get(nameOf(spec));
  if (!before || !hasSiteAndData(spec) || claimsNode(spec) || databasesIn(spec).length > 0)
    return false;
  // The services that run the same image. That includes `spec` itself, unless its image repository changes.
  const alike = all.filter((other) => {
    const was = live.get(nameOf(other));
    if (!was || repositoryOf(was) !== repositoryOf(other) || areKeptApart(spec, other))
      return false;
    // The deployed images count too, because deploying only some services makes their images differ for a while.
    return haveOneImage(spec, other, loaded) || haveOneImage(before, was, loaded);
  });
  if (!areShared(spec, alike.flatMap(tasksTogether))) return false;
  // The files do not show whether the writers run at the same time and on one copy. A migration, for example, has long ended.
  const tasks = running.filter((task) => alike.some(({ Name }) => Name === task.spec.Name));
  const own = tasks.filter((task) => task.spec.Name === spec.Name);
  const tasksOn = (id: string): readonly ServiceSpec[] =>
    tasks.flatMap((task) => (task.nodeId === id ? task.spec : []));
  if (own.length > 0) return own.every(({ nodeId }) => areShared(spec, tasksOn(nodeId)));
  // If no task is running, the order that an earlier deployment inferred stays, provided that the mounts are unchanged.
  const { Inferred = [] } = services.find(({ Name }) => Name === spec.Name) ?? {};
  const wasFound = startsFirst(before) && Inferred.includes(ORDER_FIELDS.update);
  return wasFound && isDeepStrictEqual(writesOf(before), writesOf(spec));
}

/**
 * The `wanted` services with an inferred update order, where the files set none. The rollback order stays
 * `stop-first`: it is taken from the spec that a rollback returns to, which cannot know the spec that it will replace.
 */
export function withUpdateOrders(
  facts: Facts,
  wanted: readonly ServiceSpec[],
): readonly ServiceSpec[] {
  const { inferred } = facts.loaded;
  const live = byName(facts.live);
  const all = servicesAfter(wanted, facts);
  return wanted.map((spec) => {
    const fields = inferred?.get(nameOf(spec)) ?? [];
    if (!fields.includes(ORDER_FIELDS.update)) return spec;
    if (fields.includes(ORDER_FIELDS.rollback) && mayOverlap(spec, all, facts))
      return withOrder(spec, "start-first");
    // An edit of the stored files starts from the deployed order, and may have removed the reason for `start-first`.
    const before = live.get(nameOf(spec));
    const isOutdated = before && hasSiteAndData(before) && writesOf(spec).length > 0;
    return isOutdated && startsFirst(spec) ? withOrder(spec, "stop-first") : spec;
  });
}
