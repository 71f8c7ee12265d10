/** Finds services that would run one program on the same data at once, as when a service is copied instead of renamed. */
import { IMAGE_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { areKeptApart, keepsRunning } from "../../../contract/database.ts";
import type { SecondServer } from "../../../contract/second-server.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { programOf, repositoryOf } from "./renames.ts";
import { nameOf, writesOf } from "../../../contract/views/storage.ts";

export interface DuplicateWriters extends SecondServer {
  /**
   * True for servers of a known database without the user's consent, and for a service that is an exact copy of
   * another. Other pairs may be legitimate, such as workers for two queues.
   */
  readonly isLikelyWrong: boolean;
}

/** Returns a key for each storage that the service writes to. Two services with a common key are duplicate writers of it. */
type Keys = (spec: ServiceSpec) => readonly { readonly key: string; readonly source: string }[];

const programKeys =
  (more: (spec: ServiceSpec) => unknown): Keys =>
  (spec) => {
    // Built images are named after their services, so only their digests show whether they are the same.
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

/** The ways in which two writers can be alike, the strictest first. */
const LIKENESSES: readonly { keysOf: Keys; isLikelyWrong: boolean }[] = [
  { keysOf: programKeys(settingsOf), isLikelyWrong: true },
  { keysOf: programKeys(() => ""), isLikelyWrong: false },
];

interface Writer {
  readonly spec: ServiceSpec;
  readonly source: string;
  readonly key: string;
  /** The service's previous spec, if that already wrote to `source`. */
  readonly before: ServiceSpec | undefined;
}

/**
 * The pairs of duplicate writers that the deployment would create: `servers`, and then copies of other programs. A
 * copy counts only if it joins an existing writer: a project may start with two equal workers, and a pair that already
 * shares the storage has proved harmless.
 * @param predecessors each service's previous spec, by the service's name
 */
export function findDuplicateWriters(
  specs: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
  servers: readonly SecondServer[],
): readonly DuplicateWriters[] {
  const found: DuplicateWriters[] = servers.map((one) => ({
    ...one,
    isLikelyWrong: !one.isAgreed,
  }));
  const named = new Set(servers.map(({ service }) => service));
  for (const { keysOf, isLikelyWrong } of LIKENESSES) {
    const writers = specs.filter(keepsRunning).flatMap((spec) => {
      const before = predecessors.get(nameOf(spec));
      const had = before && keepsRunning(before) ? writesOf(before).map((use) => use.source) : [];
      return keysOf(spec).map(({ key, source }): Writer => {
        return { spec, source, key, before: had.includes(source) ? before : undefined };
      });
    });
    for (const group of groupBy(writers, ({ key }) => key).values()) {
      const oldestFirst = group.toSorted((a, b) => Number(!a.before) - Number(!b.before));
      for (const [at, { spec, source, before }] of oldestFirst.entries()) {
        const rival = oldestFirst
          .slice(0, at)
          .find(
            (one) =>
              one.spec !== spec &&
              one.before &&
              (!before || areKeptApart(before, one.before)) &&
              !areKeptApart(spec, one.spec),
          );
        const service = nameOf(spec);
        if (!rival || named.has(service)) continue;
        named.add(service);
        const other = nameOf(rival.spec);
        found.push({ service, other, source, isLikelyWrong, isAgreed: false, isRefused: false });
      }
    }
  }
  return found;
}
