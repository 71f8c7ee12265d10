import type { Deployed } from "../../contract/api/stack-types.ts";
import type { Stack } from "../compose/load.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { send } from "../api.ts";
import {
  createService,
  isJobSpec,
  readService,
  writeService,
  type WriteOptions,
} from "../calls/services.ts";
import { serviceName } from "../views/swarm.ts";
import {
  removeOldVersions,
  versionNames,
  withVersions,
  writeVersions,
  type FileVersions,
} from "./file-versions.ts";
import { hostAccessLines } from "./host-access.ts";
import { keepEdit, keepFiles } from "./kept-files.ts";
import { newKeyWarnings } from "./keys.ts";
import { inOrder, neededBy } from "./order.ts";
import { planIdOf } from "./plan.ts";
import { prepare, REQUESTS_MAX, type DeployOptions } from "./prepare.ts";
import {
  holdersOf,
  inTheWayOf,
  removedBy,
  type Prepared,
  type PreparedService,
} from "./prepared.ts";
import { recordPrevious } from "./record-previous.ts";
import { mustHaveRetriedStep } from "./retries.ts";
import type { StackWork } from "./steps.ts";

const WRITES_MAX = 5;

export interface PlannedOptions extends DeployOptions {
  /** The id of a plan. Nothing is deployed if the plan has changed since. @default any plan */
  readonly planned?: string | undefined;
  /** Called once everything is found valid, before the first write. @default nothing */
  readonly beforeWrites?: (prepared: Prepared) => Promise<void>;
}

/**
 * Deploys the stack. Nothing is written unless all of it is valid.
 * @throws SwarmError `invalid` with every error and its place; `failed-precondition` if the plan has changed
 */
export async function deployStack(
  work: StackWork,
  stack: Stack,
  options: PlannedOptions,
): Promise<readonly Deployed[]> {
  const prepared = await prepare(work, stack, options);
  const { planned, edit } = options;
  if (planned !== undefined && planIdOf(prepared) !== planned)
    throw failedPrecondition(
      `the files or the swarm have changed since plan ${planned} was made, so nothing was deployed: ` +
        "review the new plan",
    );
  // A caller that passes a plan id already got the warnings with the plan.
  if (planned === undefined)
    for (const warning of newKeyWarnings(prepared)) work.onWarning(warning);
  await options.beforeWrites?.(prepared);
  const isChanged =
    prepared.services.some(({ service, changes }) => !service || changes.length > 0) ||
    removedBy(prepared).length > 0;
  const effect = {
    isChanged,
    versions: versionNames(stack, prepared.versions, edit?.baseVersions),
  };
  if (edit)
    return keepEdit(work, prepared.stack, { ...edit, ...effect }, () => carryOut(work, prepared));
  const deployed = await carryOut(work, prepared);
  await keepFiles(work, stack, effect);
  return deployed;
}

async function carryOut(work: StackWork, prepared: Prepared): Promise<readonly Deployed[]> {
  const { stack } = prepared;
  await createNetworks(work, prepared);
  const versions = await writeVersions(work, stack, prepared.versions);
  // Recorded before any service changes, so that a deployment that fails halfway can be rolled back.
  const previous = await recordPrevious(work, prepared);
  const pruned = removedBy(prepared);
  const specs = prepared.services.map(({ spec }) => spec);
  // Only services whose port or storage is needed are removed early. The others are pruned after
  // all writes have succeeded, so a failed deployment leaves them running.
  const first = inTheWayOf(specs, pruned, prepared.present);
  await removeServices(work, first);
  const deployed = await writeAll(work, prepared, versions);
  await removeServices(
    work,
    pruned.filter((service) => !first.includes(service)),
  );
  // Old secrets and configs go last, except those that a rollback would need.
  await removeOldVersions(
    work.api,
    stack,
    versions,
    deployed.map(({ ID }) => ID),
    previous?.Services.flatMap(({ Spec }) => Spec ?? []) ?? [],
  );
  return deployed;
}

