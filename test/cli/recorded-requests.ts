/** The requests that docker 28.2.2 sent for given flags, stored in `golden/` as differences from a base. */
import { readFileSync } from "node:fs";
import type { Json } from "../fakes/docker-api.ts";

/** Values by their path in the request, such as `body/Mode/Replicated/Replicas`. Null removes the field; a list is replaced whole. */
type Changes = Readonly<Record<string, unknown>>;

/** A command line, and the request that Docker's CLI sent for it. */
export interface RecordedRequest {
  readonly args: string;
  readonly query?: Json;
  readonly body: Json;
}

/** Parses a file of `golden/`. */
export function readGolden<T>(name: string): T {
  return JSON.parse(readFileSync(new URL(`golden/${name}`, import.meta.url), "utf8")) as T;
}

/** Reads a file that maps command lines to their {@link Changes}, and applies each entry to a copy of `base`. */
export function recordedRequests(
  name: string,
  base: Omit<RecordedRequest, "args">,
): readonly RecordedRequest[] {
  return Object.entries(readGolden<Record<string, Changes>>(name)).map(([args, changes]) => {
    const request = { args, ...structuredClone(base) };
    for (const [path, value] of Object.entries(changes)) {
      const keys = path.split("/");
      const field = keys.pop() as string;
      const parent = keys.reduce((object: Json, key) => object[key] as Json, request);
      if (value === null) Reflect.deleteProperty(parent, field);
      else parent[field] = value;
    }
    return request;
  });
}

/** Docker's client fills in a monitor period, which would make an update watch its first task. `swarm` does not. */
export function withoutDefaultMonitor(body: Json, args: string, base: Json = {}): Json {
  const spec = structuredClone(body) as Record<string, Record<string, unknown> | undefined>;
  for (const [kind, key] of Object.entries({ update: "UpdateConfig", rollback: "RollbackConfig" }))
    if (!base[key] && !args.includes(`--${kind}-monitor`)) delete spec[key]?.["Monitor"];
  return spec as Json;
}
