/** Finds services that would run one program on the same data at once, as when a service is copied instead of renamed. */
import { IMAGE_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import {
  areKeptApart,
  databaseFilesOf,
  keepsRunning,
  multipliedDatabase,
} from "../../../contract/database.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { isStopped } from "../../../contract/views/stopped.ts";
import { isInComposeMode } from "./mode.ts";
import { programOf, repositoryOf } from "./renames.ts";
import { nameOf, writesOf } from "../../../contract/views/storage.ts";

export interface Twins {
  /** The service that joins the other. */
  readonly service: string;
  /** The service itself, if its replicas are the twins. */
  readonly other: string;
  readonly source: string;
  /** Whether they are servers of a known database, or exact copies. Others may be workers for two queues. */
  readonly isLikelyWrong: boolean;
}

/** Two services are alike in some respect if they have a key in common. */
type Keys = (spec: ServiceSpec) => readonly { readonly key: string; readonly source: string }[];

const programKeys =
  (more: (spec: ServiceSpec) => unknown): Keys =>
  (spec) => {
    // Images that are built have the names of their services, so only their digests tell.
    const built = repositoryOf(spec) ? "" : spec.Labels?.[IMAGE_LABEL]?.replace(/.*@/, "");
    const program = JSON.stringify([programOf(spec), built, more(spec)]);
    return writesOf(spec).map(({ place, source, subpath }) => {
      return { key: JSON.stringify([program, place, source, subpath]), source };
    });
  };

function settingsOf({ TaskTemplate }: ServiceSpec): unknown {
  const { Env = [], Mounts = [], Configs = [], Secrets = [] } = TaskTemplate.ContainerSpec ?? {};
  const mounts = Mounts.map(({ Source, Target }) => [Source, Target]);
  const files = [Configs.map((one) => one.ConfigName), Secrets.map((one) => one.SecretName)];
  return [Env.toSorted(), mounts, files];
}

/** The clearest first. A project may well begin with two equal workers, but never with two database servers on one directory. */
const LIKENESSES: readonly { keysOf: Keys; isLikelyWrong: boolean; isDatabase?: true }[] = [
  { keysOf: databaseFilesOf, isLikelyWrong: true, isDatabase: true },
  { keysOf: programKeys(settingsOf), isLikelyWrong: true },
  { keysOf: programKeys(() => ""), isLikelyWrong: false },
];

interface Writer {
  readonly spec: ServiceSpec;
  readonly source: string;
  readonly key: string;
  /** The spec that it continues, and the keys that this had for the source. Empty if it begins to write. */
  readonly before: ServiceSpec | undefined;
  readonly had: readonly string[];
}

/** Whether the two were such a pair before. A program that is not known has proved harmless if both have written there at all. */
function werePair(a: Writer, b: Writer, isDatabase: boolean): boolean {
  if (!a.before || !b.before || areKeptApart(a.before, b.before)) return false;
  return isDatabase
    ? a.had.some((key) => b.had.includes(key))
    : a.had.length > 0 && b.had.length > 0;
}

/**
 * The pairs that the deployment would form. Those that exist already are not reported again.
 * @param predecessors the spec that each service continues, by its name
 */
export function findTwins(
  specs: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
): readonly Twins[] {
  const found = new Map<string, Twins>();
  for (const { keysOf, isLikelyWrong, isDatabase = false } of LIKENESSES) {
    const writers = specs.filter(keepsRunning).flatMap((spec) => {
      const before = predecessors.get(nameOf(spec));
      // The doctor advises to stop the second server of a database, which a deployment must not undo unasked.
      const hasRun = before && keepsRunning(before) && !(isDatabase && isStopped(before));
      const keys = hasRun ? keysOf(before) : [];
      return keysOf(spec).map(({ key, source }): Writer => {
        const had = keys.flatMap((one) => (one.source === source ? one.key : []));
        return { spec, source, key, before, had };
      });
    });
    for (const group of groupBy(writers, ({ key }) => key).values()) {
      const oldestFirst = group.toSorted((a, b) => b.had.length - a.had.length);
      for (const [at, one] of oldestFirst.entries()) {
        const other = oldestFirst
          .slice(0, at)
          .find(
            (rival) =>
              rival.spec !== one.spec &&
              (isDatabase || rival.had.length > 0) &&
              !werePair(one, rival, isDatabase) &&
              !areKeptApart(one.spec, rival.spec),
          );
        const [service, { source }] = [nameOf(one.spec), one];
        if (other && !found.has(service))
          found.set(service, { service, other: nameOf(other.spec), source, isLikelyWrong });
      }
    }
  }
  const replicas = specs.flatMap((spec): Twins | readonly [] => {
    const service = nameOf(spec);
    const source = isInComposeMode(spec) && multipliedDatabase(spec, predecessors.get(service));
    return source ? { service, other: service, source, isLikelyWrong: true } : [];
  });
  return [...found.values(), ...replicas];
}
