/**
 * In Compose mode, a service with data stops first. One with a site starts first all the same, if its program has shown that it can
 * share that data: several tasks of its image write to each of its volumes at once. In any doubt it stops first.
 */
import { isDeepStrictEqual } from "node:util";
import { MAIN_CONTAINER } from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { areKeptApart, databasesIn } from "../../../contract/database.ts";
import { isSpread } from "../../../contract/spread.ts";
import { imageOf } from "../../calls/pin-image.ts";
import { claimsNode } from "../../compose/compose-mode.ts";
import type { Stack } from "../../compose/load.ts";
import { serviceNameOf } from "../../compose/objects.ts";
import type { Facts } from "./facts.ts";
import { repositoryOf } from "./renames.ts";
import { sitesIn } from "./settings.ts";
import { byName, nameOf, writesOf, type Use } from "./storage.ts";

export const startsFirst = (spec: ServiceSpec): boolean =>
  spec.UpdateConfig?.Order === "start-first";

export const withOrder = (spec: ServiceSpec, Order: string): ServiceSpec => ({
  ...spec,
  UpdateConfig: spec.UpdateConfig && { ...spec.UpdateConfig, Order },
});

export const hasSiteAndData = (spec: ServiceSpec): boolean =>
  sitesIn(spec).length > 0 && writesOf(spec).length > 0;

/** Whether both have one image, or images that are built alike. */
function haveOneImage(a: ServiceSpec, b: ServiceSpec, { name, builds = [] }: Stack): boolean {
  const [first, second] = [a, b].map((spec) => imageOf(spec).replace(/.*@/, ""));
  const [one, other] = [a, b].map((spec) => {
    const build = builds.find(({ key }) => serviceNameOf(name, key) === spec.Name);
    return build && { ...build, key: "", image: "", isNamed: false };
  });
  return first === second || (one !== undefined && isDeepStrictEqual(one, other));
}

/** How many tasks of the service are meant to run on the node with its volumes. Spread replicas each have a copy of their own. */
function tasksTogether(spec: ServiceSpec): number {
  const { Mode, Labels } = spec;
  const isWithData = Labels?.["skep.volume"] === "sticky" && !isSpread(spec);
  return Mode?.Replicated && isWithData ? (Mode.Replicated.Replicas ?? 1) : 0;
}

/** Whether at least two tasks, as `countOf` counts those of each service in `alike`, write to each of the `uses` of `spec`. */
function areShared(
  uses: readonly Use[],
  spec: ServiceSpec,
  alike: readonly ServiceSpec[],
  countOf: (one: ServiceSpec) => number,
): boolean {
  // The images of sidecars and init steps are not compared.
  const isOfImage = ({ place, target }: Use): boolean => place === `${MAIN_CONTAINER} ${target}`;
  return uses.every((use) => {
    // A template gives each replica its own volume, and a node's path may be anything.
    if (use.isBind || use.source.includes("{{")) return false;
    const isSame = (one: Use): boolean => one.source === use.source && one.subpath === use.subpath;
    if (!writesOf(spec).some((one) => isSame(one) && one.place === use.place)) return false;
    const others = alike.filter(
      (other) =>
        isOfImage(use) &&
        !areKeptApart(spec, other) &&
        writesOf(other).some((one) => isSame(one) && isOfImage(one)),
    );
    return countOf(spec) > 0 && others.reduce((sum, one) => sum + countOf(one), countOf(spec)) >= 2;
  });
}

function mayOverlap(spec: ServiceSpec, all: readonly ServiceSpec[], facts: Facts): boolean {
  if (!hasSiteAndData(spec) || claimsNode(spec) || databasesIn(spec).length > 0) return false;
  const { loaded, running } = facts;
  const live = byName(facts.live);
  const before = live.get(nameOf(spec));
  const uses = writesOf(spec);
  const alike = all.filter((other) => {
    const was = live.get(nameOf(other));
    // A release of only some services gives them another image for a while.
    const wereAlike = before && was && haveOneImage(before, was, loaded);
    return other !== spec && (haveOneImage(spec, other, loaded) || wereAlike);
  });
  if (!areShared(uses, spec, alike, tasksTogether)) return false;
  if (!before) {
    // Without `restart`, the other service may be a command that ends, such as a migration.
    const lasting = alike.filter((one) => one.TaskTemplate.RestartPolicy?.Condition === "any");
    return areShared(uses, spec, lasting, tasksTogether);
  }
  // The old task is one of the two writers, so what is deployed has to bear that too.
  if (repositoryOf(before) !== repositoryOf(spec)) return false;
  const deployed = alike.flatMap((one) => live.get(nameOf(one)) ?? []);
  if (startsFirst(before)) return areShared(uses, before, deployed, tasksTogether);
  const nodesOf = (one: ServiceSpec): readonly string[] => running.get(nameOf(one)) ?? [];
  const isSharedOn = (node: string): boolean =>
    areShared(uses, before, deployed, (one) => nodesOf(one).filter((id) => id === node).length);
  return nodesOf(before).length > 0 && nodesOf(before).every(isSharedOn);
}

/**
 * The `wanted` services with the order of their updates, where the files name no order. A rollback goes on stopping first: it follows
 * the order of the release that it returns to, which knows nothing of the one that it replaces.
 */
export function withUpdateOrders(
  facts: Facts,
  wanted: readonly ServiceSpec[],
): readonly ServiceSpec[] {
  const { inferred, unselected = [] } = facts.loaded;
  const live = byName(facts.live);
  const all = [...wanted, ...unselected.flatMap((spec) => live.get(nameOf(spec)) ?? [])];
  return wanted.map((spec) => {
    const fields = inferred?.get(nameOf(spec)) ?? [];
    if (!fields.includes(ORDER_FIELDS.update)) return spec;
    if (fields.includes(ORDER_FIELDS.rollback) && mayOverlap(spec, all, facts))
      return withOrder(spec, "start-first");
    // An edit begins with the deployed order, whose reason it may have taken away.
    const before = live.get(nameOf(spec));
    const isOutdated = before && hasSiteAndData(before) && writesOf(spec).length > 0;
    return isOutdated && startsFirst(spec) ? withOrder(spec, "stop-first") : spec;
  });
}
