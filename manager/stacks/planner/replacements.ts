/**
 * Finds services that stay in the files but give their storage to another service. An update is unsafe for them: it
 * keeps the old task until the new one is ready, and its automatic rollback takes the storage back. So they are removed
 * and created again, and the managers delay the next writer until the removed service's tasks have stopped.
 */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import { nameOf, storageText, writesOf } from "../../../contract/views/storage.ts";

interface Writer {
  readonly name: string;
  readonly source: string;
}

function writersIn(specs: readonly ServiceSpec[]): readonly Writer[] {
  return specs.flatMap((spec) =>
    writesOf(spec).map(({ source }) => ({ name: nameOf(spec), source })),
  );
}

const keyOf = ({ name, source }: Writer): string => `${name} ${source}`;

/**
 * A cheap test of whether storage may change its writer: some service gets a new writable mount, and some deployed
 * service stays.
 */
export function mayTransferStorage(
  live: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
): boolean {
  const had = new Set(writersIn(live).map(keyOf));
  const names = new Set(live.map(nameOf));
  return (
    wanted.some((spec) => names.has(nameOf(spec))) &&
    writersIn(wanted).some((one) => !had.has(keyOf(one)))
  );
}

/**
 * Whether the service expects to be the only writer of `source`. Jobs, and several replicas on one storage, are
 * designed to share it.
 */
function writesAlone(spec: ServiceSpec, source: string): boolean {
  const { Replicas = 1 } = spec.Mode?.Replicated ?? {};
  return !isJobSpec(spec) && (Replicas <= 1 || source.includes("{{"));
}

/**
 * One effect for each storage that passes from a deployed service to another, with the service that gives it up.
 * @param lagging the specs that tasks have or may return to, which differ from `live` during an update
 */
export function findStorageTransfers(
  live: readonly ServiceSpec[],
  lagging: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
): readonly { readonly from: string; readonly effect: PlanEffect }[] {
  const deployed = new Map(live.map((spec) => [nameOf(spec), spec]));
  const had = new Set(writersIn(live).map(keyOf));
  const names = new Set(wanted.map(nameOf));
  const next = groupBy(writersIn(wanted), ({ source }) => source);
  const earlier = new Map(writersIn([...live, ...lagging]).map((one) => [keyOf(one), one]));
  return [...earlier.values()].flatMap(({ name, source }) => {
    const spec = deployed.get(name);
    const newWriters = next.get(source);
    if (!spec || !newWriters || !names.has(name) || !writesAlone(spec, source)) return [];
    // If an earlier writer keeps the storage, it is being shared and not transferred.
    if (newWriters.some((one) => one.name === name || had.has(keyOf(one)))) return [];
    const Service = newWriters[0].name;
    const Text = `${Service} takes over ${storageText(source)} once ${name} has stopped. For that, ${name} is removed and created again`;
    const effect: PlanEffect = {
      Kind: "data",
      Action: "hand-over",
      Service,
      Subject: source,
      Text,
      Weight: "notable",
    };
    return { from: name, effect };
  });
}
