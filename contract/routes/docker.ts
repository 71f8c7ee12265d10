/** Docker's routes. Docker documents them, so the types cover only what swarmd writes and Skep's clients use. */
import type { SeenDataQuery, SeenQuery } from "../api/request-types.ts";
import type { Service, ServiceRequest, ServiceSpec } from "../api/service-types.ts";
import type * as Engine from "../api/engine-types.ts";
import type * as Docker from "../api/types.ts";
import type { Volume } from "../api/volume-types.ts";
import { ADMIN, operate, route, view } from "./route.ts";

type Flag = boolean | 0 | 1;
type Warned = { Warnings?: readonly string[] | null };
type One<T, Query = object> = { query: Query; response: T };
type List<T, Query = object> = One<readonly T[], Query & { filters?: string }>;
type Page = { limit?: number; after?: string };
type Update<Spec, Query = object> = { query: Query & { version: number }; body: Spec };
type Forced = { query: { force?: Flag } };
type FileSpec = Docker.SecretOrConfig["Spec"];
type NewFile = { body: FileSpec; response: { ID: string } };
type NewService = { body: ServiceRequest; response: Warned & { ID: string } };
type ServiceUpdate = {
  rollback?: string | number;
  registryAuthFrom?: string;
  restart?: Flag;
  retry?: Flag;
  skipRun?: Flag;
  startAgain?: Flag;
};
type Rotation = `rotate${"WorkerToken" | "ManagerToken" | "ManagerUnlockKey"}`;
type LogFlag = "stdout" | "stderr" | "follow" | "timestamps" | "details" | "warnings" | "requests";
type Logs = {
  query: Partial<Record<LogFlag, Flag> & Record<"tail" | "since" | "container", string | number>>;
};
type Events = One<Docker.SwarmEvent, Partial<Record<"filters" | "since" | "until", string>>>;
/** JSON that the local engine reads or writes. */
type Opaque = { body: object; response: unknown };

