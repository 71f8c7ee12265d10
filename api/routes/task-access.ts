import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { ExecAsk } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { looseFlag } from "../query.ts";
import { dialTakeover } from "../task-access/dial.ts";
import { execTakeover } from "../task-access/exec.ts";
import { openAccess } from "../task-access/open.ts";
import { sampleLines } from "../task-access/samples.ts";
import { badRequest } from "../request-error.ts";
import { json, param, type Reply, type Route } from "../route.ts";
import { wantsUpgrade, type Takeover, type UpgradeRoute } from "../upgrades.ts";
import { findService } from "./services.ts";
import { findTask } from "./tasks.ts";

/** Interval between two samples of a task's usage; the same as in Docker. */
const STATS_PERIOD_MS = 1_000;
/** Maximum number of tasks in one request for samples. */
const STATS_TASKS_MAX = 1_000;

/** `{Command, Env, User, Dir, Stdin, Tty, Rows, Columns}`. */
function commandIn({ body }: ApiRequest): ExecAsk {
  const window = { rows: body.unsigned("Rows"), columns: body.unsigned("Columns") };
  return make("ExecAsk", {
    command: body.texts("Command"),
    env: body.texts("Env"),
    user: body.text("User"),
    dir: body.text("Dir"),
    stdin: body.flag("Stdin") ?? false,
    terminal: body.flag("Tty") ? make("TerminalWindow", window) : null,
  });
}

/** Runs a command in a task. */
async function exec(request: ApiRequest): Promise<Takeover> {
  const { id } = await findTask(request, param(request, "id"));
  const ask = { kind: "exec", exec: commandIn(request), taskIds: [id] } as const;
  return execTakeover(openAccess(request, ask));
}

/** Runs a command in a new task created from a service's spec. */
async function run(request: ApiRequest): Promise<Takeover> {
  const { id } = await findService(request, param(request, "id"));
  const replacesEntrypoint = request.body.flag("ReplacesEntrypoint") ?? false;
  const ask = make("RunAsk", {
    service: id,
    exec: commandIn(request),
    replacesEntrypoint,
    volumesOfSlot: request.body.unsigned("VolumesOfSlot"),
  });
  return execTakeover(openAccess(request, { kind: "run", run: ask }));
}

/** Connects to a TCP port of a task: `?port=`. */
async function dial(request: ApiRequest): Promise<Takeover> {
  const port = Number(request.query.get("port"));
  if (!Number.isInteger(port)) throw badRequest("port must be a number");
  const { id } = await findTask(request, param(request, "id"));
  const ask = make("DialAsk", { port });
  return dialTakeover(openAccess(request, { kind: "dial", dial: ask, taskIds: [id] }));
}

/** The processes of a task, in the JSON format of Docker's `top`. */
async function top(request: ApiRequest): Promise<Reply> {
  const { id } = await findTask(request, param(request, "id"));
  const taskAccess = openAccess(request, { kind: "top", top: {}, taskIds: [id] });
  for await (const output of taskAccess.outputs) {
    if (output.kind !== "processes") continue;
    const { titles, rows } = output.processes;
    return json({ Titles: titles, Processes: rows.map(({ cells }) => cells) });
  }
  throw new SwarmError("internal", "the node did not list the processes of the task");
}

/** Resource usage of tasks: `?task=ID,ID…`; with `&stream=1` every second. */
async function stats(request: ApiRequest): Promise<Reply> {
  const refs = (request.query.get("task") ?? "").split(",").filter((ref) => ref !== "");
  if (refs.length === 0 || refs.length > STATS_TASKS_MAX)
    throw badRequest(`name between 1 and ${STATS_TASKS_MAX} tasks`);
  const tasks = await Promise.all(refs.map((ref) => findTask(request, ref)));
  const periodMs = looseFlag(request.query, "stream") ? STATS_PERIOD_MS : 0;
  return {
    kind: "stream",
    headers: { "Content-Type": "application/x-ndjson" },
    chunks: sampleLines(request, tasks, periodMs),
  };
}

/** Access to running tasks on any node; Docker has this for local containers only. */
export const taskAccessRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/tasks/:id/top", handle: top },
  { method: "GET", path: "/skep/v1/stats", streams: true, handle: stats },
  { method: "POST", path: "/skep/v1/tasks/:id/exec", handle: wantsUpgrade },
  { method: "POST", path: "/skep/v1/tasks/:id/dial", handle: wantsUpgrade },
  { method: "POST", path: "/skep/v1/services/:id/run", handle: wantsUpgrade },
];

/** Routes that take over their connection. */
export const taskAccessUpgrades: readonly UpgradeRoute[] = [
  { method: "POST", path: "/skep/v1/tasks/:id/exec", open: exec },
  { method: "POST", path: "/skep/v1/tasks/:id/dial", open: dial },
  { method: "POST", path: "/skep/v1/services/:id/run", opensSlowly: true, open: run },
];
