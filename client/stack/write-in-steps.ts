/** Writes a stack's services one by one, for managers that cannot store a deployment as a whole, and for one that is too large. */
import type { Service, ServiceRequest, ServiceSpec } from "../../contract/api/service-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import type { Api } from "../api.ts";
import {
  createService,
  isJobSpec,
  readService,
  writeService,
  type WriteOptions,
} from "../calls/services.ts";
import { serviceName } from "../views/swarm.ts";
import type { Work } from "../work.ts";
import { inOrder, neededBy } from "./order.ts";
import { nameOf, writesOf } from "./planner/storage.ts";
import { holdersOf, REQUESTS_MAX } from "./prepared.ts";
import { removeWithPaths } from "./remove-service.ts";
import type { StackObjects } from "./stack-objects.ts";

const ATTEMPTS_MAX = 5;

/** The creation or update of a service. */
export interface Write {
  readonly spec: ServiceRequest;
  /** Undefined for a new one. */
  readonly service: Service | undefined;
  /** The login to its registry. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The revision that `spec` is, if it is restored. */
  readonly revision?: number | undefined;
  readonly retry?: boolean;
}

/** How far the writing has got. */
export interface StepsDone {
  /** The IDs of the written services by their names. */
  readonly ids: Map<string, string>;
  /** The names of the removed ones. */
  readonly gone: string[];
}

/**
 * Those of the services to be `removed` that have to go before `specs` are written. They have the name, a port or a site of one, or write
 * to its storage, in which case the managers hold its task until theirs have stopped.
 */
export function inTheWayOf(
  specs: readonly ServiceSpec[],
  removed: readonly Service[],
  present: StackObjects,
): readonly Service[] {
  const holders = new Set(specs.flatMap((spec) => holdersOf(spec, present)).map(({ ID }) => ID));
  const names = new Set(present.services.map(serviceName));
  const sourcesOf = (spec: ServiceSpec): readonly string[] =>
    writesOf(spec).map(({ source }) => source);
  const sources = new Set(specs.filter((spec) => !names.has(nameOf(spec))).flatMap(sourcesOf));
  const written = new Set(specs.map(nameOf));
  return removed.filter(
    ({ ID, Spec }) =>
      holders.has(ID) ||
      written.has(nameOf(Spec)) ||
      sourcesOf(Spec).some((source) => sources.has(source)),
  );
}

/**
 * Writes the service, unless its spec has changed since it was read. The swarm itself changes the rest at any moment, for
 * example when an update ends.
 */
async function writeUnlessEdited(
  api: Api,
  service: Service,
  spec: ServiceSpec,
  options: WriteOptions,
): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt++) {
    const now = await readService(api, service.ID);
    const isSame = JSON.stringify(now.Spec) === JSON.stringify(service.Spec);
    try {
      // The manager refuses the old version.
      return await writeService(api, isSame ? now : service, spec, options);
    } catch (error) {
      if (!isSame || attempt === ATTEMPTS_MAX || !isSwarmError(error, "out-of-sequence"))
        throw error;
    }
  }
}

/** Returns the service's ID. */
async function writeOne({ api, onWarning }: Work, write: Write): Promise<string> {
  const { spec, service, headers = {}, revision, retry } = write;
  const options: WriteOptions = revision
    ? { rollback: revision, skipRun: isJobSpec(spec) || undefined }
    : {
        ...(Object.keys(headers).length > 0 ? { headers } : { registryAuthFrom: "spec" }),
        retry: retry || undefined,
      };
  const { ID, Warnings } = service
    ? { ID: service.ID, Warnings: await writeUnlessEdited(api, service, spec, options) }
    : await createService(api, spec, headers);
  for (const warning of Warnings) onWarning(warning);
  return ID;
}

/** Writes services in parallel, each after those that it depends on or takes a port or site from. Adds their IDs to `ids`, and stops at the first failure. */
async function writeAll(
  work: Work,
  writes: readonly Write[],
  present: StackObjects,
  ids: Map<string, string>,
): Promise<void> {
  const limit = new Limit(REQUESTS_MAX);
  const failures: unknown[] = [];
  const pending = new Map<string, Promise<void>>();
  const before = ({ spec }: Write): readonly string[] => [
    ...holdersOf(spec, present).map(serviceName),
    ...neededBy(spec),
  ];
  const after = async (one: Write): Promise<void> => {
    await Promise.all(before(one).flatMap((name) => pending.get(name) ?? []));
    const run = async (): Promise<void> => {
      if (failures.length === 0) ids.set(nameOf(one.spec), await writeOne(work, one));
    };
    await limit.run(run, work.signal).catch((error: unknown) => failures.push(error));
  };
  for (const one of inOrder(writes, ({ spec }) => spec, before))
    pending.set(nameOf(one.spec), after(one));
  await Promise.all(pending.values());
  if (failures.length > 0) throw failures[0];
}

/**
 * Removes early only the services that are in the way, so that a failed deployment leaves the others running.
 * @returns the IDs of the written services by their names
 */
export async function writeInSteps(
  work: Work,
  writes: readonly Write[],
  removed: readonly Service[],
  present: StackObjects,
  { ids, gone }: StepsDone,
): Promise<ReadonlyMap<string, string>> {
  const remove = async (services: readonly Service[]): Promise<void> => {
    const left = new Set(inOrder(services, ({ Spec }) => Spec).toReversed());
    for (const service of left)
      gone.push(...[service, ...(await removeWithPaths(work.api, service, left))].map(serviceName));
  };
  const first = inTheWayOf(
    writes.map(({ spec }) => spec),
    removed,
    present,
  );
  await remove(first);
  await writeAll(work, writes, present, ids);
  await remove(removed.filter((service) => !first.includes(service)));
  return ids;
}
