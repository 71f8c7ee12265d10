/** Finds services of the files that would run one program on the same data at once, as when a service is copied instead of renamed. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { databaseFilesOf } from "../../../contract/database.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { isJobSpec } from "../../calls/services.ts";
import { programOf } from "./renames.ts";
import { nameOf, writesOf } from "./storage.ts";

export interface Twins {
  /** The service that joins the other. */
  readonly service: string;
  readonly other: string;
  readonly source: string;
  /** False if they are no known database and their variables differ, as those of workers for two queues do. */
  readonly isLikelyWrong: boolean;
}

export function runs(spec: ServiceSpec): boolean {
  return !isJobSpec(spec) && spec.Mode?.Replicated?.Replicas !== 0;
}

type Keys = (spec: ServiceSpec) => readonly { readonly key: string; readonly source: string }[];

const programKeys =
  (more: (spec: ServiceSpec) => unknown): Keys =>
  (spec) =>
    writesOf(spec).map(({ place, source, subpath }) => {
      const constraints = spec.TaskTemplate.Placement?.Constraints?.toSorted() ?? [];
      const key = JSON.stringify([
        programOf(spec),
        place,
        source,
        subpath,
        constraints,
        more(spec),
      ]);
      return { key, source };
    });

/** The clearest first. A project may well begin with two equal workers, but never with two database servers on one directory. */
const SIGNS: readonly { keysOf: Keys; isLikelyWrong: boolean; needsDeployed: boolean }[] = [
  { keysOf: databaseFilesOf, isLikelyWrong: true, needsDeployed: false },
  {
    keysOf: programKeys((spec) => spec.TaskTemplate.ContainerSpec?.Env?.toSorted() ?? []),
    isLikelyWrong: true,
    needsDeployed: true,
  },
  { keysOf: programKeys(() => ""), isLikelyWrong: false, needsDeployed: true },
];

/**
 * The pairs that the deployment would form. Those that exist already are not reported again.
 * @param predecessors the spec that each service continues, by its name
 */
export function findTwins(
  wanted: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
): readonly Twins[] {
  const found = new Map<string, Twins>();
  for (const { keysOf, isLikelyWrong, needsDeployed } of SIGNS) {
    const entries = wanted.filter(runs).flatMap((spec) => {
      const before = predecessors.get(nameOf(spec));
      const had = before && runs(before) ? keysOf(before) : [];
      return keysOf(spec).map(({ key, source }) => {
        const isOld = had.some((use) => use.source === source);
        return { key, source, service: nameOf(spec), isOld };
      });
    });
    for (const group of groupBy(entries, ({ key }) => key).values()) {
      const first = group.find(({ isOld }) => isOld) ?? (needsDeployed ? undefined : group[0]);
      for (const { service, source, isOld } of group)
        if (first && !isOld && service !== first.service && !found.has(service))
          found.set(service, { service, other: first.service, source, isLikelyWrong });
    }
  }
  return [...found.values()];
}