export const DOCKER_ROUTES = {
  "GET /_ping": route(view("common")),
  "HEAD /_ping": route(view("common")),
  "GET /version": route<One<Docker.ServerVersion>>(view("common")),
  "GET /info": route<One<Docker.Info>>(view("common"), "dashboard"),
  "GET /events": route<Events>(view("team"), "dashboard", "streams"),
  "GET /system/df": route<One<unknown>>(view("everything"), "untimed"),

  // The response contains the join tokens.
  "GET /swarm": route<One<Docker.Cluster>>(ADMIN),
  "POST /swarm/init": route<{ body: object; response: string }>(ADMIN, "untimed"),
  "POST /swarm/join": route<{ body: object }>(ADMIN),
  "POST /swarm/leave": route<Forced & { response: Warned | void }>(
    ADMIN,
    "untimed",
    "ignores-body",
  ),
  "POST /swarm/update": route<Update<Docker.SwarmSpec, Partial<Record<Rotation, Flag>>>>(ADMIN),
  "POST /swarm/unlock": route<{ body: { UnlockKey: string } }>(ADMIN),
  "GET /swarm/unlockkey": route<One<{ UnlockKey: string }>>(ADMIN),

  "GET /nodes": route<List<Docker.Node, Page>>(view("common"), "dashboard"),
  "GET /nodes/:id": route<One<Docker.Node>>(view("common"), "dashboard"),
  "POST /nodes/:id/update": route<Update<Docker.NodeSpec, { force?: Flag }>>(ADMIN, "dashboard"),
  "DELETE /nodes/:id": route<{ query: Forced["query"] & SeenDataQuery }>(ADMIN, "dashboard"),

  "GET /services": route<List<Service, { status?: Flag }>>(view("list"), "dashboard"),
  "GET /services/:id": route<One<Service, { insertDefaults?: Flag }>>(view("service"), "dashboard"),
  "POST /services/create": route<NewService>(operate("common", "service"), "traced", 201),
  "POST /services/:id/update": route<
    Update<ServiceSpec | undefined, ServiceUpdate & SeenQuery> & { response: Warned }
  >(operate("service", "service"), "dashboard", "traced"),
  "DELETE /services/:id": route<{ query: SeenQuery }>(operate("service"), "dashboard"),
  "GET /services/:id/logs": route<Logs>(operate("service"), "dashboard", "streams"),

  "GET /tasks": route<List<Docker.Task, Page>>(view("list"), "dashboard"),
  "GET /tasks/:id": route<One<Docker.Task>>(view("task")),
  "GET /tasks/:id/logs": route<Logs>(operate("task"), "dashboard", "streams"),

  // The names of secrets are confidential too.
  "GET /secrets": route<List<Docker.SecretOrConfig>>(operate("shared-list"), "dashboard"),
  "GET /secrets/:id": route<One<Docker.SecretOrConfig>>(operate("secret")),
  "POST /secrets/create": route<NewFile>(operate("common", "labels"), "dashboard", 201),
  "POST /secrets/:id/update": route<Update<FileSpec>>(operate("secret", "labels")),
  "DELETE /secrets/:id": route(operate("secret"), "dashboard", 204),
  "GET /configs": route<List<Docker.SecretOrConfig>>(view("shared-list"), "dashboard"),
  "GET /configs/:id": route<One<Docker.SecretOrConfig>>(view("config")),
  "POST /configs/create": route<NewFile>(operate("common", "labels"), "dashboard", 201),
  "POST /configs/:id/update": route<Update<FileSpec>>(operate("config", "labels")),
  "DELETE /configs/:id": route(operate("config"), "dashboard", 204),

  "GET /networks": route<List<Docker.Network>>(view("common"), "dashboard"),
  "GET /networks/": route<List<Docker.Network>>(view("common")),
  "GET /networks/:id": route<One<Docker.Network, { scope?: string; verbose?: Flag }>>(
    view("network"),
    "dashboard",
  ),
  "POST /networks/create": route<{ body: object; response: { Id: string; Warning?: string } }>(
    operate("common", "network"),
    "dashboard",
    201,
  ),
  "DELETE /networks/:id": route(operate("network"), "dashboard", 204),
  "POST /networks/prune": route<Opaque>(ADMIN, "untimed", "ignores-body"),
  "POST /networks/:id/connect": route<Opaque>(ADMIN, "untimed"),
  "POST /networks/:id/disconnect": route<Opaque>(ADMIN, "untimed"),

  "GET /volumes": route<One<Warned & { Volumes: readonly Volume[] | null }>>(view("common")),
  "GET /volumes/:name": route<One<Volume>>(view("common")),
  "POST /volumes/create": route<{ body: object; response: Volume }>(ADMIN, 201),
  "PUT /volumes/:name": route<Update<object>>(ADMIN),
  "DELETE /volumes/:name": route<Forced>(ADMIN, 204),
  "POST /volumes/prune": route<Opaque>(ADMIN, "untimed", "ignores-body"),
  "POST /images/prune": route<Opaque>(ADMIN, "untimed", "ignores-body"),

  "GET /containers/json": route<List<Engine.ListedContainer, { all?: Flag }>>(
    view("everything"),
    "untimed",
  ),
  "GET /containers/:id/json": route<One<Engine.InspectedContainer>>(view("everything"), "untimed"),
  "POST /containers/create": route<Opaque>(ADMIN, "untimed"),
  "POST /containers/:id/start": route(ADMIN, "untimed", "ignores-body"),
  "POST /containers/:id/restart": route(ADMIN, "untimed", "ignores-body"),
};

/** Routes that are passed to the node's engine. Those that are not listed are for admins. */
export const ENGINE_ROUTES = {
  // The arguments of a process may be in any column.
  "GET /containers/:id/top": route(operate("everything")),
  // These only read, and return no files.
  "GET /images/json": route(view("everything")),
  "GET /images/:image/json": route<One<Engine.InspectedImage>>(view("everything")),
  "GET /images/:image/history": route(view("everything")),
  "GET /distribution/:image/json": route<One<Engine.Distribution>>(operate("common"), "dashboard"),

  "GET /images/:image/get": route(ADMIN),
  "DELETE /containers/:id": route(ADMIN),
};