async function createNetworks(
  { api, onStep }: StackWork,
  { stack, present }: Prepared,
): Promise<void> {
  for (const { name, isExternal, create } of stack.networks) {
    if (isExternal || present.networks.some(({ Name }) => Name === name)) continue;
    onStep({ Action: "create", Kind: "network", Name: name, ID: "" });
    await send(api, "POST /networks/create", { body: create });
  }
}

/**
 * Writes services in parallel, each after those that it depends on or takes a port from. Stops at the first failure, and
 * throws it.
 */
async function writeAll(
  work: StackWork,
  { services, present }: Prepared,
  versions: FileVersions,
): Promise<readonly Deployed[]> {
  const limit = new Limit(REQUESTS_MAX);
  const failures: unknown[] = [];
  const writes = new Map<string, Promise<readonly Deployed[]>>();
  const before = ({ spec }: PreparedService): readonly string[] => [
    ...holdersOf(spec, present).map(serviceName),
    ...neededBy(spec),
  ];
  const after = async (one: PreparedService): Promise<readonly Deployed[]> => {
    await Promise.all(before(one).flatMap((name) => writes.get(name) ?? []));
    try {
      const run = async (): Promise<readonly Deployed[]> =>
        failures.length > 0 ? [] : [await write(work, one, versions)];
      return await limit.run(run, work.signal);
    } catch (error) {
      failures.push(error);
      return [];
    }
  };
  for (const one of inOrder(services, ({ spec }) => spec, before)) writes.set(one.name, after(one));
  const written = await Promise.all(writes.values());
  if (failures.length > 0) throw failures[0];
  return written.flat();
}

async function write(
  { api, onStep, onWarning }: StackWork,
  prepared: PreparedService,
  versions: FileVersions,
): Promise<Deployed> {
  const { name: Name, service, changes, access, headers, isUntouched, retry } = prepared;
  const spec = withVersions(prepared.spec, versions);
  if (!service) {
    onStep({ Action: "create", Kind: "service", Name, ID: "" });
    const { ID, Warnings } = await createService(api, spec, headers);
    for (const warning of Warnings) onWarning(warning);
    return { ID, Name, Changed: true };
  }
  const { ID } = service;
  const Changed = changes.length > 0 || retry !== undefined;
  // Writing a job runs it again. Another service may have a new login.
  const isLeft = !Changed && isJobSpec(spec);
  onStep({ Action: Changed ? "update" : "keep", Kind: isLeft ? "job" : "service", Name, ID });
  for (const line of hostAccessLines(access)) onWarning(`Service ${Name} ${line}.`);
  if (retry) onWarning(`Service ${Name} retries ${retry}.`);
  if (isLeft || isUntouched) return { ID, Name, Changed };
  const login =
    Object.keys(headers).length > 0 ? { headers } : { registryAuthFrom: "spec" as const };
  const options = { ...login, retry: retry ? (true as const) : undefined };
  for (const warning of await writeUnlessEdited(api, service, spec, options)) onWarning(warning);
  if (retry && changes.length === 0) await mustHaveRetriedStep(api, service);
  return { ID, Name, Changed };
}

/**
 * Writes the service, unless its spec has changed since it was read. The swarm itself changes the rest at any moment, for
 * example when an update ends.
 */
export async function writeUnlessEdited(
  api: StackWork["api"],
  service: Service,
  spec: Service["Spec"],
  options: WriteOptions,
): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt++) {
    const now = await readService(api, service.ID);
    const isSame = JSON.stringify(now.Spec) === JSON.stringify(service.Spec);
    try {
      // The manager refuses the old version.
      return await writeService(api, isSame ? now : service, spec, options);
    } catch (error) {
      if (!isSame || attempt === WRITES_MAX || !isSwarmError(error, "out-of-sequence")) throw error;
    }
  }
}

/** Removes services, each before those that it depends on. */
export async function removeServices(
  { api, onStep }: StackWork,
  services: readonly Service[],
): Promise<void> {
  for (const service of inOrder(services, ({ Spec }) => Spec).toReversed()) {
    onStep({ Action: "remove", Kind: "service", Name: serviceName(service), ID: service.ID });
    await send(api, "DELETE /services/:id", { id: service.ID });
  }
}
