import { assert } from "../../lib/assert.ts";
import { TROUBLED_FILTER, UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";
import { ID_LENGTH } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { ListFilter, Network, Task } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { commonFilter, enumFilter, parseFilters } from "../filters.ts";
import type { JsonText } from "../json-texts.ts";
import { pageOf } from "../query.ts";
import { json, list, param, type Handlers, type ReplyTo } from "../route.ts";
import type { Docker } from "../translate/common.ts";
import { taskJson } from "../translate/task.ts";
import { TASK_STATES } from "../translate/task-states.ts";
import { listNetworks } from "./networks.ts";
import { findNode } from "./nodes.ts";
import { findService, SHOWN_RUNTIMES } from "./services.ts";

const FILTER_KEYS = [
  "id",
  "name",
  "label",
  "service",
  "node",
  "desired-state",
  UP_TO_DATE_FILTER,
  "runtime",
  TROUBLED_FILTER,
];

/** A longer list of tasks bypasses the JSON cache, where its later entries would only evict its earlier ones. */
const KEPT_TASKS_MAX = 10_000;

/**
 * The cached JSON of a task in a list. It includes the task's networks, which can change while the task does not, so
 * their versions are part of the cache key.
 */
function listed(
  { texts }: ApiRequest,
  task: Task,
  networks: ReadonlyMap<string, Network>,
): JsonText<Docker.Task> {
  const versions = task.networks.map(
    ({ networkId }) => networks.get(networkId)?.meta?.version?.index,
  );
  return texts.of(task, versions.join(), () => taskJson(task, networks));
}

/** Services and nodes can be given by id, name or id prefix. Throws 404 for an unknown one. */
async function readFilter(request: ApiRequest): Promise<ListFilter> {
  const filters = parseFilters(request.query, FILTER_KEYS);
  const serviceIds: string[] = [];
  for (const ref of filters.get("service") ?? [])
    serviceIds.push((await findService(request, ref)).id);
  const nodeIds: string[] = [];
  for (const ref of filters.get("node") ?? []) nodeIds.push((await findNode(request, ref)).id);
  const common = commonFilter(filters);
  const { idPrefixes } = common;
  return make("ListFilter", {
    ...common,
    // Full ids are looked up directly, while prefixes are compared with every task.
    ...(idPrefixes.every(({ length }) => length === ID_LENGTH) && {
      ids: idPrefixes,
      idPrefixes: [],
    }),
    serviceIds,
    nodeIds,
    desiredStates: enumFilter(filters, "desired-state", TASK_STATES),
    upToDate: filters.has(UP_TO_DATE_FILTER),
    troubled: filters.has(TROUBLED_FILTER),
    runtimes: filters.get("runtime") ?? SHOWN_RUNTIMES,
  });
}

/** The task that `ref` refers to: id, name or id prefix. Throws 404. */
export async function findTask(request: ApiRequest, ref: string): Promise<Task> {
  const { consistency, call } = request;
  const { task } = await request.control().getTask({ ref, consistency }, call);
  assert(task, "a response to getTask has a task");
  return task;
}

/** The networks that `tasks` are attached to, by id. */
export async function networksOf(
  request: ApiRequest,
  tasks: readonly Task[],
): Promise<ReadonlyMap<string, Network>> {
  if (tasks.every((task) => task.networks.length === 0)) return new Map();
  const networks = await listNetworks(request);
  return new Map(networks.map((network) => [network.id, network]));
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /tasks">> {
  const control = request.control();
  const filter = await readFilter(request);
  const { consistency, call } = request;
  const page = pageOf(request.query);
  const { tasks } = await control.listTasks({ filter, page, consistency }, call);
  const networks = await networksOf(request, tasks);
  const areKept = tasks.length <= KEPT_TASKS_MAX;
  return list(tasks, (slice) =>
    slice.map((task) => (areKept ? listed(request, task, networks) : taskJson(task, networks))),
  );
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /tasks/:id">> {
  const task = await findTask(request, param(request, "id"));
  return json(taskJson(task, await networksOf(request, [task])));
}

export const taskRoutes = {
  "GET /tasks": listAll,
  "GET /tasks/:id": inspect,
} satisfies Handlers;
