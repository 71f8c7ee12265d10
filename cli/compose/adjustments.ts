/** What the flags of `up` and `create` change in the services of the files. */
import { serviceNameOf } from "../../compose/objects.ts";
import type { Stack } from "../../compose/load.ts";
import { scaled } from "../../contract/views/mode.ts";
import { stoppedSpec } from "../../contract/views/stopped.ts";
import { withTask } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { invalid } from "../../lib/errors.ts";
import { splitPair } from "../../lib/split-pair.ts";
import { parseUint } from "../flags/option.ts";
import type { ProjectService } from "./project.ts";

export type Scale = readonly [key: string, replicas: number];

export function parseScale(text: string): Scale {
  const [key, count] = splitPair(text);
  if (key === "" || count === "") throw new Error("use SERVICE=REPLICAS");
  return [key, parseUint(count)];
}

export function withScales(stack: Stack, scales: readonly Scale[]): Stack {
  const counts = new Map(scales.map(([key, count]) => [serviceNameOf(stack.name, key), count]));
  const names = new Set(stack.services.map(({ Name }) => Name));
  for (const [key] of scales)
    if (!names.has(serviceNameOf(stack.name, key)))
      throw invalid(`no such service: ${key} is not among those to deploy, so it cannot be scaled`);
  const services = stack.services.map((spec) => {
    const count = counts.get(spec.Name ?? "");
    return count === undefined ? spec : scaled(spec, count);
  });
  return { ...stack, services };
}

/** Changes the specs of `services`, each given the one that is deployed. */
function mapServices(
  stack: Stack,
  services: readonly ProjectService[],
  change: (spec: ServiceSpec, deployed: ServiceSpec | undefined) => ServiceSpec,
): Stack {
  const byName = new Map(services.map((one) => [one.name, one]));
  const changed = stack.services.map((spec) => {
    const own = byName.get(spec.Name ?? "");
    return own ? change(spec, own.deployed?.Spec) : spec;
  });
  return { ...stack, services: changed };
}

/** The tasks of `services` are replaced by an update, even if nothing else has changed. */
export function withRecreated(stack: Stack, services: readonly ProjectService[]): Stack {
  return mapServices(stack, services, (spec, deployed) =>
    deployed ? withTask(spec, { ForceUpdate: (deployed.TaskTemplate.ForceUpdate ?? 0) + 1 }) : spec,
  );
}

/** The services are not started. */
export function withStopped(stack: Stack, services: readonly ProjectService[]): Stack {
  return mapServices(stack, services, stoppedSpec);
}
