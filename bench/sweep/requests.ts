/** Everyday requests to Docker's API. Each is timed until its last byte, without parsing the reply. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Operation, Series, Target, Timed } from "./measure.ts";
import { call, fileSpec, filtered, serviceSpec, TALKER } from "./objects.ts";

/** The cases for which swarmd asks its engine, the same program that answers them alone on the other side. */
export const WITH_ENGINE: RegExp = /^api\/\w+\/(?:version|info|logs|networks|volumes|containers)\b/;

const READS = 7;
const CHANGES = 21;

const request =
  (
    { client, version }: Target,
    method: "GET" | "POST" | "DELETE",
    path: string,
    body?: object,
  ): Timed =>
  () =>
    client.read(method, path, body, version);

const get =
  (path: string): Operation =>
  (target) =>
    request(target, "GET", path);

/** Inspects the first object of a list, which is read once. */
function inspectFirst(kind: string, list: string = `/${kind}`): Operation {
  const ids = new Map<string, string>();
  return async (target) => {
    if (!ids.has(target.socketPath)) {
      const [{ ID }] = (await call(target, "GET", list)) as [{ ID: string }];
      ids.set(target.socketPath, ID);
    }
    return request(target, "GET", `/${kind}/${ids.get(target.socketPath)}`);
  };
}

interface Spec {
  readonly TaskTemplate?: { readonly ContainerSpec: object };
}

/** Updates the object number `n` of a series, with the fields that `change` returns. */
function update(kind: string, change: (spec: Spec) => object): Operation {
  return async (target, n) => {
    const { ID, Version, Spec } = (await call(target, "GET", `/${kind}/new${n}`)) as {
      ID: string;
      Version: { Index: number };
      Spec: Spec;
    };
    const path = `/${kind}/${ID}/update?version=${Version.Index}`;
    return request(target, "POST", path, { ...Spec, ...change(Spec) });
  };
}

/** Creating an object, the operations `between`, and removing it. */
function lifeOf(
  kind: string,
  spec: (target: Target, name: string) => object,
  between: Readonly<Record<string, Operation>> = {},
): Series {
  return {
    changes: true,
    count: CHANGES,
    operations: {
      [`${kind}/create`]: (target, n) =>
        request(target, "POST", `/${kind}/create`, spec(target, `new${n}`)),
      ...between,
      [`${kind}/remove`]: (target, n) => request(target, "DELETE", `/${kind}/new${n}`),
    },
  };
}

const TASKS_OF_ONE = filtered("/tasks", { service: ["service7"] });
const OF_STACK = { label: [`${STACK_LABEL}=stack1`] };

export const REQUESTS: readonly Series[] = [
  {
    count: READS,
    operations: {
      ping: get("/_ping"),
      version: get("/version"),
      info: get("/info"),
      "swarm/inspect": get("/swarm"),
      "nodes/list": get("/nodes"),
      "nodes/inspect": inspectFirst("nodes"),
      "services/list": get("/services"),
      "services/status": get("/services?status=true"),
      "services/by-name": get(filtered("/services", { name: ["service7"] })),
      "services/by-label": get(filtered("/services", OF_STACK)),
      "services/inspect": get("/services/service7"),
      "logs/all": get(`/services/${TALKER}/logs?stdout=1`),
      "logs/tail": get(`/services/${TALKER}/logs?stdout=1&tail=10`),
      "tasks/list": get("/tasks"),
      "tasks/by-service": get(TASKS_OF_ONE),
      "tasks/by-label": get(filtered("/tasks", OF_STACK)),
      "tasks/by-state": get(filtered("/tasks", { "desired-state": ["shutdown"] })),
      "tasks/inspect": inspectFirst("tasks", TASKS_OF_ONE),
      "secrets/list": get("/secrets"),
      "secrets/by-name": get(filtered("/secrets", { name: ["secret7"] })),
      "secrets/inspect": get("/secrets/secret7"),
      "configs/list": get("/configs"),
      "configs/inspect": get("/configs/config7"),
      "networks/list": get("/networks"),
      "networks/inspect": get("/networks/net0"),
      "volumes/list": get("/volumes"),
      "containers/list": get("/containers/json"),
    },
  },
  lifeOf("services", serviceSpec, {
    "services/scale": update("services", () => ({ Mode: { Replicated: { Replicas: 12 } } })),
    "services/update": update("services", ({ TaskTemplate: task }) => ({
      TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Env: ["MODE=test"] } },
    })),
  }),
  lifeOf("secrets", (_, name) => fileSpec(name), {
    "secrets/update": update("secrets", () => ({ Labels: { team: "shop" } })),
  }),
  lifeOf("configs", (_, name) => fileSpec(name)),
  lifeOf("networks", (_, Name) => ({ Name, Driver: "overlay" })),
];
