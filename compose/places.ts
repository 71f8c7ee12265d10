/** Where a service's settings are written, so that a refusal of the leader can point at its line. */
import { isSkepLabel } from "../contract/options/labels.ts";
import { childOf, fieldOf, listOf, textOf, type Value } from "./document.ts";
import type { Place } from "./problems.ts";

type Places = readonly (readonly [string, Place])[];

/** The keys of a service in a file, by the `field` in the details of an error. */
const KEYS: Readonly<Record<string, readonly string[]>> = {
  "EndpointSpec.Ports": ["ports"],
  "TaskTemplate.Placement": ["deploy", "placement"],
  "TaskTemplate.Placement.Constraints": ["deploy", "placement", "constraints"],
  "TaskTemplate.Resources": ["deploy", "resources"],
  "TaskTemplate.RestartPolicy": ["deploy", "restart_policy"],
  UpdateConfig: ["deploy", "update_config"],
  RollbackConfig: ["deploy", "rollback_config"],
};

const valueAt = (service: Value, path: readonly string[]): Value | undefined =>
  path.reduce<Value | undefined>(childOf, service);

function keyPlaces(mapping: Value | undefined): Places {
  if (mapping?.kind === "mapping") return [...mapping.entries].map(([key, { at }]) => [key, at]);
  return listOf(mapping).map((item) => [textOf(item).split("=", 1).join(), item.at]);
}

const publishedIn = (port: Value): string =>
  fieldOf(port, "published") ?? textOf(port).split(":").at(-2) ?? "";

/** The places of a service's settings by field, and of ports and constraints also by `FIELD/VALUE`. */
export function settingPlaces(service: Value): Places {
  const items = (field: string, valueOf: (item: Value) => string): Places =>
    listOf(valueAt(service, KEYS[field] ?? [])).map((one) => [`${field}/${valueOf(one)}`, one.at]);
  return [
    ...Object.entries(KEYS).flatMap(([field, path]) =>
      keyPlaces(valueAt(service, path.slice(0, -1)))
        .filter(([key]) => key === path.at(-1))
        .map(([, at]) => [field, at] as const),
    ),
    ...items("EndpointSpec.Ports", publishedIn),
    ...items("TaskTemplate.Placement.Constraints", textOf),
    ...keyPlaces(valueAt(service, ["deploy", "labels"])).filter(([label]) => isSkepLabel(label)),
  ];
}
