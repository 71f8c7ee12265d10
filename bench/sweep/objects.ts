/** The objects that both swarms are filled with. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { PROGRAM } from "../containers/tasks.ts";
import type { BenchModules } from "../suite.ts";
import { until } from "../waiting.ts";
import { atRest, type Target } from "./measure.ts";

interface Size {
  readonly services: number;
  readonly secrets: number;
  readonly configs: number;
}

export const SIZES: Readonly<Record<string, Size>> = {
  small: { services: 10, secrets: 10, configs: 10 },
  large: { services: 500, secrets: 1_000, configs: 100 },
};

export const EMPTY: Size = { services: 0, secrets: 0, configs: 0 };

const REPLICAS = 10;
const STACK_SERVICES = 5;
const LOG_LINES = 1_000;
/** Requests in flight while a swarm is filled. */
const AT_ONCE = 20;
const POLL_MS = 500;

/** Tasks with this constraint stay pending, so that no figure is that of starting containers. */
export const NOWHERE = "node.hostname==none";
/** The only service that runs. */
export const TALKER = "talker";

export function call(
  { client, version }: Target,
  method: "GET" | "POST" | "DELETE",
  path: string,
  body?: unknown,
): Promise<unknown> {
  return client.call(method, path, body, version);
}

export const filtered = (path: string, filters: Readonly<Record<string, string[]>>): string =>
  `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`;

/** A secret or a config. */
export function fileSpec(Name: string): object {
  return { Name, Labels: { team: "web" }, Data: Buffer.alloc(192, "x").toString("base64") };
}

export function serviceSpec({ image }: Target, Name: string, Labels: object = {}): object {
  return {
    Name,
    Labels: { team: "web", ...Labels },
    TaskTemplate: {
      ContainerSpec: { Image: image, Command: PROGRAM, Env: ["MODE=production", `NAME=${Name}`] },
      Resources: { Limits: { MemoryBytes: 256 << 20 } },
      Placement: { Constraints: [NOWHERE] },
    },
    Mode: { Replicated: { Replicas: REPLICAS } },
  };
}

/** Creates an overlay, and a service that has written a log. */
export async function addFirst(target: Target, { signal }: BenchModules): Promise<void> {
  await call(target, "POST", "/networks/create", { Name: "net0", Driver: "overlay" });
  const talk = `i=0; while [ $i -lt ${LOG_LINES} ]; do echo "GET /page/$i 200"; i=$((i+1)); done; echo ready; sleep 1000000`;
  const ContainerSpec = { Image: target.image, Command: ["/bin/sh", "-c", talk] };
  await call(target, "POST", "/services/create", { Name: TALKER, TaskTemplate: { ContainerSpec } });
  const hasTalked = async (): Promise<true | undefined> => {
    const path = `/services/${TALKER}/logs?stdout=1&tail=1`;
    const log = await target.client.read("GET", path, undefined, target.version);
    return log.includes("ready") || undefined;
  };
  await until("a service has written its log", hasTalked, signal, undefined, POLL_MS);
}

/** Adds the objects that a swarm of the size `from` lacks, and waits for their tasks. */
export async function grow(
  target: Target,
  from: Size,
  to: Size,
  modules: BenchModules,
): Promise<void> {
  const specs = {
    secrets: (n: number) => fileSpec(`secret${n}`),
    configs: (n: number) => fileSpec(`config${n}`),
    services: (n: number) =>
      serviceSpec(target, `service${n}`, {
        [STACK_LABEL]: `stack${Math.floor(n / STACK_SERVICES)}`,
      }),
  };
  for (const kind of ["secrets", "configs", "services"] as const) {
    let next = from[kind];
    const create = async (): Promise<void> => {
      while (next < to[kind]) await call(target, "POST", `/${kind}/create`, specs[kind](next++));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, create));
  }
  const areJudged = async (): Promise<true | undefined> => {
    await atRest(target, modules);
    const tasks = (await call(target, "GET", "/tasks")) as readonly { Status: { Err?: string } }[];
    return tasks.filter(({ Status }) => Status.Err).length >= to.services * REPLICAS || undefined;
  };
  await until("the scheduler has seen all tasks", areJudged, modules.signal, undefined, POLL_MS);
}
